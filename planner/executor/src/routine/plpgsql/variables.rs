//! Declarations and assignments.

use std::sync::Arc;

use storage::{Datum, Row};

use super::Frame;
use crate::bind::{Binder, Variables};
use crate::catalog::Relation;
use crate::parse::plpgsql::{SqlId, Target, TypeName, VariableId};
use crate::routine::instance::{Declared, Fields};
use crate::types::{self, is_row};
use crate::{SqlError, SqlResult, SqlState, Type};

/// Most elements of an array that grows in place; beyond that the general assignment checks its size.
const IN_PLACE_LENGTH_MAX: usize = 1 << 24;

impl Frame<'_> {
    /// Gives a variable its type and a value of that type.
    pub(super) fn give(&mut self, variable: VariableId, declared: Declared, value: Datum) {
        (
            self.declared[variable.0],
            self.types[variable.0],
            self.values[variable.0],
        ) = (declared, declared.ty, value);
    }

    pub(super) fn fields(&self, ty: Type) -> Option<Fields> {
        self.instance.fields(&self.caller.context.catalog, ty)
    }

    pub(super) fn convert(&self, value: Datum, from: Type, to: impl Into<Declared>) -> SqlResult<Datum> {
        self.instance.convert(&self.caller.context, value, from, to.into())
    }

    pub(super) async fn declare(&mut self, id: VariableId) -> SqlResult<()> {
        let variable = &self.program.variables[id.0];
        let declared = match self.instance.declared[id.0].get() {
            Some(known) => *known,
            None => {
                let declared = self.declared_as(&variable.ty)?;
                *self.instance.declared[id.0].get_or_init(|| declared)
            }
        };
        // A bound cursor has its variable's name.
        self.give(
            id,
            declared,
            variable
                .cursor
                .as_ref()
                .map_or(Datum::Null, |_| Datum::text(variable.name.as_str())),
        );
        let (value, ty) = match variable.default {
            Some(default) => self.value(default).await?,
            None if declared.domain.is_some() => (Datum::Null, declared.ty),
            None => return Ok(()),
        };
        self.assign(
            &Target {
                variable: id,
                field: None,
            },
            value,
            ty,
        )
    }

    fn declared_as(&self, name: &TypeName) -> SqlResult<Declared> {
        let context = &self.caller.context;
        let relation = |parts: &[String]| -> SqlResult<&Arc<Relation>> {
            let mut names = parts.iter().rev();
            let found = names.next().and_then(|name| {
                context
                    .catalog
                    .relation(&*context.session, names.next().map(String::as_str), name)
            });
            found.ok_or_else(|| {
                SqlError::new(
                    SqlState::UNDEFINED_TABLE,
                    format!("relation \"{}\" does not exist", parts.join(".")),
                )
            })
        };
        Ok(match name {
            TypeName::Given | TypeName::Any => Type::UNKNOWN.into(),
            TypeName::Fixed(ty) => (*ty).into(),
            TypeName::Named(data_type) => {
                let binder = Binder::new(&context.catalog, &*context.session, &[]);
                Declared {
                    ty: binder.type_of(data_type)?,
                    domain: binder.domain_of(data_type),
                }
            }
            TypeName::Like(Target { variable, field: None }) => self.declared[variable.0],
            TypeName::Like(Target {
                variable,
                field: Some(field),
            }) => self.field(*variable, field)?.2,
            TypeName::Row(parts) => Type::new(relation(parts)?.id).into(),
            TypeName::Column(parts) => {
                let (column, table) = parts.split_last().expect("a name has a part");
                let found = relation(table)
                    .ok()
                    .and_then(|table| table.live_columns().find(|(_, own)| own.name == *column));
                let invalid = || {
                    SqlError::new(
                        SqlState::SYNTAX_ERROR,
                        format!("invalid type name \"{}%TYPE\"", parts.join(".")),
                    )
                };
                found
                    .map(|(_, column)| Declared {
                        ty: column.ty,
                        domain: column.domain,
                    })
                    .ok_or_else(invalid)?
            }
        })
    }

    /// The position of a record's field, the number of all fields, and its type.
    fn field(&self, variable: VariableId, name: &str) -> SqlResult<(usize, usize, Declared)> {
        let record = &self.program.variables[variable.0].name;
        let fields = self
            .fields(self.types[variable.0])
            .ok_or_else(|| Variables::unassigned(record))?;
        let at = fields
            .iter()
            .position(|(own, _)| own == name)
            .ok_or_else(|| Variables::no_field(record, name))?;
        Ok((at, fields.len(), fields[at].1))
    }

    #[inline]
    pub(super) fn assign(&mut self, target: &Target, value: Datum, ty: Type) -> SqlResult<()> {
        let at = target.variable.0;
        if let Some(field) = &target.field {
            return self.assign_field(target.variable, field, value, ty);
        }
        let declared = self.declared[at];
        let value = match declared.ty {
            Type::UNKNOWN | Type::RECORD => {
                match is_row(ty.oid) || declared.ty == Type::UNKNOWN {
                    true => self.types[at] = ty,
                    false if value.is_null() => {}
                    false => {
                        return Err(SqlError::new(
                            SqlState::DATATYPE_MISMATCH,
                            "cannot assign non-composite value to a record variable",
                        ));
                    }
                }
                value
            }
            _ => self.convert(value, ty, declared)?,
        };
        if value.is_null() && self.program.variables[at].not_null {
            let message = format!(
                "null value cannot be assigned to variable \"{}\" declared NOT NULL",
                self.program.variables[at].name
            );
            return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
        }
        self.values[at] = value;
        Ok(())
    }

    fn assign_field(&mut self, variable: VariableId, name: &str, value: Datum, ty: Type) -> SqlResult<()> {
        let (at, count, declared) = self.field(variable, name)?;
        let value = self.convert(value, ty, declared)?;
        match &mut self.values[variable.0] {
            Datum::Record(fields) if fields.len() == count => Arc::make_mut(fields)[at] = value,
            record => {
                let mut fields = if let Datum::Record(fields) = record {
                    fields.to_vec()
                } else {
                    Vec::new()
                };
                fields.resize(count, Datum::Null);
                fields[at] = value;
                *record = Datum::Record(fields.into());
            }
        }
        Ok(())
    }

    /// `variable[index] := value`: in place if that replaces or appends an element of a list.
    pub(super) async fn assign_element(
        &mut self,
        variable: VariableId,
        [index, value, general]: [SqlId; 3],
    ) -> SqlResult<()> {
        let declared = self.declared[variable.0];
        // Both may be evaluated again below, so they must have no effect.
        if let Datum::Array(array) = &self.values[variable.0]
            && let (&[(length, lower)], None, Some(element)) = (
                &array.dimensions[..],
                declared.domain,
                types::element_of(declared.ty.oid),
            )
            && self.is_repeatable(index).await?
            && self.is_repeatable(value).await?
            && let (Datum::Int4(index), _) = self.value(index).await?
            && let Ok(at @ ..IN_PLACE_LENGTH_MAX) = usize::try_from(i64::from(index) - i64::from(lower))
            && at <= length as usize
            && index < i32::MAX
        {
            let (value, ty) = self.value(value).await?;
            let value = self.convert(value, ty, Type::with_modifier(element, declared.ty.modifier))?;
            if let Datum::Array(array) = &mut self.values[variable.0] {
                let array = Arc::make_mut(array);
                match array.elements.get_mut(at) {
                    Some(element) => *element = value,
                    None => {
                        array.elements.push(value);
                        array.dimensions[0].0 += 1;
                    }
                }
            }
            return Ok(());
        }
        let (value, ty) = self.value(general).await?;
        self.assign(&Target { variable, field: None }, value, ty)
    }

    /// Assigns a row of a type, or NULLs for none: to one record, or to a list of targets.
    pub(super) fn assign_row(&mut self, targets: &[Target], row: Option<Row>, ty: Type) -> SqlResult<()> {
        let fields = self.fields(ty).unwrap_or_default();
        let row = row.unwrap_or_else(|| vec![Datum::Null; fields.len()]);
        if let [target @ Target { variable, field: None }] = targets
            && is_row(self.declared[variable.0].ty.oid)
        {
            return self.assign(target, Datum::Record(row.into()), ty);
        }
        let mut values = row.into_iter().zip(fields.iter().map(|(_, field)| field.ty));
        targets.iter().try_for_each(|target| {
            let (value, ty) = values.next().unwrap_or((Datum::Null, Type::TEXT));
            self.assign(target, value, ty)
        })
    }
}
