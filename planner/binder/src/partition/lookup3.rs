//! Bob Jenkins' lookup3 hash (`lookup3.c`, 2006, public domain), with the starting state left to the caller.
//!
//! The state is three 32-bit words. Every block of input but the last is added to it and followed by `mix`; the last one is
//! followed by `final`. Both are a single step repeated over the words in rotation, with the rotation amounts below.
//! Crates that implement lookup3 fix the starting state and the layout of the last block, so none yields the partition hash.

/// The rotation amounts of `mix`.
const MIX: [u32; 6] = [4, 6, 8, 16, 19, 4];
/// The rotation amounts of `final`.
const FINAL: [u32; 7] = [14, 11, 25, 16, 4, 14, 24];

/// Three words of input.
pub type Block = [u32; 3];

/// The state of the hash.
#[derive(Clone, Copy)]
pub struct Lookup3(pub [u32; 3]);

impl Lookup3 {
    /// Takes in a block that is not the last.
    pub fn absorb(self, block: Block) -> Self {
        Self(MIX.iter().fold(self.plus(block), |[x, y, z], &bits| {
            [y, z.wrapping_add(y), x.wrapping_sub(z) ^ z.rotate_left(bits)]
        }))
    }

    /// Takes in the last block. The secondary result is the high half, the primary one the low half.
    pub fn finish(self, block: Block) -> u64 {
        let [secondary, primary, _] = FINAL.iter().fold(self.plus(block), |[x, y, z], &bits| {
            [y, (z ^ y).wrapping_sub(y.rotate_left(bits)), x]
        });
        u64::from(secondary) << 32 | u64::from(primary)
    }

    fn plus(self, block: Block) -> [u32; 3] {
        std::array::from_fn(|at| self.0[at].wrapping_add(block[at]))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The self-test of `lookup3.c` gives these two results for the text with both seeds zero.
    #[test]
    fn matches_the_published_vector() {
        let mut bytes = b"Four score and seven years ago".to_vec();
        let start = Lookup3([0xdead_beef + bytes.len() as u32; 3]);
        bytes.resize(36, 0);
        let word = |at: usize| u32::from_le_bytes(bytes[at * 4..][..4].try_into().unwrap());
        let block = |at: usize| std::array::from_fn(|index| word(at * 3 + index));
        let hash = start.absorb(block(0)).absorb(block(1)).finish(block(2));
        assert_eq!(hash, 0xce72_26e6_1777_0551);
    }
}
