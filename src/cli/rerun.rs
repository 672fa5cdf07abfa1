//! Builds the command line that starts the same demo network again.

use kadscope_engine::session;

/// Returns `args` as a command line that includes the seed of the network, or `None` if this is not a demo network.
///
/// `uses_tour_k` says that the guided tour has chosen k. The command line must then include k too, because the tour
/// does not choose it when a seed is given.
pub(super) fn rerun_command(args: &[String], session: &session::Config, uses_tour_k: bool) -> Option<String> {
    let session::Config::Demo(demo) = session else { return None };

    // The recording options are left out, because that recording already exists.
    let mut kept_args = Vec::new();
    let mut args = args.iter();
    while let Some(arg) = args.next() {
        if arg == "--record" || arg == "--record-max" {
            args.next();
        } else if !arg.starts_with("--record=") && !arg.starts_with("--record-max=") {
            kept_args.push(shell_quote(arg));
        }
    }

    let k = if uses_tour_k { format!(" --k {}", demo.node.k) } else { String::new() };
    let seed = if demo.has_user_seed { String::new() } else { format!(" --seed {}", demo.seed) };
    Some(format!("kadscope {}{k}{seed}", kept_args.join(" ")))
}

/// Quotes an argument for this platform's shell, unless it is safe without quotes.
pub(super) fn shell_quote(arg: &str) -> String {
    let is_safe = |c: char| c.is_ascii_alphanumeric() || "-_./:,=@%+".contains(c);
    if !arg.is_empty() && arg.chars().all(is_safe) {
        arg.to_owned()
    } else if cfg!(windows) {
        quote_for_cmd(arg)
    } else {
        format!("'{}'", arg.replace('\'', "'\\''"))
    }
}

/// cmd.exe has only double quotes. One inside is doubled, because after `\"`, cmd.exe would act on a `&` or a `>`.
fn quote_for_cmd(arg: &str) -> String {
    // Backslashes are special only before a quote.
    let protect = |part: &str| format!("{part}{}", &part[part.trim_end_matches('\\').len()..]);
    format!("\"{}\"", arg.split('"').map(protect).collect::<Vec<_>>().join("\"\""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cmd_gets_double_quotes() {
        assert_eq!(quote_for_cmd("get color"), r#""get color""#);
        assert_eq!(quote_for_cmd(r#"put k "a & b""#), r#""put k ""a & b""""#);
        assert_eq!(quote_for_cmd(r"C:\my files\"), r#""C:\my files\\""#);
    }
}
