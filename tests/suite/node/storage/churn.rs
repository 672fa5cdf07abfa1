//! Tests that stored values survive while nodes leave and join the network.

mod slow;
