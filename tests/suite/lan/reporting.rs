//! What a node says about its peers and its network.

mod diagnostics;
mod roles;
