//! Functions of IP and MAC addresses.

mod table;

use storage::Datum;

use crate::types::invalid::out_of_range;
use crate::types::network::{Address, mac};
use crate::types::oid;
use crate::value::{Argument, Return};
use crate::{SqlError, SqlResult, SqlState};

pub(crate) use table::FUNCTIONS;

impl Argument<'_> for Address {
    fn read(datum: &Datum) -> SqlResult<Self> {
        Address::of(datum)
    }
}

impl Return for Address {
    fn put(self) -> SqlResult<Datum> {
        Ok(self.datum())
    }
}

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

fn single(like: Address, bits: u128) -> Address {
    Address {
        bits: bits & like.all(),
        length: like.width,
        ..like
    }
}

/// A network without the parts of its address that lie behind the mask.
fn abbreviate(network: Address) -> String {
    let host = network.host();
    let kept = match network.width {
        32 => host
            .split('.')
            .take(usize::from(network.length.div_ceil(8)).max(1))
            .collect::<Vec<_>>()
            .join("."),
        _ if network.length > 16
            && host.split(':').count() == usize::from(network.length.div_ceil(16)) + 2
            && host.ends_with("::") =>
        {
            host.trim_end_matches(':').to_owned()
        }
        _ => host,
    };
    format!("{kept}/{}", network.length)
}

fn with_length(address: Address, length: i32) -> SqlResult<Address> {
    let wanted = if length == -1 {
        Some(address.width)
    } else {
        u8::try_from(length).ok()
    };
    let wanted = wanted
        .filter(|wanted| *wanted <= address.width)
        .ok_or_else(|| invalid(format!("invalid mask length: {length}")))?;
    Ok(Address {
        length: wanted,
        ..address
    })
}

fn check_widths(verb: &str, left: Address, right: Address) -> SqlResult<()> {
    (left.width == right.width)
        .then_some(())
        .ok_or_else(|| invalid(format!("cannot {verb} inet values of different sizes")))
}

fn combine(verb: &str, left: Address, right: Address, bits: u128) -> SqlResult<Address> {
    check_widths(verb, left, right)?;
    Ok(Address {
        bits,
        length: left.length.max(right.length),
        ..left
    })
}

fn offset(address: Address, by: i128) -> SqlResult<Address> {
    let bits = address
        .bits
        .checked_add_signed(by)
        .filter(|bits| *bits <= address.all());
    Ok(Address {
        bits: bits.ok_or_else(|| out_of_range("result is out of range"))?,
        ..address
    })
}

fn distance(left: Address, right: Address) -> SqlResult<i64> {
    check_widths("subtract", left, right)?;
    let size = i128::try_from(left.bits.abs_diff(right.bits)).ok();
    let signed = size.and_then(|size| i64::try_from(if left.bits < right.bits { -size } else { size }).ok());
    signed.ok_or_else(|| out_of_range("result is out of range"))
}

/// The smallest network that has both.
fn merge(left: Address, right: Address) -> SqlResult<Address> {
    if left.width != right.width {
        return Err(invalid("cannot merge addresses from different families"));
    }
    let common = (left.bits ^ right.bits).leading_zeros() as u8 - (128 - left.width);
    Ok(Address {
        length: common.min(left.length).min(right.length),
        ..left
    }
    .network())
}

fn each_byte(bytes: &[u8], change: impl Fn(usize, u8) -> u8) -> Vec<u8> {
    bytes.iter().enumerate().map(|(at, byte)| change(at, *byte)).collect()
}

fn to_six_bytes(bytes: &[u8]) -> SqlResult<Option<Datum>> {
    match bytes {
        [a, b, c, 0xff, 0xfe, d, e, f] => Ok(mac(oid::MACADDR, &[*a, *b, *c, *d, *e, *f])),
        _ => Err(out_of_range("macaddr8 data out of range to convert to macaddr")),
    }
}
