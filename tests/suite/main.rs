//! What users can rely on, in one binary: libp2p is linked once.

mod cli;
mod common;
mod demo;
mod lan;
mod node;
mod repo;
mod tap;
mod ui;
