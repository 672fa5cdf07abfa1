//! Tests of the demo network.

mod attacks;
mod join;
pub(super) mod lifetimes;
mod network;
mod record_loss;
mod stepping;
mod switching;
