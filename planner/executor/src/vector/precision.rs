//! Whether a graph may keep its vectors as bfloat16. A search spends its time waiting for memory, so half the bytes pay.

/// Rounding errors average out only over many dimensions.
const DIMENSIONS_MIN: usize = 128;
/// The fewest vectors that the choice is made from.
const SAMPLE_COUNT_MIN: usize = 1024;
/// The number of them whose nearest neighbour is looked for.
const PROBE_COUNT: usize = 32;
/// The largest rounding error, as a share of the distance to that neighbour.
const ERROR_MAX: f32 = 0.005;

/// Whether rounding moves the vectors of a sample by far less than they differ. With `by_angle`, lengths do not count.
pub(super) fn tolerates_rounding(sample: &[&[f32]], by_angle: bool) -> bool {
    if sample.len() < SAMPLE_COUNT_MIN || sample[0].len() < DIMENSIONS_MIN {
        return false;
    }
    let scale = |vector: &[f32]| match by_angle {
        true => length(vector.iter().copied()).recip(),
        false => 1.0,
    };
    let scaled: Vec<(&[f32], f32)> = sample.iter().map(|vector| (*vector, scale(vector))).collect();
    scaled.iter().step_by(sample.len() / PROBE_COUNT).all(|&(probe, own)| {
        let distance = |&(other, theirs): &(&[f32], f32)| {
            length(probe.iter().zip(other).map(|(left, right)| left * own - right * theirs))
        };
        let others = scaled.iter().filter(|(other, _)| *other != probe);
        let error = own * length(probe.iter().map(|element| element - rounded(*element)));
        let nearest = others.map(distance).min_by(f32::total_cmp);
        nearest.is_some_and(|nearest| nearest.is_finite() && error <= ERROR_MAX * nearest)
    })
}

fn length(elements: impl Iterator<Item = f32>) -> f32 {
    elements.map(|element| element * element).sum::<f32>().sqrt()
}

/// The nearest bfloat16, which is the upper half of a float.
fn rounded(element: f32) -> f32 {
    f32::from_bits(element.to_bits().wrapping_add(0x8000) & 0xffff_0000)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tolerates(count: usize, dimensions: usize, by_angle: bool, element: impl Fn(usize, f32) -> f32) -> bool {
        let random = |seed: usize| xxhash_rust::xxh3::xxh3_64(&seed.to_le_bytes()) as f32 / u64::MAX as f32 - 0.5;
        let vector = |row: usize| {
            (0..dimensions)
                .map(|at| element(row, random(row * dimensions + at)))
                .collect()
        };
        let vectors: Vec<Vec<f32>> = (0..count).map(vector).collect();
        tolerates_rounding(&vectors.iter().map(Vec::as_slice).collect::<Vec<_>>(), by_angle)
    }

    #[test]
    fn only_vectors_that_rounding_keeps_apart_are_rounded() {
        assert!(tolerates(1024, 128, false, |_, noise| noise));
        assert!(tolerates(1024, 128, true, |_, noise| noise));
        assert!(!tolerates(1000, 128, false, |_, noise| noise), "too few");
        assert!(!tolerates(1024, 3, false, |_, noise| noise), "too short");
        assert!(!tolerates(1024, 128, false, |_, noise| 100.0 + noise), "far from zero");
        assert!(!tolerates(1024, 128, false, |_, _| 0.3), "all alike");
        let along_one_line = |row, noise: f32| 1.03f32.powi(row as i32) * (1.0 + noise / 100.0);
        assert!(!tolerates(1024, 128, true, along_one_line), "small angles");
    }
}
