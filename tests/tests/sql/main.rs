//! SQL statements on one server: access paths, DDL, key order, the plan cache, privileges and cancellation.

mod access_paths;
mod definitions;
mod json_paths;
mod ordering;
mod plan_cache;
mod privileges;
mod prompt_stop;
mod temporary_tables;
