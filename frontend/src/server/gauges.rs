//! The metrics of statements, versions, the disk and RocksDB, which are read when the page is asked for.

use std::fmt::Write;

use metrics::{counter, gauge};
use metrics_exporter_prometheus::PrometheusBuilder;
use storage::Engine;

use super::http::Pages;
use crate::session::statistics::{self, KINDS, Load};

/// These metrics in Prometheus's text format.
pub fn render(pages: &Pages) -> String {
    let load = statistics::load(&pages.registry);
    let recorder = PrometheusBuilder::new().build_recorder();
    metrics::with_local_recorder(&recorder, || {
        for (kind, count) in KINDS.into_iter().zip(load.statements) {
            counter!("cambium_statements_total", "kind" => kind).absolute(count);
        }
        counter!("cambium_transactions_total", "outcome" => "commit").absolute(load.commits);
        counter!("cambium_transactions_total", "outcome" => "rollback").absolute(load.rollbacks);
        pages.registry.admission.gauges();
        if let Some(node) = pages.node() {
            storage(node.groups().engine());
            versions(node.versions());
        }
    });
    recorder.handle().render() + &latency(&load)
}

fn versions(versions: txn::cluster::NodeVersions) {
    gauge!("cambium_cluster_version").set(versions.cluster_version.0);
    gauge!("cambium_protocol_min").set(versions.protocol_min.0);
    gauge!("cambium_protocol_max").set(versions.protocol_max.0);
    if let Some(held) = versions.held_version {
        gauge!("cambium_held_version").set(held.0);
    }
}

fn storage(engine: &Engine) {
    if let Ok(free) = engine.free_bytes() {
        gauge!("cambium_disk_free_bytes").set(free as f64);
    }
    gauge!("cambium_disk_reserve_bytes").set(engine.reserve_bytes() as f64);
    gauge!("cambium_disk_low").set(f64::from(u8::from(engine.below_reserve())));
    for property in engine.properties() {
        gauge!(format!("cambium_rocksdb_{}", property.name)).set(property.value as f64);
    }
    let written = engine.stats();
    counter!("cambium_rocksdb_written_bytes_total", "to" => "log").absolute(written.log_bytes);
    counter!("cambium_rocksdb_written_bytes_total", "to" => "shards").absolute(written.state_bytes);
}

/// The recorder takes a histogram only value by value, and sessions keep just the buckets.
fn latency(load: &Load) -> String {
    const NAME: &str = "cambium_statement_seconds";
    let mut text = format!("# TYPE {NAME} histogram\n");
    let mut below = 0;
    for (micros, count) in Load::BOUNDS_MICROS.into_iter().zip(load.buckets) {
        below += count;
        let _ = writeln!(text, "{NAME}_bucket{{le=\"{}\"}} {below}", micros as f64 / 1e6);
    }
    let (count, sum) = (load.statements.iter().sum::<u64>(), load.time.as_secs_f64());
    let _ = writeln!(
        text,
        "{NAME}_bucket{{le=\"+Inf\"}} {count}\n{NAME}_sum {sum}\n{NAME}_count {count}"
    );
    text
}
