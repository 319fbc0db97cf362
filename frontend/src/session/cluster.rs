//! Functions of the schema `cambium` that tell the cluster what to be.

use planner::{SqlError, SqlResult, SqlState};
use storage::Datum;
use txn::TxnError;
use txn::cluster::NewSettings;

use super::Services;
use super::shared::Shared;
use crate::orders::{Move, Order};

/// Answers such a function once it is recorded; what has to move is seen in `cambium.moves`.
///
/// # Errors
/// 42501 for anybody but a superuser; 55000 where the cluster cannot be so.
pub fn call(shared: &Shared, services: &Services, function: &str, args: &[Datum]) -> SqlResult<Datum> {
    if !shared.is_superuser() {
        let name = function.rsplit('.').next().unwrap_or(function);
        let text = format!("permission denied for function {name}");
        return Err(SqlError::new(SqlState::INSUFFICIENT_PRIVILEGE, text));
    }
    if args.first().is_none_or(|argument| matches!(argument, Datum::Null)) {
        return Ok(Datum::Null);
    }
    let order = order(function, args).ok_or_else(|| SqlError::unsupported(format_args!("function {function}")))?;
    let node = services.planner.node.clone();
    let given = super::admission::block_on(order.give(&node));
    match given {
        Ok(()) => Ok(Datum::Bool(true)),
        Err(TxnError::Limit(text)) => Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, text)),
        Err(error) => Err(error.into()),
    }
}

/// What a function orders. Numbers that no node, shard or setting can have are refused like those that none has.
fn order(function: &str, args: &[Datum]) -> Option<Order> {
    let number = |at: usize| match args.get(at) {
        Some(Datum::Int8(number)) => Some(*number),
        Some(Datum::Int4(number)) => Some(i64::from(*number)),
        _ => None,
    };
    let node = |at| number(at).map(|id| u64::try_from(id).unwrap_or(u64::MAX));
    let shard = number(0).map(|id| u32::try_from(id).unwrap_or(u32::MAX));
    let count = number(0).map(|count| u32::try_from(count).unwrap_or(0));
    let unchanged = NewSettings::default();
    Some(match function {
        "cambium.drain_node" => Order::Drain(node(0)?),
        "cambium.activate_node" => Order::Activate(node(0)?),
        "cambium.decommission_node" => Order::Decommission(node(0)?),
        "cambium.split_shard" => Order::Split(shard?),
        "cambium.move_replica" => Order::Move(Move {
            shard: shard?,
            from: node(1),
            to: node(2),
        }),
        "cambium.set_replicas" => Order::Set(NewSettings {
            replicas: count,
            ..unchanged
        }),
        "cambium.set_moves_max" => Order::Set(NewSettings {
            moves_max: count,
            ..unchanged
        }),
        "cambium.set_shard_limit" => Order::Set(NewSettings {
            shard_bytes_max: number(0).map(|bytes| u64::try_from(bytes).unwrap_or(0)),
            ..unchanged
        }),
        "cambium.set_dead_after" => {
            let Some(Datum::Interval(interval)) = args.first() else {
                return None;
            };
            let days = i64::from(interval.months) * 30 + i64::from(interval.days);
            let ms = days * 86_400_000 + interval.micros / 1000;
            Order::Set(NewSettings {
                dead_ms: Some(u64::try_from(ms).unwrap_or(0)),
                ..unchanged
            })
        }
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_are_orders_and_nonsense_is_nothing_that_exists() {
        let args = [Datum::Int8(3), Datum::Null, Datum::Int8(4)];
        let moved = Move {
            shard: 3,
            from: None,
            to: Some(4),
        };
        assert_eq!(order("cambium.move_replica", &args), Some(Order::Move(moved)));
        assert_eq!(
            order("cambium.drain_node", &[Datum::Int8(-1)]),
            Some(Order::Drain(u64::MAX))
        );
        assert_eq!(
            order("cambium.split_shard", &[Datum::Int8(-1)]),
            Some(Order::Split(u32::MAX))
        );
        let none = NewSettings {
            moves_max: Some(0),
            ..NewSettings::default()
        };
        assert_eq!(
            order("cambium.set_moves_max", &[Datum::Int4(-1)]),
            Some(Order::Set(none))
        );
        assert_eq!(order("cambium.unheard_of", &args), None);
    }
}
