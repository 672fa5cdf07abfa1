//! Tests of real nodes, connected in memory or over loopback.

mod connections;
mod implementations;
mod queries;
mod reporting;
mod storage;
mod transports;
