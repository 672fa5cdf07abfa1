//! Accepts the names from the Kademlia paper in place of libp2p's. They are read, but never written.

use serde::Deserializer;

use crate::{Kind, RpcKind, field};

const RPC_KINDS: [(&str, RpcKind); 2] = [("STORE", RpcKind::PutValue), ("FIND_VALUE", RpcKind::GetValue)];
const QUERY_KINDS: [(&str, Kind); 3] = [("STORE", Kind::Put), ("FIND_VALUE", Kind::Get), ("FIND_NODE", Kind::Closest)];

pub(crate) fn deserialize_rpc_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<RpcKind, D::Error> {
    let names = RpcKind::ALL.into_iter().map(|kind| (kind.word(), kind)).chain(RPC_KINDS);
    field::parse(deserializer, "a kind of message", |text| find_by_name(names, text))
}

pub(crate) fn deserialize_query_kind<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Kind, D::Error> {
    let names = Kind::ALL.into_iter().map(|kind| (kind.word(), kind)).chain(QUERY_KINDS);
    field::parse(deserializer, "a kind of query", |text| find_by_name(names, text))
}

fn find_by_name<T>(mut names: impl Iterator<Item = (&'static str, T)>, text: &str) -> Option<T> {
    names.find(|(name, _)| name.eq_ignore_ascii_case(text.trim())).map(|(_, value)| value)
}
