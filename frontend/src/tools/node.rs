//! `cambium node`: the cluster's nodes, asked of and told to any of them over its HTTP port.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use clap::{Args, Subcommand};
use hyper::Method;
use serde_json::{Value, json};

pub use super::http_client::Asked;

/// Time between two looks at a node that is being emptied.
const LOOK: Duration = Duration::from_secs(1);
/// After so many looks at which nothing has gone and nothing moves, people are told why.
const VAIN_LOOKS: u32 = 5;

/// `cambium node …`
#[derive(Debug, Subcommand)]
pub enum NodeTool {
    /// Lists all nodes.
    List(Asked),
    /// Shows the replicas of a node, or what is not as it should be in the cluster.
    Status {
        /// The node's number.
        id: Option<u64>,
        /// Whom to ask.
        #[command(flatten)]
        asked: Asked,
    },
    /// Moves leadership away from a node before it is stopped for a while; it keeps its replicas.
    Drain(Order),
    /// Lets a drained node take part again.
    Activate(Order),
    /// Moves everything away from a node, which then leaves for ever.
    Decommission(Order),
}

/// What to tell which nodes.
#[derive(Debug, Args)]
pub struct Order {
    /// Numbers of the nodes; one after the other is told.
    #[arg(required = true, value_name = "ID")]
    ids: Vec<u64>,
    /// Returns at once; `cambium node status` shows how far it is.
    #[arg(long)]
    no_wait: bool,
    #[command(flatten)]
    asked: Asked,
}

/// Does it.
///
/// # Errors
/// With what the node says, or that none answers.
pub async fn run(tool: &NodeTool) -> Result<()> {
    match tool {
        NodeTool::List(asked) => {
            let nodes = asked.get("/admin/nodes").await?;
            print_table(&nodes, &NODE_COLUMNS);
        }
        NodeTool::Status { id: None, asked } => {
            let overview = asked.get("/admin/cluster").await?;
            print!("{}", summary(&overview));
        }
        NodeTool::Status { id: Some(id), asked } => {
            print_table(
                &Value::Array(vec![asked.get(&format!("/admin/nodes/{id}")).await?]),
                &NODE_COLUMNS,
            );
            let of_node = |replica: &&Value| replica["node"] == *id;
            let replicas = asked.get("/admin/replicas").await?;
            let replicas = replicas.as_array().into_iter().flatten().filter(of_node).cloned();
            println!();
            print_table(&replicas.collect(), &REPLICA_COLUMNS);
        }
        NodeTool::Drain(order) => order.give(Method::POST, "/drain", "leaders").await?,
        NodeTool::Activate(order) => order.give(Method::POST, "/activate", "").await?,
        NodeTool::Decommission(order) => order.give(Method::DELETE, "", "replicas").await?,
    }
    Ok(())
}

impl Order {
    async fn give(&self, method: Method, path: &str, what: &str) -> Result<()> {
        for id in &self.ids {
            self.give_to(*id, method.clone(), path, what).await?;
        }
        Ok(())
    }

    /// Gives an order, and waits until the node has no more of what it is to give away.
    async fn give_to(&self, id: u64, method: Method, path: &str, what: &str) -> Result<()> {
        let node = format!("/admin/nodes/{id}");
        let mut now = self.asked.ask(method, &format!("{node}{path}"), "").await?;
        let (mut said, mut looks, mut named) = (None, 0, BTreeSet::new());
        while !self.no_wait && !is_done(&now, what) {
            let count = now[count_of(what)].as_u64();
            if said != Some(count) {
                println!("{what} left on node {id}: {}", count.unwrap_or(0));
                (said, looks) = (Some(count), 0);
            }
            looks += 1;
            if looks == VAIN_LOOKS {
                self.name_blockers(id, &mut named).await?;
            }
            if looks == VAIN_LOOKS && what == "leaders" {
                looks = 0;
            }
            if looks == VAIN_LOOKS && what == "replicas" {
                let is_moving = self.asked.get("/admin/moves").await? != json!([]);
                if is_moving {
                    looks = 0;
                } else {
                    println!("no other node can take them: start one with --join, or take it back: node activate {id}");
                }
            }
            tokio::time::sleep(LOOK).await;
            now = self.asked.get(&node).await?;
        }
        println!("node {id} is {}", text(&now["state"]));
        Ok(())
    }

    /// Prints the transactions that keep a node the leader of a shard, unless that line was printed before.
    async fn name_blockers(&self, id: u64, named: &mut BTreeSet<String>) -> Result<()> {
        let shards = self.asked.get("/admin/shards").await?;
        for shard in shards.as_array().into_iter().flatten() {
            if let Some(blockers) = shard["waiting_for"].as_str().filter(|_| shard["leader"] == id) {
                let line = format!("shard {} waits for {blockers}", shard["shard"]);
                if named.insert(line.clone()) {
                    println!("{line}");
                }
            }
        }
        Ok(())
    }
}

fn count_of(what: &str) -> &'static str {
    if what == "leaders" {
        "leader_count"
    } else {
        "replica_count"
    }
}

fn is_done(node: &Value, what: &str) -> bool {
    match what {
        "leaders" => node[count_of(what)] == 0,
        "replicas" => node["state"] == "decommissioned",
        _ => true,
    }
}

/// Heading, and where the value is.
pub(super) type Column = (&'static str, &'static str);

const NODE_COLUMNS: [Column; 13] = [
    ("node", "/id"),
    ("state", "/state"),
    ("alive", "/is_alive"),
    ("ready", "/is_ready"),
    ("replicas", "/replica_count"),
    ("leaders", "/leader_count"),
    ("nodes connect to", "/addresses/node"),
    ("sql", "/addresses/sql"),
    ("http", "/addresses/http"),
    ("version", "/version"),
    ("cluster version", "/versions/cluster_version"),
    ("protocol", "/versions/protocol_max"),
    ("held", "/versions/held_version"),
];

const REPLICA_COLUMNS: [Column; 5] = [
    ("shard", "/shard"),
    ("role", "/role"),
    ("lag", "/lag"),
    ("bytes", "/bytes"),
    ("healthy", "/is_healthy"),
];

/// The whole cluster in a few lines.
fn summary(overview: &Value) -> String {
    let list = |name: &str| overview[name].as_array().cloned().unwrap_or_default();
    let (mut nodes, shards) = (list("nodes"), list("shards"));
    // Who has left for ever is not missed.
    nodes.retain(|node| node["state"] != "decommissioned");
    let alive = nodes.iter().filter(|node| node["is_alive"] == true).count();
    let healthy = shards.iter().filter(|shard| shard["health"] == "ok").count();
    let mut lines = format!(
        "{alive} of {} nodes are up, {healthy} of {} shards are healthy, {} moves go on\n",
        nodes.len(),
        shards.len(),
        list("moves").len()
    );
    if overview["is_complete"] != true {
        lines.push_str("the leader of the meta group is not reached: this is what one node knows and has heard\n");
    }
    for shard in shards.iter().filter(|shard| shard["health"] != "ok") {
        lines.push_str(&format!(
            "shard {} is {}: voters {}, healthy {}\n",
            shard["shard"],
            text(&shard["health"]),
            shard["voters"],
            shard["healthy_count"]
        ));
    }
    lines
}

fn text(value: &Value) -> String {
    match value {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        Value::Bool(is_so) => (if *is_so { "yes" } else { "no" }).to_owned(),
        other => other.to_string(),
    }
}

pub(super) fn print_table(rows: &Value, columns: &[Column]) {
    print!("{}", table(rows, columns));
}

/// Rows under headings, as wide as they must be.
fn table(rows: &Value, columns: &[Column]) -> String {
    let mut lines = vec![
        columns
            .iter()
            .map(|(heading, _)| (*heading).to_owned())
            .collect::<Vec<_>>(),
    ];
    for row in rows.as_array().into_iter().flatten() {
        let cells = columns
            .iter()
            .map(|(_, at)| text(row.pointer(at).unwrap_or(&Value::Null)));
        lines.push(cells.collect());
    }
    let width = |at: usize| lines.iter().map(|line| line[at].len()).max().unwrap_or(0);
    let widths: Vec<usize> = (0..columns.len()).map(width).collect();
    let mut table = String::new();
    for line in &lines {
        let cells: Vec<String> = line
            .iter()
            .zip(&widths)
            .map(|(cell, width)| format!("{cell:width$}"))
            .collect();
        table.push_str(cells.join("  ").trim_end());
        table.push('\n');
    }
    table
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tables_are_as_wide_as_their_cells() {
        let rows = json!([{ "id": 1, "is_alive": true }, { "id": 1000, "is_alive": null }]);
        let printed = table(&rows, &[("node", "/id"), ("alive", "/is_alive")]);
        assert_eq!(printed, "node  alive\n1     yes\n1000  -\n");
    }

    #[test]
    fn nodes_that_have_left_are_not_missed() {
        let nodes = json!([{ "state": "active", "is_alive": true }, { "state": "decommissioned", "is_alive": false }]);
        let said = summary(&json!({ "is_complete": true, "nodes": nodes }));
        assert!(said.starts_with("1 of 1 nodes are up"), "{said}");
    }
}
