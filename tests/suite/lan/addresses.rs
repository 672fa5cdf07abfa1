//! A machine's own addresses: how they change, and how others reach them.

mod address_changes;
mod forwarded_port;
mod ipv6_only;
mod late_network;
mod listen_addresses;
mod shared_address;
mod vpn;
