//! Spilling: the rows of an operator that has more than it may hold go to temporary files.
//!
//! | part           | what it is                                   | used by                                        |
//! |----------------|----------------------------------------------|------------------------------------------------|
//! | [`SpillFile`]  | an unnamed file in the data directory        | all of these                                   |
//! | [`Run`]        | a sequence of rows in such a file            | materialized CTEs                              |
//! | [`Partitions`] | runs that divide rows by the hash of a key   | joins, aggregates, DISTINCT and set operations |
//! | [`Sorter`]     | an external merge sort                       | ORDER BY and DISTINCT ON; [`SpilledArguments`] |
//!
//! Many runs share one file, so an operator needs a few file descriptors however much it spills.

mod arguments;
mod file;
mod partitions;
mod run;
mod sorter;

pub(crate) use arguments::SpilledArguments;
pub(crate) use file::SpillFile;
pub(crate) use partitions::Partitions;
pub(crate) use run::{Run, RunReader, RunWriter};
pub(crate) use sorter::{Sorted, Sorter};
