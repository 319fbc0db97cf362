//! TCP ports for servers that start later or start again, reserved against all tests that run on this machine.

use std::net::{TcpListener, UdpSocket};
use std::ops::Range;

use anyhow::{Result, bail};

/// Below the range from which outgoing connections get their ports.
const RANGE: Range<u16> = 15_000..32_000;

/// Consecutive free TCP ports. The reservation is a UDP socket on each, which other processes see too.
pub struct Ports {
    first: u16,
    _reservations: Vec<UdpSocket>,
}

impl Ports {
    /// Reserves so many ports until the result is dropped.
    ///
    /// # Errors
    /// If none are found.
    pub fn reserve(count: u16) -> Result<Ports> {
        let reserve = |port: u16| {
            let reservation = UdpSocket::bind(("127.0.0.1", port)).ok()?;
            TcpListener::bind(("127.0.0.1", port)).is_ok().then_some(reservation)
        };
        for _ in 0..1000 {
            let first = rand::random_range(RANGE);
            if let Some(_reservations) = (first..first + count).map(reserve).collect() {
                return Ok(Ports { first, _reservations });
            }
        }
        bail!("no port is free")
    }

    /// The lowest of them.
    pub fn first(&self) -> u16 {
        self.first
    }
}
