//! UserType: domains and enums as the registry stores them. Composite types are relations.

use std::fmt;
use std::sync::{Arc, OnceLock};

use serde::{Deserialize, Serialize};

use super::{Catalog, Column};
use crate::eval::SessionView;
use crate::row_program::RowProgram;
use crate::{SqlError, SqlResult, SqlState, Type};

/// A domain or an enum. The kind is also in its OID: see [`crate::types::user`].
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UserType {
    /// `pg_type.oid`
    pub id: u32,
    /// OID of the schema.
    pub schema: u32,
    /// Name without schema.
    pub name: String,
    /// Owning role.
    pub owner: u32,
    /// What it is.
    pub kind: UserTypeKind,
    /// COMMENT ON TYPE, COMMENT ON DOMAIN.
    pub comment: Option<String>,
}

impl UserType {
    /// The checks of a domain; an enum has none.
    pub fn checks(&self) -> &[DomainCheck] {
        match &self.kind {
            UserTypeKind::Domain(domain) => &domain.checks,
            UserTypeKind::Enum { .. } => &[],
        }
    }

    /// Shows every text it is stored with, and says whether any was changed.
    ///
    /// # Errors
    /// What `change` reports.
    pub fn change_texts(&mut self, mut change: impl FnMut(&mut String) -> SqlResult<bool>) -> SqlResult<bool> {
        let UserTypeKind::Domain(domain) = &mut self.kind else {
            return Ok(false);
        };
        let mut is_changed = false;
        let checks = domain.checks.iter_mut().map(|check| &mut check.expression);
        for text in checks.chain(domain.default.as_mut()) {
            is_changed |= change(text)?;
        }
        Ok(is_changed)
    }
}

/// What a user's type is.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum UserTypeKind {
    /// CREATE DOMAIN
    Domain(Domain),
    /// CREATE TYPE … AS ENUM
    Enum {
        /// Number and label, ordered by number: values are held as the number. Gaps are left for ADD VALUE … BEFORE.
        labels: Vec<(u32, String)>,
    },
}

/// A domain: a type with conditions on its values.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Domain {
    /// The type the values have, other domains resolved.
    pub base: Type,
    /// The domain it is made of, whose conditions hold too.
    pub parent: Option<u32>,
    /// DEFAULT, for columns that have none of their own.
    pub default: Option<String>,
    /// NOT NULL
    pub not_null: bool,
    /// CHECK (…), over a column `value`.
    pub checks: Vec<DomainCheck>,
}

impl Catalog {
    /// The default of a column: its own, or else its domain's.
    pub fn default_of<'a>(&'a self, column: &'a Column) -> Option<&'a str> {
        column
            .default
            .as_deref()
            .or_else(|| self.domain_default(column.domain?))
    }

    /// The default of a domain, or of the nearest one that it is made of.
    pub fn domain_default(&self, domain: u32) -> Option<&str> {
        match &self.types.get(&domain)?.kind {
            UserTypeKind::Domain(own) => own.default.as_deref().or_else(|| self.domain_default(own.parent?)),
            UserTypeKind::Enum { .. } => None,
        }
    }
}

/// A condition of a domain.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct DomainCheck {
    /// Name.
    pub name: String,
    /// The condition as SQL text.
    pub expression: String,
    /// NOT VALID: stored values may violate it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unproven: bool,
    /// What it was compiled to when a value was first checked.
    #[serde(skip)]
    pub compiled: CompiledCheck,
}

/// A condition's program, made at its first use and kept as long as this version of the catalog.
#[derive(Clone, Default)]
pub struct CompiledCheck(OnceLock<Arc<RowProgram>>);

impl CompiledCheck {
    /// The program.
    ///
    /// # Errors
    /// What compiling reports.
    pub fn get_or_compile(&self, compile: impl FnOnce() -> SqlResult<RowProgram>) -> SqlResult<Arc<RowProgram>> {
        if let Some(program) = self.0.get() {
            return Ok(program.clone());
        }
        let program = Arc::new(compile()?);
        Ok(self.0.get_or_init(|| program).clone())
    }
}

impl fmt::Debug for CompiledCheck {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("CompiledCheck")
    }
}

/// Distance between the numbers of labels that were made together.
pub const LABEL_GAP: u32 = 1 << 16;

/// Number below that of the first label: there is room below it, too.
pub const LABEL_BASE: u32 = 1 << 30;

/// The labels of an enum the session sees.
pub fn labels(type_oid: u32, session: &dyn SessionView) -> SqlResult<Vec<(u32, String)>> {
    let catalog = session.catalog();
    match catalog
        .as_ref()
        .and_then(|catalog| catalog.types.get(&type_oid))
        .map(|user| &user.kind)
    {
        Some(UserTypeKind::Enum { labels }) => Ok(labels.clone()),
        _ => Err(SqlError::new(
            SqlState::UNDEFINED_OBJECT,
            format!("cache lookup failed for type {type_oid}"),
        )),
    }
}
