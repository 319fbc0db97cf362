//! Campaigns on clusters under load. `make test` runs their short forms, `make soak` the long ones.

mod chaos;
mod failover;
mod grown;
mod growth;
mod workload;
