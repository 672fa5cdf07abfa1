//! Decides which peers stay connected while idle: those found by mDNS, and those named with `--peer` or `dial`.
//!
//! A peer behind an inbound firewall or in WSL can dial out, but cannot be dialed. Other nodes can reach it only over a
//! connection that it has opened, so both sides keep that connection open.

use std::collections::VecDeque;

use super::Peers;
use crate::{
    dht::PeerId,
    node::{behaviour::KeepReason, context::Context},
};

/// The peers that the user has reached with `dial`, the most recent last.
#[derive(Default)]
pub(super) struct DialedPeers(VecDeque<PeerId>);

impl Peers {
    /// Keeps a connected peer that the user has named with `dial`, now and whenever it reconnects.
    pub(super) fn keep_dialed_peer(&mut self, ctx: &mut Context, peer: PeerId) {
        let dialed = &mut self.dialed.0;
        dialed.retain(|other| *other != peer);
        dialed.push_back(peer);
        if dialed.len() > ctx.config.policy.max_kept_peers {
            dialed.pop_front();
        }
        self.keep_if_wanted(ctx, peer);
    }

    /// Keeps the connections to a peer open if it is connected, and was named by the user or found by mDNS.
    pub(super) fn keep_if_wanted(&self, ctx: &mut Context, peer: PeerId) {
        if ctx.swarm.is_connected(&peer)
            && let Some(reason) = self.keep_reason(ctx, peer)
            && let Some(keep_alive) = ctx.swarm.behaviour_mut().keep_alive.as_mut()
        {
            keep_alive.keep(peer, reason);
        }
    }

    /// Undoes the effect of `dial` on a peer, for the `forget` command.
    pub(super) fn forget_kept_peer(&mut self, ctx: &mut Context, peer: PeerId) {
        self.dialed.0.retain(|other| *other != peer);
        release_peer(ctx, peer);
    }

    /// Returns whether the user has named a peer with `--peer` or `dial`.
    pub(super) fn is_named(&self, ctx: &Context, peer: PeerId) -> bool {
        let is_configured = ctx.config.named_peers().any(|address| self.redials.was_met_at(peer, address));
        is_configured || self.dialed.0.contains(&peer)
    }

    /// Returns whether a peer was named by the user or found by mDNS, even if there is no room to keep it.
    pub(super) fn is_wanted(&self, ctx: &Context, peer: PeerId) -> bool {
        self.keep_reason(ctx, peer).is_some()
    }

    fn keep_reason(&self, ctx: &Context, peer: PeerId) -> Option<KeepReason> {
        if self.is_named(ctx, peer) {
            Some(KeepReason::Named)
        } else if self.is_announced(&peer) {
            Some(KeepReason::Announced)
        } else {
            None
        }
    }
}

/// Frees a peer's slot until it connects again. Returns whether its connections were being kept open.
pub(super) fn release_peer(ctx: &mut Context, peer: PeerId) -> bool {
    ctx.swarm.behaviour_mut().keep_alive.as_mut().is_some_and(|keep_alive| keep_alive.release(peer))
}
