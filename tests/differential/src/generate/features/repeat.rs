//! Recent statements again, with other literals or parameters: what plan caches and prepared statements are for.

use crate::generate::{Feature, Generator, feature};
use crate::history::Step;

pub const FEATURES: &[Feature] = &[feature("repeat", 3000, repeat), feature("parameters", 0, |_| {})];

fn repeat(g: &mut Generator) {
    let newest = g.recent.front().filter(|_| g.chance(50));
    let Some(mut statement) = newest.or_else(|| g.pick_any(&g.recent)).cloned() else {
        return;
    };
    for _ in 0..g.number(1..=6) {
        let percent = g.pick(&[0, 50, 100, 100]);
        statement.template.visit_slots(&mut |slot| {
            if g.chance(percent) {
                slot.token = g.redraw(&slot.pool);
            }
        });
        g.steps.push(Step::Run(g.session, statement.clone()));
    }
}
