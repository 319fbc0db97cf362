//! Dependents: what is lost when something is dropped, and how that is said, in PostgreSQL's order.

use std::collections::HashSet;
use std::sync::Arc;

use txn::{Mode, drawn_number};

use super::constraint::is_key_of;
use super::{Command, Ddl};
use crate::bind::Purpose;
use crate::catalog::registry::Object;
use crate::catalog::{
    Column, Constraint, ConstraintKind, Index, Relation, RelationKind, Routine, Schema, UserType, UserTypeKind,
};
use crate::types::oid;
use crate::{Severity, SqlError, SqlResult, SqlState, stored, types};
use planner_binder::deparse::objects as deparse;

/// Most lines of a report, as in PostgreSQL.
const REPORTED_MAX: usize = 100;

/// Something that goes away, often because another thing does.
#[derive(Clone)]
pub(super) enum Dependent {
    View(Arc<Relation>),
    /// A table that inherits from it, or is partitioned by it.
    Child(Arc<Relation>),
    /// A partition, which goes with its parent without a word.
    Partition(Arc<Relation>),
    /// What is dropped by name, or lies in a schema that is.
    Content(Arc<Relation>),
    Schema(Schema),
    /// The extension `vector`, by the schema that it is in.
    VectorExtension(Schema),
    /// Another extension, and its schema.
    Extension(Schema, crate::catalog::extension::Installed),
    /// A domain or enum.
    Type(Arc<UserType>),
    /// A check of a domain, by name.
    DomainCheck(Arc<UserType>, String),
    Constraint(Arc<Relation>, Constraint),
    /// A column that cannot be without it: of its type, or made by it.
    Column(Arc<Relation>, u16),
    Default(Arc<Relation>, u16),
    Index(Arc<Relation>, Index),
    Routine(Arc<Routine>),
    /// A trigger or a policy.
    Part(Arc<Relation>, super::part::Part),
}

impl Dependent {
    /// The schema that it is in.
    pub(super) fn schema(&self) -> Option<u32> {
        match self {
            Dependent::View(table)
            | Dependent::Child(table)
            | Dependent::Partition(table)
            | Dependent::Content(table)
            | Dependent::Column(table, _)
            | Dependent::Constraint(table, _)
            | Dependent::Default(table, ..)
            | Dependent::Index(table, _)
            | Dependent::Part(table, _) => Some(table.schema),
            Dependent::Type(user) | Dependent::DomainCheck(user, _) => Some(user.schema),
            Dependent::Routine(routine) => Some(routine.schema),
            Dependent::VectorExtension(home) | Dependent::Extension(home, _) => Some(home.id),
            Dependent::Schema(_) => None,
        }
    }

    /// What tells it from others, and says when it was made.
    fn age(&self) -> (u32, u16) {
        match self {
            Dependent::View(relation)
            | Dependent::Child(relation)
            | Dependent::Partition(relation)
            | Dependent::Content(relation) => age_of(relation.id),
            Dependent::Schema(schema) => (schema.id, 0),
            Dependent::VectorExtension(home) => (home.id, 1),
            Dependent::Extension(_, installed) => (installed.id, 0),
            Dependent::Type(user) => (user.id, 0),
            Dependent::DomainCheck(user, name) => {
                let before = user.checks().iter().take_while(|check| check.name != *name);
                (user.id, before.count() as u16 + 1)
            }
            Dependent::Constraint(_, constraint) => (constraint.id, 0),
            Dependent::Column(table, column) | Dependent::Default(table, column) => (age_of(table.id).0, column + 1),
            Dependent::Index(_, index) => (index.id, 0),
            Dependent::Routine(routine) => (routine.id, 0),
            Dependent::Part(_, part) => (part.id, 0),
        }
    }

    /// The relation it is, or that it is a part of.
    pub(super) fn host(&self) -> Option<&Arc<Relation>> {
        match self {
            Dependent::Constraint(table, _)
            | Dependent::Column(table, _)
            | Dependent::Default(table, _)
            | Dependent::Part(table, _)
            | Dependent::Index(table, _) => Some(table),
            _ => self.relation(),
        }
    }

    /// The relation it is, if it is one.
    fn relation(&self) -> Option<&Arc<Relation>> {
        match self {
            Dependent::View(relation)
            | Dependent::Child(relation)
            | Dependent::Partition(relation)
            | Dependent::Content(relation) => Some(relation),
            Dependent::Schema(_)
            | Dependent::VectorExtension(_)
            | Dependent::Extension(..)
            | Dependent::Type(_)
            | Dependent::DomainCheck(..)
            | Dependent::Constraint(..)
            | Dependent::Column(..)
            | Dependent::Default(..)
            | Dependent::Index(..)
            | Dependent::Part(..)
            | Dependent::Routine(_) => None,
        }
    }
}

/// The age of a relation, as [`Dependent::age`] has it.
fn age_of(relation: u32) -> (u32, u16) {
    (drawn_number(relation), 0)
}

/// Something lost, and what it depends on.
struct Lost {
    what: Dependent,
    on: String,
}

impl Lost {
    /// All that depends on one thing.
    fn all(found: Vec<Dependent>, on: &str) -> Vec<Lost> {
        let on = |what| Lost {
            what,
            on: on.to_owned(),
        };
        found.into_iter().map(on).collect()
    }
}

impl Ddl<'_> {
    /// Drops some things, and what cannot be without them.
    pub(super) async fn drop_all(&self, doomed: Vec<Dependent>, cascade: bool) -> SqlResult<()> {
        let mut seen: HashSet<(u32, u16)> = doomed.iter().map(Dependent::age).collect();
        let mut lost = Vec::new();
        for one in &doomed {
            self.find_lost(self.users(one, &seen)?, &mut seen, &mut lost)?;
        }
        let what = match doomed.as_slice() {
            [one] => Some(self.describe(one)),
            _ => None,
        };
        self.report_lost(&lost, &seen, what.as_deref(), cascade)?;
        let lost = lost.into_iter().map(|lost| lost.what);
        self.remove_all(lost.chain(doomed).collect()).await
    }

    /// Adds what was found to be lost, each after what is lost with it, as it can be removed; the youngest first, because
    /// PostgreSQL reports from the end.
    fn find_lost(&self, mut found: Vec<Lost>, seen: &mut HashSet<(u32, u16)>, lost: &mut Vec<Lost>) -> SqlResult<()> {
        found.sort_by_key(|lost| std::cmp::Reverse(lost.what.age()));
        for one in found {
            if seen.insert(one.what.age()) {
                self.find_lost(self.users(&one.what, seen)?, seen, lost)?;
                lost.push(one);
            }
        }
        Ok(())
    }

    /// What cannot be without something.
    fn users(&self, what: &Dependent, seen: &HashSet<(u32, u16)>) -> SqlResult<Vec<Lost>> {
        let users = match what {
            Dependent::View(relation)
            | Dependent::Child(relation)
            | Dependent::Partition(relation)
            | Dependent::Content(relation) => return self.users_of_relation(relation, seen),
            // Who needs a column of a table that goes needs the table.
            Dependent::Column(table, _) if seen.contains(&age_of(table.id)) => Vec::new(),
            Dependent::Column(table, column) => return self.users_of_column(table, *column),
            Dependent::Schema(schema) => self.content_of(schema),
            Dependent::Extension(home, installed) => self.users_of_extension(home, installed.extension)?,
            Dependent::VectorExtension(home) => {
                let mut users = self.users_of_type(oid::VECTOR, home.id, "vector")?;
                // Every database has the type under this OID.
                let is_near = |schema: u32| {
                    self.catalog()
                        .schemas
                        .get(&schema)
                        .is_some_and(|other| other.database == home.database)
                };
                users.retain(|user| match user {
                    Dependent::Type(user) => is_near(user.schema),
                    Dependent::Routine(routine) => is_near(routine.schema),
                    _ => true,
                });
                return Ok(Lost::all(users, "type vector"));
            }
            Dependent::Type(user) => self.users_of_type(user.id, user.schema, &user.name)?,
            Dependent::Routine(routine) => self.users_of_routine(routine)?,
            Dependent::DomainCheck(..)
            | Dependent::Constraint(..)
            | Dependent::Default(..)
            | Dependent::Part(..)
            | Dependent::Index(..) => Vec::new(),
        };
        Ok(Lost::all(users, &self.describe(what)))
    }

    fn content_of(&self, schema: &Schema) -> Vec<Dependent> {
        let catalog = self.catalog();
        let relations = catalog.relations.values().filter(|found| found.schema == schema.id);
        let types = catalog.types.values().filter(|found| found.schema == schema.id);
        let routines = catalog.routines.values().filter(|found| found.schema == schema.id);
        let relations = relations.cloned().map(Dependent::Content);
        let types = types.cloned().map(Dependent::Type);
        let routines = routines.cloned().map(Dependent::Routine);
        let extension = schema
            .vector_extension
            .map(|_| Dependent::VectorExtension(schema.clone()));
        let others = schema
            .extensions
            .iter()
            .map(|installed| Dependent::Extension(schema.clone(), installed.clone()));
        relations
            .chain(types)
            .chain(routines)
            .chain(extension)
            .chain(others)
            .collect()
    }

    fn users_of_relation(&self, relation: &Arc<Relation>, seen: &HashSet<(u32, u16)>) -> SqlResult<Vec<Lost>> {
        let on = self.describe_relation(relation);
        let mut found = Lost::all(self.dependents(relation)?, &on);
        // Foreign keys to a partitioned table refer to the rows of its partitions.
        for parent in self.catalog().ancestors_of(relation.id) {
            if !seen.contains(&age_of(parent)) {
                let users = self.referring(self.relation_by_id(parent)?, |_| true);
                found.extend(Lost::all(users, &on));
            }
        }
        for sequence in self.owned_sequences(relation.id, None) {
            let on = self.describe_relation(&sequence);
            found.extend(Lost::all(self.dependents(&sequence)?, &on));
        }
        if relation.kind != RelationKind::Sequence {
            // Its rows have a type of its name.
            let users = self.users_of_type(relation.id, relation.schema, &relation.name)?;
            let name = deparse::relation_name(self.catalog(), &*self.context.session, relation);
            found.extend(Lost::all(users, &format!("type {name}")));
        }
        Ok(found)
    }

    /// Views, generated columns, foreign keys that refer to a column, and defaults that draw from its sequence.
    fn users_of_column(&self, table: &Arc<Relation>, at: u16) -> SqlResult<Vec<Lost>> {
        let mut users = self.referring(table, |referenced| referenced.contains(&at));
        users.extend(self.views_of_column(table.id, at)?.into_iter().map(Dependent::View));
        users.extend(self.parts_of_column(table.id, at)?);
        let generated = self.generated_from(table, at).into_iter();
        users.extend(generated.map(|(column, _)| Dependent::Column(table.clone(), column)));
        let mut found = Lost::all(users, &self.describe_column(table, at));
        let is_alone = !table.is_partitioned() && matches!(self.command, Command::AlterTable(alter) if alter.only);
        // The column's own default goes with it, and so do those of children, unless it is dropped from ONLY this table.
        let family = match is_alone {
            true => vec![table.id],
            false => self.catalog().family_of(table.id),
        };
        let is_missed = |user: &Dependent| match user {
            Dependent::Default(host, column) if host.id == table.id => {
                *column != at && table.columns[usize::from(*column)].default.is_some()
            }
            Dependent::Default(host, _) => !family.contains(&host.id),
            _ => true,
        };
        for sequence in self.owned_sequences(table.id, Some(at)) {
            let mut users = self.dependents(&sequence)?;
            users.retain(is_missed);
            found.extend(Lost::all(users, &self.describe_relation(&sequence)));
        }
        Ok(found)
    }

    /// Columns of a type, domains over it, functions of it, and what names it in an expression; but for what goes with a column.
    pub(super) fn users_of_type(&self, id: u32, schema: u32, name: &str) -> SqlResult<Vec<Dependent>> {
        let catalog = self.catalog();
        let Some(home) = catalog.schemas.get(&schema) else {
            return Ok(Vec::new());
        };
        // Nothing reaches into another database.
        let is_near = |schema: u32| {
            let other = catalog.schemas.get(&schema);
            other.is_some_and(|other| other.database == home.database)
        };
        let is_named = |text: &str| -> SqlResult<bool> {
            let named = stored::rename_type(text, (&home.name, name), (&home.name, name))?;
            Ok(named.is_some())
        };
        let mut found = Vec::new();
        for view in self.views() {
            if is_named(view.view.as_deref().unwrap_or_default())? {
                found.push(Dependent::View(view));
            }
        }
        for user in catalog.types.values() {
            if let UserTypeKind::Domain(domain) = &user.kind
                && (is_of(domain.base.oid, id) || domain.parent.is_some_and(|parent| is_of(parent, id)))
            {
                found.push(Dependent::Type(user.clone()));
            }
        }
        for routine in catalog.routines.values() {
            let state = routine.aggregate().map(|aggregate| aggregate.state);
            let all = routine
                .args
                .iter()
                .flat_map(|arg| [arg.ty, arg.declared()])
                .chain([routine.returns, routine.declared_result()])
                .chain(state);
            let mut types = all.map(|ty| ty.oid);
            if types.any(|ty| is_of(ty, id)) {
                found.push(Dependent::Routine(routine.clone()));
            }
        }
        let is_it = |column: &Column| is_of(column.ty.oid, id) || column.domain.is_some_and(|domain| is_of(domain, id));
        for table in catalog.relations.values().filter(|relation| is_near(relation.schema)) {
            if !matches!(table.kind, RelationKind::Table | RelationKind::Composite) {
                continue;
            }
            let columns = table.live_columns().filter(|(_, column)| is_it(column));
            let columns: Vec<u16> = columns.map(|(at, _)| at).collect();
            if table.is_materialized() {
                // Its columns are those of its query.
                found.extend((!columns.is_empty()).then(|| Dependent::View(table.clone())));
                continue;
            }
            if columns
                .iter()
                .any(|at| self.check_not_partitioned_by(table, *at, "drop").is_err())
            {
                // A table cannot lose a column of its partition key.
                found.push(Dependent::Child(table.clone()));
                continue;
            }
            let goes = |text: &str| columns.iter().any(|at| self.expression_uses(table, text, *at));
            let parts = self.parts_with(table, |text, purpose| {
                Ok(is_named(text)? && (purpose == Purpose::Default || !goes(text)))
            })?;
            let is_left = |part: &Dependent| match part {
                Dependent::Default(_, column) | Dependent::Column(_, column) => !columns.contains(column),
                _ => true,
            };
            found.extend(parts.into_iter().filter(is_left));
            found.extend(columns.iter().map(|at| Dependent::Column(table.clone(), *at)));
        }
        Ok(found)
    }

    /// Drops what cannot be without a column. `what` is dropped.
    pub(super) async fn lose_column(&self, table: &mut Relation, at: u16, what: &str, cascade: bool) -> SqlResult<()> {
        let users = self.users_of_column(&Arc::new(table.clone()), at)?;
        self.lose_with(table, users, what, cascade).await
    }

    /// Drops an index, and the foreign keys that have no other key to refer to. `what` is dropped.
    pub(super) async fn lose_index(&self, table: &mut Relation, id: u32, what: &str, cascade: bool) -> SqlResult<()> {
        let Some(at) = table.indexes.iter().position(|index| index.id == id) else {
            return Ok(());
        };
        let gone = table.indexes.remove(at);
        self.free_name(table.schema, &gone.name);
        let is_key =
            |index: &Index, referenced: &[u16]| index.unique && !index.deferrable && is_key_of(index, referenced);
        let users = self.referring(table, |referenced| {
            is_key(&gone, referenced) && !table.indexes.iter().any(|index| is_key(index, referenced))
        });
        let on = format!("index {}", deparse::quote_ident(&gone.name));
        let mut lost = Lost::all(users, &on);
        if gone.primary {
            lost.extend(Lost::all(self.views_grouping_by_key(table.id), what));
        }
        self.lose_with(table, lost, what, cascade).await?;
        match gone.primary {
            // The entries of a primary key are the rows themselves.
            true => {
                table.mark_shard_key();
                self.rekey_rows(table).await
            }
            false => Ok(self.context.transaction.clear_index(table.id, id)?),
        }
    }

    /// Foreign keys that refer to columns of a table.
    pub(super) fn referring(&self, table: &Relation, is_lost: impl Fn(&[u16]) -> bool) -> Vec<Dependent> {
        let refers = |constraint: &&Constraint| {
            // What a partition has of its parent's foreign key goes with it.
            let is_own = constraint.origin.parent.is_none();
            matches!(&constraint.kind, ConstraintKind::Foreign { table: parent, referenced, .. }
                if is_own && *parent == table.id && is_lost(referenced))
        };
        let mut found = Vec::new();
        for child in self.catalog().referencing.get(&table.id).into_iter().flatten() {
            let child = match *child == table.id {
                true => Some(Arc::new(table.clone())),
                false => self.so_far(*child),
            };
            if let Some(child) = child {
                let constraints = child.constraints.iter().filter(refers);
                found.extend(constraints.map(|constraint| Dependent::Constraint(child.clone(), constraint.clone())));
            }
        }
        found
    }

    /// Drops what is lost with a part of a table: `what` is dropped. The table itself is being changed, and loses parts of its own
    /// here.
    async fn lose_with(&self, table: &mut Relation, found: Vec<Lost>, what: &str, cascade: bool) -> SqlResult<()> {
        let (mut seen, mut lost) = (HashSet::new(), Vec::new());
        self.find_lost(found, &mut seen, &mut lost)?;
        self.report_lost(&lost, &seen, Some(what), cascade)?;
        let is_own = |one: &Dependent| one.relation().is_none() && one.host().is_some_and(|host| host.id == table.id);
        let lost = lost.into_iter().map(|lost| lost.what);
        let (own, others): (Vec<Dependent>, Vec<Dependent>) = lost.partition(is_own);
        Box::pin(self.remove_all(others)).await?;
        for part in &own {
            self.remove_part(table, part).await?;
        }
        Ok(())
    }

    /// Takes a part from a table that is being changed.
    async fn remove_part(&self, table: &mut Relation, part: &Dependent) -> SqlResult<()> {
        match part {
            Dependent::Constraint(_, lost) => table.constraints.retain(|own| own.id != lost.id),
            Dependent::Part(_, part) => part.remove_from(table),
            Dependent::Default(_, column) => table.columns[usize::from(*column)].default = None,
            Dependent::Index(_, lost) => {
                self.context.transaction.clear_index(table.id, lost.id)?;
                table.constraints.retain(|own| own.kind.index() != Some(lost.id));
                table.indexes.retain(|own| own.id != lost.id);
            }
            Dependent::Column(_, column) => Box::pin(self.drop_column(table, *column, true)).await?,
            Dependent::View(_)
            | Dependent::Child(_)
            | Dependent::Partition(_)
            | Dependent::Content(_)
            | Dependent::Schema(_)
            | Dependent::Type(_)
            | Dependent::DomainCheck(..)
            | Dependent::VectorExtension(_)
            | Dependent::Extension(..)
            | Dependent::Routine(_) => {}
        }
        Ok(())
    }

    /// Refuses to lose anything without CASCADE, or says what is lost. `what` is dropped, if it is one thing.
    fn report_lost(
        &self,
        lost: &[Lost],
        seen: &HashSet<(u32, u16)>,
        what: Option<&str>,
        cascade: bool,
    ) -> SqlResult<()> {
        let told = lost.iter().rev().filter(|lost| !is_silent(&lost.what, seen));
        let told: Vec<&Lost> = told.collect();
        let shorten = |lines: Vec<String>| {
            let more = lines.len().saturating_sub(REPORTED_MAX);
            let mut text = lines[..lines.len() - more].join("\n");
            if more > 0 {
                let objects = if more == 1 { "object" } else { "objects" };
                text.push_str(&format!("\nand {more} other {objects} (see server log for list)"));
            }
            text
        };
        if !cascade && !told.is_empty() {
            let lines = told
                .iter()
                .map(|lost| format!("{} depends on {}", self.describe(&lost.what), lost.on));
            let message = match what {
                Some(what) => format!("cannot drop {what} because other objects depend on it"),
                None => "cannot drop desired object(s) because other objects depend on them".to_owned(),
            };
            return Err(SqlError::new(SqlState::DEPENDENT_OBJECTS_STILL_EXIST, message)
                .detail(shorten(lines.collect()))
                .hint("Use DROP ... CASCADE to drop the dependent objects too."));
        }
        let lines: Vec<String> = told
            .iter()
            .map(|lost| format!("drop cascades to {}", self.describe(&lost.what)))
            .collect();
        let notice = match lines.as_slice() {
            [] => return Ok(()),
            [one] => SqlError::new(SqlState::SUCCESSFUL_COMPLETION, one.clone()),
            many => {
                let message = format!("drop cascades to {} other objects", many.len());
                SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message).detail(shorten(lines))
            }
        };
        self.tell(Severity::Notice, notice);
        Ok(())
    }

    pub(super) fn describe_relation(&self, relation: &Relation) -> String {
        let name = deparse::relation_name(self.catalog(), &*self.context.session, relation);
        format!("{} {name}", relation.word())
    }

    pub(super) fn describe_column(&self, relation: &Relation, at: u16) -> String {
        let column = deparse::quote_ident(&relation.columns[usize::from(at)].name);
        let kind = match relation.kind == RelationKind::Composite {
            true => "composite ",
            false => "",
        };
        format!("column {column} of {kind}{}", self.describe_relation(relation))
    }

    pub(super) fn describe(&self, dependent: &Dependent) -> String {
        let name_of = |relation| deparse::relation_name(self.catalog(), &*self.context.session, relation);
        match dependent {
            Dependent::View(relation)
            | Dependent::Child(relation)
            | Dependent::Partition(relation)
            | Dependent::Content(relation) => self.describe_relation(relation),
            Dependent::Schema(schema) => format!("schema {}", deparse::quote_ident(&schema.name)),
            Dependent::VectorExtension(_) => "extension vector".to_owned(),
            Dependent::Extension(_, installed) => format!("extension {}", installed.extension.facts().name),
            Dependent::Type(user) => {
                let name = self.context.session.object_name(oid::REGTYPE, user.id);
                format!("type {}", name.as_ref().unwrap_or(&user.name))
            }
            Dependent::Constraint(table, constraint) => {
                let name = deparse::quote_ident(&constraint.name);
                format!("constraint {name} on table {}", name_of(table))
            }
            Dependent::DomainCheck(_, name) => format!("constraint {}", deparse::quote_ident(name)),
            Dependent::Column(table, column) => self.describe_column(table, *column),
            Dependent::Default(table, column) => {
                let column = deparse::quote_ident(&table.columns[*column as usize].name);
                format!("default value for column {column} of table {}", name_of(table))
            }
            Dependent::Index(_, index) => format!("index {}", deparse::quote_ident(&index.name)),
            Dependent::Routine(routine) => self.describe_routine(routine),
            Dependent::Part(table, part) => {
                format!("{} {} on {}", part.word(), part.name, self.describe_relation(table))
            }
        }
    }

    /// Removes some things, relations first: what is lost with them need not be taken from them.
    async fn remove_all(&self, doomed: Vec<Dependent>) -> SqlResult<()> {
        let relations: Vec<&Arc<Relation>> = doomed.iter().filter_map(Dependent::relation).collect();
        for relation in &relations {
            self.remove_relation(relation).await?;
        }
        for one in &doomed {
            match one {
                Dependent::Schema(schema) => self.remove(Object::Schema(schema.clone()))?,
                Dependent::VectorExtension(home) | Dependent::Extension(home, _) => {
                    self.remove_extensions(home, &doomed)?
                }
                Dependent::Type(user) => self.remove(Object::Type(UserType::clone(user)))?,
                Dependent::DomainCheck(user, _) => self.remove_domain_checks(user, &doomed)?,
                Dependent::Routine(routine) => self.remove(Object::Routine(Routine::clone(routine)))?,
                Dependent::Constraint(table, constraint) => self.remove_constraint(table.id, constraint.id).await?,
                Dependent::Column(host, _)
                | Dependent::Default(host, _)
                | Dependent::Part(host, _)
                | Dependent::Index(host, _) => {
                    if let Some(mut host) = self.lock_so_far(host.id).await? {
                        self.remove_part(&mut host, one).await?;
                        self.put_relation(&host)?;
                        if let Dependent::Part(..) = one {
                            self.renew_partitions(&host, Mode::AccessExclusive).await?;
                        }
                    }
                }
                Dependent::View(_) | Dependent::Child(_) | Dependent::Partition(_) | Dependent::Content(_) => {}
            }
        }
        // A parent that stays has a child less.
        let mut told: Vec<u32> = Vec::new();
        for parent in relations.iter().flat_map(|relation| &relation.family.parents) {
            if !told.contains(parent) {
                told.push(*parent);
                if let Some(parent) = self.lock_so_far(*parent).await? {
                    self.put_relation(&parent)?;
                }
            }
        }
        Ok(())
    }

    /// Locks a relation that is to be changed; `None` if it goes.
    pub(super) async fn lock_so_far(&self, relation: u32) -> SqlResult<Option<Relation>> {
        let Some(relation) = self.so_far(relation) else {
            return Ok(None);
        };
        if relation.kind == RelationKind::Table {
            self.lock_table(&relation, Mode::AccessExclusive).await?;
        }
        Ok(Some(Relation::clone(&relation)))
    }

    /// Removes a constraint of a table, and what its partitions have of it.
    async fn remove_constraint(&self, table: u32, constraint: u32) -> SqlResult<()> {
        let mut gone = vec![constraint];
        for member in self.catalog().family_of(table) {
            let is_gone = |known: &Constraint| {
                let parent = known.origin.parent;
                gone.contains(&known.id) || parent.is_some_and(|parent| gone.contains(&parent))
            };
            let known = self.so_far(member);
            if !known.is_some_and(|known| known.constraints.iter().any(is_gone)) {
                continue;
            }
            if let Some(mut table) = self.lock_so_far(member).await? {
                let all = table.constraints.into_iter();
                let (lost, left): (Vec<Constraint>, Vec<Constraint>) = all.partition(is_gone);
                table.constraints = left;
                self.put_relation(&table)?;
                gone.extend(lost.iter().map(|lost| lost.id));
            }
        }
        Ok(())
    }

    /// What cannot be without a relation.
    fn dependents(&self, relation: &Arc<Relation>) -> SqlResult<Vec<Dependent>> {
        let mut found = self.definitions_with(|text| stored::names_relation(text, relation.id))?;
        let reads =
            |text: &str| Ok(stored::relations_of(self.catalog(), &*self.context.session, text)?.contains(&relation.id));
        found.extend(self.all_parts_where(|_, _| false, reads)?);
        found.retain(|user| user.host().is_none_or(|host| host.id != relation.id));
        found.extend(self.routines_reading(relation.id));
        let database = |relation: &Relation| {
            self.catalog()
                .schemas
                .get(&relation.schema)
                .map(|schema| schema.database)
        };
        let own = database(relation);
        for other in self
            .catalog()
            .relations
            .values()
            .filter(|other| other.id != relation.id)
        {
            // Nothing reaches into another database.
            if other.kind != RelationKind::System && database(other) != own {
                continue;
            }
            match other.kind {
                RelationKind::View | RelationKind::Table if self.view_uses(other, relation)? => {
                    found.push(Dependent::View(other.clone()));
                }
                RelationKind::Table => {
                    if other.family.parents.contains(&relation.id) {
                        found.push(match other.is_partition() {
                            true => Dependent::Partition(other.clone()),
                            false => Dependent::Child(other.clone()),
                        });
                        continue;
                    }
                    for constraint in &other.constraints {
                        // What a partition has of its parent's foreign key goes with it.
                        let is_own = constraint.origin.parent.is_none();
                        if matches!(constraint.kind, ConstraintKind::Foreign { table, .. } if table == relation.id && is_own)
                        {
                            found.push(Dependent::Constraint(other.clone(), constraint.clone()));
                        }
                    }
                }
                _ => {}
            }
        }
        Ok(found)
    }

    /// Whether a view's query names a relation. A view's text is qualified, so parsing it is enough.
    fn view_uses(&self, view: &Relation, relation: &Relation) -> SqlResult<bool> {
        let Some(text) = &view.view else { return Ok(false) };
        // Most views do not even hold the word.
        if !relation.name.contains('"') && !text.contains(&relation.name) {
            return Ok(false);
        }
        Ok(stored::relations_of(self.catalog(), &*self.context.session, text)?.contains(&relation.id))
    }
}

/// Whether a type is this one, or the array over it.
pub(super) fn is_of(ty: u32, wanted: u32) -> bool {
    ty == wanted || types::element_of(ty) == Some(wanted)
}

/// Whether something goes without a word: partitions, sequences that a column owns, and parts of a table that goes as well.
fn is_silent(dependent: &Dependent, seen: &HashSet<(u32, u16)>) -> bool {
    let is_owned = |relation: &Relation| {
        let sequence = relation.sequence.as_ref();
        sequence.is_some_and(|sequence| sequence.owned_by.is_some())
    };
    match dependent {
        Dependent::Partition(_) => true,
        Dependent::Content(relation) => is_owned(relation) || relation.is_partition(),
        Dependent::Constraint(table, _)
        | Dependent::Column(table, _)
        | Dependent::Default(table, _)
        | Dependent::Part(table, _)
        | Dependent::Index(table, _) => seen.contains(&age_of(table.id)),
        Dependent::DomainCheck(user, _) => seen.contains(&(user.id, 0)),
        Dependent::View(_)
        | Dependent::Child(_)
        | Dependent::Schema(_)
        | Dependent::VectorExtension(_)
        | Dependent::Extension(..)
        | Dependent::Type(_)
        | Dependent::Routine(_) => false,
    }
}
