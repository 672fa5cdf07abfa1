//! Which network a node joins, and that it stays there.

mod data_dir;
mod home;
mod ipfs;
mod named_peers;
mod one_network;
mod private_network;
