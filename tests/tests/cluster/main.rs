//! Clusters of server processes: membership, administration, replication and distributed queries.

mod admin;
mod certificates;
mod damage;
mod disk_faults;
mod founding;
mod ledger;
mod load_split;
mod minority;
mod overload;
mod path_constraints;
mod planned;
mod power_cut;
mod recover;
mod refusals;
mod replicas;
mod script;
mod shard_key;
mod shutdown;
mod stages;
mod three_nodes;
mod upgrade;
mod vectors;
