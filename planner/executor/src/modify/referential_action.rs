//! The parent's side of a foreign key: finds the rows that reference a lost key, and refuses, deletes or changes them.

use std::sync::Arc;

use futures::StreamExt;
use planner_binder::foreign_key::{self, KeyPair, Reference};
use storage::{Action, Datum, Jsonb, Path, PathOp, Row};
use txn::{Isolation, Key, KeyRange, Mode, RowPart};

use super::index;
use super::program::{IndexProgram, TableProgram};
use super::violation::{self, describe_values, name_table};
use super::writer::{Change, Writer, row_lock};
use crate::catalog::{Constraint, ConstraintKind, IndexSource, KeyPath, ReferentialAction, Relation, TriggerEvent};
use crate::eval::SessionView;
use crate::partition::Mapping;
use crate::partition::routing::members;
use crate::{SqlError, SqlResult, SqlState};

/// The rows to look for in one table: those whose columns reference a key.
#[derive(Clone, Copy)]
struct Search<'a> {
    own: foreign_key::Key<'a>,
    pairs: &'a [KeyPair],
    /// In the parent's types.
    key: &'a [Datum],
}

impl Search<'_> {
    /// The references of a row to the key.
    fn references(&self, row: &[Datum], session: &dyn SessionView) -> Vec<Reference> {
        let matches = |reference: &Reference| {
            let mut parts = reference.values.iter().zip(self.pairs).zip(self.key);
            parts.all(|((own, pair), value)| pair.matches(own, value, session))
        };
        // Only a constraint that is not validated can have rows whose cast fails.
        let mut references = self.own.references(row, session).unwrap_or_default();
        references.retain(matches);
        references
    }

    fn matches(&self, row: &[Datum], session: &dyn SessionView) -> bool {
        if !self.own.paths.is_empty() {
            return !self.references(row, session).is_empty();
        }
        let mut columns = self.own.columns.iter().zip(self.pairs).zip(self.key);
        columns.all(|((at, pair), value)| pair.matches(&row[usize::from(*at)], value, session))
    }

    /// For each of an index's first keys, its place among the parts; `None` unless they are these parts, in any order.
    fn places_in(&self, index: &IndexProgram) -> Option<Vec<usize>> {
        let is_key = |part: usize, position: usize| match (self.own.path(part), &index.index.keys[position].source) {
            (None, IndexSource::Column(at)) => *at == self.own.columns[part],
            (Some(path), IndexSource::Expression(_)) => {
                let is_it = |(at, indexed): &(u16, KeyPath)| *at == self.own.columns[part] && indexed == path;
                index.paths[position].as_ref().is_some_and(is_it) && index.index.keys[position].ty.oid == path.ty().oid
            }
            _ => false,
        };
        let parts = 0..self.pairs.len();
        let place = |position: usize| parts.clone().find(|part| is_key(*part, position));
        let places: Vec<usize> = (0..index.keys.len()).map_while(place).collect();
        let is_usable = is_whole(index) && self.pairs.iter().all(|pair| pair.has_probe());
        (is_usable && parts.clone().all(|part| places.contains(&part))).then_some(places)
    }

    /// The ranges of an inverted index that all such rows have an entry in.
    fn ranges_in(&self, index: &IndexProgram, session: &dyn SessionView) -> Option<Vec<KeyRange>> {
        let parts =
            (0..self.pairs.len()).filter(|part| self.pairs[*part].is_json_text && self.pairs[*part].has_probe());
        parts.filter(|_| is_whole(index)).find_map(|part| {
            let position = index
                .index
                .keys
                .iter()
                .position(|key| matches!(key.source, IndexSource::Column(at) if at == self.own.columns[part]))?;
            let text = self.pairs[part].probe(&self.key[part], session)?;
            Some(crate::inverted::holding(
                position,
                self.own.path(part)?.names(),
                crate::types::as_str(&text).ok()?,
            ))
        })
    }
}

fn is_whole(index: &IndexProgram) -> bool {
    index.predicate.is_none() && !index.index.is_building
}

/// A row that refers to another.
struct Child {
    program: Arc<TableProgram>,
    /// The columns it does that with.
    columns: Vec<u16>,
    /// Where in them.
    references: Vec<Reference>,
    key: Key,
    row: Row,
    /// Number of its columns that are stored.
    stored_width: usize,
}

impl Writer<'_> {
    /// Applies a foreign key of table `child` to a key that a parent row had. Says whether its action changed any rows.
    pub(super) async fn check_parent(
        &mut self,
        child: u32,
        constraint: u32,
        old: &[Datum],
        new: Option<Vec<Datum>>,
        (parent, lost_in): (&Arc<Relation>, &Relation),
    ) -> SqlResult<bool> {
        let program = self.executor.program(&self.context, child)?;
        let Some(constraint) = program.table.constraints.iter().find(|known| known.id == constraint) else {
            return Ok(false);
        };
        let ConstraintKind::Foreign {
            columns,
            key_paths: paths,
            referenced,
            on_delete,
            set_on_delete,
            on_update,
            ..
        } = &constraint.kind
        else {
            return Ok(false);
        };
        let pairs = KeyPair::of(&constraint.kind, &program.table, parent);
        let search = Search {
            own: foreign_key::Key { columns, paths },
            pairs: &pairs,
            key: old,
        };
        let action = *if new.is_some() { on_update } else { on_delete };
        // A child that only has to be there may be changed meanwhile: what is committed counts.
        let is_kept = matches!(action, ReferentialAction::NoAction | ReferentialAction::Restrict);
        let lock = if is_kept { Mode::Shared } else { Mode::Exclusive };
        let mut children = self.children_of(&program, search, lock).await?;
        let acts = !is_kept && !children.is_empty();
        if !is_kept {
            let deletes = action == ReferentialAction::Cascade && new.is_none();
            self.armed.root = None;
            self.armed.assigned = columns
                .iter()
                .map(|at| program.table.columns[usize::from(*at)].name.clone())
                .collect();
            self.begin_event(
                &program.table,
                if deletes {
                    TriggerEvent::Delete
                } else {
                    TriggerEvent::Update
                },
            )
            .await?;
        }
        if acts {
            let set: Vec<usize> = match new.is_none() && !set_on_delete.is_empty() {
                true => set_on_delete.clone(),
                false => (0..columns.len()).collect(),
            };
            let read_at = self.context.transaction.command();
            for mut child in children {
                // A trigger of an earlier child may have changed this one.
                if self
                    .context
                    .transaction
                    .wrote_after(read_at, child.program.table.id, &child.key)?
                {
                    let Some(mut row) = self
                        .context
                        .transaction
                        .read_newest(child.program.table.id, &child.key)
                        .await?
                    else {
                        continue;
                    };
                    child.stored_width = child.program.complete(&mut row);
                    child.row = row;
                }
                self.check_seen(child.program.table.id, &child.key).await?;
                match self.new_values(&program.table, search, action, new.as_deref(), &set)? {
                    Some(values) => self.follow(&program, child, (search, &set), values).await?,
                    None => {
                        self.delete(
                            &child.program,
                            (&child.key, self.context.transaction.command()),
                            &child.row,
                        )
                        .await?;
                    }
                }
            }
            self.context.transaction.next_command();
            // A default may be the lost key, and a new key may be rounded to it.
            let may_round = new.is_some() && pairs.iter().any(|pair| pair.child != pair.parent);
            if action != ReferentialAction::SetDefault && !may_round {
                return Ok(true);
            }
            children = self.children_of(&program, search, Mode::Shared).await?;
        }
        if children.is_empty() {
            return Ok(acts);
        }
        // But for RESTRICT, another row may take the parent's place before the statement ends.
        let parent_program = self.executor.program(&self.context, parent.id)?;
        if action != ReferentialAction::Restrict && self.find_parent(&parent_program, referenced, old).await? {
            return Ok(acts);
        }
        Err(self.still_referenced((parent, lost_in), &program.table, constraint, referenced, old))
    }

    /// Whether a table has a row with these values, which are of its own types.
    pub(super) async fn has_row_with(
        &mut self,
        program: &Arc<TableProgram>,
        own: foreign_key::Key<'_>,
        values: &[Datum],
    ) -> SqlResult<bool> {
        let pair = |(part, ty)| KeyPair {
            child: ty,
            parent: ty,
            is_json_text: own.path(part).is_some_and(|path| path.cast.is_none()),
        };
        let pairs: Vec<KeyPair> = own.types(&program.table).into_iter().enumerate().map(pair).collect();
        let search = Search {
            own,
            pairs: &pairs,
            key: values,
        };
        Ok(!self.find_children(program, search, Mode::Shared).await?.is_empty())
    }

    /// As [`Self::find_children`], in all partitions of the table.
    async fn children_of(
        &mut self,
        program: &Arc<TableProgram>,
        search: Search<'_>,
        lock: Mode,
    ) -> SqlResult<Vec<Child>> {
        if program.routing.is_none() {
            return self.find_children(program, search, lock).await;
        }
        let mut children = Vec::new();
        for leaf in members(&self.context.catalog, &program.table)?.tables {
            let leaf = self.executor.program(&self.context, leaf.id)?;
            let mapping = Mapping::between(&program.table, &leaf.table);
            let columns: Vec<u16> = search.own.columns.iter().filter_map(|at| mapping.place(*at)).collect();
            let search = Search {
                own: foreign_key::Key {
                    columns: &columns,
                    ..search.own
                },
                ..search
            };
            children.append(&mut self.find_children(&leaf, search, lock).await?);
        }
        Ok(children)
    }

    /// The rows of one table that reference a key: kept where they are (S on their identity), or locked as a whole.
    async fn find_children(
        &mut self,
        program: &Arc<TableProgram>,
        search: Search<'_>,
        mode: Mode,
    ) -> SqlResult<Vec<Child>> {
        let table = program.table.id;
        let mut children = Vec::new();
        for key in self.child_candidates(program, search).await? {
            let part = if mode == Mode::Shared {
                RowPart::Identity
            } else {
                RowPart::Row
            };
            self.lock(vec![row_lock(table, &key, part, mode)]).await?;
            let Some(mut row) = self.context.transaction.read_newest(table, &key).await? else {
                continue;
            };
            let stored_width = program.complete(&mut row);
            let references = search.references(&row, &*self.context.session);
            if !references.is_empty() {
                children.push(Child {
                    program: program.clone(),
                    columns: search.own.columns.to_vec(),
                    references,
                    key,
                    row,
                    stored_width,
                });
            }
        }
        Ok(children)
    }

    /// Child rows that reference a key, or did a moment ago. Nothing keeps others from coming, and nothing has to: whoever
    /// writes one locks the parent's key before it commits, which this transaction holds, and finds the parent gone. Who has
    /// locked it before has committed by now, and is seen.
    async fn child_candidates(&mut self, program: &Arc<TableProgram>, search: Search<'_>) -> SqlResult<Vec<Key>> {
        let (table, transaction) = (program.table.id, &self.context.transaction);
        let session = &*self.context.session;
        let indexed = program
            .indexes
            .iter()
            .find_map(|index| Some((&index.index, search.places_in(index)?)));
        let mut keys = Vec::new();
        if let Some((index, places)) = indexed {
            let probe = |place: &usize| search.pairs[*place].probe(&search.key[*place], session);
            let Some(values) = places.iter().map(probe).collect::<Option<Vec<Datum>>>() else {
                return Ok(keys);
            };
            let from = index::encode(index, &values)?;
            let to = storage::key::prefix_end(&from).map(Into::into);
            let range = KeyRange { from: Some(from), to };
            let mut entries = transaction.scan_index_newest(table, index.id, index.unique, range);
            while let Some(batch) = entries.next().await {
                keys.extend(batch?.into_iter().map(|(_, key)| key));
            }
            return Ok(keys);
        }
        if let Some((index, ranges)) = program
            .inverted
            .iter()
            .find_map(|index| Some((index.index.id, search.ranges_in(index, session)?)))
        {
            for range in ranges {
                let mut entries = transaction.scan_index_newest(table, index, false, range);
                while let Some(batch) = entries.next().await {
                    keys.extend(batch?.into_iter().map(|(_, key)| key));
                }
            }
            keys.sort_unstable();
            keys.dedup();
            return Ok(keys);
        }
        let mut rows = transaction.scan_newest(table, KeyRange::default(), false);
        while let Some(batch) = rows.next().await {
            for (key, mut row) in batch? {
                program.complete(&mut row);
                if search.matches(&row, session) {
                    keys.push(key);
                }
            }
        }
        Ok(keys)
    }

    /// A row that the transaction's snapshot does not show cannot follow its parent.
    async fn check_seen(&self, table: u32, key: &Key) -> SqlResult<()> {
        let transaction = &self.context.transaction;
        if transaction.isolation() != Isolation::RepeatableRead || transaction.get(table, key).await?.is_some() {
            return Ok(());
        }
        Err(SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            "could not serialize access due to concurrent update",
        ))
    }

    fn still_referenced(
        &self,
        (parent, lost_in): (&Relation, &Relation),
        child: &Relation,
        constraint: &Constraint,
        referenced: &[u16],
        old: &[Datum],
    ) -> SqlError {
        let names: Vec<&str> = referenced
            .iter()
            .map(|at| parent.columns[*at as usize].name.as_str())
            .collect();
        let types = referenced.iter().map(|at| parent.columns[*at as usize].ty);
        let shown = describe_values(old.iter().zip(types), &self.eval_context());
        // PostgreSQL has a constraint of its own for each partition of the parent, named after the one on the parent.
        let mut name = constraint.name.clone();
        if lost_in.id != parent.id {
            let family = self.context.catalog.family_of(parent.id);
            let number = family.iter().position(|member| *member == lost_in.id).unwrap_or(1);
            name = format!("{name}{number}");
        }
        SqlError::new(
            SqlState::FOREIGN_KEY_VIOLATION,
            format!(
                "update or delete on table \"{}\" violates foreign key constraint \"{name}\" on table \"{}\"",
                lost_in.name, child.name
            ),
        )
        .detail(format!(
            "{} is still referenced from table \"{}\".",
            violation::key(parent, &names.join(", "), &shown, &self.eval_context()),
            child.name
        ))
        .object(|object| {
            name_table(object, child, &*self.context.session);
            object.constraint = Some(name.clone());
        })
    }

    /// What an action stores in the columns that it `set`s, which are indexes into the foreign key's;
    /// `None` if it deletes the child. Defaults are those of `table`, which
    /// declares the foreign key, not those of its partitions.
    fn new_values(
        &self,
        table: &Relation,
        search: Search<'_>,
        action: ReferentialAction,
        new: Option<&[Datum]>,
        set: &[usize],
    ) -> SqlResult<Option<Vec<Datum>>> {
        let values: SqlResult<Vec<Datum>> = match (action, new) {
            (ReferentialAction::Cascade, None) => return Ok(None),
            (ReferentialAction::Cascade, Some(new)) => {
                let columns = search.pairs.iter().zip(new);
                columns
                    .map(|(pair, value)| pair.assigned(value, &*self.context.session))
                    .collect()
            }
            (ReferentialAction::SetDefault, _) => {
                let default = |part: &usize| {
                    let value = self
                        .executor
                        .default_value(&self.context, table, search.own.columns[*part])?;
                    Ok(match (search.own.path(*part), &value) {
                        (Some(path), Datum::Jsonb(document)) => {
                            let first = path.find(document.view()).into_iter().next();
                            first.map_or(Datum::Null, |(_, value)| Datum::Jsonb(document.share(value)))
                        }
                        _ => value,
                    })
                };
                set.iter().map(default).collect()
            }
            (ReferentialAction::SetNull | ReferentialAction::NoAction | ReferentialAction::Restrict, _) => {
                Ok(vec![Datum::Null; set.len()])
            }
        };
        values.map(Some)
    }

    /// A new value of a reference inside a document. It is a number if the old one was and it can be, and else a string.
    fn as_json(&self, value: &Datum, pair: KeyPair, row: &Row, path: &Path) -> SqlResult<Jsonb> {
        let mut text = String::new();
        match value {
            Datum::Null => return Ok(Jsonb::null()),
            Datum::Jsonb(value) => return Ok(value.clone()),
            _ => crate::types::output(pair.child, value, &*self.context.session, &mut text)?,
        }
        let steps: Vec<String> = path.steps.iter().map(ToString::to_string).collect();
        let was_number = matches!(&row[usize::from(path.column)], Datum::Jsonb(old)
            if old.view().path(&steps).is_some_and(|old| old.as_number().is_some()));
        let number = Jsonb::parse(&text)
            .ok()
            .filter(|new| was_number && new.view().as_number().is_some() && new.to_string() == text);
        Ok(number.unwrap_or_else(|| Jsonb::string(&text)))
    }

    /// Gives a child new values. It may move among the partitions of `root`, which declares the foreign key.
    async fn follow(
        &mut self,
        root: &Arc<TableProgram>,
        child: Child,
        (search, set): (Search<'_>, &[usize]),
        values: Vec<Datum>,
    ) -> SqlResult<()> {
        let Child {
            program,
            columns,
            references,
            key,
            row,
            stored_width,
        } = &child;
        let mut changed = row.clone();
        for (place, value) in set.iter().zip(values) {
            let column = columns[*place];
            if search.own.path(*place).is_none() {
                changed[usize::from(column)] = value;
                continue;
            }
            for reference in references {
                let path = Path::new(column, reference.places[*place].iter().cloned());
                let value = self.as_json(&value, search.pairs[*place], row, &path)?;
                let action = match path.steps.is_empty() {
                    true => Action::SetColumn(Datum::Jsonb(value)),
                    false => Action::Set {
                        value,
                        create_parents: false,
                    },
                };
                storage::path::apply_all(&mut changed, &[PathOp { path, action }]).map_err(txn::TxnError::from)?;
            }
        }
        let since = self.context.transaction.command();
        let Some(has_fired) = self
            .before_change(&program.table, (key, since), row, Some(&mut changed))
            .await?
        else {
            return Ok(());
        };
        if program.table.is_partition() && !self.belongs(program, &changed)? {
            if root.routing.is_none() {
                return Err(violation::partition(&program.table, &changed, &self.eval_context()));
            }
            self.move_row(root, program, key, row, &changed).await?;
            return Ok(());
        }
        let context = self.eval_context();
        program.generate(&mut changed, &context)?;
        program.check(&changed, &context)?;
        let generated = program.generated.iter().map(|(at, _)| *at);
        let by_trigger = super::apply::differing(row, &changed).filter(|_| has_fired);
        let paths = super::derive::minimal(
            columns
                .iter()
                .copied()
                .chain(generated)
                .chain(by_trigger)
                .map(Path::column)
                .collect(),
        );
        let change = Change {
            paths: &paths,
            appended: &[],
            additions: &[],
            old: row,
            stored_width: *stored_width,
            new: changed,
        };
        self.update(program, key, change).await?;
        Ok(())
    }
}
