//! Other implementations of libp2p, simulated or real.

mod interop;
mod kubo;
