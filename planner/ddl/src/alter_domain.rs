//! ALTER DOMAIN: defaults and constraints, and checking stored values against a new constraint.

use storage::Datum;

use super::Ddl;
use super::create_index::INDEXED;
use super::names::fold;
use crate::bind::Purpose;
use crate::catalog::{Catalog, Column, CompiledCheck, Domain, DomainCheck, RelationKind, UserType, UserTypeKind};
use crate::modify::program::row_program;
use crate::modify::violation::name_table;
use crate::parse::ddl::{self, DomainChange};
use crate::{SqlError, SqlResult, SqlState, domain, stored, types};

impl Ddl<'_> {
    /// Changes `domain`, which is a copy of the definition of `user`.
    pub(super) async fn alter_domain(
        &self,
        user: &UserType,
        domain: &mut Domain,
        change: &DomainChange,
    ) -> SqlResult<()> {
        let find = |domain: &Domain, name: &str| {
            let missing = || {
                SqlError::new(
                    SqlState::UNDEFINED_OBJECT,
                    format!("constraint \"{name}\" of domain \"{}\" does not exist", user.name),
                )
            };
            domain
                .checks
                .iter()
                .position(|check| check.name == name)
                .ok_or_else(missing)
        };
        match change {
            DomainChange::Default(value) => {
                domain.default = value.as_ref().map(|value| self.default_text(value, domain.base));
                if let Some(text) = &domain.default {
                    stored::default(
                        self.catalog(),
                        &*self.context.session,
                        text,
                        &Column::new(user.name.clone(), domain.base),
                    )?;
                }
            }
            DomainChange::NotNull(not_null) => {
                if *not_null && !domain.not_null {
                    self.validate_values(user, domain, None).await?;
                }
                domain.not_null = *not_null;
            }
            DomainChange::AddCheck { check, not_valid } => {
                let at = self.add_domain_check(&user.name, domain, check)?;
                domain.checks[at].is_unproven = *not_valid;
                if !not_valid {
                    self.validate_values(user, domain, Some(at)).await?;
                }
            }
            DomainChange::ValidateConstraint(name) => {
                let at = find(domain, &fold(name))?;
                self.validate_values(user, domain, Some(at)).await?;
                domain.checks[at].is_unproven = false;
            }
            DomainChange::DropConstraint { name, if_exists } => match find(domain, &fold(name)) {
                Err(error) if *if_exists => self.notice(
                    SqlState::SUCCESSFUL_COMPLETION,
                    format!("{}, skipping", error.fields().message),
                ),
                found => drop(domain.checks.remove(found?)),
            },
            DomainChange::RenameConstraint { old, new } => {
                let at = find(domain, &fold(old))?;
                check_name_free(&user.name, domain, &fold(new))?;
                domain.checks[at].name = fold(new);
                domain.checks.sort_by(|a, b| a.name.cmp(&b.name));
            }
        }
        Ok(())
    }

    /// Adds a check, in the order of names, and returns its position.
    pub(super) fn add_domain_check(
        &self,
        owner: &str,
        domain: &mut Domain,
        check: &ddl::DomainCheck,
    ) -> SqlResult<usize> {
        let value = domain::value_row(domain.base);
        let expression = self.text_over(&value, &check.expr);
        self.expression_over(&value, &expression, Purpose::Check)?;
        let mut generated = (0..).map(|pass| match pass {
            0 => format!("{owner}_check"),
            pass => format!("{owner}_check{pass}"),
        });
        let name = match &check.name {
            Some(given) => fold(given),
            None => generated
                .find(|name| check_name_free(owner, domain, name).is_ok())
                .unwrap_or_default(),
        };
        check_name_free(owner, domain, &name)?;
        let at = domain.checks.partition_point(|check| check.name < name);
        domain.checks.insert(
            at,
            DomainCheck {
                compiled: CompiledCheck::default(),
                name,
                expression,
                is_unproven: false,
            },
        );
        Ok(at)
    }

    /// Checks the stored values of a domain against its check at a position, or against NOT NULL.
    async fn validate_values(&self, user: &UserType, domain: &Domain, check: Option<usize>) -> SqlResult<()> {
        let (catalog, session, context) = (self.catalog(), &*self.context.session, self.eval_context());
        let compile = |at: usize| {
            row_program(
                catalog,
                session,
                &domain::value_row(domain.base),
                &domain.checks[at].expression,
                Purpose::Check,
                None,
            )
        };
        let check = check.map(compile).transpose()?;
        for table in self.relations_so_far(|relation| relation.kind == RelationKind::Table) {
            for (at, column) in table
                .live_columns()
                .filter(|(_, column)| holds(catalog, column, user.id))
            {
                if !column.domain.is_some_and(|own| derives_from(catalog, own, user.id)) {
                    let message = format!(
                        "cannot alter type \"{}\" because column \"{}.{}\" uses it",
                        user.name, table.name, column.name
                    );
                    return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
                }
                self.lock_table(&table, INDEXED).await?;
                self.for_each_row_of(&table, Some([at].into()), |_, row| {
                    let value = &row[usize::from(at)];
                    let (code, what) = match &check {
                        None if value.is_null() => (SqlState::NOT_NULL_VIOLATION, "null values"),
                        Some(check)
                            if check.program.eval(std::slice::from_ref(value), &context)? == Datum::Bool(false) =>
                        {
                            (SqlState::CHECK_VIOLATION, "values that violate the new constraint")
                        }
                        _ => return Ok(()),
                    };
                    let message = format!("column \"{}\" of table \"{}\" contains {what}", column.name, table.name);
                    Err(SqlError::new(code, message).object(|object| {
                        name_table(object, &table, session);
                        object.column = Some(column.name.clone());
                    }))
                })
                .await?;
                // A writer that waited for the lock is planned again, and so meets the new constraint.
                self.put_relation(&table)?;
            }
        }
        Ok(())
    }
}

fn check_name_free(owner: &str, domain: &Domain, name: &str) -> SqlResult<()> {
    match domain.checks.iter().any(|check| check.name == name) {
        true => Err(SqlError::new(
            SqlState::DUPLICATE_OBJECT,
            format!("constraint \"{name}\" for domain \"{owner}\" already exists"),
        )),
        false => Ok(()),
    }
}

fn parent_of(catalog: &Catalog, domain: u32) -> Option<u32> {
    match &catalog.types.get(&domain)?.kind {
        UserTypeKind::Domain(own) => own.parent,
        UserTypeKind::Enum { .. } => None,
    }
}

/// Whether a domain is another one, or is made of it.
fn derives_from(catalog: &Catalog, domain: u32, other: u32) -> bool {
    std::iter::successors(Some(domain), |own| parent_of(catalog, *own)).any(|own| own == other)
}

/// Whether a column has values of a domain, also inside of arrays and composite types.
fn holds(catalog: &Catalog, column: &Column, domain: u32) -> bool {
    let element = |ty: u32| types::element_of(ty).unwrap_or(ty);
    let mut domains = std::iter::successors(column.domain.map(element), |own| parent_of(catalog, *own).map(element));
    let fields = catalog
        .relations
        .get(&element(column.ty.oid))
        .filter(|_| types::is_row(element(column.ty.oid)));
    domains.any(|own| own == domain)
        || fields.is_some_and(|row| row.live_columns().any(|(_, field)| holds(catalog, field, domain)))
}
