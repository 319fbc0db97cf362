//! Incoming: a snapshot's files as they arrive at a replica (C5).
//!
//! ```text
//!   leader    file 0: 0–1 MiB, 1–2 MiB ✂ 1–2 MiB, 2–3 MiB   file 1: 0–1 MiB …   install
//!   replica   each piece goes to its place; what comes a second time is there already
//! ```
//! A connection may break between pieces: the leader goes on with the one that was not answered. If the leader or this node
//! starts again meanwhile, the transfer starts again too.

use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use bytes::Bytes;
use storage::Engine;

use crate::machine::elsewhere;
use crate::snapshot::SnapshotFiles;
use crate::transport::TransportError;
use crate::types::GroupId;

/// What has arrived of the newest transfer to a group's replica.
pub(crate) struct Incoming {
    engine: Arc<Engine>,
    group: GroupId,
    transfer: Option<Transfer>,
}

struct Transfer {
    number: u64,
    files: SnapshotFiles,
    /// The last of `files`.
    writer: Option<Arc<File>>,
    /// Where the next piece belongs: file and offset.
    next: (u32, u64),
    /// Of all files.
    received_bytes: u64,
}

impl Incoming {
    pub(crate) fn new(engine: Arc<Engine>, group: GroupId) -> Incoming {
        Incoming {
            engine,
            group,
            transfer: None,
        }
    }

    /// Writes bytes to their place, given as file and offset.
    ///
    /// # Errors
    /// `Failed` if what belongs before them is not here: the transfer has to begin again. `Unreachable` if the device does
    /// not take them now, or would have no room left for what is promised; then what has arrived is thrown away.
    pub(crate) async fn write(&mut self, transfer: u64, place: (u32, u64), bytes: Bytes) -> Result<(), TransportError> {
        if self.engine.below_reserve() {
            // Its files may be what fills the device, and nobody else removes them: a newer transfer would be refused here too.
            self.transfer = None;
            return Err(TransportError::Unreachable("disk is full".into()));
        }
        let transfer = self.transfer(transfer, place == (0, 0))?;
        if place < transfer.next {
            return Ok(());
        }
        if place == (transfer.files.files.len() as u32, 0) {
            transfer.sync().await?;
            let path = transfer.files.next_path();
            let created = path.clone();
            transfer.writer = Some(blocking(move || File::create(created)).await?.into());
            transfer.files.files.push(path);
            transfer.next = place;
        }
        let Some(writer) = transfer.writer.clone().filter(|_| place == transfer.next) else {
            return Err(TransportError::Failed("a piece of the snapshot is missing".into()));
        };
        let (file, offset) = place;
        let end = offset + bytes.len() as u64;
        blocking(move || writer.write_all_at(&bytes, offset)).await?;
        transfer.next = (file, end);
        transfer.received_bytes += end - offset;
        Ok(())
    }

    /// How much has arrived of the transfer that goes on.
    pub(crate) fn received_bytes(&self) -> u64 {
        self.transfer.as_ref().map_or(0, |transfer| transfer.received_bytes)
    }

    /// All files, once as many as were sent are here, durable and verified.
    ///
    /// # Errors
    /// As [`Self::write`].
    pub(crate) async fn finish(&mut self, transfer: u64, file_count: u32) -> Result<SnapshotFiles, TransportError> {
        let current = self.transfer(transfer, file_count == 0)?;
        current.sync().await?;
        let (paths, engine) = (current.files.files.clone(), self.engine.clone());
        let verified = blocking(move || Ok(engine.verify_files(&paths))).await?;
        if let Err(error) = verified {
            tracing::warn!(group = %self.group, %error, "a received snapshot is rejected");
            self.transfer = None;
            return Err(TransportError::Failed(format!(
                "the snapshot cannot be verified: {error}"
            )));
        }
        match self.transfer.take() {
            Some(whole) if whole.files.files.len() == file_count as usize => Ok(whole.files),
            _ => Err(TransportError::Failed("a file of the snapshot is missing".into())),
        }
    }

    /// The transfer of a number, which begins here if this is its first piece.
    fn transfer(&mut self, number: u64, is_first: bool) -> Result<&mut Transfer, TransportError> {
        if is_first && self.transfer.as_ref().is_none_or(|current| current.number != number) {
            let files = SnapshotFiles::create(&self.engine, self.group);
            self.transfer = Some(Transfer {
                number,
                files: files.map_err(|error| TransportError::Unreachable(error.to_string()))?,
                writer: None,
                next: (0, 0),
                received_bytes: 0,
            });
        }
        let current = self.transfer.as_mut().filter(|current| current.number == number);
        current.ok_or_else(|| TransportError::Failed("a piece of another snapshot".into()))
    }
}

impl Transfer {
    /// Makes the file being written durable.
    async fn sync(&mut self) -> Result<(), TransportError> {
        match self.writer.clone() {
            Some(writer) => blocking(move || writer.sync_all()).await,
            None => Ok(()),
        }
    }
}

/// Works on a file where that keeps nobody waiting. What is given up meanwhile is done all the same.
async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> std::io::Result<T> + Send + 'static,
) -> Result<T, TransportError> {
    let done = elsewhere(work).await;
    let done = done.map_err(std::io::Error::other).flatten();
    done.map_err(|error| TransportError::Unreachable(format!("a snapshot cannot be written: {error}")))
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use storage::EngineOptions;

    use super::*;

    fn engine(directory: &Path, free_space_reserve_bytes: u64) -> Arc<Engine> {
        let options = EngineOptions {
            free_space_reserve_bytes,
            ..EngineOptions::default()
        };
        Engine::open(directory, options).unwrap()
    }

    #[tokio::test]
    async fn a_transfer_that_does_not_fit_gives_its_space_back() {
        let directories = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let roomy = engine(directories[0].path(), 0);
        let full = engine(directories[1].path(), u64::MAX);
        let mut incoming = Incoming::new(roomy.clone(), GroupId(1));
        let piece = Bytes::from_static(b"piece");
        for _ in 0..2 {
            incoming.write(7, (0, 0), piece.clone()).await.unwrap();
            assert_eq!(incoming.received_bytes(), 5, "what comes a second time does not count");
        }
        let file = incoming.transfer.as_ref().unwrap().files.files[0].clone();
        assert!(file.exists());
        incoming.engine = full;
        let refused = incoming.write(7, (0, 5), piece.clone()).await;
        assert!(matches!(refused, Err(TransportError::Unreachable(_))), "{refused:?}");
        assert!(!file.exists());
        assert_eq!(incoming.received_bytes(), 0);
        // With room again the transfer is not gone on with, but another one begins.
        incoming.engine = roomy;
        let rest = incoming.write(7, (0, 5), piece.clone()).await;
        assert!(matches!(rest, Err(TransportError::Failed(_))), "{rest:?}");
        incoming.write(8, (0, 0), piece).await.unwrap();
    }
}
