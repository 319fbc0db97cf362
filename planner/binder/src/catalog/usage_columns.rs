//! Definitions of more system relations, in the form of `system_columns`: the standard's views of what uses what, and the
//! relations of features that Cambium lacks, which are empty.

pub(super) const USAGE: &str = "\
pg_catalog.pg_replication_origin 6000 roident:oid roname:text\n\
pg_catalog.pg_rules 12023 schemaname:name tablename:name rulename:name definition:text\n\
pg_catalog.pg_stats_ext 12058 schemaname:name tablename:name statistics_schemaname:name statistics_name:name \
statistics_owner:name attnames:_name exprs:_text kinds:_char inherited:bool n_distinct:pg_ndistinct \
dependencies:pg_dependencies most_common_vals:_text most_common_val_nulls:_bool most_common_freqs:_float8 \
most_common_base_freqs:_float8\n\
pg_catalog.pg_stats_ext_exprs 12063 schemaname:name tablename:name statistics_schemaname:name statistics_name:name \
statistics_owner:name expr:text inherited:bool null_frac:float4 avg_width:int4 n_distinct:float4 \
most_common_vals:anyarray most_common_freqs:_float4 histogram_bounds:anyarray correlation:float4 \
most_common_elems:anyarray most_common_elem_freqs:_float4 elem_count_histogram:_float4\n\
pg_catalog.pg_publication_tables 12068 pubname:name schemaname:name tablename:name attnames:_name rowfilter:text\n\
pg_catalog.pg_ident_file_mappings 12118 line_number:int4 map_name:text sys_name:text pg_username:text error:text\n\
pg_catalog.pg_shmem_allocations 12134 name:text off:int8 size:int8 allocated_size:int8\n\
pg_catalog.pg_stat_xact_sys_tables 12157 relid:oid schemaname:name relname:name seq_scan:int8 seq_tup_read:int8 \
idx_scan:int8 idx_tup_fetch:int8 n_tup_ins:int8 n_tup_upd:int8 n_tup_del:int8 n_tup_hot_upd:int8\n\
pg_catalog.pg_statio_sys_tables 12175 relid:oid schemaname:name relname:name heap_blks_read:int8 \
heap_blks_hit:int8 idx_blks_read:int8 idx_blks_hit:int8 toast_blks_read:int8 toast_blks_hit:int8 \
tidx_blks_read:int8 tidx_blks_hit:int8\n\
pg_catalog.pg_statio_sys_indexes 12201 relid:oid indexrelid:oid schemaname:name relname:name indexrelname:name \
idx_blks_read:int8 idx_blks_hit:int8\n\
pg_catalog.pg_statio_sys_sequences 12214 relid:oid schemaname:name relname:name blks_read:int8 blks_hit:int8\n\
pg_catalog.pg_stat_slru 12232 name:text blks_zeroed:int8 blks_hit:int8 blks_read:int8 blks_written:int8 \
blks_exists:int8 flushes:int8 truncates:int8 stats_reset:timestamptz\n\
pg_catalog.pg_stat_recovery_prefetch 12240 stats_reset:timestamptz prefetch:int8 hit:int8 skip_init:int8 \
skip_new:int8 skip_fpw:int8 skip_rep:int8 wal_distance:int4 block_distance:int4 io_depth:int4\n\
pg_catalog.pg_stat_replication_slots 12262 slot_name:text spill_txns:int8 spill_count:int8 spill_bytes:int8 \
stream_txns:int8 stream_count:int8 stream_bytes:int8 total_txns:int8 total_bytes:int8 stats_reset:timestamptz\n\
pg_catalog.pg_stat_xact_user_functions 12280 funcid:oid schemaname:name funcname:name calls:int8 total_time:float8 \
self_time:float8\n\
pg_catalog.pg_stat_progress_cluster 12307 pid:int4 datid:oid datname:name relid:oid command:text phase:text \
cluster_index_relid:oid heap_tuples_scanned:int8 heap_tuples_written:int8 heap_blks_total:int8 \
heap_blks_scanned:int8 index_rebuild_count:int8\n\
pg_catalog.pg_stat_progress_basebackup 12317 pid:int4 phase:text backup_total:int8 backup_streamed:int8 \
tablespaces_total:int8 tablespaces_streamed:int8\n\
pg_catalog.pg_user_mappings 12327 umid:oid srvid:oid srvname:name umuser:oid usename:name umoptions:_text\n\
pg_catalog.pg_replication_origin_status 12332 local_id:oid external_id:text remote_lsn:pg_lsn local_lsn:pg_lsn\n\
pg_catalog.pg_stat_subscription_stats 12336 subid:oid subname:name apply_error_count:int8 sync_error_count:int8 \
stats_reset:timestamptz\n\
information_schema.information_schema_catalog_name 13227 catalog_name:name\n\
information_schema.administrable_role_authorizations 13241 grantee:name role_name:name is_grantable:varchar\n\
information_schema.attributes 13245 udt_catalog:name udt_schema:name udt_name:name attribute_name:name \
ordinal_position:int4 attribute_default:varchar is_nullable:varchar data_type:varchar \
character_maximum_length:int4 character_octet_length:int4 character_set_catalog:name character_set_schema:name \
character_set_name:name collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
interval_precision:int4 attribute_udt_catalog:name attribute_udt_schema:name attribute_udt_name:name \
scope_catalog:name scope_schema:name scope_name:name maximum_cardinality:int4 dtd_identifier:name \
is_derived_reference_attribute:varchar\n\
information_schema.collations 13265 collation_catalog:name collation_schema:name collation_name:name \
pad_attribute:varchar\n\
information_schema.collation_character_set_applicability 13270 collation_catalog:name collation_schema:name \
collation_name:name character_set_catalog:name character_set_schema:name character_set_name:name\n\
information_schema.column_column_usage 13275 table_catalog:name table_schema:name table_name:name column_name:name \
dependent_column:name\n\
information_schema.column_domain_usage 13280 domain_catalog:name domain_schema:name domain_name:name \
table_catalog:name table_schema:name table_name:name column_name:name\n\
information_schema.column_udt_usage 13290 udt_catalog:name udt_schema:name udt_name:name table_catalog:name \
table_schema:name table_name:name column_name:name\n\
information_schema.constraint_table_usage 13305 table_catalog:name table_schema:name table_name:name \
constraint_catalog:name constraint_schema:name constraint_name:name\n\
information_schema.domain_constraints 13310 constraint_catalog:name constraint_schema:name constraint_name:name \
domain_catalog:name domain_schema:name domain_name:name is_deferrable:varchar initially_deferred:varchar\n\
information_schema.domain_udt_usage 13315 udt_catalog:name udt_schema:name udt_name:name domain_catalog:name \
domain_schema:name domain_name:name\n\
information_schema.role_column_grants 13344 grantor:name grantee:name table_catalog:name table_schema:name \
table_name:name column_name:name privilege_type:varchar is_grantable:varchar\n\
information_schema.routine_privileges 13353 grantor:name grantee:name specific_catalog:name specific_schema:name \
specific_name:name routine_catalog:name routine_schema:name routine_name:name privilege_type:varchar \
is_grantable:varchar\n\
information_schema.role_routine_grants 13358 grantor:name grantee:name specific_catalog:name specific_schema:name \
specific_name:name routine_catalog:name routine_schema:name routine_name:name privilege_type:varchar \
is_grantable:varchar\n\
information_schema.transforms 13430 udt_catalog:name udt_schema:name udt_name:name specific_catalog:name \
specific_schema:name specific_name:name group_name:name transform_type:varchar\n\
information_schema.udt_privileges 13445 grantor:name grantee:name udt_catalog:name udt_schema:name udt_name:name \
privilege_type:varchar is_grantable:varchar\n\
information_schema.role_udt_grants 13450 grantor:name grantee:name udt_catalog:name udt_schema:name udt_name:name \
privilege_type:varchar is_grantable:varchar\n\
information_schema.usage_privileges 13454 grantor:name grantee:name object_catalog:name object_schema:name \
object_name:name object_type:varchar privilege_type:varchar is_grantable:varchar\n\
information_schema.role_usage_grants 13459 grantor:name grantee:name object_catalog:name object_schema:name \
object_name:name object_type:varchar privilege_type:varchar is_grantable:varchar\n\
information_schema.user_defined_types 13463 user_defined_type_catalog:name user_defined_type_schema:name \
user_defined_type_name:name user_defined_type_category:varchar is_instantiable:varchar is_final:varchar \
ordering_form:varchar ordering_category:varchar ordering_routine_catalog:name ordering_routine_schema:name \
ordering_routine_name:name reference_type:varchar data_type:varchar character_maximum_length:int4 \
character_octet_length:int4 character_set_catalog:name character_set_schema:name character_set_name:name \
collation_catalog:name collation_schema:name collation_name:name numeric_precision:int4 \
numeric_precision_radix:int4 numeric_scale:int4 datetime_precision:int4 interval_type:varchar \
interval_precision:int4 source_dtd_identifier:name ref_dtd_identifier:name\n\
information_schema.view_column_usage 13468 view_catalog:name view_schema:name view_name:name table_catalog:name \
table_schema:name table_name:name column_name:name\n\
information_schema.view_table_usage 13478 view_catalog:name view_schema:name view_name:name table_catalog:name \
table_schema:name table_name:name\n\
information_schema._pg_foreign_table_columns 13498 nspname:name relname:name attname:name attfdwoptions:_text\n\
information_schema.column_options 13503 table_catalog:name table_schema:name table_name:name column_name:name \
option_name:name option_value:varchar\n\
information_schema._pg_foreign_data_wrappers 13507 oid:oid fdwowner:oid fdwoptions:_text \
foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name authorization_identifier:name \
foreign_data_wrapper_language:varchar\n\
information_schema.foreign_data_wrapper_options 13511 foreign_data_wrapper_catalog:name \
foreign_data_wrapper_name:name option_name:name option_value:varchar\n\
information_schema.foreign_data_wrappers 13515 foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name \
authorization_identifier:name library_name:varchar foreign_data_wrapper_language:varchar\n\
information_schema._pg_foreign_servers 13519 oid:oid srvoptions:_text foreign_server_catalog:name \
foreign_server_name:name foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name \
foreign_server_type:varchar foreign_server_version:varchar authorization_identifier:name\n\
information_schema.foreign_server_options 13524 foreign_server_catalog:name foreign_server_name:name \
option_name:name option_value:varchar\n\
information_schema.foreign_servers 13528 foreign_server_catalog:name foreign_server_name:name \
foreign_data_wrapper_catalog:name foreign_data_wrapper_name:name foreign_server_type:varchar \
foreign_server_version:varchar authorization_identifier:name\n\
information_schema._pg_foreign_tables 13532 foreign_table_catalog:name foreign_table_schema:name \
foreign_table_name:name ftoptions:_text foreign_server_catalog:name foreign_server_name:name \
authorization_identifier:name\n\
information_schema.foreign_table_options 13537 foreign_table_catalog:name foreign_table_schema:name \
foreign_table_name:name option_name:name option_value:varchar\n\
information_schema.foreign_tables 13541 foreign_table_catalog:name foreign_table_schema:name \
foreign_table_name:name foreign_server_catalog:name foreign_server_name:name\n\
information_schema._pg_user_mappings 13545 oid:oid umoptions:_text umuser:oid authorization_identifier:name \
foreign_server_catalog:name foreign_server_name:name srvowner:name\n\
information_schema.user_mapping_options 13550 authorization_identifier:name foreign_server_catalog:name \
foreign_server_name:name option_name:name option_value:varchar\n\
information_schema.user_mappings 13555 authorization_identifier:name foreign_server_catalog:name \
foreign_server_name:name\n\
";
