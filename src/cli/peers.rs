//! Parses option values that hold either peer addresses or, as `@FILE`, a file of addresses.

mod json;

use std::{
    collections::HashSet,
    net::{IpAddr, SocketAddr},
    path::{Path, PathBuf},
};

use libp2p::multiaddr::Protocol;

use super::values::{parse_multiaddr, parse_multiaddr_or_host};
use json::{JsonPeers, parse_id};
use kadscope_engine::{
    dht::{Multiaddr, PeerId, name, peer_id_from_address},
    encoding::Lines,
    files::expand_tilde,
    format::{pluralize, sanitize_input},
};

/// The prefix that marks a value as the path of a file.
const FILE_PREFIX: char = '@';

/// How many skipped entries the warning about a file lists.
const MAX_SKIPPED_SHOWN: usize = 3;

const DEFAULT_BOOTSTRAP_ADVICE: &str =
    "`auto` stands for the bootstrap peers of IPFS; to use them, pass --network ipfs";

/// The addresses in one option value.
#[derive(Clone, Debug)]
pub(super) struct PeerList {
    pub(super) addresses: Vec<Multiaddr>,
    /// The file that lists the addresses, if any.
    pub(super) path: Option<PathBuf>,
    /// A warning about entries of the file that were skipped.
    pub(super) warning: Option<String>,
}

/// Parses a comma-separated list of multiaddrs and `HOST:PORT` pairs, or reads the multiaddrs in `@FILE`.
pub(super) fn parse_peers(value: &str) -> Result<PeerList, String> {
    if let Some(path) = value.strip_prefix(FILE_PREFIX) {
        return PeerFile::read(&expand_tilde(path))?.into_peer_list();
    }
    let addresses = if value.contains(',') {
        value.split(',').map(parse_list_item).collect::<Result<_, _>>()?
    } else {
        vec![parse_multiaddr_or_host(value)?]
    };
    Ok(PeerList { addresses, path: None, warning: None })
}

fn parse_list_item(item: &str) -> Result<Multiaddr, String> {
    match item.trim() {
        "" => Err("expected an address on each side of a comma".to_owned()),
        file if file.starts_with(FILE_PREFIX) => Err("@FILE cannot be part of a list; pass it separately".to_owned()),
        address => parse_multiaddr_or_host(address).map_err(|error| format!("`{}`: {error}", sanitize_input(address))),
    }
}

/// The addresses and other words that were found in a file.
///
/// The file may have any format, because it is only split into words. Which addresses are used depends on what else the
/// file contains:
///
/// - In a plain list, or in a table with an `address` column, all addresses are used.
/// - In a table that kadscope has exported, only the `address` column is read, because remote peers control the text in
///   the other columns.
/// - In any other file, such as Kubo's configuration, only addresses that identify a peer are used.
///
/// An address without an ID gets the one in its JSON object, or the one in the heading of its list.
struct PeerFile<'a> {
    path: &'a Path,
    addresses: Vec<Located<Multiaddr>>,
    /// The words that look like addresses but are not used.
    skipped: Vec<Located<String>>,
    first_invalid_word: Option<InvalidWord>,
    has_address_column: bool,
    /// The ID on the line above the current run of addresses, as `ipfs swarm addrs` prints it.
    heading: Option<PeerId>,
    json: JsonPeers,
}

/// A value with the number of the line on which it was found.
struct Located<T> {
    value: T,
    line_number: usize,
}

/// A word that is not a valid address.
struct InvalidWord {
    /// The error to report if the file has no usable address.
    message: String,
    looks_like_address: bool,
}

impl<'a> PeerFile<'a> {
    fn read(path: &'a Path) -> Result<Self, String> {
        let read_error = |error| format!("{}: {error}", path.display());
        let mut file = Self {
            path,
            addresses: Vec::new(),
            skipped: Vec::new(),
            first_invalid_word: None,
            has_address_column: false,
            heading: None,
            json: JsonPeers::default(),
        };
        let mut table = None;
        let mut whole_text = String::new();

        for line in Lines::open(path).map_err(read_error)? {
            let (line_number, line) = line.map_err(read_error)?;
            whole_text.push_str(&line);
            whole_text.push('\n');

            if table.is_none()
                && file.addresses.is_empty()
                && let Some(layout) = TableLayout::from_header(&line)
            {
                table = Some(layout);
                file.has_address_column = true;
                continue;
            }

            let text = match &table {
                Some(layout) => layout.address_cell(&line),
                None => line,
            };
            // Elsewhere in a line, such a word could be anything.
            if let Some(address) = text.split('#').next().and_then(|entry| name::parse_host_and_port(entry.trim())) {
                file.addresses.push(Located { value: address, line_number });
                continue;
            }
            file.add_line(&text, line_number)?;
        }

        file.json = JsonPeers::parse(&whole_text);
        // This is what `ipfs bootstrap list` prints.
        file.json.has_default_bootstrap |= whole_text.trim() == "auto";
        Ok(file)
    }

    fn add_line(&mut self, line: &str, line_number: usize) -> Result<(), String> {
        // With keys, as in YAML, the order of lines does not say what belongs together.
        let words: Vec<&str> = split_words(line).collect();
        let bare_words = if words.iter().any(|word| is_key(word)) { &[] } else { words.as_slice() };
        if let (Some(owner), [word]) = (self.heading, bare_words)
            && let Some(address) = name::parse_typed_address(word)
        {
            let address = address.with_p2p(owner).unwrap_or_else(|of_other_peer| of_other_peer);
            self.addresses.push(Located { value: address, line_number });
            return Ok(());
        }

        self.heading = match bare_words {
            // In a list that begins with a bare address, each ID may belong to the address above it.
            _ if self.addresses.first().is_some_and(|first| !identifies_peer(&first.value)) => None,
            [id] => parse_id(id),
            [id, count] if count.parse::<usize>().is_ok() => parse_id(id),
            _ => None,
        };
        words.iter().filter(|word| !is_key(word)).try_for_each(|word| self.add_word(word, line_number))
    }

    fn add_word(&mut self, word: &str, line_number: usize) -> Result<(), String> {
        if let Some(address) = name::parse_typed_address(word) {
            self.addresses.push(Located { value: address, line_number });
            return Ok(());
        }

        // A mistyped peer address is always an error, so that it does not go unnoticed.
        if word.starts_with('/') && word.contains("/p2p/") {
            return Err(self.invalid_address_error(word, line_number));
        }
        if word.eq_ignore_ascii_case("address") {
            self.has_address_column = true;
        }

        let looks_like_address = looks_like_address(word);
        if looks_like_address {
            self.skipped.push(Located { value: sanitize_input(word), line_number });
        }
        if self.first_invalid_word.is_none() {
            let message = self.invalid_address_error(word, line_number);
            self.first_invalid_word = Some(InvalidWord { message, looks_like_address });
        }
        Ok(())
    }

    fn invalid_address_error(&self, word: &str, line_number: usize) -> String {
        let reason = parse_multiaddr(word).err().unwrap_or_default();
        format!("{} line {line_number}: {}: {reason}", self.path.display(), sanitize_input(word))
    }

    /// Selects the addresses to use. Returns an error if there are none.
    fn into_peer_list(self) -> Result<PeerList, String> {
        let Self { path, addresses, mut skipped, first_invalid_word, has_address_column, json, .. } = self;
        let has_addresses = !addresses.is_empty();
        let uses_all = first_invalid_word.is_none() || has_address_column;

        // The words of a JSON file repeat the addresses that its structure has already given an owner.
        let without_id = |address: &Multiaddr| address.iter().take(address.iter().count() - 1).collect();
        let owned: HashSet<Multiaddr> =
            json.addresses.iter().flat_map(|full| [full.clone(), without_id(full)]).collect();

        let mut used = json.addresses;
        for Located { value: address, line_number } in addresses {
            if owned.contains(&address) {
                continue;
            }
            if uses_all || identifies_peer(&address) {
                used.push(address);
            } else {
                skipped.push(Located { value: address.to_string(), line_number });
            }
        }

        if used.is_empty() {
            let path = path.display();
            return Err(match first_invalid_word {
                _ if json.has_default_bootstrap => format!("{path} lists no peers. {DEFAULT_BOOTSTRAP_ADVICE}"),
                Some(word) if has_addresses && !word.looks_like_address => {
                    format!(
                        "{path}: found no addresses with a peer ID; add /p2p/ID to each address, or list only \
                         addresses, one per line"
                    )
                }
                Some(word) => word.message,
                None => format!("{path} contains no addresses"),
            });
        }

        skipped.sort_by_key(|entry| entry.line_number);
        let mut warning = format_skipped_warning(path, &used, &skipped);
        if json.has_default_bootstrap {
            let start = warning.map_or_else(|| format!("{}:", path.display()), |warning| format!("{warning}."));
            warning = Some(format!("{start} {DEFAULT_BOOTSTRAP_ADVICE}"));
        }
        Ok(PeerList { addresses: used, path: Some(self.path.to_owned()), warning })
    }
}

/// Formats the warning about skipped entries. Returns `None` if nothing was skipped.
fn format_skipped_warning(path: &Path, used: &[Multiaddr], skipped: &[Located<String>]) -> Option<String> {
    if skipped.is_empty() {
        return None;
    }

    let entries: Vec<String> = skipped
        .iter()
        .take(MAX_SKIPPED_SHOWN)
        .map(|Located { value, line_number }| format!("{value} (line {line_number})"))
        .collect();
    let ellipsis = if skipped.len() > MAX_SKIPPED_SHOWN { ", …" } else { "" };
    let path = path.display();
    let ids: HashSet<PeerId> = used.iter().filter_map(peer_id_from_address).collect();
    let anonymous_count = used.iter().filter(|address| peer_id_from_address(address).is_none()).count();
    let peers = pluralize(ids.len() + anonymous_count, "peer");
    Some(format!("{path}: loaded {peers}, but skipped {}{ellipsis} because of a missing peer ID", entries.join(", ")))
}

/// Returns whether an address contains a peer ID, or is a `/dnsaddr` name that resolves to peers.
fn identifies_peer(address: &Multiaddr) -> bool {
    peer_id_from_address(address).is_some() || matches!(address.iter().next(), Some(Protocol::Dnsaddr(_)))
}

/// Returns whether a word that is not a valid multiaddr was probably meant as an address.
fn looks_like_address(word: &str) -> bool {
    let is_ip_address = word.parse::<SocketAddr>().is_ok() || word.parse::<IpAddr>().is_ok();
    is_ip_address || ["/ip4/", "/ip6/", "/dns"].iter().any(|prefix| word.starts_with(prefix))
}

/// Splits a line into words, up to the start of a comment.
///
/// The syntax of lists and tables in JSON, YAML, CSV and Markdown is dropped: quotes, brackets, separators, bullets,
/// and keys that end in a colon.
fn split_words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|c: char| c.is_whitespace() || "\"'“”‘’`,;=[](){}<>|".contains(c))
        .take_while(|word| !word.starts_with('#'))
        .filter(|word| !word.is_empty() && !is_list_marker(word))
}

fn is_list_marker(word: &str) -> bool {
    let is_item_number = word.strip_suffix(['.', ')']).is_some_and(|number| number.parse::<u32>().is_ok());
    is_item_number || matches!(word, "-" | "*" | "+" | "•" | "---")
}

fn is_key(word: &str) -> bool {
    word.ends_with(':') && !word.starts_with('/')
}

/// The layout of a table that `export peers.csv` has written. A spreadsheet may have changed the separator since.
struct TableLayout {
    separator: char,
    address_column: usize,
}

impl TableLayout {
    /// Recognizes an exported table by the `agent` and `address` columns in its header.
    fn from_header(line: &str) -> Option<Self> {
        [',', ';', '\t'].into_iter().find_map(|separator| {
            let titles = split_cells(line, separator);
            let find_column = |name: &str| titles.iter().position(|title| title.trim().eq_ignore_ascii_case(name));

            find_column("agent")?;
            Some(Self { separator, address_column: find_column("address")? })
        })
    }

    /// Returns the address cell of a row, or an empty string if the row is too short.
    fn address_cell(&self, row: &str) -> String {
        split_cells(row, self.separator).into_iter().nth(self.address_column).unwrap_or_default()
    }
}

/// Splits a row into cells. A separator between quotes does not end a cell.
///
/// This does not use the `csv` crate, which only recognizes a quote as the very first character of a cell. It would
/// split an edited row such as `n1, "kubo, /ip4/…", /ip4/…` inside the quotes, and text that a remote peer controls
/// would end up in the address column.
fn split_cells(row: &str, separator: char) -> Vec<String> {
    let mut cells = Vec::new();
    let mut cell = String::new();
    let mut in_quotes = false;

    for c in row.chars() {
        if c == '"' {
            in_quotes = !in_quotes;
        } else if c == separator && !in_quotes {
            cells.push(std::mem::take(&mut cell));
        } else {
            cell.push(c);
        }
    }
    cells.push(cell);
    cells
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    const PEER_ID: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";

    /// Parses a file with this content. Its path is replaced with `FILE` in all messages.
    fn parse_file(content: &str) -> Result<PeerList, String> {
        let dir = tempfile::tempdir().expect("create a temporary folder");
        let path = dir.path().join("peers.txt");
        fs::write(&path, content).expect("write the file");

        let hide_path = |message: String| message.replace(&path.display().to_string(), "FILE");
        let list = parse_peers(&format!("@{}", path.display())).map_err(hide_path)?;
        Ok(PeerList { warning: list.warning.map(hide_path), ..list })
    }

    fn addresses(content: &str) -> Result<Vec<String>, String> {
        parse_file(content).map(|list| list.addresses.iter().map(ToString::to_string).collect())
    }

    fn warning(content: &str) -> Option<String> {
        parse_file(content).expect("the file has peers").warning
    }

    #[test]
    fn peer_list_is_read_in_any_format() {
        let first = format!("/ip4/10.0.0.1/tcp/4001/p2p/{PEER_ID}");
        let second = "/dnsaddr/example.org".to_owned();

        for list in [
            format!("{first}\n{second}\n"),
            format!("\u{feff}# ours\r\n\r\n  {first}  # the first\r\n\t{second}"),
            format!("{first}\r{second}\r"),
            format!("\"{first}\",\n'{second}',\n"),
            format!("[\n  \"{first}\",\n  \"{second}\"\n]\n"),
            format!("{first}, {second}"),
            format!("# Our nodes\n\n- {first}\n* `{second}`\n"),
            format!("1. <{first}>\n2. {second}\n"),
            format!("---\npeers:\n  - \"{first}\"\n  - address: {second}\n"),
            format!(
                "peer,name,reach,address,agent\n{PEER_ID},n1,reached,{first},\"kubo, /a\"\nx,,unreached,,\ny,,reached,{second},\n"
            ),
            format!(
                "peer;address;protocols\r\n{PEER_ID};{first};/ipfs/kad/1.0.0\r\n{PEER_ID};{second};/ipfs/id/1.0.0\r\n"
            ),
        ] {
            assert_eq!(addresses(&list), Ok(vec![first.clone(), second.clone()]), "{list:?}");
        }
    }

    #[test]
    fn exported_table_has_addresses_in_one_column_only() {
        let first = format!("/ip4/10.0.0.1/tcp/4001/p2p/{PEER_ID}");
        let injected = format!("/ip4/10.6.6.6/tcp/1/p2p/{PEER_ID}");
        let header = "peer,name,reach,address,agent,protocols,table,known_by,failure";
        let table = format!(
            "{header}\n{PEER_ID},,unreached,,a;address;agent,,,,\n{PEER_ID},,reached,{first},\"a, {injected}\",/p2p/id/delta/1.0.0 \
             /ipfs/kad/1.0.0,,,\n"
        );
        assert_eq!(addresses(&table), Ok(vec![first]));
        assert_eq!(warning(&table), None);
    }

    #[test]
    fn quoted_cell_may_follow_a_space() {
        let first = format!("/ip4/10.0.0.1/tcp/4001/p2p/{PEER_ID}");
        let table = format!("name, agent, address\nn1, \"kubo, /ip4/10.6.6.6/tcp/1/p2p/{PEER_ID}\", {first}\n");
        assert_eq!(addresses(&table), Ok(vec![first]));
    }

    #[test]
    fn peers_in_other_files_are_found() {
        let other_id = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";
        let first = format!("/ip4/10.0.0.1/tcp/4001/p2p/{PEER_ID}");
        let second = format!("/ip4/10.0.0.2/tcp/4001/p2p/{other_id}");
        let api_address = "/ip4/127.0.0.1/tcp/5001";
        for (list, has_warning) in [
            (format!("{{\"Bootstrap\": [\"{first}\", \"{second}\"]}}"), false),
            (
                format!(
                    "{{\n \"Addresses\": {{\"API\": \"{api_address}\"}},\n \"Bootstrap\": [\n  \"{first}\",\n  \"{second}\"\n ],\n \
                     \"Mounts\": {{\"IPFS\": \"/ipfs\"}}\n}}"
                ),
                true,
            ),
            (
                format!("peers:\n  - name: library\n    address: {first}\n  - name: café 2\n    address: {second}\n"),
                false,
            ),
            (format!("name, address\nlibrary, {first}\ncafé, {second}\n"), false),
            (format!("sep=;\r\nname;address\r\nlibrary;{first}\r\ncafé;{second}\r\n"), false),
            (format!("Our nodes;;\n;;\nname;place;node\nlibrary;1;{first}\ncafé;2;{second}\n"), false),
            (format!("name,address\n\"library\n(closed)\",{first}\ncafé,\"{second}\n\"\n"), false),
            (
                format!("Our nodes are:\n\n| name | node |\n|---|---|\n| a | `{first}` |\n| b | [b]({second}) |\n"),
                false,
            ),
            (format!("{first}\n10.0.0.2\n{second}\n"), true),
        ] {
            assert_eq!(addresses(&list), Ok(vec![first.clone(), second.clone()]), "{list}");
            assert_eq!(warning(&list).is_some(), has_warning, "{list}");
        }
        let warning = warning(&format!("{first}\n10.0.0.2\n")).expect("one is no multiaddr");
        assert_eq!(warning, "FILE: loaded 1 peer, but skipped 10.0.0.2 (line 2) because of a missing peer ID");
    }

    #[test]
    fn id_is_paired_with_its_addresses() {
        let other_id = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";
        let [tcp, quic] = ["/ip4/192.0.2.7/tcp/4001", "/ip4/192.0.2.7/udp/4001/quic-v1"];
        let mut expected =
            [format!("{tcp}/p2p/{PEER_ID}"), format!("{quic}/p2p/{PEER_ID}"), format!("{tcp}/p2p/{other_id}")];
        expected.sort();

        let peering = serde_json::json!([{"ID": PEER_ID, "Addrs": [tcp, quic]}, {"Addrs": [tcp], "ID": other_id}]);
        let config = serde_json::json!({
            "Identity": {"PeerID": PEER_ID},
            "Addresses": {"API": "/ip4/127.0.0.1/tcp/5001", "Swarm": ["/ip4/0.0.0.0/tcp/4001"]},
            "Peering": {"Peers": peering},
        });
        let by_id = serde_json::json!({"Addrs": {PEER_ID: [tcp, quic], other_id: [tcp]}});
        for (list, has_warning) in [
            (config.to_string(), true),
            (format!("\u{feff}{config:#}").replace('\n', "\r\n"), true),
            (format!("{}\n{}\n", peering[0], peering[1]), false),
            (by_id.to_string(), false),
            (format!("{by_id:#}"), false),
            (format!("{PEER_ID} (2)\n\t{tcp}\n\t{quic}\n{other_id} (1)\n\t{tcp}\n"), false),
            (format!("{PEER_ID}\r\n\t{tcp}\r\n\t{quic}\r\n{other_id}\r\n\t{tcp}\r\n"), false),
            (format!("{PEER_ID}\n{tcp}\n{quic}\n{other_id}\n{tcp}\nAPI\n/ip4/127.0.0.1/tcp/5001\n"), true),
        ] {
            let mut found = addresses(&list).expect(&list);
            found.sort();
            assert_eq!(found, expected, "{list}");
            assert_eq!(warning(&list).is_some(), has_warning, "{list}");
        }
    }

    #[test]
    fn id_is_not_paired_with_an_address_that_only_happens_to_follow_it() {
        for list in [
            format!("peer_id: {PEER_ID}\napi: /ip4/127.0.0.1/tcp/5001\nswarm: /ip4/192.0.2.7/tcp/4001\n"),
            format!("/ip4/192.0.2.7/tcp/4001\n{PEER_ID}\n/ip4/192.0.2.8/tcp/4001\n{PEER_ID}\n"),
        ] {
            addresses(&list).expect_err(&list);
        }
    }

    #[test]
    fn default_bootstrap_of_kubo_suggests_the_network() {
        let config = r#"{"Addresses": {"API": "/ip4/127.0.0.1/tcp/5001"}, "Bootstrap": ["auto"]}"#;
        for list in [config, "auto\n"] {
            let error = addresses(list).expect_err(list);
            assert!(error.ends_with("pass --network ipfs"), "{error}");
        }

        let peer = format!(
            r#""Peering": {{"Peers": [{{"ID": "{PEER_ID}", "Addrs": ["/ip4/192.0.2.7/tcp/1"]}}]}}, "Bootstrap""#
        );
        let warning = warning(&config.replace(r#""Bootstrap""#, &peer)).expect("the bootstrap peers are missing");
        assert!(warning.ends_with("pass --network ipfs"), "{warning}");
    }

    #[test]
    fn commas_separate_addresses_but_not_paths() {
        let list = parse_peers("/ip4/10.0.0.1/tcp/1, 10.0.0.2:2").expect("both addresses are valid");
        let addresses: Vec<String> = list.addresses.iter().map(ToString::to_string).collect();
        assert_eq!(addresses, ["/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.2/tcp/2"]);

        for (value, expected) in [
            ("10.0.0.1:1,/ip4/x", "`/ip4/x`: "),
            ("10.0.0.1:1,", "expected an address"),
            ("10.0.0.1:1,@list", "@FILE cannot"),
            ("@/nowhere/a,b", "/nowhere/a,b: "),
        ] {
            let error = parse_peers(value).expect_err(value);
            assert!(error.starts_with(expected), "{error}");
        }
    }

    #[test]
    fn peer_list_error_names_file_and_line() {
        for (list, expected) in [
            ("# none\n\n", "FILE contains no addresses"),
            ("/ip4/10.0.0.1/tcp/1\n\n10.0.0.2\n", "FILE line 3: 10.0.0.2: "),
            (PEER_ID, "FILE line 1: "),
            (
                &*format!("/ip4/10.0.0.1/tcp/1/p2p/{PEER_ID}\n/ip4/10.0.0.2/tcp/1/p2p/{PEER_ID}x"),
                "FILE line 2: /ip4/10.0.0.2",
            ),
            ("{\"peers\": [\"/ip4/10.0.0.1/tcp/1\"]}", "FILE: found no addresses with a peer ID"),
            ("\x1b[2J", "FILE line 1: \\u{1b}"),
            (&*"x".repeat(1 << 20), "FILE line 1: xxx"),
        ] {
            let error = addresses(list).expect_err(list);
            assert!(error.starts_with(expected), "{error}");
            assert!(error.len() < 1000, "the message has {} bytes", error.len());
        }

        let error = parse_peers("@/nowhere/list").expect_err("the file does not exist");
        assert!(error.starts_with("/nowhere/list: cannot read the file: "), "{error}");
    }
}
