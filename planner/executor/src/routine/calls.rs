//! The calls that a statement runs in, and what a session keeps of the bodies that it has run.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Weak};

use ahash::AHashMap;
use parking_lot::{MappedMutexGuard, Mutex, MutexGuard};
use smallvec::SmallVec;
use tokio::sync::{mpsc, oneshot};

use super::instance::{Code, Instance};
use crate::bind::Variables;
use crate::catalog::{Catalog, Routine};
use crate::modify::trigger::TableTriggers;
use crate::statement::StatementContext;
use crate::{SqlResult, Type};

/// Most instances that a session keeps; beyond that it begins anew.
const INSTANCE_COUNT_MAX: usize = 512;

/// The calls that a statement runs in. A session gives all its statements copies of one.
#[derive(Clone, Default)]
pub struct Calls {
    pub(super) depth: u32,
    kept: Arc<Kept>,
    /// Set if a procedure that this statement calls may end the transaction.
    pub(super) ender: Option<mpsc::Sender<EndRequest>>,
    /// The statement of the innermost PL/pgSQL function.
    pub(super) site: Option<Arc<Site>>,
    /// The variables that the query in a utility statement sees.
    pub variables: Option<Arc<Variables>>,
}

/// COMMIT or ROLLBACK in a procedure, which the session carries out. It begins the next transaction too.
pub struct EndRequest {
    /// COMMIT
    pub commits: bool,
    /// AND CHAIN
    pub chain: bool,
    /// Takes the result.
    pub reply: oneshot::Sender<SqlResult<()>>,
}

/// A place in a PL/pgSQL function, for `PG_CONTEXT`.
pub(super) struct Site {
    pub(super) outer: Option<Arc<Site>>,
    pub(super) function: Arc<str>,
    pub(super) line: u32,
    pub(super) statement: &'static str,
    /// The embedded statement that is running.
    pub(super) sql: Option<Arc<str>>,
}

#[derive(Default)]
struct Kept {
    compiled: Mutex<Compiled>,
    trigger_depth: AtomicU32,
}

#[derive(Default)]
struct Compiled {
    /// What `instances` and `triggers` were made for.
    catalog: Weak<Catalog>,
    /// By function, settings, trigger, and types of the call.
    instances: AHashMap<(u32, u64, u32, SmallVec<[Type; 6]>), Arc<Instance>>,
    triggers: AHashMap<u32, Arc<TableTriggers>>,
    /// Parsed bodies, which outlive the catalog while their definition stays.
    bodies: AHashMap<u32, (Arc<Routine>, Code)>,
}

/// Counts a running trigger until it is dropped.
pub(super) struct InTrigger(Arc<Kept>);

impl Drop for InTrigger {
    fn drop(&mut self) {
        self.0.trigger_depth.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Calls {
    /// The same for a CALL or DO that may end its transaction, and where its requests arrive.
    pub fn ending(&self) -> (Calls, mpsc::Receiver<EndRequest>) {
        let (sender, receiver) = mpsc::channel(1);
        (
            Calls {
                ender: Some(sender),
                ..self.clone()
            },
            receiver,
        )
    }

    /// `pg_trigger_depth()`
    pub fn trigger_depth(&self) -> u32 {
        self.kept.trigger_depth.load(Ordering::Relaxed)
    }

    /// DISCARD PLANS
    pub fn forget_plans(&self) {
        *self.kept.compiled.lock() = Compiled::default();
    }

    pub(super) fn enter_trigger(&self) -> InTrigger {
        self.kept.trigger_depth.fetch_add(1, Ordering::Relaxed);
        InTrigger(self.kept.clone())
    }

    /// The lines that tell where the statement is called from, innermost first.
    pub(super) fn stack(&self) -> impl Iterator<Item = String> {
        let sites = std::iter::successors(self.site.as_deref(), |site| site.outer.as_deref());
        sites.flat_map(|site| {
            let sql = site.sql.as_ref().map(|sql| format!("SQL statement \"{sql}\""));
            sql.into_iter()
                .chain([super::plpgsql::place(&site.function, site.line, site.statement)])
        })
    }

    fn compiled(&self, catalog: &Arc<Catalog>) -> MappedMutexGuard<'_, Compiled> {
        MutexGuard::map(self.kept.compiled.lock(), |compiled| {
            if compiled.catalog.as_ptr() != Arc::as_ptr(catalog) || compiled.instances.len() > INSTANCE_COUNT_MAX {
                compiled.catalog = Arc::downgrade(catalog);
                compiled.instances.clear();
                compiled.triggers.clear();
                compiled.bodies.retain(|id, _| catalog.routines.contains_key(id));
            }
            compiled
        })
    }

    /// The triggers of a table, compiled by `make` unless they are known for this catalog.
    pub(crate) fn triggers(
        &self,
        catalog: &Arc<Catalog>,
        table: u32,
        make: impl FnOnce() -> SqlResult<TableTriggers>,
    ) -> SqlResult<Arc<TableTriggers>> {
        if let Some(known) = self.compiled(catalog).triggers.get(&table) {
            return Ok(known.clone());
        }
        let made = Arc::new(make()?);
        self.compiled(catalog).triggers.insert(table, made.clone());
        Ok(made)
    }
}

/// What is compiled of a routine for a call with these types, or for a trigger (F4).
pub(super) fn instance(
    context: &StatementContext,
    routine: &Arc<Routine>,
    trigger: u32,
    types: impl Iterator<Item = Type>,
) -> SqlResult<Arc<Instance>> {
    let key = (
        routine.id,
        super::instance::settings_stamp(context),
        trigger,
        types.collect(),
    );
    let mut compiled = context.calls.compiled(&context.catalog);
    if let Some(known) = compiled
        .instances
        .get(&key)
        .filter(|known| Arc::ptr_eq(&known.routine, routine))
    {
        return Ok(known.clone());
    }
    let code = match compiled.bodies.get(&routine.id) {
        Some((known, code)) if Arc::ptr_eq(known, routine) => code.clone(),
        _ => Code::of(routine)?,
    };
    compiled.bodies.insert(routine.id, (routine.clone(), code.clone()));
    let instance = Arc::new(Instance::new(context, routine.clone(), code));
    compiled.instances.insert(key, instance.clone());
    Ok(instance)
}
