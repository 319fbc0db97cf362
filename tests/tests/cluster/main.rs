//! Clusters of server processes: membership, administration, replication and distributed queries.

mod admin;
mod certificates;
mod minority;
mod refusals;
mod replicas;
mod script;
mod shutdown;
mod stages;
mod three_nodes;
