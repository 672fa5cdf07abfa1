//! Runs the commands of the demo network.

use std::{collections::HashSet, time::Duration};

use tokio::time::Instant;

use super::{DemoOrder, ExpectedNode, JOIN_TIMEOUT, MAX_NODES, Network, choose::names, memory, oracle::ObservedNode};
use crate::{
    command::{DemoCommand, DialTarget, DirectQuery, NodeCommand, Nodes},
    dht::{Answer, Detail, Event, in_words},
    node,
    state::demo::Life,
};

/// The result of a command, or why it was refused.
pub(super) type Done = Result<String, String>;

/// Returns a function that begins a refusal with the command.
fn refused(what: &str) -> impl Fn(String) -> String + '_ {
    move |why| format!("{what}: {why}")
}

impl Network {
    pub(super) async fn perform(&mut self, order: DemoOrder) {
        match order {
            DemoOrder::Node(request) => {
                let request = self.with_address(request).await;
                self.pass_on(request);
            }
            DemoOrder::LookInto(peer) => self.look_into(peer),
            DemoOrder::Network { n, line, command } => {
                self.say(Event::Command { n, line });
                // `be` reports its own end before it switches, because later events go to another state
                if let Some(done) = self.carry_out(n, command).await {
                    self.say(Event::CommandFinished { n, answer: done.into() });
                }
            }
        }
    }

    /// Adds the address of a demo node to a direct query, so that the requester need not know it; and reports the
    /// node's true routing table, if the query reads it.
    async fn with_address(&mut self, mut request: node::GivenCommand) -> node::GivenCommand {
        let NodeCommand::Ask { target, query } = &mut request.command else { return request };
        let Some((peer, number)) = target.peer().and_then(|peer| Some((peer, self.demo.borrow().number(&peer)?)))
        else {
            return request;
        };
        if matches!(target, DialTarget::Peer(_)) {
            *target = DialTarget::Address(self.plan.dialed(number));
        }
        if *query == DirectQuery::Table && number != self.observed.number {
            self.rouse(number);
            if let Some(entries) = self.supervisor.table(number).await {
                self.say(Event::TrueTable { peer, entries });
            }
        }
        request
    }

    fn pass_on(&mut self, request: node::GivenCommand) {
        let (n, line) = (request.n, request.line.clone());
        if !self.supervisor.tell(self.observed.number, node::NodeOrder::Perform(request)) {
            let me = self.observed.number;
            let answer = match self.life(me) {
                Life::Alive => format!("n{me} is busy and did not run this command: {line}"),
                Life::Waiting | Life::Silent | Life::Dead => {
                    format!("n{me} has stopped: run `restart n{me}`, or switch to another node with `be`")
                }
            };
            self.say(Event::CommandFinished { n, answer: Answer::failed(answer) });
        }
    }

    /// Runs a command. Returns its result; none if that was already reported.
    async fn carry_out(&mut self, n: u64, command: DemoCommand) -> Option<Done> {
        Some(match command {
            DemoCommand::Be { node, has_paths } => return self.be(n, &node, has_paths).await,
            DemoCommand::Spawn { count } => self.spawn(count),
            DemoCommand::Kill { silent, nodes } => self.kill(silent, &nodes).await,
            DemoCommand::Restart { nodes } => self.restart(&nodes).await,
            DemoCommand::Churn { per_minute } => Ok(self.set_churn(per_minute)),
            DemoCommand::Latency { one_way } => Ok(self.set_latency(one_way)),
            DemoCommand::Loss { percent } => Ok(self.set_loss(percent)),
            DemoCommand::Partition { nodes } => self.partition(&nodes),
            DemoCommand::Heal => self.heal(),
            DemoCommand::Sybils { key, count } => self.start_sybils(&key, count).await.map_err(refused("sybils")),
            DemoCommand::EndSybils => self.end_sybils().await.map_err(refused("sybils")),
            DemoCommand::Liars { percent } => self.set_liars(percent).map_err(refused("liars")),
            DemoCommand::Unreachable { percent } => self.set_unreachable(percent).await.map_err(refused("unreachable")),
        })
    }

    async fn be(&mut self, n: u64, node: &Nodes, has_paths: bool) -> Option<Done> {
        let number = match self.named(std::slice::from_ref(node)) {
            Ok(numbers) => numbers[0],
            Err(why) => return Some(Err(refused("be")(why))),
        };
        let line = format!("be {node}");
        if has_paths && let Err(why) = self.give_paths(number).await {
            return Some(Err(refused(&line)(why)));
        }
        if self.life(number) == Life::Waiting {
            let until = Instant::now() + JOIN_TIMEOUT;
            self.expected = Some(ExpectedNode { number, n, line, until, demo: self.demo.subscribe() });
            return None;
        }
        self.switch_to(n, number, &line).await
    }

    /// Selects the node that has joined.
    pub(super) async fn switch_to_expected(&mut self) {
        let Some(ExpectedNode { number, n, line, .. }) = self.expected.take() else { return };
        if let Some(done) = self.switch_to(n, number, &line).await {
            self.say(Event::CommandFinished { n, answer: done.into() });
        }
    }

    /// Selects a running node. Returns why this was refused, if it was.
    async fn switch_to(&mut self, n: u64, number: usize, line: &str) -> Option<Done> {
        let refusal = match self.life(number) {
            _ if number == self.observed.number => Some(format!("n{number} is already selected")),
            _ if self.is_sybil(number) => Some(format!("n{number} is a sybil: it runs no commands")),
            Life::Alive => None,
            Life::Dead | Life::Silent => Some(format!("n{number} is not running: run `restart n{number}` first")),
            Life::Waiting => Some(format!("n{number} is still joining: wait a moment")),
        };
        if let Some(why) = refusal {
            return Some(Err(refused(line)(why)));
        }
        self.rouse(number);
        self.sleeping.visited.insert(number);
        let how = if self.plan.with_paths.contains(&number) { ", with disjoint paths" } else { "" };
        let answer = Answer { detail: Some(Detail::Be(number)), ..Answer::ok(format!("switched to n{number}{how}")) };
        self.say(Event::CommandFinished { n, answer });
        self.supervisor.unobserve(self.observed.number).await;
        self.observed.report_ends().await;
        let observer = self.observers.observer_of(&self.plan.alone(number).session());
        self.observed = ObservedNode::new(number, observer); // what still has the former observer reports only to that
        self.say(Event::Looking { name: format!("n{number}"), peer: self.plan.peer(number) });
        self.observe().await;
        None
    }

    fn spawn(&mut self, count: usize) -> Done {
        let room = self.plan.config.most().saturating_sub(self.others().len() + 1 + self.joining.len());
        self.allows(count, memory::JOINING, room).map_err(refused("spawn"))?;
        let mut numbers = Vec::new();
        for _ in 0..count {
            let no_port = |error| format!("spawn: no free port for another node: {}", in_words(&error));
            let number = self.another().map_err(no_port)?;
            self.joining.push_back(number);
            numbers.push(number);
        }
        Ok(match numbers[..] {
            [one] => format!("starting n{one}, which joins by bootstrapping"),
            _ => format!("starting {}, which join by bootstrapping, 50 per second", names(&numbers)),
        })
    }

    async fn kill(&mut self, silent: bool, nodes: &[Nodes]) -> Done {
        let numbers = self.named(nodes).map_err(refused("kill"))?;
        if numbers.contains(&self.observed.number) {
            return Err(refused("kill")(self.is_selected()));
        }
        self.joining.retain(|joining| !numbers.contains(joining));
        self.demo.send_modify(|demo| numbers.iter().for_each(|number| demo.cancel_start(*number)));
        let (living, gone): (Vec<usize>, Vec<_>) =
            numbers.iter().partition(|number| self.life(**number) == Life::Alive);
        if living.is_empty() {
            let are = if gone.len() == 1 { "is" } else { "are" };
            return Err(format!("kill: {} {are} not running", names(&gone)));
        }
        for number in &living {
            self.stop(*number, if silent { Life::Silent } else { Life::Dead }).await;
        }
        let text = match (living.len(), silent) {
            (1, true) => format!("{} no longer responds, but keeps its connections open", names(&living)),
            (_, true) => format!("{} no longer respond, but keep their connections open", names(&living)),
            (_, false) => format!("stopped {}", names(&living)),
        };
        Ok(match gone.len() {
            0 => text,
            1 => format!("{text}; {} was not running", names(&gone)),
            _ => format!("{text}; {} were not running", names(&gone)),
        })
    }

    /// Says that a command does not apply to the selected node.
    fn is_selected(&self) -> String {
        format!("n{} is selected: switch to another node first, with `be`", self.observed.number)
    }

    /// Stops a node, or notes that it stopped by itself.
    pub(super) async fn stop(&mut self, number: usize, how: Life) {
        if how == Life::Silent {
            self.plan.paths.mute(&self.plan.address(number));
        }
        self.demo.send_modify(|demo| demo.set_life(number, how));
        self.statistics.expiry.lock().forget(number);
        self.supervisor.kill(number).await;
        self.forget_sleeper(number);
        self.say(Event::NodeStopped { name: format!("n{number}"), peer: self.plan.peer(number) });
    }

    async fn restart(&mut self, nodes: &[Nodes]) -> Done {
        let numbers = self.named_stopped(nodes).map_err(refused("restart"))?;
        if numbers.contains(&self.observed.number) && self.life(self.observed.number) == Life::Alive {
            return Err(refused("restart")(self.is_selected()));
        }
        if let Some(number) = numbers.iter().find(|number| self.life(**number) == Life::Waiting) {
            return Err(format!("restart: n{number} has not joined the network"));
        }
        if let Some(number) = numbers.iter().find(|number| self.is_sybil(**number)) {
            return Err(format!("restart: n{number} was a sybil: `sybils KEY` starts new ones"));
        }
        self.allows(numbers.len(), memory::JOINING, MAX_NODES).map_err(refused("restart"))?;
        for &number in &numbers {
            if self.life(number) == Life::Alive {
                self.stop(number, Life::Dead).await;
            }
            self.churn.came_back(number);
            self.demo.send_modify(|demo| demo.set_life(number, Life::Waiting));
        }
        self.joining.extend(&numbers);
        Ok(match numbers[..] {
            [one] => format!("restarting n{one} with an empty store; it joins by bootstrapping"),
            _ => format!("restarting {} with empty stores; they join by bootstrapping", names(&numbers)),
        })
    }

    fn set_churn(&mut self, per_minute: Option<u32>) -> String {
        let rate = per_minute.unwrap_or(0);
        self.churn.set(rate);
        self.demo.send_modify(|demo| demo.conditions.churn = rate);
        match rate {
            0 => "churn is off".to_owned(),
            1 => "one node leaves and one joins per minute, on average".to_owned(),
            _ => format!("{rate} nodes leave and {rate} join per minute, on average"),
        }
    }

    /// Lets one node leave and another join.
    pub(super) async fn turn_over(&mut self) {
        self.churn.plan_next();
        // joining nodes count too; otherwise the choice would depend on the speed of this machine
        let members = self.others_that(|life| matches!(life, Life::Alive | Life::Waiting));
        let Some(leaver) = self.churn.leaver(&members) else { return };
        self.joining.retain(|number| *number != leaver);
        self.stop(leaver, Life::Dead).await;
        let joiner = if let Some(back) = self.churn.left(leaver) {
            self.demo.send_modify(|demo| demo.set_life(back, Life::Waiting));
            back
        } else if let Ok(new) = self.another() {
            new
        } else {
            return; // no free port: one node fewer
        };
        self.joining.push_back(joiner);
    }

    /// Sets the one-way latency.
    pub(super) fn set_latency(&mut self, one_way: Duration) -> String {
        self.plan.paths.set_latency(one_way);
        self.demo.send_modify(|demo| demo.conditions.latency = one_way);
        if one_way.is_zero() {
            return "latency is 0: messages between nodes arrive at once".to_owned();
        }
        format!("latency is {} between nodes, one way", humantime::format_duration(one_way))
    }

    fn set_loss(&mut self, percent: u8) -> String {
        self.plan.paths.set_loss(percent);
        self.demo.send_modify(|demo| demo.conditions.loss = percent);
        match percent {
            0 => "loss is 0 %: nothing is lost".to_owned(),
            100 => "loss is 100 %: nothing arrives until you lower it".to_owned(),
            _ => format!("loss is {percent} % of the writes between nodes, which are sent again after 200 ms or more"),
        }
    }

    fn partition(&mut self, nodes: &[Nodes]) -> Done {
        let numbers = self.named(nodes).map_err(refused("partition"))?;
        let named: HashSet<usize> = numbers.iter().copied().collect();
        if self.living().iter().all(|number| named.contains(number)) {
            return Err("partition: this selects every node: leave at least one on the other side".to_owned());
        }
        let addresses: Vec<_> = numbers.iter().map(|number| self.plan.address(*number)).collect();
        self.plan.paths.partition(&addresses);
        self.demo.send_modify(|demo| {
            let side = 1 + demo.nodes.iter().map(|node| node.side).max().unwrap_or(0);
            for number in &numbers {
                demo.nodes[*number].side = side;
            }
            demo.count_sides();
        });
        let are = if numbers.len() == 1 { "is" } else { "are" };
        Ok(format!("{} {are} cut off from all other nodes: `heal` reconnects them", names(&numbers)))
    }

    fn heal(&mut self) -> Done {
        if self.demo.borrow().conditions.sides == 0 {
            return Err("heal: the network is not partitioned".to_owned());
        }
        self.plan.paths.heal();
        self.demo.send_modify(|demo| {
            demo.conditions.sides = 0;
            demo.nodes.iter_mut().for_each(|node| node.side = 0);
        });
        Ok("the partition has ended: delayed messages are delivered now".to_owned())
    }
}
