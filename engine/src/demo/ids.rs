//! The IDs that the user has chosen for the nodes of a network.

use crate::dht::{IdSpace, id_space::split_id};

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
    #[error("IDs must be binary, decimal or hex, and separated by commas, as in 0001,0100,0111 or 1,4,0xA --bits 4")]
    NotNumbers,
    #[error("{0} is not binary; for decimal or hex IDs, add their width, as in --bits 8")]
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
        let numbers: Option<Vec<_>> = words.iter().copied().map(split_id).collect();
        let numbers = numbers.filter(|numbers| !numbers.is_empty()).ok_or(IdsError::NotNumbers)?;
        let width = match width {
            Some(width) => width.into(),
            None => binary_width(&words)?,
        };
        let space = width.try_into().ok().and_then(IdSpace::new).ok_or(IdsError::UnsupportedWidth(width))?;

        let has_decimal = numbers.iter().any(|(radix, digits)| radix.is_none() && space.parse_bits(digits).is_none());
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
    let mut all_bits: Vec<&str> = Vec::new();
    for word in words {
        match split_id(word) {
            Some((None | Some(2), bits)) if !bits.contains(|digit| digit > '1') => all_bits.push(bits),
            _ => return Err(IdsError::NotBinary((*word).to_owned())),
        }
    }
    match all_bits.iter().find(|bits| bits.len() != all_bits[0].len()) {
        Some(bits) => Err(IdsError::UnequalLengths(all_bits[0].to_owned(), (*bits).to_owned())),
        None => Ok(all_bits[0].len()),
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
        assert_eq!(ChosenIds::parse("0x1,0x04,0xA,0Xb", Some(4)).as_ref(), Ok(&binary));
        assert_eq!(ChosenIds::parse("1,N4,n10,11", Some(4)), Ok(ChosenIds { has_decimal: true, ..binary }));
    }

    #[test]
    fn mistakes_say_what_to_do() {
        for (list, width, advice) in [
            ("", None, "as in 0001,0100,0111"),
            ("a,b", None, "must be binary"),
            ("0x1,0x10", None, "0x1 is not binary; for decimal or hex IDs, add their width"),
            ("0x1,0x10", Some(4), "0x10 is not an ID of 4 bits"),
            ("0x1,0x+A", Some(4), "decimal or hex"),
            ("1,4,7", None, "as in --bits 8"),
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
