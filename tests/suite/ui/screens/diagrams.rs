//! The chart, the figures of a lookup, and the maps.

pub(super) mod chart;
pub(super) mod ids;
pub(super) mod lookups;
pub(super) mod maps;
mod narrow;
pub(super) mod networks;
pub(super) mod simulation;

use super::*;
