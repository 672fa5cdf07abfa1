//! Counts with their nouns, and lists that are cut after a few names.

/// Formats a count followed by a noun, e.g. `1 request`, `2 entries` or `3 addresses`.
pub fn pluralize(count: usize, noun: &str) -> String {
    match noun.strip_suffix('y') {
        _ if count == 1 => format!("1 {noun}"),
        Some(stem) if !stem.ends_with(['a', 'e', 'o']) => format!("{count} {stem}ies"),
        _ if noun.ends_with('s') => format!("{count} {noun}es"),
        _ => format!("{count} {noun}s"),
    }
}

/// Returns the form of a verb or a pronoun that agrees with a count.
pub fn inflect<'a>(count: usize, singular: &'a str, plural: &'a str) -> &'a str {
    if count == 1 { singular } else { plural }
}

pub fn format_peer_count(count: usize) -> String {
    pluralize(count, "peer")
}

/// Lists up to `limit` names with commas between them, and counts the remaining names plus `already_omitted`.
pub fn list_names(mut names: impl Iterator<Item = String>, limit: usize, already_omitted: usize) -> String {
    let listed = names.by_ref().take(limit).collect::<Vec<_>>().join(", ");
    match names.count() + already_omitted {
        0 => listed,
        omitted => format!("{listed} {}", format_omitted(omitted)),
    }
}

/// Formats the end of a list that leaves out `count` items.
pub fn format_omitted(count: usize) -> String {
    format!("and {count} more")
}

/// Converts a count to a float. Counts above `u32::MAX` become `f64::MAX`.
pub fn count_to_f64(count: usize) -> f64 {
    u32::try_from(count).map_or(f64::MAX, f64::from)
}

/// Formats a number of bytes in decimal units and at most six columns, such as `812 B`, `1.2 kB` or `34 MB`.
pub fn format_bytes(bytes: u64) -> String {
    if bytes < 1_000 {
        return format!("{bytes} B");
    }
    #[expect(clippy::cast_precision_loss, reason = "only three digits are shown")]
    let mut size = bytes as f64 / 1e3;
    let mut units = ["kB", "MB", "GB", "TB", "PB"].into_iter();
    while size >= 999.5 && units.next().is_some() {
        size /= 1e3;
    }
    let decimals = usize::from(size < 9.95);
    format!("{size:.decimals$} {}", units.next().unwrap_or("EB"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nouns_get_their_plural() {
        let plurals = ["peer", "key", "entry", "address"].map(|noun| pluralize(2, noun));
        assert_eq!(plurals, ["2 peers", "2 keys", "2 entries", "2 addresses"]);
        assert_eq!(pluralize(1, "entry"), "1 entry");
    }

    #[test]
    fn long_list_counts_the_rest() {
        let names = || ["a", "b", "c"].into_iter().map(str::to_owned);
        assert_eq!(list_names(names(), 3, 0), "a, b, c");
        assert_eq!(list_names(names(), 2, 4), "a, b and 5 more");
    }

    #[test]
    fn bytes_have_up_to_three_digits() {
        let formatted = [0, 999, 1_000, 9_949, 9_950, 999_499, 999_500, 34_000_000, u64::MAX].map(format_bytes);
        assert_eq!(formatted, ["0 B", "999 B", "1.0 kB", "9.9 kB", "10 kB", "999 kB", "1.0 MB", "34 MB", "18 EB"]);
    }
}
