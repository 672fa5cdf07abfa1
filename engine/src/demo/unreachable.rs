//! Nodes that cannot be dialed, as behind a router. They are clients: they ask, store and provide, but no routing table has
//! them.

use std::{collections::HashSet, sync::Arc};

use super::{Network, Tables, perform::Done};
use crate::{
    command::ModeChoice,
    dht::{NodeRoles, PeerId},
    node::NodeOrder,
    state::demo::{Life, Role},
};

impl Network {
    /// Makes this share of the nodes unreachable, chosen at random, and all others reachable.
    pub(super) async fn set_unreachable(&mut self, percent: u8) -> Done {
        if self.plan.config.tcp.is_some() {
            return Err(
                "these nodes listen on TCP, so others can dial them. Start the network without --tcp".to_owned()
            );
        }
        let (chosen, all) = self.share(percent, |_| true);
        let former = Arc::clone(self.demo.borrow().roles());
        let is_chosen: HashSet<usize> = chosen.iter().copied().collect();
        let liars: Vec<_> = former.liars.iter().copied().filter(|number| !is_chosen.contains(number)).collect();
        let (count, quiet) = (chosen.len(), former.liars.len() - liars.len());
        let quiet = if quiet > 0 { format!(". {quiet} of them lied, and no longer can") } else { String::new() };
        self.plan.paths.hide(chosen.iter().map(|number| self.plan.address(*number)).collect());
        let gone: Arc<HashSet<PeerId>> = Arc::new(chosen.iter().map(|number| self.plan.peer(*number)).collect());
        self.set_roles(NodeRoles { sybils: former.sybils.clone(), liars, unreachable: chosen });
        for number in former.unreachable.iter().filter(|number| !is_chosen.contains(number)) {
            self.supervisor.tell(*number, NodeOrder::BecomeMode(ModeChoice::Server)); // if it sleeps, it starts as one
        }
        for number in &is_chosen {
            self.supervisor.tell(*number, NodeOrder::BecomeMode(ModeChoice::Client));
        }
        let (tables, plan) = (self.tables_without(is_chosen), &self.plan);
        let table_of = |number| tables.of(number, plan.config.node.k).map(|at| plan.entry(at)).collect();
        self.supervisor.reroute(&gone, table_of).await;
        self.demo.send_modify(|demo| {
            for (number, size) in tables.sizes(plan.config.node.k).into_iter().enumerate() {
                if demo.nodes[number].life == Life::Alive && !self.supervisor.runs(number) {
                    demo.nodes[number].table = size;
                }
            }
        });
        self.sleeping.replace_tables(tables);
        self.tell_roles();
        Ok(match count {
            0 => "every node can be dialed".to_owned(),
            _ => format!(
                "{count} of {all} nodes cannot be dialed, as behind a router. They are clients: no table has them{quiet}"
            ),
        })
    }

    /// Calculates all routing tables anew. Stopped nodes stay in them only if they were there from the start.
    fn tables_without(&self, mut absent: HashSet<usize>) -> Tables {
        let nodes = &self.demo.borrow().nodes;
        let later = self.plan.config.nodes..nodes.len();
        absent.extend(later.filter(|at| nodes[*at].life != Life::Alive || nodes[*at].role == Role::Sybil));
        let mut tables = Tables::new(nodes.iter().map(|node| node.position).collect(), self.plan.config.seed);
        tables.leave_out(&absent);
        tables
    }

    /// Chooses this share of the nodes at random, among those whose role `is_one` accepts, without the observed one and
    /// sybils. Returns their numbers in order, and how many nodes there are to choose from, with the observed one.
    pub(super) fn share(&mut self, percent: u8, is_one: impl Fn(Role) -> bool) -> (Vec<usize>, usize) {
        let mut others = self.others();
        let demo = self.demo.borrow();
        others.retain(|number| is_one(demo.nodes[*number].role));
        let all = others.len() + 1;
        let count = (all * usize::from(percent)).div_ceil(100).min(others.len());
        let mut chosen = self.chance.choose_multiple(others, count);
        chosen.sort_unstable();
        (chosen, all)
    }

    /// Returns the running nodes that a newcomer can join by.
    pub(super) fn servers(&self) -> Vec<usize> {
        let demo = self.demo.borrow();
        let is_one = |number: &usize| demo.nodes[*number].life == Life::Alive && demo.nodes[*number].is_honest_server();
        (0..demo.nodes.len()).filter(is_one).collect()
    }
}
