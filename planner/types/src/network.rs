//! The types `inet`, `cidr`, `macaddr` and `macaddr8`.
//!
//! All are held as [`Datum::Bytea`] that sorts as the type does. An address is its family (4 or 6), its network, the length of
//! its mask and the whole address; a MAC address is its bytes. This is a stored format.

use std::fmt::Write;
use std::net::{Ipv4Addr, Ipv6Addr};

use storage::Datum;

use crate::invalid::{invalid_binary, invalid_text, mismatch};
use crate::{SqlError, SqlResult, SqlState, oid};

/// An IP address with the length of its mask.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Address {
    /// 32 or 128.
    pub width: u8,
    /// The address, in the low bits.
    pub bits: u128,
    /// The length of the mask.
    pub length: u8,
}

impl Address {
    /// All bits of an address of this width.
    pub fn all(self) -> u128 {
        u128::MAX >> (128 - self.width)
    }

    /// The bits that the mask leaves to hosts.
    pub fn host_mask(self) -> u128 {
        self.all().checked_shr(self.length.into()).unwrap_or(0)
    }

    /// The address without the host's bits.
    pub fn network(self) -> Address {
        Address {
            bits: self.bits & !self.host_mask(),
            ..self
        }
    }

    /// Whether the other's network is this one or lies in it.
    pub fn covers(self, other: Address) -> bool {
        self.width == other.width && self.length <= other.length && (self.bits ^ other.bits) & !self.host_mask() == 0
    }

    /// The address as text, without the mask.
    pub fn host(self) -> String {
        let short = Ipv4Addr::from(self.bits as u32);
        match (self.width, self.bits) {
            (32, _) => short.to_string(),
            (_, 0x1_0000..=0xffff_ffff) => format!("::{short}"),
            (_, bits) => Ipv6Addr::from(bits).to_string(),
        }
    }

    /// As `inet` prints it, or as `cidr` does, which always shows the mask.
    pub fn text(self, shows_mask: bool) -> String {
        match shows_mask || self.length != self.width {
            true => format!("{}/{}", self.host(), self.length),
            false => self.host(),
        }
    }

    fn octets(self) -> Vec<u8> {
        self.bits.to_be_bytes()[16 - usize::from(self.width / 8)..].to_vec()
    }

    /// The value.
    pub fn datum(self) -> Datum {
        let family = if self.width == 32 { 4 } else { 6 };
        Datum::bytea([vec![family], self.network().octets(), vec![self.length], self.octets()].concat())
    }

    /// Reads a value.
    ///
    /// # Errors
    /// XX000 if it is no address.
    pub fn of(datum: &Datum) -> SqlResult<Address> {
        match datum.as_bytes() {
            Some(bytes) if matches!(bytes.len(), 10 | 34) => {
                let size = bytes.len() / 2 - 1;
                Ok(Address {
                    width: 8 * size as u8,
                    bits: number(&bytes[size + 2..]),
                    length: bytes[size + 1],
                })
            }
            _ => Err(mismatch("inet", datum)),
        }
    }
}

fn number(bytes: &[u8]) -> u128 {
    bytes.iter().fold(0, |sum, byte| sum << 8 | u128::from(*byte))
}

fn decimal(text: &str) -> Option<u8> {
    text.parse().ok().filter(|_| !text.starts_with('+'))
}

/// The mask of a network that is written without one: that of its class, or of the octets that are given.
fn classful_length(octets: &[u8]) -> u8 {
    let of_class = match octets {
        [224] => return 4,
        [240..=255, ..] => 32,
        [192..=223, ..] => 24,
        [128..=191, ..] => 16,
        _ => 8,
    };
    (8 * octets.len() as u8).max(of_class)
}

fn address(text: &str, is_network: bool) -> Option<Address> {
    let (host, length) = match text.split_once('/') {
        Some((host, length)) => (host, Some(decimal(length)?)),
        None => (text, None),
    };
    if host.contains(':') {
        return Some(Address {
            width: 128,
            bits: host.parse::<Ipv6Addr>().ok()?.into(),
            length: length.unwrap_or(128),
        });
    }
    let octets: Vec<u8> = host.split('.').map(decimal).collect::<Option<_>>()?;
    let missing = 4usize.checked_sub(octets.len())?;
    let length = length.unwrap_or_else(|| if is_network { classful_length(&octets) } else { 32 });
    (is_network || usize::from(length / 8) <= octets.len()).then(|| Address {
        width: 32,
        bits: number(&octets) << (8 * missing),
        length,
    })
}

pub(crate) fn parse(type_oid: u32, text: &str) -> SqlResult<Datum> {
    let is_network = type_oid == oid::CIDR;
    let found = address(text, is_network).filter(|found| found.length <= found.width);
    let found = found.ok_or_else(|| invalid_text(if is_network { "cidr" } else { "inet" }, text))?;
    if is_network && found != found.network() {
        let message = format!("invalid cidr value: \"{text}\"");
        return Err(SqlError::new(SqlState::INVALID_TEXT_REPRESENTATION, message)
            .detail("Value has bits set to right of mask."));
    }
    Ok(found.datum())
}

/// Reads the family (2 or 3), the mask's length, whether it is a `cidr`, the address's size and the address.
pub(crate) fn receive(type_oid: u32, bytes: &[u8]) -> SqlResult<Datum> {
    let found = match bytes {
        [family, length, _, size, octets @ ..]
            if matches!((family, size), (2, 4) | (3, 16)) && octets.len() == usize::from(*size) =>
        {
            Some(Address {
                width: 8 * size,
                bits: number(octets),
                length: *length,
            })
        }
        _ => None,
    };
    let found =
        found.filter(|found| found.length <= found.width && (type_oid == oid::INET || *found == found.network()));
    found.map(Address::datum).ok_or_else(|| invalid_binary("inet"))
}

pub(crate) fn send(type_oid: u32, value: Address, out: &mut Vec<u8>) {
    out.extend([
        if value.width == 32 { 2 } else { 3 },
        value.length,
        u8::from(type_oid == oid::CIDR),
        value.width / 8,
    ]);
    out.extend(value.octets());
}

/// A MAC address of a type from six or eight bytes. Six become eight by the rule of EUI-64.
pub fn mac(type_oid: u32, bytes: &[u8]) -> Option<Datum> {
    match (type_oid, bytes.len()) {
        (oid::MACADDR, 6) | (oid::MACADDR8, 8) => Some(Datum::bytea(bytes.to_vec())),
        (oid::MACADDR8, 6) => Some(Datum::bytea([&bytes[..3], &[0xff, 0xfe], &bytes[3..]].concat())),
        _ => None,
    }
}

pub(crate) fn parse_mac(type_oid: u32, text: &str) -> SqlResult<Datum> {
    let body = crate::number::trim(text);
    let separator = body
        .chars()
        .find(|letter| matches!(letter, ':' | '-' | '.'))
        .unwrap_or(':');
    let groups: Vec<&str> = body.split(separator).collect();
    let sizes: Vec<usize> = groups.iter().map(|group| group.len()).collect();
    let is_known = match (type_oid, sizes.as_slice(), separator) {
        (oid::MACADDR8, ..) => sizes.iter().all(|size| *size > 0 && size % 2 == 0),
        (_, [12], _) | (_, [6, 6], ':' | '-') | (_, [4, 4, 4], '.' | '-') => true,
        _ => separator != '.' && sizes.len() == 6 && sizes.iter().all(|size| matches!(size, 1 | 2)),
    };
    let digits: String = groups.iter().map(|group| format!("{group:0>2}")).collect();
    let is_hex = digits.bytes().all(|digit| digit.is_ascii_hexdigit());
    let bytes = crate::bytes::decode_hex(&digits).ok().filter(|_| is_known && is_hex);
    let name = if type_oid == oid::MACADDR {
        "macaddr"
    } else {
        "macaddr8"
    };
    bytes
        .and_then(|bytes| mac(type_oid, &bytes))
        .ok_or_else(|| invalid_text(name, text))
}

pub(crate) fn write_mac(bytes: &[u8], out: &mut String) {
    for (at, byte) in bytes.iter().enumerate() {
        let _ = write!(out, "{}{byte:02x}", if at == 0 { "" } else { ":" });
    }
}
