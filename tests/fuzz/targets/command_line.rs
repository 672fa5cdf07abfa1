//! Parses, formats and completes a line that is typed at the prompt.

#![no_main]

use std::iter;

use kadscope_engine::{
    command::{self, CompletionSources, NameMatch},
    dht::{IdSpace, Key},
};
use kadscope_fuzz::sample_peer;
use libfuzzer_sys::fuzz_target;

fn find_peer(name: &str) -> NameMatch {
    match name {
        "n1" | "XmJKEu" => NameMatch::One(sample_peer()),
        "aaaa" => NameMatch::Many(2),
        _ => NameMatch::None,
    }
}

fuzz_target!(|line: &str| {
    for ids in [None, IdSpace::new(4)] {
        let context = command::Context { ids, ..command::Context::new(&find_peer) };
        match command::parse(line, context) {
            Ok(command) => drop(command.to_string()),
            Err(error) => {
                assert!(line.get(error.span.clone()).is_some(), "invalid span {:?}", error.span);
                let message = error.to_string();
                assert!(!message.contains(char::is_control), "{message:?}");
            }
        }
        if let Some(interpretation) = command::interpret(line, context) {
            drop(interpretation.to_string());
        }
    }
    command::free_text_warning(line);
    command::typed_key(line);

    let keys = [Key::new("greeting"), Key::new("two words")];
    for cursor in [line.len() / 2, line.len()].into_iter().filter(|cursor| line.is_char_boundary(*cursor)) {
        let sources = CompletionSources {
            keys: &mut keys.iter(),
            peers: &mut iter::once("n1".to_owned()),
            names: &[],
            ids: None,
        };
        let completion = command::complete(line, cursor, sources);
        assert!(line.get(completion.span.clone()).is_some(), "invalid span {:?}", completion.span);
    }
});
