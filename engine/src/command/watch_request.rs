//! What a screen asks of its node, so that the value that it shows stays current.

use crate::dht::Key;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WatchRequest {
    /// The screen has begun to show a key, or has a new query for it. This takes the watch from any other key.
    Start(Key),
    /// The screen still shows the chart of a key.
    Renew(Key),
}

impl WatchRequest {
    pub fn key(&self) -> &Key {
        let (Self::Start(key) | Self::Renew(key)) = self;
        key
    }
}
