//! `pgcrypto`: digests, HMAC, bcrypt and random bytes.

use base64::Engine;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use hmac::{Hmac, KeyInit, Mac};
use rand::RngCore;
use sha2::Digest;
use storage::Datum;

use crate::types::as_str;
use crate::{SqlError, SqlResult, SqlState};

/// A hash cannot be interrupted, and each step doubles its time.
const COST_MAX: u32 = 16;
const SALT_SIZE: usize = 22;
const BCRYPT_BASE64: GeneralPurpose = GeneralPurpose::new(
    &base64::alphabet::BCRYPT,
    GeneralPurposeConfig::new()
        .with_encode_padding(false)
        .with_decode_padding_mode(DecodePaddingMode::RequireNone)
        .with_decode_allow_trailing_bits(true),
);

fn invalid(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

fn bytes(value: &Datum) -> SqlResult<&[u8]> {
    value
        .as_bytes()
        .map_or_else(|| as_str(value).map(str::as_bytes), |bytes| Ok(&bytes[..]))
}

/// The digest of text or bytes, or their HMAC if there is a key.
pub(super) fn digest(data: &Datum, key: Option<&Datum>, algorithm: &str) -> SqlResult<Vec<u8>> {
    let (data, key) = (bytes(data)?, key.map(bytes).transpose()?);
    macro_rules! by {
        ($hash:ty) => {
            match key.map(Hmac::<$hash>::new_from_slice) {
                Some(mac) => mac
                    .map_err(|error| invalid(error.to_string()))?
                    .chain_update(data)
                    .finalize()
                    .into_bytes()
                    .to_vec(),
                None => <$hash>::digest(data).to_vec(),
            }
        };
    }
    Ok(match algorithm.to_ascii_lowercase().as_str() {
        "md5" => by!(md5::Md5),
        "sha1" => by!(sha1::Sha1),
        "sha224" => by!(sha2::Sha224),
        "sha256" => by!(sha2::Sha256),
        "sha384" => by!(sha2::Sha384),
        "sha512" => by!(sha2::Sha512),
        _ => return Err(invalid(format!("Cannot use \"{algorithm}\": No such hash algorithm"))),
    })
}

pub(super) fn random_bytes(count: i32) -> SqlResult<Vec<u8>> {
    if !(1..=1024).contains(&count) {
        return Err(SqlError::new(SqlState("39000"), "Length not in range"));
    }
    let mut bytes = vec![0; count as usize];
    rand::rng().fill_bytes(&mut bytes);
    Ok(bytes)
}

fn only_bcrypt() -> SqlError {
    SqlError::unsupported("a password hash other than bcrypt").hint("Use gen_salt('bf').")
}

fn check_cost(cost: u32) -> SqlResult<()> {
    let error = || {
        SqlError::new(
            SqlState::PROGRAM_LIMIT_EXCEEDED,
            format!("the cost of bcrypt cannot exceed {COST_MAX}"),
        )
    };
    (cost <= COST_MAX).then_some(()).ok_or_else(error)
}

pub(super) fn salt(algorithm: &str, cost: Option<i32>) -> SqlResult<String> {
    match (
        algorithm.to_ascii_lowercase().as_str(),
        cost.filter(|cost| *cost != 0).unwrap_or(6),
    ) {
        ("bf", cost @ 4..=31) => {
            check_cost(cost as u32)?;
            Ok(format!("$2a${cost:02}${}", BCRYPT_BASE64.encode(random_bytes(16)?)))
        }
        ("bf", _) => Err(invalid("gen_salt: Incorrect number of rounds")),
        ("md5" | "des" | "xdes", _) => Err(only_bcrypt()),
        _ => Err(invalid("gen_salt: Unknown salt algorithm")),
    }
}

/// Hashes a password with the cost and salt that `setting` begins with.
pub(super) fn crypt(password: &str, setting: &str) -> SqlResult<String> {
    let rest = ["$2a$", "$2b$", "$2y$"]
        .iter()
        .find_map(|prefix| setting.strip_prefix(prefix))
        .ok_or_else(only_bcrypt)?;
    let parts = rest.split_once('$').and_then(|(cost, rest)| {
        let salt: [u8; 16] = BCRYPT_BASE64.decode(rest.get(..SALT_SIZE)?).ok()?.try_into().ok()?;
        Some((
            cost.parse::<u32>()
                .ok()
                .filter(|number| cost.len() == 2 && (4..=31).contains(number))?,
            salt,
        ))
    });
    let (cost, salt) = parts.ok_or_else(|| invalid("invalid salt"))?;
    check_cost(cost)?;
    let hash = bcrypt::hash_with_salt(password, cost, salt).map_err(|error| invalid(error.to_string()))?;
    Ok(format!("{}{}", &setting[..4], &hash.to_string()[4..]))
}
