//! Tests that what a newcomer types either works, or leads to what does.

use kadscope_engine::command::{Context, NameMatch, free_text_warning, parse};

use crate::common::{
    assertions::assert_contains,
    process::{RunToEnd as _, kadscope, run_kadscope, stderr_text},
};

fn parse_error(line: &str) -> String {
    parse(line, Context::new(&|_| NameMatch::None)).expect_err(line).message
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
fn refused_word_with_a_full_width_character_is_given_in_ascii() {
    for (line, ascii) in
        [("be far：1", "far:1"), ("dial laptop：4001", "laptop:4001"), ("ＧＥＴ a", "GET"), ("spawn ３", "3")]
    {
        assert_contains(&parse_error(line), &format!("has a full-width character; its ASCII form is `{ascii}`"));
    }
    assert_contains(&parse_error("get a 好！"), "unexpected argument");
    let put = parse("put ａ：１ 好！", Context::new(&|_| NameMatch::None));
    assert_eq!(put.map(|command| command.to_string()), Ok("put ａ：１ 好！".to_owned()));
}

#[test]
fn refused_argument_with_a_full_width_character_is_given_in_ascii() {
    for (args, ascii) in [
        (&["--no-mdns", "--peer", "127.0.0.1：9"][..], "127.0.0.1:9"),
        (&["--demo", "２０"], "20"),
        (&["--demo", "5", "--latency=５ms"], "5ms"),
    ] {
        let message = stderr_text(&run_kadscope(args, &["id"]));
        assert_contains(&message, &format!("has a full-width character; its ASCII form is `{ascii}`"));
    }
}

#[test]
fn full_width_character_is_not_blamed_if_the_ascii_form_is_refused_too() {
    let message = stderr_text(&run_kadscope(&["--demo", "3", "-c", "put", "a", "a，b"], &[]));
    assert_contains(&message, "a，b");
    assert!(!message.contains("full-width"), "{message}");
}

#[test]
fn help_says_that_a_key_in_hex_is_hashed_too() {
    let output = run_kadscope(&["--demo", "2"], &["help key"]);
    assert_contains(
        &String::from_utf8_lossy(&output.stdout),
        "Every key is hashed to find its position, even one in hex",
    );
}

#[test]
fn path_with_a_space_needs_quotes() {
    for line in [r"put --file my\ notes.txt doc", "get --output my notes.txt doc"] {
        assert_contains(&parse_error(line), "quote a path with spaces");
    }
}

#[test]
fn familiar_words_lead_to_their_commands() {
    assert_eq!(
        parse("FIND_VALUE a", Context::new(&|_| NameMatch::None)).map(|command| command.to_string()),
        Ok("get a".to_owned())
    );
    assert_contains(&parse_error("whoami"), "use `id`");
    for address in ["192.168.1.7:4001", "laptop.local:4001", "/dns4/the-laptop-of-the-teacher.example.org/tcp/4001"] {
        assert_contains(&parse_error(address), &format!("use `dial {address}`"));
    }
    assert_contains(&parse_error("shutdown"), "attached to keeps running, and SIGTERM stops it");
    let daemon = kadscope().args(["daemon", "--no-mdns"]).run_to_end().expect("failed to run kadscope");
    assert_contains(&stderr_text(&daemon), "run `kadscope serve --no-mdns`");
    assert_contains(&parse_error("bootstrap laptop:4001"), "use `dial ADDRESS`");
    assert_contains(
        &free_text_warning("put code 1234 --ttl 10s").expect("a warning"),
        "`--ttl` is treated as part of the value",
    );
    assert_eq!(
        free_text_warning("put --ttl 10s code 1234").as_deref(),
        Some("put: `--ttl` is treated as the key; to set the TTL, start kadscope with --record-ttl")
    );
}

#[cfg(unix)]
#[test]
fn suggested_command_stores_the_same_bytes() {
    use kadscope_engine::dht::hex;

    use crate::common::process::{KADSCOPE_BIN, clean_command};

    const PIECES: [&str; 24] = [
        "a",
        "a",
        " ",
        " ",
        "'",
        "\"",
        "\\",
        "`",
        "$x",
        "#",
        ";",
        "&& get",
        "{k}",
        "*",
        "!",
        "“",
        "”",
        "\n",
        "\t",
        "\x1b",
        "0xz",
        "स्ते",
        "👩‍🔬",
        "\u{202e}",
    ];
    let mut rng = fastrand::Rng::with_seed(1);
    let mut cases: Vec<Vec<String>> = vec![vec!["k".to_owned(), "नमस्ते दुनिया".to_owned()]];
    for word_count in [2, 3].repeat(12) {
        let mut word = || (0..rng.usize(1..4)).filter_map(|_| rng.choice(PIECES)).collect::<String>();
        cases.push((0..word_count).map(|_| word()).collect());
    }

    for words in cases {
        let refusal = clean_command(KADSCOPE_BIN).arg("put").args(&words).run_to_end().expect("failed to run kadscope");
        let message = stderr_text(&refusal);
        let tip = message.lines().find_map(|line| line.split_once("run `kadscope ")?.1.strip_suffix('`'));
        let key = hex(words[0].as_bytes());
        let script = format!(r#""$0" {} --demo 2 --latency 0 -c 'get --output - {key}'"#, tip.expect(&message));

        let output = clean_command("sh").args(["-c", &script, KADSCOPE_BIN]).run_to_end().expect("failed to run sh");
        assert_eq!(String::from_utf8_lossy(&output.stdout), words[1..].join(" "), "{script}: {output:?}");
    }
}

#[test]
fn start_of_a_peer_id_is_called_incomplete() {
    for command in ["ping", "dial", "forget"] {
        assert_contains(&parse_error(&format!("{command} 12D3KooWDJzUArD7k3jZcMxh")), "is an incomplete");
    }
}
