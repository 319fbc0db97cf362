//! Merge: writes that were set aside, those of loads and those in memory as one ordered sequence.

use std::iter::Peekable;

use super::Buffered;
use super::spill::{Pages, Spilled, Writes};
use crate::TxnError;
use crate::bulk::Records;

/// Writes that are not in the buffer's maps.
pub(super) enum Source<W: Spilled> {
    Spill(Pages<W>),
    Load(Buffered<Records>),
}

impl<W: Spilled> Source<W> {
    fn next(&mut self) -> Result<Option<(W::Key, Writes<W>)>, TxnError> {
        match self {
            Source::Spill(pages) => pages.next(),
            Source::Load(Buffered { command, order, write }) => Ok(write.next()?.map(|record| {
                let (key, write) = W::of_load(record.key, record.version);
                let (command, order) = (*command, *order);
                (key, Writes::from_buf([Buffered { command, order, write }]))
            })),
        }
    }
}

/// A source that has not ended, and its next key.
struct Head<W: Spilled> {
    next: (W::Key, Writes<W>),
    source: Box<Source<W>>,
}

/// Keys with all their writes, in order.
pub(super) struct Merge<W: Spilled, I: Iterator<Item = (W::Key, Writes<W>)>> {
    /// The one whose key comes first is last.
    heads: Vec<Head<W>>,
    memory: Peekable<I>,
    reverse: bool,
}

impl<W: Spilled, I: Iterator<Item = (W::Key, Writes<W>)>> Merge<W, I> {
    pub(super) fn new(sources: Vec<Source<W>>, memory: I, reverse: bool) -> Result<Self, TxnError> {
        let mut merge = Merge {
            heads: Vec::new(),
            memory: memory.peekable(),
            reverse,
        };
        for source in sources {
            merge.advance(Box::new(source))?;
        }
        Ok(merge)
    }

    fn advance(&mut self, mut source: Box<Source<W>>) -> Result<(), TxnError> {
        if let Some(next) = source.next()? {
            let place = self
                .heads
                .partition_point(|head| is_before(self.reverse, &next.0, &head.next.0));
            self.heads.insert(place, Head { next, source });
        }
        Ok(())
    }

    pub(super) fn next(&mut self) -> Result<Option<(W::Key, Writes<W>)>, TxnError> {
        let Some(head) = self.heads.last() else {
            return Ok(self.memory.next());
        };
        if let Some(first) = self
            .memory
            .next_if(|(key, _)| is_before(self.reverse, key, &head.next.0))
        {
            return Ok(Some(first));
        }
        let head = self.heads.pop().expect("it was just looked at");
        let (key, mut writes) = head.next;
        self.advance(head.source)?;
        while let Some(head) = self.heads.pop_if(|head| head.next.0 == key) {
            writes.extend(head.next.1);
            self.advance(head.source)?;
        }
        if let Some((_, newer)) = self.memory.next_if(|(other, _)| *other == key) {
            writes.extend(newer);
        }
        writes.sort_by_key(|write| write.order);
        Ok(Some((key, writes)))
    }
}

fn is_before<K: Ord>(reverse: bool, key: &K, other: &K) -> bool {
    if reverse { key > other } else { key < other }
}
