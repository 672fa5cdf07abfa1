//! Peers that are slow, leave or come back.

mod departures;
mod keep_alive;
mod links;
mod peer_turnover;
mod redials;
