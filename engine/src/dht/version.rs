//! The versions by which kadscope nodes order the values of a key. Kademlia's own records have none.

use std::time::{Duration, SystemTime};

use data_encoding::HEXLOWER;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de::Error as _};
use sha2::{Digest as _, Sha256};

/// How far ahead of the clock a version may be. This allows for a clock that starts in 1970. A fixed limit would let a
/// peer send the highest version, and so block every later `put`.
const MAX_LEAD: Duration = Duration::from_hours(100 * 365 * 24);

/// The time of a `put` in milliseconds since 1970, raised above the versions that the `put` has seen.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub struct Version(pub u64);

impl Version {
    /// The version of a copy that is neither older nor newer than any other.
    pub const UNKNOWN: Self = Self(0);
    pub const OLDEST: Self = Self(1);

    pub fn from_time(time: SystemTime) -> Self {
        let millis = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_millis();
        Self(u64::try_from(millis).unwrap_or(u64::MAX)).max(Self::OLDEST)
    }

    pub fn is_known(self) -> bool {
        self != Self::UNKNOWN
    }

    /// Returns this version, or [`Self::UNKNOWN`] if it is absurdly far ahead of the clock.
    #[must_use]
    pub fn checked(self, clock: SystemTime) -> Self {
        if self > Self::from_time(clock + MAX_LEAD) { Self::UNKNOWN } else { self }
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    /// Returns the version of a `put` that replaces `previous`.
    pub fn for_put(previous: Option<Stamp>, clock: SystemTime) -> Self {
        let previous = previous.map_or(Self::UNKNOWN, |stamp| stamp.version.checked(clock));
        previous.next().max(Self::from_time(clock))
    }
}

/// A SHA-256 hash.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Digest(pub [u8; 32]);

impl Digest {
    pub fn new(bytes: &[u8]) -> Self {
        Self(Sha256::digest(bytes).into())
    }
}

impl Serialize for Digest {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&HEXLOWER.encode(&self.0))
    }
}

impl<'de> Deserialize<'de> for Digest {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let bytes = HEXLOWER.decode(String::deserialize(deserializer)?.as_bytes()).map_err(D::Error::custom)?;
        bytes.try_into().map(Self).map_err(|_| D::Error::custom("expected 64 hex digits"))
    }
}

/// Identifies one `put` of a key. The digest of the value decides between equal versions.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub struct Stamp {
    pub version: Version,
    pub digest: Digest,
}

impl Stamp {
    pub fn new(version: Version, value: &[u8]) -> Self {
        Self { version, digest: Digest::new(value) }
    }

    pub fn is_newer_than(self, other: Self) -> bool {
        other.version.is_known() && self > other
    }
}
