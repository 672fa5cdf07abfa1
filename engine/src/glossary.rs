//! The glossary: what the words on the screen mean.

/// A word and its meaning, in a line or two.
pub type Meaning = (&'static str, &'static str);

/// All of it, as `help` lists it.
pub const GLOSSARY: [&(&str, &[Meaning]); 13] = [
    &EVERYWHERE,
    &TREE,
    &PICTURE,
    &PEERS,
    &BUCKETS,
    &QUERIES,
    &LOOKUP,
    &TABLE,
    &COPIES,
    &CRAWL,
    &NODES,
    &RECORDS,
    &REQUESTS,
];

/// Returns the entries for a term, each with the title of its section: those with exactly this term, or else those whose
/// term contains it, or else those whose meaning does.
#[must_use]
pub fn entries(term: &str) -> Vec<(&'static str, &'static Meaning)> {
    let term = term.to_lowercase();
    let all = || GLOSSARY.iter().flat_map(|(title, entries)| entries.iter().map(|entry| (*title, entry)));
    let matches: [&dyn Fn(&Meaning) -> bool; 3] = [
        &|(name, _)| name.to_lowercase().split(',').any(|name| name.trim() == term),
        &|(name, _)| name.to_lowercase().contains(&term),
        &|(_, meaning)| has_word(meaning, &term),
    ];
    let found = matches.iter().map(|matches| all().filter(|(_, entry)| matches(entry)).collect::<Vec<_>>());
    found.into_iter().find(|found| !found.is_empty()).unwrap_or_default()
}

/// Returns the entries for exactly this term, in either case.
pub fn exact(term: &str) -> impl Iterator<Item = &'static Meaning> {
    let is_one = move |(names, _): &&Meaning| names.split(',').any(|name| name.trim().eq_ignore_ascii_case(term));
    GLOSSARY.iter().flat_map(|(_, entries)| *entries).filter(is_one)
}

/// Returns whether this is exactly one of its terms, in either case.
#[must_use]
pub fn has_term(term: &str) -> bool {
    exact(term).next().is_some()
}

/// Returns whether a text contains a word, in either case.
#[must_use]
pub fn has_word(text: &str, word: &str) -> bool {
    text.split(|c: char| !c.is_alphanumeric()).any(|other| other.eq_ignore_ascii_case(word))
}

pub const PEERS: (&str, &[Meaning]) = (
    "Glossary: peers",
    &[
        ("status", "State of the connection: connected, known, failed, or no answer (to pings)."),
        ("peer", "Another node, shown by the last characters of its peer ID. The first characters are alike for all."),
        ("connected", "A connection to the peer is open."),
        ("known", "No connection is open, and none is needed: Kademlia connects when it sends a request."),
        (
            "other DHT",
            "Connected, but the peer speaks another Kademlia protocol. The two nodes do not send requests to each \
             other.",
        ),
        ("failed", "The last attempt to dial the peer failed."),
        ("name", "The node's name in the demo network."),
        (
            "via",
            "How this node discovered the peer: mDNS, identify, kad (another peer returned it), dial, or demo (a node of \
             the demo network).",
        ),
        ("stale", "The peer's mDNS announcement has expired. It is forgotten after a minute."),
        ("mDNS", "Time since the peer last announced itself by mDNS."),
        ("TTL", "Time until its mDNS announcement expires, unless renewed."),
        (
            "bits, cpl",
            "Equal bits: how many leading bits the peer's position shares with this node's. More means closer. Lines and \
             other programs call this the common prefix length (cpl).",
        ),
        ("seen", "Time since the peer last sent something."),
        ("rtt", "Round-trip time: how long a ping takes, there and back."),
        ("last minute", "Round-trip times of the last minute, one column per 5 s. The highest bar is the longest."),
        (
            "agent",
            "The program that the peer reports. If the peer speaks another Kademlia protocol, that protocol is shown \
             first.",
        ),
        (
            "not identified",
            "Connected for some seconds, but has not reported its program. It may not support identify.",
        ),
        ("guest", "In the demo network: a peer that joined from outside."),
        ("client", "Sends requests but receives none, since it does not serve this Kademlia protocol."),
        ("server", "Answers requests, so it may be in routing tables."),
        ("address", "Multiaddr at which the peer can be dialed. +2 means that two more are known."),
        (
            "only through a relay",
            "None of its addresses can be dialed from here. Shown instead: how the peer could be reached.",
        ),
        ("since", "Time since this node discovered the peer."),
        (
            "position",
            "On a peer's page: its place in the keyspace: the SHA-256 hash of the bytes of its peer ID, decoded from base58.",
        ),
        ("last seen", "On a peer's page: time since its last response, request or ping."),
        ("last connection", "On a peer's page: which side dialed."),
        (
            "Activity, Records, Requests",
            "On a demo node's page: how long it has run, which peers it knows, what it stores (F7), and which requests \
             it sent and received (F8). The node reports this once per second while the page is open.",
        ),
        ("Direct queries", "On a peer's page: the results of `ping`, `ask` and `table`."),
        (
            "Records and requests from this peer",
            "On a peer's page: records in this node's store that the peer was the last to send, and its latest \
             requests.",
        ),
    ],
);

pub const BUCKETS: (&str, &[Meaning]) = (
    "Glossary: routing table",
    &[
        ("bucket", "Holds up to k peers that all share the same number of leading bits with this node."),
        (
            "bits, cpl",
            "Equal bits: how many leading bits the bucket's peers share with this node. Bucket 0 covers the half of the \
             keyspace without this node. Lines and other programs call this the common prefix length (cpl).",
        ),
        ("i", "kad's own number for the same bucket: 255 − cpl."),
        ("share", "Part of the keyspace that the bucket covers. The next bucket covers half as much."),
        (
            "fill",
            "The bucket's places: connected, known, free. In a large network, buckets with few equal bits are \
             full, and those with the most hold every peer that exists there.",
        ),
        ("n/k", "Number of peers in the bucket, of k places."),
        (
            "n/k +",
            "The bucket is full, and one peer is pending. The least recently connected peer is dialed. It stays if it \
             responds; if not, it is evicted.",
        ),
        ("least recently connected first", "kad's order within a bucket. The first peer is the first to be evicted."),
        ("N equal bits and more", "These buckets are empty: no known peer is this close to this node."),
        (
            "added to bucket …",
            "Latest change of the table: a peer was added, is pending, replaced another, or was not added.",
        ),
        ("+, -", "In the list of changes: a peer was added or removed, and why."),
        (
            "…, ~, ·",
            "In the list of changes. …: a peer is pending while the least recently connected one is dialed. ~: the \
             dialed peer responded, so the pending peer was not added; this is inferred, since kad does not report it. \
             ·: a peer was neither added nor pending.",
        ),
    ],
);

pub const QUERIES: (&str, &[Meaning]) = (
    "Glossary: queries",
    &[
        (
            "out, in, failed, lost, rtt, table, records",
            "The last minutes, one column per 5 s. In order: requests sent, received, sent but failed, peers \
             that became unreachable, longest round trip, peers in the routing table, records in the store. The number \
             is for the last 5 s.",
        ),
        ("get, put", "Fetch the value of a key; store a value at the k peers closest to its key."),
        (
            "provide, providers",
            "Announce to the k closest peers that this node has the content of a key; find the peers that have it. The \
             DHT stores only the provider's address, not the content.",
        ),
        ("closest, bootstrap", "Find the peers closest to a key; look up this node's own ID, and refresh the buckets."),
        (
            "republish, replicate, reprovide",
            "Kademlia sends stored records to the closest peers again, so that they survive when nodes leave.",
        ),
        ("automatic", "Started by Kademlia itself, to refresh the routing table or to send records again."),
        ("kind", "The command, or what Kademlia does by itself."),
        ("key", "What the query looks for: a key or a peer."),
        ("asked", "Requests that the lookup sent. The next columns say how many were answered, and how many failed."),
        (
            "answered, answ",
            "Peers that answered before the lookup ended. There can be fewer than were asked, since a lookup waits \
             only for the closest peers.",
        ),
        ("failed, fail", "Peers that could not be reached, or that closed the connection."),
        ("time", "From the command to the result, or until now. Pauses are included."),
        ("outcome", "The result. While the query runs: what it is waiting for."),
        ("acknowledged: N of M", "M peers were asked to store the record, and N of them confirmed it."),
        ("quorum", "Number of equal responses, or acknowledgments, needed for success: 1, unless `quorum` sets more."),
        ("paused", "This node's queries are paused. Space advances them by one step, `resume` lets them run."),
    ],
);

/// The routing table, drawn before the first query.
pub const TREE: (&str, &[Meaning]) = (
    "Glossary: picture of what a node knows",
    &[
        (
            "equal bits",
            "In row 5, the first 5 bits of the nodes' positions are equal to this node's. Row 0 is the half of all positions \
             that is far away, and each further row is half as large. So the last rows are the closest.",
        ),
        (
            "0 ─ 1",
            "All positions, from the smallest to the largest. A position is the SHA-256 hash of the bytes of a node's ID, decoded from base58.",
        ),
        ("@", "This node."),
        ("●, ·", "●: this node knows it: it is in its routing table. ·: another running node."),
        ("×, ─", "×: a node that this node knows, but it has stopped. ─: no node is there."),
        ("20 of 102", "This node knows 20 of the 102 nodes in the row. It keeps at most k per row."),
    ],
);

pub const PICTURE: (&str, &[Meaning]) = (
    "Glossary: picture of a lookup",
    &[
        (
            "begins with",
            "The first bits of the nodes in this row: those of the key, and a last one that differs. So nodes further down \
             are closer to the key. A narrow window shows how many bits are equal instead.",
        ),
        ("others, 0011 …", "Several rows in one, if the window is too low for all."),
        ("nodes, heard of", "How many nodes of this row run. In a real network, of how many the lookup has heard."),
        ("you", "The place of this node (@)."),
        (
            "step 1",
            "Who was asked when. While paused, each step has a column. Otherwise step 1 asks peers from this node's \
             routing table, step 2 those that they returned, and so on.",
        ),
        ("▸, next", "The next step asks these: the closest ones not asked so far, up to the limit of open requests."),
        ("●, ○", "●: it answered. ○: it was asked, but has not answered, or was no longer needed."),
        ("×, ◌", "×: it could not be reached, or has stopped. ◌: a DHT client, which answers no requests."),
        (
            "■, has it, was told, knows a provider",
            "The peers that have the value, or know who has the content. □: it has another value, or has not acknowledged \
             this one.",
        ),
        ("●16", "So many of them. ■4 of 16: the last places are in this row, where the next bits decide."),
        ("later", "All later steps, if there is no room for each."),
        ("k", "How many closest peers a lookup looks for. It is also the number of copies of a record."),
        ("α", "How many requests may be open at once while the lookup makes progress."),
        ("stalled", "α responses in a row returned no closer peer. To finish, up to k requests may now be open."),
    ],
);

pub const LOOKUP: (&str, &[Meaning]) = (
    "Glossary: lookups",
    &[
        (
            "round",
            "Number of hops asked: 2 means hops 0 and 1. Kademlia has no real rounds: each response frees a place \
             for the next request.",
        ),
        ("known", "Returned by a peer, or from this node's routing table, but not asked."),
        ("dialing, asked", "A connection is being opened; the request is sent."),
        (
            "answered, failed",
            "Answered: the peer returned the closest peers it knows. Failed: it could not be reached, or disconnected.",
        ),
        ("client", "The peer does not serve this DHT: it is a DHT client, or uses another protocol name."),
        ("no answer, waited 10 s", "Asked 10 s ago or earlier. The lookup continues without it."),
        ("not needed", "The lookup ended before this peer answered, because enough closer peers had answered."),
        ("abandoned", "The lookup ended for another reason before this peer answered."),
        ("late", "The peer answered after the lookup had ended."),
        ("peer", "Each peer found, the closest to the key first: state, name, end of its peer ID."),
        ("true", "The peer's rank among all running nodes, the closest first. Only a demo network can know this."),
        ("hop", "0 for peers from this node's routing table, 1 for peers returned by those of hop 0, and so on."),
        (
            "source, source ‹ start",
            "The first peer that returned this one. With disjoint paths, also the first peer of the path, which comes \
             from this node's routing table and is inferred.",
        ),
        (
            "asked at, took",
            "When the request was sent; how long the response took. If the peer had to be dialed first, this is several \
             times its rtt.",
        ),
        ("new", "3 of 20: the peer returned 20 peers, and 3 of them were new to the lookup."),
        (
            "store",
            "Result of storing the record at this peer: next, asked, acknowledged (for a provider record: sent), \
             failed, or not sent because the connection had closed.",
        ),
        (
            "copies, provider records",
            "Number of running nodes that hold the value, or a provider record for it. Only a demo network can know \
             this.",
        ),
        (
            "this node is closer",
            "This node is itself among the closest to the key. It is not listed with them, because \
             responses never include the requester.",
        ),
        ("own table", "The peer comes from this node's routing table, not from another peer."),
        ("Equal bits", "Positions of the key, of the closest peer and of this node (@), bit by bit."),
        ("log2", "The maximum number of rounds expected by theory: the binary logarithm of the number of nodes."),
    ],
);

pub const TABLE: (&str, &[Meaning]) = (
    "Glossary: routing table of a peer",
    &[
        (
            "read",
            "When the table was read, and with how many requests. Complete means that each bucket was read to its end. \
             If not, the peer may have more entries.",
        ),
        ("this node", "Whether the peer has this node in its routing table, and in which bucket."),
        (
            "entries",
            "How many entries it returned, how many of them this node knows from any source, and how many are \
             unreachable as far as known.",
        ),
        ("changes", "Peers added and removed since the table was last read."),
        (
            "true table",
            "Known only in a demo network: what the table contained just before it was read. Differences are peers \
             that were added or removed meanwhile, or could not be returned.",
        ),
        (
            "bits, cpl, share",
            "Leading bits that the entries share with that peer, and the part of the keyspace they cover.",
        ),
        ("k", "Places in a bucket. Programs that split buckets later can exceed k: │ then marks k."),
        ("returned", "How many of the demo nodes running in that part of the keyspace were returned."),
        ("new", "Added since the table was last read."),
    ],
);

pub const COPIES: (&str, &[Meaning]) = (
    "Glossary: copies of a key",
    &[
        (
            "rank",
            "The peer's place among those closest to the key, without this node. Records belong at the k closest.",
        ),
        (
            "has it",
            "The peer's own response: ■ it has the value, ≠ it has another value than most, · it has no value, × it \
             did not answer.",
        ),
        (
            "expires",
            "Time until the value expires there, as the peer reports it. Unknown: it never expires, or the program \
             does not report it.",
        ),
        ("providers", "The peer's own response: ■ it knows providers, · it knows none, × it did not answer."),
        (
            "rounds",
            "The results of each round of --every, the latest at the right. Above the table: how many peers had it in \
             each round.",
        ),
        ("value", "The value that most of them have."),
        (
            "details",
            "Another value than most have, the providers that the peer knows, or why it did not answer. If it has no \
             value, a possible reason: it started after the record was stored (demo network), or was first seen here \
             at the time shown.",
        ),
        ("last round", "The result of the latest check of all these peers. --every repeats the check."),
        (
            "Providers found",
            "How many of the closest peers return each provider, and whether it can be reached. An unreachable \
             provider is of no use.",
        ),
    ],
);

pub const CRAWL: (&str, &[Meaning]) = (
    "Glossary: crawl and census",
    &[
        (
            "crawl",
            "Visits the whole network: asks every peer that another peer returns. A small separate node does this. No \
             routing table contains that node.",
        ),
        ("peer", "The end of its peer ID, and its name in a demo network."),
        (
            "reached",
            "● answered; ◌ connected, but did not answer every request; × not reached; … not asked so far, or being \
             asked; @ this node, or the node that crawled. Peers that were not asked are counted, but listed only with \
             --tables.",
        ),
        (
            "bits, cpl, closeness",
            "How many leading bits its position shares with the key of the selected or last query, if any, or with this \
             node. More means closer.",
        ),
        ("closest", "Its rank among the k closest peers that answered the crawl. Lookups are measured against these."),
        ("table", "Number of peers in its routing table; only with --tables."),
        ("known by", "How many routing tables contain it, of those read."),
        ("agent", "The program that the peer reports, or why it was not reached or did not answer."),
        (
            "estimate",
            "Size of the network if the whole keyspace were as dense as the part around this node. If it differs much \
             from the count, the crawl missed peers, or unusually many are close to this node.",
        ),
        ("tables", "Entries for peers that were not reached are out of date: kad does not remove unreachable peers."),
        ("Programs, Versions, Protocols", "Each with the number of reached peers that report it."),
        (
            "Density around this node",
            "How many peers share at least this many leading bits with it. The scale is logarithmic. Dots lead to \
             the number expected by chance.",
        ),
        (
            "new, lost",
            "New: reached by this crawl, but not by the previous one. Lost: reached only by the previous one. Peers \
             that were not asked are not counted as lost.",
        ),
    ],
);

pub const NODES: (&str, &[Meaning]) = (
    "Glossary: demo network",
    &[
        ("node, peer", "Its name in the demo network, and the end of its peer ID."),
        (
            "state",
            "Running, silent or stopped. Silent: killed by `kill --silent`, so its connections stay open, but it does \
             not respond.",
        ),
        ("waiting", "The node has not started yet."),
        ("you", "This node: commands run on it."),
        ("side", "A node can reach only nodes on the same side of a partition."),
        (
            "bits, cpl, closeness",
            "How many leading bits the node shares with the key of the last query, or of the one selected in F4, or with \
             this node if there was none. More means closer.",
        ),
        (
            "closest",
            "Its rank among the running nodes closest to that key, without the node that asks. A lookup should end at \
             these.",
        ),
        ("key, holds", "The node holds the value of that key, or a provider record for it."),
        ("table", "Number of entries in its routing table."),
        ("conns", "Number of peers it is connected to."),
        ("keys", "Number of values and provider records in its store."),
        ("asked", "Number of requests it received."),
        (
            "sybils, eclipse",
            "▲ Nodes that were started close to a key to hide it. They confirm what is stored, and keep nothing. They return \
             nothing, and name only each other. If the k closest nodes are sybils, the key is eclipsed: nobody finds it.",
        ),
        ("liars", "▲ Nodes anywhere that keep nothing, and name only each other. Alone, they hide little."),
        (
            "unreachable",
            "◌ Clients behind a router: they ask, store and provide, but cannot be dialed, and no table has them. For table \
             entries that lead nowhere, stop nodes: `kill random:120`.",
        ),
        (
            "latency, loss, churn",
            "How long a byte takes one way; percentage of writes that are lost and sent again; how many nodes leave \
             and join per minute.",
        ),
    ],
);

pub const RECORDS: (&str, &[Meaning]) = (
    "Glossary: records",
    &[
        ("key", "Key of the record: as text, as a multihash with the name of its function, or in hex."),
        ("kind", "A value, or a provider record, which says that a peer has the content of the key."),
        ("value or provider", "The beginning of the value, or the peer that provides the key."),
        ("size", "Size of the value in bytes."),
        (
            "origin",
            "How the latest copy of the record got here: typed here; sent by its publisher (PUT_VALUE, ADD_PROVIDER); \
             or replicated, that is, sent by a peer other than its publisher.",
        ),
        ("publisher", "The peer that first stored the record, as the record says. A node republishes its own records."),
        (
            "rank",
            "#3 of 20: two peers in this node's routing table are closer to the key than this node. Records \
             are sent to the k closest. Beyond k: this node is not one of them.",
        ),
        ("TTL left", "The part of its TTL that is left. It lights up when the record is renewed."),
        (
            "expires",
            "Time until expiry in minutes and seconds (1:25), by this node's clock. Above one minute, it changes in \
             steps of 5 s.",
        ),
        (
            "expired, not yet dropped",
            "The record has expired, but kad removes it later. It removes a value when it next replicates records or \
             a peer requests it. It removes another node's provider record only when a peer requests the key.",
        ),
        (
            "copies expired",
            "The copies of this node's own value at other peers have expired, by their TTL. The value itself stays here.",
        ),
        (
            "resend",
            "Time until this node sends the record to the closest peers again. It is estimated, since kad's timers \
             cannot be read. Other nodes' provider records are not sent again.",
        ),
        (
            "refused",
            "Records that this node's store did not accept: the store is full, or already has the maximum number of \
             providers for the key.",
        ),
    ],
);

pub const REQUESTS: (&str, &[Meaning]) = (
    "Glossary: requests",
    &[
        ("kind", "Type of the message, as the specification spells it."),
        ("in", "Number of requests received."),
        ("out", "Number of requests sent."),
        ("last 2 min", "Requests in the last two minutes, one column per 5 s. The highest bar is the largest number."),
        (
            "50 %, 90 %, 99 %",
            "Of the last 1,000 answered requests of this kind, this share took at most the time shown, from \
             sending to response.",
        ),
        (
            "average time",
            "Of sent requests: time to connect (transport and handshake, if a connection had to be opened), and time \
             until the response.",
        ),
        (
            "identify",
            "How long peers took to identify themselves after this node connected to them. Requests do not wait for \
             this, so it is shown in parallel.",
        ),
        ("when", "Time since the start of the session."),
        ("from", "The peer that sent the request."),
        ("request", "Type of the request."),
        ("key", "The key that the request is about."),
        (
            "response",
            "The value; the number of providers; the number of closer peers; stored, or refused by the store. Ignored: \
             acknowledged but not stored, because this node is the record's publisher, or the sender is not \
             the provider.",
        ),
        ("most requests from, most requested", "Counted among the listed requests: the last thousand."),
    ],
);

pub const EVERYWHERE: (&str, &[Meaning]) = (
    "Glossary: header and commands",
    &[
        (
            "distance",
            "Nodes and keys have positions in the same space. The more leading bits are equal, the closer they \
             are. Of two nodes with the same number of equal bits, the closer one has the key's bit where the two first \
             differ. Kademlia calculates the distance by XOR.",
        ),
        ("KEY", "A word or a quoted text. 0x… is bytes, hash:TEXT is the sha2-256 multihash of a text."),
        ("PEER", "A peer ID, the end of one (at least four characters), or the name of a demo node."),
        (
            "NODE",
            "n7, n3-n9, random:10 (ten random nodes), holders:10 (ten that hold the last query's key), far:1 (far from it).",
        ),
        ("server, client", "Mode of this node: it answers other peers' requests, or it only sends requests."),
        ("k, α", "k: places in a bucket, and copies of a record. α: requests that a lookup may have open at once."),
        ("IPFS", "The largest public network with a Kademlia DHT. To join it as a client: `kadscope --network ipfs`."),
        ("listens on", "Addresses at which other peers can dial this node."),
        ("requests served", "Number of requests received from other peers."),
        (
            "PAUSED, FROZEN, REC",
            "This node's queries are paused; the screen is frozen while the node continues; events are being recorded.",
        ),
        ("REPLAY", "A recording is being played: the screen shows past events, not the present."),
        (
            "LIVE, PAST",
            "The node runs in another process: the screen shows its present, or what it did before. Closing this window \
             does not end the node.",
        ),
        ("NO CONNECTION", "The node in the other process has ended, or the connection to it is lost."),
    ],
);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_found_exactly_or_by_part() {
        let terms = |word| entries(word).iter().map(|(_, (term, _))| *term).collect::<Vec<_>>();
        assert_eq!(terms("Bucket"), ["bucket"]);
        assert_eq!(terms("least recently"), ["least recently connected first"]);
        assert!(terms("frob").is_empty());
    }
}
