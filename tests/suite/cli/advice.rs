//! Tests that what a newcomer types either works, or leads to what does.

use kadscope_engine::command::{NameMatch, free_text_warning, parse};

use crate::common::{
    assertions::assert_contains,
    process::{run_kadscope, stderr_text},
};

fn parse_error(line: &str) -> String {
    parse(line, &|_| NameMatch::None).expect_err(line).message
}

#[test]
fn address_with_a_truncated_peer_id_says_so() {
    for end in ["/p2p/12D3KooWDpJ7As7BWAwRMfu1", "/p2p/12D3KooW…", "/p2p/"] {
        let address = format!("/ip4/127.0.0.1/tcp/4001{end}");
        let from_option = stderr_text(&run_kadscope(&["--no-mdns", "--peer", &address], &[]));
        for message in [parse_error(&format!("dial {address}")), from_option] {
            assert_contains(&message, "the peer ID after /p2p/ is incomplete");
        }
    }
}

#[test]
fn familiar_words_lead_to_their_commands() {
    assert_eq!(parse("FIND_VALUE a", &|_| NameMatch::None).map(|command| command.to_string()), Ok("get a".to_owned()));
    assert_contains(&parse_error("whoami"), "use `id`");
    assert_contains(&parse_error("bootstrap laptop:4001"), "use `dial ADDRESS`");
    assert_contains(&free_text_warning("put code 1234 --ttl 10s").unwrap(), "`--ttl` is treated as part of the value");
    assert_eq!(
        free_text_warning("put --ttl 10s code 1234").as_deref(),
        Some("put: `--ttl` is treated as the key; to set the TTL, start kadscope with --record-ttl")
    );
}
