//! Blocks of sorted records, in memory or in a temporary file that has no name.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use storage::EngineError;

use crate::coordinator::transaction::Inner;
use crate::{TableId, TxnError};

/// Bytes from which a block ends. Reading one key reads its block.
pub(super) const BLOCK_BYTES: usize = 16 << 10;

/// Whole records in key order.
#[derive(Clone)]
pub(super) struct Block {
    pub(super) first_key: Bytes,
    pub(super) place: Place,
}

#[derive(Clone)]
pub(super) enum Place {
    Memory(Bytes),
    File { file: Arc<File>, offset: u64, size: usize },
}

impl Block {
    pub(super) fn read(&self) -> Result<Bytes, TxnError> {
        match &self.place {
            Place::Memory(bytes) => Ok(bytes.clone()),
            Place::File { file, offset, size } => {
                let mut bytes = vec![0; *size];
                file.read_exact_at(&mut bytes, *offset).map_err(failed)?;
                Ok(bytes.into())
            }
        }
    }
}

/// Appends blocks to a file, which goes with the last of them.
pub(super) struct BlockFile {
    file: Arc<File>,
    size: u64,
    table: TableId,
}

impl BlockFile {
    pub(super) fn create(inner: &Inner, table: TableId) -> Result<BlockFile, TxnError> {
        let file = tempfile::tempfile_in(inner.node.engine.temporary_directory()).map_err(failed)?;
        Ok(BlockFile {
            file: Arc::new(file),
            size: 0,
            table,
        })
    }

    pub(super) fn append(&mut self, inner: &Inner, bytes: &[u8]) -> Result<Place, TxnError> {
        inner.node.check_space(Some(self.table))?;
        let (file, offset, size) = (self.file.clone(), self.size, bytes.len());
        file.write_all_at(bytes, offset).map_err(failed)?;
        self.size += size as u64;
        Ok(Place::File { file, offset, size })
    }
}

fn failed(error: std::io::Error) -> TxnError {
    match error.kind() {
        std::io::ErrorKind::StorageFull => TxnError::DiskFull,
        _ => EngineError::Io(format!("temporary file of a bulk load: {error}")).into(),
    }
}
