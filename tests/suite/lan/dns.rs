//! Peers that are known by a name.

mod cluster;
mod names;
