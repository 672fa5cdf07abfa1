//! The IDs that the user has chosen for the nodes of a network.

use crate::dht::{
    IdSpace,
    id_space::{has_binary_prefix, is_number, strip_id_prefix},
};

/// A list of distinct IDs, which is never empty.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ChosenIds {
    space: IdSpace,
    ids: Vec<usize>,
    has_decimal: bool,
}

/// The reason why a list of IDs cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum IdsError {
    #[error("IDs must be binary or decimal, and separated by commas, as in 0001,0100,0111 or 1,4,7 --bits 4")]
    NotNumbers,
    #[error("{0} is not binary; for decimal IDs, add their width, as in --bits 4")]
    NotBinary(String),
    #[error("{0} and {1} differ in length; pad the IDs with zeros, or add --bits if they are decimal")]
    UnequalLengths(String, String),
    #[error("IDs must have {} to {} bits, not {}", IdSpace::BITS.start(), IdSpace::BITS.end(), .0)]
    UnsupportedWidth(usize),
    #[error("{word} is not an ID of {} bits; use 0 to {}, or raise --bits", .space.bits(), .space.size() - 1)]
    OutOfRange { word: String, space: IdSpace },
    #[error("{0} is listed twice; each node needs its own ID")]
    Duplicate(String),
}

impl ChosenIds {
    /// Parses a list with commas. Without a `width`, the IDs must be binary, and their length is the width.
    ///
    /// # Errors
    /// Returns the first mistake in the list.
    pub fn parse(list: &str, width: Option<u16>) -> Result<Self, IdsError> {
        let words: Vec<&str> = list.split([',', ' ']).filter(|word| !word.is_empty()).collect();
        let digits: Vec<&str> = words.iter().copied().map(strip_id_prefix).collect();
        if words.is_empty() || !digits.iter().copied().all(is_number) {
            return Err(IdsError::NotNumbers);
        }
        let width = match width {
            Some(width) => width.into(),
            None => binary_width(&digits)?,
        };
        let space = width.try_into().ok().and_then(IdSpace::new).ok_or(IdsError::UnsupportedWidth(width))?;

        let has_decimal =
            words.iter().any(|word| !has_binary_prefix(word) && space.parse_bits(strip_id_prefix(word)).is_none());
        let mut ids = Vec::new();
        for word in words {
            let id = space.parse_prefixed(word).ok_or_else(|| IdsError::OutOfRange { word: word.to_owned(), space })?;
            if ids.contains(&id) {
                return Err(IdsError::Duplicate(word.to_owned()));
            }
            ids.push(id);
        }
        Ok(Self { space, ids, has_decimal })
    }

    pub fn has_decimal(&self) -> bool {
        self.has_decimal
    }

    pub fn space(&self) -> IdSpace {
        self.space
    }

    /// Returns the IDs in the order of the nodes.
    pub fn ids(&self) -> &[usize] {
        &self.ids
    }
}

fn binary_width(words: &[&str]) -> Result<usize, IdsError> {
    if let Some(word) = words.iter().find(|word| word.contains(|digit| digit > '1')) {
        return Err(IdsError::NotBinary((*word).to_owned()));
    }
    match words.iter().find(|word| word.len() != words[0].len()) {
        Some(word) => Err(IdsError::UnequalLengths(words[0].to_owned(), (*word).to_owned())),
        None => Ok(words[0].len()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_and_decimal_lists_are_alike() {
        let binary = ChosenIds::parse("0001,0100, 1010,1011", None).expect("the list is valid");
        assert_eq!(binary.ids(), [1, 4, 10, 11]);
        assert_eq!(ChosenIds::parse("0b0001,n0100,N1010,1011", None).as_ref(), Ok(&binary));
        assert_eq!(ChosenIds::parse("1,N4,n10,11", Some(4)), Ok(ChosenIds { has_decimal: true, ..binary }));
    }

    #[test]
    fn mistakes_say_what_to_do() {
        for (list, width, advice) in [
            ("", None, "as in 0001,0100,0111"),
            ("a,b", None, "must be binary"),
            ("0x1,0xA", Some(4), "or decimal"),
            ("1,4,7", None, "as in --bits 4"),
            ("001,0100", None, "001 and 0100 differ in length"),
            ("0,1", None, "2 to 8 bits, not 1"),
            ("1,2", Some(9), "2 to 8 bits, not 9"),
            ("1,16", Some(4), "use 0 to 15, or raise --bits"),
            ("0111,7", Some(4), "7 is listed twice"),
        ] {
            let error = ChosenIds::parse(list, width).expect_err(list).to_string();
            assert!(error.contains(advice), "{list}: {error}");
        }
    }
}
