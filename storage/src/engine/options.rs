//! How RocksDB is configured, each choice with its reason.

use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, DBCompressionType, DBRecoveryMode, LogLevel, LruCacheOptions,
    Options, WriteBufferManager,
};

const MIB: usize = 1 << 20;
/// A shard of the block cache holds the filters of several large files. One that did not fit would be read for each look-up.
const CACHE_SHARD_BYTES_MIN: usize = 32 * MIB;

/// Limits of an open data directory. All of them are in bytes.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// Cache of uncompressed blocks, shared by all families.
    pub block_cache_bytes: usize,
    /// Bound of unflushed writes of all families together.
    pub write_buffers_bytes: usize,
    /// WAL size at which whatever keeps its oldest file alive is flushed; bounds what a restart reads.
    pub wal_bytes_max: u64,
    /// Free space below which writes are refused.
    pub free_space_reserve_bytes: u64,
    /// How much of the table files is read to verify their checksums when the directory is opened; the scrub reads the rest.
    pub verify_bytes_max: u64,
}

impl Default for EngineOptions {
    fn default() -> Self {
        let memory = crate::memory::limits();
        Self {
            block_cache_bytes: memory.block_cache,
            write_buffers_bytes: memory.memtables,
            wal_bytes_max: 512 << 20,
            free_space_reserve_bytes: 256 << 20,
            verify_bytes_max: 256 << 20,
        }
    }
}

impl EngineOptions {
    /// Size of a memtable of the log or of a shard.
    pub(crate) fn memtable_bytes(&self) -> usize {
        (self.write_buffers_bytes / 4).max(MIB)
    }
}

/// What all families share.
pub(crate) struct Resources {
    cache: Cache,
    write_buffers: WriteBufferManager,
}

impl Resources {
    pub(crate) fn new(options: &EngineOptions) -> Self {
        let mut cache = LruCacheOptions::default();
        cache.set_capacity(options.block_cache_bytes);
        let shards = (options.block_cache_bytes / CACHE_SHARD_BYTES_MIN).clamp(1, 64);
        cache.set_num_shard_bits(shards.ilog2() as i32);
        Self {
            cache: Cache::new_lru_cache_opts(&cache),
            // Not stalling: at the bound RocksDB flushes the oldest memtable. A stall would stop the log writer, and with
            // it every group, because one shard is bulk loaded.
            write_buffers: WriteBufferManager::new_write_buffer_manager(options.write_buffers_bytes, false),
        }
    }

    /// Bytes in the block cache and in memtables.
    pub(crate) fn used_bytes(&self) -> (usize, usize) {
        (self.cache.get_usage(), self.write_buffers.get_usage())
    }
}

/// Options of the database as a whole.
pub(crate) fn database(engine: &EngineOptions, resources: &Resources) -> Options {
    let mut options = Options::default();
    options.set_write_buffer_manager(&resources.write_buffers);
    options.set_max_total_wal_size(engine.wal_bytes_max);
    // Replay stops at the first bad record. Verification has shown that nobody was told of anything from there on (E4). The
    // stricter modes would refuse the unsynced garbage that a power cut leaves, and still accept a log that was cut short.
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    // A writer that waits for another would spin on sched_yield, and take the core from the sessions.
    options.set_enable_write_thread_adaptive_yield(false);
    let jobs = std::thread::available_parallelism().map_or(2, |cores| cores.get().clamp(2, 8)) as i32;
    options.set_max_background_jobs(jobs);
    // Spread the write-back of flushes and compactions, or a log sync waits for all of it at once.
    options.set_bytes_per_sync(MIB as u64);
    // RocksDB keeps files open; its default of no limit exhausts `ulimit -n` on large data.
    options.set_max_open_files(crate::open_files::table_count_max(crate::open_files::limit()) as i32);
    // Iterators and handles of dropped families must not delete files on the thread of a statement.
    options.set_avoid_unnecessary_blocking_io(true);
    options.set_skip_stats_update_on_db_open(true);
    options.set_stats_dump_period_sec(0);
    options.set_stats_persist_period_sec(0);
    options.set_log_level(LogLevel::Warn);
    options.set_keep_log_file_num(4);
    options.set_max_log_file_size(4 * MIB);
    options
}

fn table(resources: &Resources, block_size: usize) -> BlockBasedOptions {
    let mut table = BlockBasedOptions::default();
    table.set_block_cache(&resources.cache);
    table.set_block_size(block_size);
    table.set_format_version(5);
    // Index and filter blocks count against the cache, so memory stays bounded whatever the data's size; those of level 0
    // stay in, because every read asks them.
    table.set_cache_index_and_filter_blocks(true);
    table.set_cache_index_and_filter_blocks_with_high_priority(true);
    table.set_pin_l0_filter_and_index_blocks_in_cache(true);
    table
}

/// The whole index of a large file would crowd out a small cache. Filters stay whole: RocksDB passes over a damaged one, but does
/// not open a file with a damaged partition.
fn partition_index(table: &mut BlockBasedOptions) {
    table.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    table.set_metadata_block_size(8 << 10);
    table.set_pin_top_level_index_and_filter(true);
}

/// A shard's state machine: point reads and ordered scans of versioned keys.
pub(crate) fn shard_family(engine: &EngineOptions, resources: &Resources) -> Options {
    let mut options = Options::default();
    let mut table = table(resources, 8 << 10);
    partition_index(&mut table);
    // Answers "not there" for transaction records, prepared states and the newest version of keys.
    table.set_bloom_filter(10.0, false);
    table.set_optimize_filters_for_memory(true);
    options.set_block_based_table_factory(&table);
    // lz4 only: fast enough to be left on at every level, and one C library to build. Level 0 and 1 are rewritten soon.
    options.set_compression_per_level(&[
        DBCompressionType::None,
        DBCompressionType::None,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
        DBCompressionType::Lz4,
    ]);
    options.set_level_compaction_dynamic_level_bytes(true);
    // The sum over all families is bounded by the write buffer manager; one family alone may take a quarter of it.
    options.set_write_buffer_size(engine.memtable_bytes());
    options.set_max_write_buffer_number(4);
    // Nine families allocate arenas even when idle: small blocks keep that at kilobytes.
    options.set_arena_block_size(256 << 10);
    options.set_memtable_whole_key_filtering(true);
    options.set_memtable_prefix_bloom_ratio(0.02);
    options
}

/// The Raft log: written once, read back soon if at all, deleted from the front by ranges.
pub(crate) fn log_family(engine: &EngineOptions, resources: &Resources) -> Options {
    let mut options = Options::default();
    options.set_block_based_table_factory(&table(resources, 32 << 10));
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_write_buffer_size(engine.memtable_bytes());
    // Merging two memtables into a file lets a purge in the second delete most of the first before it is written.
    options.set_min_write_buffer_number_to_merge(2);
    options.set_max_write_buffer_number(4);
    options
}

/// Local metadata: a handful of keys.
pub(crate) fn local_family(resources: &Resources) -> Options {
    let mut options = Options::default();
    options.set_block_based_table_factory(&table(resources, 4 << 10));
    options.set_compression_type(DBCompressionType::None);
    options.set_write_buffer_size(MIB);
    options.set_arena_block_size(64 << 10);
    options
}

/// Files written for another node: compressed, as they cross the network.
pub(crate) fn exported_file() -> Options {
    let (mut options, mut table) = (Options::default(), BlockBasedOptions::default());
    partition_index(&mut table);
    options.set_block_based_table_factory(&table);
    options.set_compression_type(DBCompressionType::Lz4);
    options
}
