//! The stored texts of catalog objects, each with the site it is bound at.

use crate::SqlResult;
use crate::bind::Site;
use crate::catalog::{Relation, Routine, RoutineBody, UserType, UserTypeKind};
use crate::domain::value_row;

/// Gives the text that is to replace a stored one, if any.
pub type Rewrite<'a> = &'a mut dyn FnMut(&str, Site<'_>) -> SqlResult<Option<String>>;

fn apply(text: &mut String, site: Site<'_>, rewrite: Rewrite<'_>) -> SqlResult<bool> {
    let new = rewrite(text, site)?.filter(|new| new != text);
    Ok(new.map(|new| *text = new).is_some())
}

/// A relation with its texts rewritten; `None` if none changes.
///
/// # Errors
/// What `rewrite` reports.
pub fn rewrite_relation(relation: &Relation, rewrite: Rewrite<'_>) -> SqlResult<Option<Relation>> {
    let (mut new, mut is_changed) = (relation.clone(), false);
    for column in new.columns.iter_mut().filter(|column| !column.dropped) {
        let site = match column.generated {
            true => Site::Row(relation, Some(column.ty)),
            false => Site::Default(column.ty),
        };
        if let Some(text) = &mut column.default {
            is_changed |= apply(text, site, rewrite)?;
        }
    }
    for text in new.condition_and_key_texts_mut() {
        is_changed |= apply(text, Site::Row(relation, None), rewrite)?;
    }
    for text in new
        .triggers
        .own
        .iter_mut()
        .filter_map(|trigger| trigger.condition.as_mut())
    {
        is_changed |= apply(text, Site::When(relation), rewrite)?;
    }
    for text in new.view.iter_mut().chain(new.row_security.texts_mut()) {
        is_changed |= apply(text, Site::Query(Some(relation)), rewrite)?;
    }
    Ok(is_changed.then_some(new))
}

/// As [`rewrite_relation`], for a domain.
pub fn rewrite_type(user: &UserType, rewrite: Rewrite<'_>) -> SqlResult<Option<UserType>> {
    let (mut new, mut is_changed) = (user.clone(), false);
    if let UserTypeKind::Domain(domain) = &mut new.kind {
        let value = value_row(domain.base);
        for check in &mut domain.checks {
            is_changed |= apply(&mut check.expression, Site::Row(&value, None), rewrite)?;
        }
        if let Some(text) = &mut domain.default {
            is_changed |= apply(text, Site::Default(domain.base), rewrite)?;
        }
    }
    Ok(is_changed.then_some(new))
}

/// As [`rewrite_relation`], for a function. A body in quotes is bound at every call, as in PostgreSQL.
pub fn rewrite_routine(routine: &Routine, rewrite: Rewrite<'_>) -> SqlResult<Option<Routine>> {
    let (mut new, mut is_changed) = (routine.clone(), false);
    for arg in &mut new.args {
        if let Some(text) = &mut arg.default {
            is_changed |= apply(text, Site::Default(arg.ty), rewrite)?;
        }
    }
    if let RoutineBody::Atomic(statements) = &mut new.body {
        for text in statements {
            is_changed |= apply(text, Site::Query(None), rewrite)?;
        }
    }
    if let RoutineBody::Return(text) = &mut new.body {
        is_changed |= apply(text, Site::Return(routine), rewrite)?;
    }
    Ok(is_changed.then_some(new))
}
