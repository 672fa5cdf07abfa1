//! Runs the commands of the demo network.

use std::{collections::HashSet, sync::Arc, time::Duration};

use tokio::time::Instant;

use super::{
    DemoOrder, JOIN_TIMEOUT, MAX_NODES, Network, PendingSwitch, memory::Footprint, oracle::ObservedNode,
    selectors::NOTHING_SELECTED,
};
use crate::{
    command::{DemoCommand, DialTarget, DirectQuery, Interpretation, Newcomers, NodeCommand, NodeSelector},
    dht::plain_error_message,
    event::{CommandId, CommandReply, Event, NetworkFaults, NodeIndex, ReplyDetail},
    format::{format_exact_duration, inflect},
    node,
    state::{demo::LifecycleState, notices::format_switch},
};

/// The message that reports a command's success, or the message that explains its refusal.
pub(super) type CommandResult = Result<String, String>;

/// Returns a function that prefixes an error message with the name of a command.
fn with_prefix(command: &str) -> impl Fn(String) -> String + '_ {
    move |message| format!("{command}: {message}")
}

/// Connecting and a request take several round trips, and a peer has 10 seconds for them.
pub(super) const MAX_SAFE_LATENCY: Duration = Duration::from_secs(1);

impl Network {
    pub(super) async fn on_order(&mut self, order: DemoOrder) {
        match order {
            DemoOrder::Node(mut request) => {
                if let NodeCommand::Dial(DialTarget::Address(address)) = &mut request.command
                    && let Some(own_address) = self.plan.relocate(address)
                {
                    *address = own_address;
                }
                if let NodeCommand::Add { peer, address: address @ None } = &mut request.command {
                    *address = self.demo.borrow().index_of(peer).map(|node_index| self.plan.table_entry(node_index).1);
                }
                self.prepare_direct_query(&mut request.command).await;
                self.forward_to_observed_node(request);
            }
            DemoOrder::Inspect(peer) => self.inspect(peer),
            DemoOrder::Network { command_id, line, command } => {
                self.emit(Event::Command { command_id, line });
                self.run_command(command_id, command).await;
            }
        }
    }

    /// Fills in the address if a direct query targets a demo node, so that the observed node need not know it.
    ///
    /// If the query reads the target's routing table, this also emits the true table for comparison.
    async fn prepare_direct_query(&mut self, command: &mut NodeCommand) {
        let NodeCommand::Ask { target, query } = command else { return };
        let Some(peer) = target.peer() else { return };
        let Some(node_index) = self.demo.borrow().index_of(&peer) else { return };

        if matches!(target, DialTarget::Peer(_)) {
            *target = DialTarget::Address(self.plan.dial_address(node_index));
        }
        if *query == DirectQuery::Table && node_index != self.observed.node_index {
            self.wake(node_index);
            if let Some(entries) = self.supervisor.routing_table(node_index).await {
                self.emit(Event::TrueTable { peer, entries });
            }
        }
    }

    fn forward_to_observed_node(&mut self, request: node::SubmittedCommand) {
        let node_index = self.observed.node_index;
        let command_id = request.command_id;
        let line = request.line.clone();
        if self.supervisor.try_send(node_index, node::NodeMessage::RunCommand(request)) {
            return;
        }

        let name = self.name(node_index);
        let message = match self.life(node_index) {
            LifecycleState::Running => format!("{name} is busy and did not run this command: {line}"),
            LifecycleState::Waiting | LifecycleState::Silent | LifecycleState::Stopped => {
                format!("{name} has stopped; run `restart {name}` or switch to another node with `be`")
            }
        };
        self.finish_command(command_id, CommandReply::failed(message));
    }

    async fn run_command(&mut self, command_id: CommandId, command: DemoCommand) {
        let result = match command {
            DemoCommand::Be { node, disjoint_paths } => {
                match self.request_switch(command_id, &node, disjoint_paths).await {
                    // A successful `be` emits its own result before it switches, because later events go to another state.
                    Ok(()) => return,
                    Err(message) => Err(message),
                }
            }
            DemoCommand::Spawn { nodes, paused, contact } => {
                let hint = self.explain_count(nodes);
                match self.spawn(nodes, paused, contact.map(|selector| *selector)).map_err(with_prefix("spawn")) {
                    Ok(message) => Ok(message + &hint),
                    Err(message) => Err(message + &hint),
                }
            }
            DemoCommand::Kill { silent, nodes } => {
                self.kill(&nodes, if silent { LifecycleState::Silent } else { LifecycleState::Stopped }).await
            }
            DemoCommand::Restart { nodes } => self.restart(&nodes).await,
            DemoCommand::Churn { per_minute } => Ok(self.set_churn(per_minute)),
            DemoCommand::Latency { one_way } => Ok(self.set_latency(one_way)),
            DemoCommand::Loss { percent } => Ok(self.set_loss(percent)),
            DemoCommand::Partition { nodes } => self.partition(&nodes),
            DemoCommand::Heal => self.heal(),
            DemoCommand::Sybils { key, count } => self.start_sybils(&key, count).await.map_err(with_prefix("sybils")),
            DemoCommand::StopSybils => self.stop_sybils().await.map_err(with_prefix("sybils")),
            DemoCommand::Liars { percent } => self.set_liars(percent).map_err(with_prefix("liars")),
            DemoCommand::Unreachable { percent } => {
                self.set_unreachable(percent).await.map_err(with_prefix("unreachable"))
            }
        };
        self.finish_command(command_id, result.into());
    }

    fn finish_command(&mut self, command_id: CommandId, answer: CommandReply) {
        self.emit(Event::CommandFinished { command_id, answer });
    }

    /// Runs `be`. If the node is still joining, the switch is deferred until it has joined.
    async fn request_switch(
        &mut self,
        command_id: CommandId,
        selector: &NodeSelector,
        use_disjoint_paths: bool,
    ) -> Result<(), String> {
        let node_indices = self.resolve_nodes(std::slice::from_ref(selector)).map_err(with_prefix("be"))?;
        let node_index = node_indices[0];
        let reason = self.explain_choice(selector, node_index);
        let line = format!("be {selector}");
        if use_disjoint_paths {
            self.enable_disjoint_paths(node_index).await.map_err(with_prefix(&line))?;
        }

        if self.life(node_index) == LifecycleState::Waiting {
            let deadline = Instant::now() + JOIN_TIMEOUT;
            let demo = self.demo.subscribe();
            let switch = PendingSwitch { node_index, reason, command_id, line, deadline, demo };
            if let Some(PendingSwitch { command_id, line, .. }) = self.pending_switch.replace(switch) {
                self.finish_command(command_id, CommandReply::failed(format!("{line}: canceled by a later `be`")));
            }
            return Ok(());
        }
        self.switch_to(node_index, reason, command_id).await.map_err(with_prefix(&line))
    }

    /// Finishes a `be` command that waited for its node to join.
    pub(super) async fn complete_pending_switch(&mut self) {
        let Some(PendingSwitch { node_index, reason, command_id, line, .. }) = self.pending_switch.take() else {
            return;
        };
        let result = self.switch_to(node_index, reason, command_id).await.map_err(with_prefix(&line));
        if let Err(message) = result {
            self.finish_command(command_id, Err(message).into());
        }
    }

    /// Makes a node the observed one. On success, this also emits the result of the command.
    async fn switch_to(
        &mut self,
        node_index: NodeIndex,
        reason: Option<String>,
        command_id: CommandId,
    ) -> Result<(), String> {
        self.check_selectable(node_index)?;
        self.wake(node_index);
        self.sleep.keep_awake(node_index);

        // The commands that are left behind end before `be` does.
        self.supervisor.remove_observer(self.observed.node_index).await;
        self.observed.flush_delayed_results().await;

        let suffix = if self.plan.disjoint_path_nodes.contains(&node_index) { ", with disjoint paths" } else { "" };
        let message = format_switch(&self.name(node_index), reason.as_deref()) + suffix;
        self.finish_command(
            command_id,
            CommandReply { detail: Some(ReplyDetail::NodeSelected(node_index)), ..CommandReply::ok(message) },
        );

        // Any task that still holds the previous observer keeps reporting to the previous node's state.
        let observer = self.observers.observer_of(&self.plan.node_config(node_index).session_info());
        self.observed = ObservedNode::new(node_index, observer);
        self.emit(Event::NodeSelected { name: node_index.to_string(), peer: self.plan.peer(node_index), reason });
        self.attach_observer().await;
        Ok(())
    }

    fn check_selectable(&self, node_index: NodeIndex) -> Result<(), String> {
        let name = self.name(node_index);
        if node_index == self.observed.node_index {
            return Err(format!("{name} is already selected"));
        }
        if self.is_sybil(node_index) {
            return Err(format!("{name} is a sybil and cannot run commands"));
        }
        match self.life(node_index) {
            LifecycleState::Running => Ok(()),
            LifecycleState::Stopped | LifecycleState::Silent => {
                Err(format!("{name} is not running; run `restart {name}` first"))
            }
            LifecycleState::Waiting => Err(format!("{name} is still joining; try again in a moment")),
        }
    }

    /// Returns the numbers of the nodes that `spawn` starts.
    fn number_newcomers(&mut self, nodes: Newcomers) -> Result<Vec<usize>, String> {
        let count = match nodes {
            Newcomers::Count(count) => count,
            Newcomers::Id(id) => {
                let Some(owner) = self.demo.borrow().node_by_number(id) else { return Ok(vec![id]) };
                let name = self.name(owner);
                return Err(format!("{name} already exists; choose a free ID, or run `restart {name}`"));
            }
        };
        let current_count = self.other_alive_nodes().len() + 1 + self.join_queue.len();
        let max_count = self.plan.config.max_nodes().saturating_sub(current_count);
        self.check_resources(count, Footprint::Joining, max_count)?;

        let numbers = self.unused_numbers(count);
        let shortage = match numbers.len() {
            free if free == count => return Ok(numbers),
            0 => "every ID is taken".to_owned(),
            free => format!("only {free} {} free", inflect(free, "ID is", "IDs are")),
        };
        Err(format!("{shortage}; use `restart` for stopped nodes, or start a demo with longer IDs"))
    }

    /// Returns a sentence to append if a count could have been meant as an ID. A bare `spawn` has a count of 1.
    fn explain_count(&self, nodes: Newcomers) -> String {
        match (nodes, self.demo.borrow().ids) {
            (Newcomers::Count(count @ 2..), Some(ids)) if count < ids.size() => {
                format!(". Here, {}", Interpretation::NodeCount(count))
            }
            _ => String::new(),
        }
    }

    fn resolve_contact(&mut self, selector: NodeSelector) -> Result<NodeIndex, String> {
        let contact = *self.resolve_nodes(&[selector])?.first().ok_or(NOTHING_SELECTED)?;
        let name = self.name(contact);
        match self.life(contact) {
            LifecycleState::Running | LifecycleState::Waiting => Ok(contact),
            LifecycleState::Stopped | LifecycleState::Silent => {
                Err(format!("{name} is not running; run `restart {name}` first"))
            }
        }
    }

    fn spawn(&mut self, nodes: Newcomers, is_paused: bool, contact: Option<NodeSelector>) -> CommandResult {
        let contact = contact.map(|selector| self.resolve_contact(selector)).transpose()?;
        let through = contact.map_or_default(|contact| format!(" through {}", self.name(contact)));
        let mut node_indices = Vec::new();
        for number in self.number_newcomers(nodes)? {
            let node_index = self
                .add_node(number)
                .map_err(|error| format!("no free port for another node: {}", plain_error_message(&error)))?;
            self.join_queue.push_back(node_index);
            self.join_contacts.extend(contact.map(|contact| (node_index, contact)));
            if let Some(peers) = &self.plan.spawned_peers {
                peers.lock().insert(self.plan.peer(node_index));
            }
            node_indices.push(node_index);
        }

        if is_paused {
            self.paused_joins.extend(&node_indices);
            let names = self.names(&node_indices);
            let first = self.name(node_indices[0]);
            return Ok(format!(
                "starting {names} without bootstrapping; run `be {first}` and `bootstrap` to join{through}"
            ));
        }
        Ok(match node_indices[..] {
            [node_index] => format!("starting {}, which joins by bootstrapping{through}", self.name(node_index)),
            _ => format!(
                "starting {}, which join by bootstrapping{through} at a rate of 50 per second",
                self.names(&node_indices)
            ),
        })
    }

    /// Runs `kill`. The nodes become [`LifecycleState::Silent`] or [`LifecycleState::Stopped`], as `new_life` says.
    async fn kill(&mut self, selectors: &[NodeSelector], new_life: LifecycleState) -> CommandResult {
        let node_indices = self.resolve_nodes(selectors).map_err(with_prefix("kill"))?;
        if node_indices.is_empty() {
            return Ok(NOTHING_SELECTED.to_owned());
        }
        if node_indices.contains(&self.observed.node_index) {
            return Err(self.selected_node_error("kill"));
        }

        self.join_queue.retain(|queued| !node_indices.contains(queued));
        let (alive, not_alive): (Vec<NodeIndex>, Vec<NodeIndex>) = node_indices
            .iter()
            .partition(|index| matches!(self.life(**index), LifecycleState::Running | LifecycleState::Waiting));
        let skipped = self.names(&not_alive);
        if alive.is_empty() {
            let verb = inflect(not_alive.len(), "is", "are");
            return Err(format!("kill: {skipped} {verb} not running"));
        }
        // Stopping takes a moment per node. A quiz that follows must not count the nodes when only some have stopped.
        self.mark_stopped(&alive, new_life);
        for &node_index in &alive {
            self.stop_node(node_index, new_life).await;
        }

        let killed = self.names(&alive);
        let message = match (new_life, alive.len()) {
            (LifecycleState::Silent, 1) => format!("{killed} no longer responds, but keeps its connections open"),
            (LifecycleState::Silent, _) => format!("{killed} no longer respond, but keep their connections open"),
            _ => format!("stopped {killed}"),
        };
        Ok(match not_alive.len() {
            0 => message,
            1 => format!("{message}; {skipped} was not running"),
            _ => format!("{message}; {skipped} were not running"),
        })
    }

    /// Returns the error message for a command that cannot be applied to the observed node.
    fn selected_node_error(&self, command: &str) -> String {
        format!(
            "{command}: {} is selected; switch to another node with `be` first",
            self.name(self.observed.node_index)
        )
    }

    fn mark_stopped(&self, node_indices: &[NodeIndex], new_life: LifecycleState) {
        self.demo.send_modify(|demo| {
            for &node_index in node_indices {
                demo.set_state(node_index, new_life);
            }
            self.statistics.report_copies(|follower, now| follower.on_stopped(demo, now));
        });
    }

    /// Stops a node, or cleans up after one that has failed.
    pub(super) async fn stop_node(&mut self, node_index: NodeIndex, new_life: LifecycleState) {
        if new_life == LifecycleState::Silent {
            self.plan.paths.mute(&self.plan.address(node_index));
        }
        self.mark_stopped(&[node_index], new_life);
        self.statistics.expiry.lock().remove_node(node_index);
        self.supervisor.kill(node_index).await;
        self.discard_saved_state(node_index);
        self.emit(Event::NodeStopped { name: node_index.to_string(), peer: self.plan.peer(node_index) });
    }

    async fn restart(&mut self, selectors: &[NodeSelector]) -> CommandResult {
        let node_indices = self.resolve_stopped_nodes(selectors).map_err(with_prefix("restart"))?;
        if node_indices.is_empty() {
            return Ok(NOTHING_SELECTED.to_owned());
        }
        let observed = self.observed.node_index;
        if node_indices.contains(&observed) && self.life(observed) == LifecycleState::Running {
            return Err(self.selected_node_error("restart"));
        }
        if let Some(waiting) = node_indices.iter().find(|node_index| self.life(**node_index) == LifecycleState::Waiting)
        {
            return Err(format!("restart: {} has not joined the network", self.name(*waiting)));
        }
        if let Some(sybil) = node_indices.iter().find(|node_index| self.is_sybil(**node_index)) {
            return Err(format!("restart: {sybil} was a sybil; run `sybils KEY` to start new ones"));
        }
        self.check_resources(node_indices.len(), Footprint::Joining, MAX_NODES).map_err(with_prefix("restart"))?;

        for &node_index in &node_indices {
            if self.life(node_index) == LifecycleState::Running {
                self.stop_node(node_index, LifecycleState::Stopped).await;
            }
            self.churn.on_restarted(node_index);
            self.paused_joins.remove(&node_index);
            self.join_contacts.remove(&node_index);
            self.demo.send_modify(|demo| demo.set_state(node_index, LifecycleState::Waiting));
        }
        self.join_queue.extend(&node_indices);

        Ok(match node_indices[..] {
            [node_index] => {
                format!("restarting {} with an empty store; it joins by bootstrapping", self.name(node_index))
            }
            _ => {
                format!("restarting {} with empty stores; they join by bootstrapping", self.names(&node_indices))
            }
        })
    }

    /// Changes the loss, churn or partition in the state, and reports the result to viewers and recordings.
    fn change_faults(&mut self, change: impl FnOnce(&mut NetworkFaults)) {
        let mut faults = self.demo.borrow().faults().cloned().unwrap_or_default();
        change(Arc::make_mut(&mut faults));
        self.demo.send_modify(|demo| demo.set_faults(&faults));
        self.emit(Event::NetworkFaults(faults));
    }

    fn set_churn(&mut self, per_minute: Option<u32>) -> String {
        let rate = per_minute.unwrap_or(0);
        self.churn.set_rate(rate);
        self.change_faults(|faults| faults.churn_per_minute = rate);
        match rate {
            0 => "churn is off".to_owned(),
            1 => "one node leaves and one joins per minute, on average".to_owned(),
            _ => format!("{rate} nodes leave and {rate} join per minute, on average"),
        }
    }

    /// Performs one step of churn: stops a random node, and lets another one join.
    pub(super) async fn replace_random_node(&mut self) {
        self.churn.schedule_next();

        // Joining nodes are candidates too, or else the choice would depend on the speed of this machine.
        let candidates =
            self.other_nodes_where(|life| matches!(life, LifecycleState::Running | LifecycleState::Waiting));
        let Some(departing) = self.churn.choose_departing(&candidates) else { return };
        self.join_queue.retain(|queued| *queued != departing);
        self.stop_node(departing, LifecycleState::Stopped).await;

        let unused = self.unused_numbers(1).pop();
        // If no port is free for a new node, the network shrinks by one.
        if let Some(returning) = self.churn.on_departed(departing, unused.is_some()) {
            self.demo.send_modify(|demo| demo.set_state(returning, LifecycleState::Waiting));
            self.join_queue.push_back(returning);
        } else if let Some(Ok(newcomer)) = unused.map(|number| self.add_node(number)) {
            self.join_queue.push_back(newcomer);
        }
    }

    /// Sets the one-way latency between nodes, and returns a message for the user.
    pub(super) fn set_latency(&mut self, one_way: Duration) -> String {
        self.plan.paths.set_latency(one_way);
        self.demo.send_modify(|demo| demo.conditions.latency = one_way);
        format_latency(one_way)
    }

    fn set_loss(&mut self, percent: u8) -> String {
        self.plan.paths.set_loss(percent);
        self.change_faults(|faults| faults.loss_percent = percent);
        match percent {
            // Scripts match these opening clauses, including the space before the percent sign.
            0 => "loss is 0 %; no writes are dropped".to_owned(),
            100 => "loss is 100 %; no messages will arrive until you lower it".to_owned(),
            _ => {
                format!("loss is {percent} % of the writes between nodes; lost writes are resent after at least 200 ms")
            }
        }
    }

    fn partition(&mut self, selectors: &[NodeSelector]) -> CommandResult {
        let node_indices = self.resolve_nodes(selectors).map_err(with_prefix("partition"))?;
        if node_indices.is_empty() {
            return Ok(NOTHING_SELECTED.to_owned());
        }
        let selected: HashSet<NodeIndex> = node_indices.iter().copied().collect();
        if self.alive_nodes().iter().all(|node_index| selected.contains(node_index)) {
            return Err("partition: this selects every node; leave at least one on the other side".to_owned());
        }

        let addresses: Vec<_> = node_indices.iter().map(|node_index| self.plan.address(*node_index)).collect();
        self.plan.paths.partition(&addresses);
        self.change_faults(|faults| {
            for side in &mut faults.partitions {
                side.retain(|node_index| !selected.contains(node_index));
            }
            faults.partitions.retain(|side| !side.is_empty());
            faults.partitions.push(node_indices.clone());
        });

        let names = self.names(&node_indices);
        let verb = inflect(node_indices.len(), "is", "are");
        Ok(format!("{names} {verb} cut off from all other nodes; run `heal` to reconnect"))
    }

    fn heal(&mut self) -> CommandResult {
        if self.demo.borrow().conditions.partition_count == 0 {
            return Err("heal: the network is not partitioned".to_owned());
        }

        self.plan.paths.heal();
        self.change_faults(|faults| faults.partitions.clear());
        Ok("the partition has ended; delayed messages are now being delivered".to_owned())
    }
}

/// Describes a latency, and warns if it is too high.
pub(super) fn format_latency(one_way: Duration) -> String {
    if one_way.is_zero() {
        return "latency is 0; messages between nodes are not delayed".to_owned();
    }
    let warning = if one_way > MAX_SAFE_LATENCY {
        ". Requests may time out; to slow a lookup down, use `pause` instead"
    } else {
        ""
    };
    format!("latency is {} between nodes (one-way){warning}", format_exact_duration(one_way))
}
