//! The rule of one directed link, and its quantities.

use std::{fmt, str::FromStr, time::Duration};

use serde::{Deserialize, Serialize};

use crate::InvalidFault;

/// What happens to the packets from one node to another. The default lets them pass.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rule {
    /// All packets are dropped.
    pub is_cut: bool,
    /// The share of packets that are dropped at random.
    pub loss: Option<Loss>,
    /// The mean time for which each packet is held back.
    pub delay: Duration,
    /// The most that a delay differs from the mean. Packets keep their order.
    pub jitter: Duration,
    /// The bandwidth.
    pub rate: Option<Rate>,
}

impl Rule {
    /// Whether it leaves all packets alone.
    pub fn is_clear(&self) -> bool {
        *self == Self::default()
    }
}

/// A share of packets, above 0 and up to 100 %.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Loss {
    per_million: u32,
}

impl Loss {
    const ALL: u32 = 1_000_000;

    /// The share of `percent` %.
    ///
    /// # Errors
    /// Less than 0.0001, or more than 100.
    pub fn from_percent(percent: f64) -> Result<Self, InvalidFault> {
        let per_million = (percent * 10_000.0).round();
        if !(1.0..=f64::from(Self::ALL)).contains(&per_million) {
            return Err(InvalidFault::new(format!(
                "cannot lose {percent} % of packets; expected 0.0001 to 100 %"
            )));
        }
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "the range was checked"
        )]
        let per_million = per_million as u32;
        Ok(Self { per_million })
    }

    /// Draws whether a packet is lost.
    pub(crate) fn strikes(self, random: &mut fastrand::Rng) -> bool {
        random.u32(..Self::ALL) < self.per_million
    }
}

/// `10 %`, `0.5%` or `10`.
impl FromStr for Loss {
    type Err = InvalidFault;

    fn from_str(text: &str) -> Result<Self, InvalidFault> {
        let percent =
            text.trim_end_matches('%').trim().parse().map_err(|_| {
                InvalidFault::new(format!("{text:?} is not a percentage such as 10 %"))
            })?;
        Self::from_percent(percent)
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} %", f64::from(self.per_million) / 10_000.0)
    }
}

/// A bandwidth, from 1 kbit/s to 100 Gbit/s. It counts whole IP packets.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Rate {
    bits_per_second: u64,
}

/// Units with their bits. The first four are also used for display.
const UNITS: [(&str, u64); 9] = [
    ("Gbit/s", 1_000_000_000),
    ("Mbit/s", 1_000_000),
    ("kbit/s", 1_000),
    ("bit/s", 1),
    ("GB/s", 8_000_000_000),
    ("MB/s", 8_000_000),
    ("kB/s", 8_000),
    ("MiB/s", 8 << 20),
    ("KiB/s", 8 << 10),
];

impl Rate {
    /// The time that the link needs for `bytes`.
    pub(crate) fn time_for(self, bytes: usize) -> Duration {
        Duration::from_nanos(bytes as u64 * 8_000_000_000 / self.bits_per_second)
    }
}

/// `10 Mbit/s`, `1.5MB/s`.
impl FromStr for Rate {
    type Err = InvalidFault;

    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_precision_loss,
        clippy::cast_sign_loss,
        reason = "units are small, and the range is checked"
    )]
    fn from_str(text: &str) -> Result<Self, InvalidFault> {
        let unit = text.trim_start_matches(|c: char| c.is_ascii_digit() || c == '.');
        let number = text[..text.len() - unit.len()].parse::<f64>().ok();
        let unit = UNITS.iter().find(|(name, _)| *name == unit.trim());
        let Some((number, (_, bits))) = number.zip(unit) else {
            let units = UNITS.map(|(name, _)| name).join(", ");
            return Err(InvalidFault::new(format!(
                "{text:?} is not a rate such as 10 Mbit/s; the units are {units}"
            )));
        };
        let bits_per_second = (number * *bits as f64).round();
        if !(1e3..=1e11).contains(&bits_per_second) {
            return Err(InvalidFault::new(format!(
                "cannot limit a link to {text}; expected 1 kbit/s to 100 Gbit/s"
            )));
        }
        let bits_per_second = bits_per_second as u64;
        Ok(Self { bits_per_second })
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut units = UNITS.iter();
        let whole = units.find(|(_, bits)| self.bits_per_second.is_multiple_of(*bits));
        let (name, bits) = whole.expect("every rate is a multiple of 1 bit/s");
        write!(f, "{} {name}", self.bits_per_second / bits)
    }
}

/// Stored as text, so that reading checks the range.
macro_rules! as_text {
    ($($quantity:ty),+) => {
        $(
            impl TryFrom<String> for $quantity {
                type Error = InvalidFault;

                fn try_from(text: String) -> Result<Self, InvalidFault> {
                    text.parse()
                }
            }

            impl From<$quantity> for String {
                fn from(quantity: $quantity) -> Self {
                    quantity.to_string()
                }
            }
        )+
    };
}

as_text!(Loss, Rate);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_read_in_bits_and_in_bytes() {
        for (text, shown) in [
            ("10 Mbit/s", "10 Mbit/s"),
            ("1.5Mbit/s", "1500 kbit/s"),
            ("1 MB/s", "8 Mbit/s"),
            ("1 KiB/s", "8192 bit/s"),
        ] {
            assert_eq!(text.parse::<Rate>().unwrap().to_string(), shown);
        }
        for text in ["10", "10 mbit/s", "0 Mbit/s", "101 Gbit/s", "-1 kB/s", ""] {
            assert!(text.parse::<Rate>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_loss_is_more_than_nothing_and_at_most_everything() {
        assert_eq!("0.5%".parse::<Loss>().unwrap().to_string(), "0.5 %");
        assert_eq!("100".parse::<Loss>().unwrap().to_string(), "100 %");
        for text in ["0 %", "0.00001 %", "100.1 %", "-1 %", "NaN", "half"] {
            assert!(text.parse::<Loss>().is_err(), "{text}");
        }
    }
}
