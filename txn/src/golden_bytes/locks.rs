//! Golden bytes of the locks that a prepared record keeps.

use storage::{Numeric, Path, Step};

use super::pin_enum;
use super::samples::{TABLE, attempt};
use crate::coordinator::live::Live;
use crate::locks::LockConfig;
use crate::remote::message::LockWire;
use crate::replica::command::{Epoch, encode};
use crate::replica::shard::lock::Locks;
use crate::{AddIncrement, Key, LockName, LockRequest, Mode, RowPart};

const KEY: Key = Key::from_static(b"key");

fn path() -> Path {
    Path::new(2, [Step::Member("a".into()), Step::Element(300)])
}

fn names() -> [LockName; 6] {
    let (table, index) = (TABLE, TABLE + 1);
    [
        LockName::Table(table),
        LockName::path(table, KEY, path()),
        LockName::IndexValue {
            table,
            index,
            global: false,
            value: Key::from_static(b"value"),
            row: Some(KEY),
        },
        LockName::IndexInterval {
            table,
            index,
            global: true,
            from: Key::from_static(b"from"),
            to: Some(Key::from_static(b"to")),
        },
        LockName::PathClass { table, path: path() },
        LockName::RowSet { table, row: Some(KEY) },
    ]
}

const MODES: [Mode; 14] = [
    Mode::IntentionShared,
    Mode::IntentionExclusive,
    Mode::Shared,
    Mode::SharedIntentionExclusive,
    Mode::Exclusive,
    Mode::Add,
    Mode::AccessShare,
    Mode::RowShare,
    Mode::RowExclusive,
    Mode::ShareUpdateExclusive,
    Mode::TableShare,
    Mode::ShareRowExclusive,
    Mode::TableExclusive,
    Mode::AccessExclusive,
];

#[test]
fn locks() {
    golden::check("src/golden_bytes/locks.txt", |golden| {
        pin_enum(golden, "LockName", names());
        pin_enum(golden, "Mode", MODES);
        pin_enum(
            golden,
            "RowPart",
            [RowPart::Row, RowPart::Identity, RowPart::Data, RowPart::Path(path())],
        );
        pin_enum(golden, "Step", path().steps);

        let addition = LockRequest {
            add: Some(AddIncrement {
                by: Numeric::from_i64(5),
                min: Some(Numeric::from_i64(-10)),
                max: Some(Numeric::from_i64(20)),
            }),
            ..LockRequest::new(LockName::path(TABLE, KEY, Path::column(1)), Mode::Add)
        };
        // The lock table keeps a position as the member of that name.
        let held = Path::new(2, [Step::Member("a".into()), Step::Member("300".into())]);
        let exclusive = (LockName::path(TABLE, KEY, held), Mode::Exclusive);
        let record = encode(&(vec![exclusive], vec![LockWire::from(&addition)])).unwrap();
        golden.bytes("locks of a prepared record", &record);
        let mut locks = Locks::new(LockConfig::default(), Epoch::default());
        locks.restore(attempt(11), &record, &Live::default()).unwrap();
        assert_eq!(locks.seal(11).unwrap(), record);
    });
}
