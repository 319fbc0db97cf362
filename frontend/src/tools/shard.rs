//! `cambium shard`: the cluster's shards and where their replicas are, asked of and told to any node over its HTTP port.

use anyhow::Result;
use clap::Subcommand;
use hyper::Method;

use super::node::{Asked, Column, print_table};
use crate::orders::{Move, Order};

/// `cambium shard …`
#[derive(Debug, Subcommand)]
pub enum ShardTool {
    /// Lists all shards.
    List(Asked),
    /// Begins to split a shard in two.
    Split {
        /// The shard's number.
        id: u32,
        /// Whom to ask.
        #[command(flatten)]
        asked: Asked,
    },
    /// Begins to move a replica of a shard; a node that is not named is chosen.
    Move {
        /// The shard's number.
        id: u32,
        /// The node that has the replica.
        #[arg(long, value_name = "NODE", required_unless_present = "to")]
        from: Option<u64>,
        /// The node that gets it.
        #[arg(long, value_name = "NODE")]
        to: Option<u64>,
        /// Whom to ask.
        #[command(flatten)]
        asked: Asked,
    },
}

const COLUMNS: [Column; 7] = [
    ("shard", "/shard"),
    ("health", "/health"),
    ("leader", "/leader"),
    ("voters", "/voters"),
    ("wanted", "/wanted"),
    ("split into", "/split_into"),
    ("waiting for", "/waiting_for"),
];

/// Does it.
///
/// # Errors
/// With what the node says, or that none answers.
pub async fn run(tool: &ShardTool) -> Result<()> {
    let (order, asked) = match tool {
        ShardTool::List(asked) => {
            print_table(&asked.get("/admin/shards").await?, &COLUMNS);
            return Ok(());
        }
        ShardTool::Split { id, asked } => (Order::Split(*id), asked),
        ShardTool::Move { id, from, to, asked } => {
            let (shard, from, to) = (*id, *from, *to);
            (Order::Move(Move { shard, from, to }), asked)
        }
    };
    let orders = serde_json::to_string(&[order])?;
    asked.ask(Method::POST, "/admin/orders", &orders).await?;
    println!("it has begun; SELECT * FROM cambium.moves shows how far it is");
    println!("it waits for open transactions on the shard; `cambium shard list` names them");
    Ok(())
}
