//! Definitions of the views that monitoring and administration tools poll, with the columns of PostgreSQL 15.

/// In the form of [`super::system_columns::DEFINITIONS`].
pub(super) const MONITORING: &str = "\
pg_catalog.pg_available_extension_versions 12086 name:name version:text installed:bool superuser:bool \
trusted:bool relocatable:bool schema:name requires:_name comment:text\n\
pg_catalog.pg_prepared_xacts 12090 transaction:xid gid:text prepared:timestamptz owner:name database:name\n\
pg_catalog.pg_timezone_abbrevs 12122 abbrev:text utc_offset:interval is_dst:bool\n\
pg_catalog.pg_statio_all_tables 12170 relid:oid schemaname:name relname:name heap_blks_read:int8 \
heap_blks_hit:int8 idx_blks_read:int8 idx_blks_hit:int8 toast_blks_read:int8 toast_blks_hit:int8 \
tidx_blks_read:int8 tidx_blks_hit:int8\n\
pg_catalog.pg_statio_user_tables 12179 relid:oid schemaname:name relname:name heap_blks_read:int8 \
heap_blks_hit:int8 idx_blks_read:int8 idx_blks_hit:int8 toast_blks_read:int8 toast_blks_hit:int8 \
tidx_blks_read:int8 tidx_blks_hit:int8\n\
pg_catalog.pg_stat_all_indexes 12183 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_scan:int8 idx_tup_read:int8 idx_tup_fetch:int8\n\
pg_catalog.pg_stat_user_indexes 12192 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_scan:int8 idx_tup_read:int8 idx_tup_fetch:int8\n\
pg_catalog.pg_statio_all_indexes 12196 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_blks_read:int8 idx_blks_hit:int8\n\
pg_catalog.pg_statio_user_indexes 12205 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_blks_read:int8 idx_blks_hit:int8\n\
pg_catalog.pg_statio_all_sequences 12209 relid:oid schemaname:name relname:name blks_read:int8 blks_hit:int8\n\
pg_catalog.pg_statio_user_sequences 12218 relid:oid schemaname:name relname:name blks_read:int8 blks_hit:int8\n\
pg_catalog.pg_stat_replication 12227 pid:int4 usesysid:oid usename:name application_name:text client_addr:inet \
client_hostname:text client_port:int4 backend_start:timestamptz backend_xmin:xid state:text sent_lsn:pg_lsn \
write_lsn:pg_lsn flush_lsn:pg_lsn replay_lsn:pg_lsn write_lag:interval flush_lag:interval replay_lag:interval \
sync_priority:int4 sync_state:text reply_time:timestamptz\n\
pg_catalog.pg_stat_wal_receiver 12236 pid:int4 status:text receive_start_lsn:pg_lsn receive_start_tli:int4 \
written_lsn:pg_lsn flushed_lsn:pg_lsn received_tli:int4 last_msg_send_time:timestamptz \
last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn latest_end_time:timestamptz slot_name:text \
sender_host:text sender_port:int4 conninfo:text\n\
pg_catalog.pg_stat_subscription 12244 subid:oid subname:name pid:int4 relid:oid received_lsn:pg_lsn \
last_msg_send_time:timestamptz last_msg_receipt_time:timestamptz latest_end_lsn:pg_lsn \
latest_end_time:timestamptz\n\
pg_catalog.pg_stat_gssapi 12253 pid:int4 gss_authenticated:bool principal:text encrypted:bool\n\
pg_catalog.pg_replication_slots 12257 slot_name:name plugin:name slot_type:text datoid:oid database:name \
temporary:bool active:bool active_pid:int4 xmin:xid catalog_xmin:xid restart_lsn:pg_lsn \
confirmed_flush_lsn:pg_lsn wal_status:text safe_wal_size:int8 two_phase:bool\n\
pg_catalog.pg_stat_database 12266 datid:oid datname:name numbackends:int4 xact_commit:int8 xact_rollback:int8 \
blks_read:int8 blks_hit:int8 tup_returned:int8 tup_fetched:int8 tup_inserted:int8 tup_updated:int8 \
tup_deleted:int8 conflicts:int8 temp_files:int8 temp_bytes:int8 deadlocks:int8 checksum_failures:int8 \
checksum_last_failure:timestamptz blk_read_time:float8 blk_write_time:float8 session_time:float8 \
active_time:float8 idle_in_transaction_time:float8 sessions:int8 sessions_abandoned:int8 sessions_fatal:int8 \
sessions_killed:int8 stats_reset:timestamptz\n\
pg_catalog.pg_stat_database_conflicts 12271 datid:oid datname:name confl_tablespace:int8 confl_lock:int8 \
confl_snapshot:int8 confl_bufferpin:int8 confl_deadlock:int8\n\
pg_catalog.pg_stat_user_functions 12275 funcid:oid schemaname:name funcname:name calls:int8 total_time:float8 \
self_time:float8\n\
pg_catalog.pg_stat_archiver 12285 archived_count:int8 last_archived_wal:text last_archived_time:timestamptz \
failed_count:int8 last_failed_wal:text last_failed_time:timestamptz stats_reset:timestamptz\n\
pg_catalog.pg_stat_bgwriter 12289 checkpoints_timed:int8 checkpoints_req:int8 checkpoint_write_time:float8 \
checkpoint_sync_time:float8 buffers_checkpoint:int8 buffers_clean:int8 maxwritten_clean:int8 \
buffers_backend:int8 buffers_backend_fsync:int8 buffers_alloc:int8 stats_reset:timestamptz\n\
pg_catalog.pg_stat_progress_vacuum 12302 pid:int4 datid:oid datname:name relid:oid phase:text \
heap_blks_total:int8 heap_blks_scanned:int8 heap_blks_vacuumed:int8 index_vacuum_count:int8 max_dead_tuples:int8 \
num_dead_tuples:int8\n\
pg_catalog.pg_stat_sys_tables 12142 relid:oid schemaname:name relname:name seq_scan:int8 seq_tup_read:int8 \
idx_scan:int8 idx_tup_fetch:int8 n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8 n_live_tup:int8 \
n_dead_tup:int8 n_mod_since_analyze:int8 n_ins_since_vacuum:int8 last_vacuum:timestamptz \
last_autovacuum:timestamptz last_analyze:timestamptz last_autoanalyze:timestamptz vacuum_count:int8 \
autovacuum_count:int8 analyze_count:int8 autoanalyze_count:int8\n\
pg_catalog.pg_stat_sys_indexes 12188 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_scan:int8 idx_tup_read:int8 idx_tup_fetch:int8\n\
pg_catalog.pg_stat_ssl 12249 pid:int4 ssl:bool version:text cipher:text bits:int4 client_dn:text \
client_serial:numeric issuer_dn:text\n\
pg_catalog.pg_stat_statements 12400 userid:oid dbid:oid toplevel:bool queryid:int8 query:text plans:int8 \
total_plan_time:float8 min_plan_time:float8 max_plan_time:float8 mean_plan_time:float8 stddev_plan_time:float8 \
calls:int8 total_exec_time:float8 min_exec_time:float8 max_exec_time:float8 mean_exec_time:float8 \
stddev_exec_time:float8 rows:int8 shared_blks_hit:int8 shared_blks_read:int8 shared_blks_dirtied:int8 \
shared_blks_written:int8 local_blks_hit:int8 local_blks_read:int8 local_blks_dirtied:int8 local_blks_written:int8 \
temp_blks_read:int8 temp_blks_written:int8 blk_read_time:float8 blk_write_time:float8 temp_blk_read_time:float8 \
temp_blk_write_time:float8 wal_records:int8 wal_fpi:int8 wal_bytes:numeric jit_functions:int8 \
jit_generation_time:float8 jit_inlining_count:int8 jit_inlining_time:float8 jit_optimization_count:int8 \
jit_optimization_time:float8 jit_emission_count:int8 jit_emission_time:float8\n\
pg_catalog.pg_stat_statements_info 12401 dealloc:int8 stats_reset:timestamptz\n\
";
