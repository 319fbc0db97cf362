//! SQL statements on one server: access paths, DDL, key order, the plan cache, privileges and cancellation.

mod access_paths;
mod advisory_locks;
mod auto_analyze;
mod bulk_loads;
mod catalogs;
mod column_cache;
mod definitions;
mod depth;
mod exclusion;
mod foreign_keys;
mod json_paths;
mod memory;
mod ordering;
mod plan_cache;
mod plans;
mod privileges;
mod prompt_stop;
mod roles;
mod settings;
mod statistics;
mod switches;
mod temporary_tables;
mod type_names;
