//! CREATE AGGREGATE.

use sqlparser::ast::ObjectName;

use super::Ddl;
use crate::bind::Binder;
use crate::catalog::{Aggregate, Routine, RoutineBody};
use crate::parse::ddl::{CreateAggregate, FunctionOptions};
use crate::types::function::Function;
use crate::{SqlError, SqlResult, SqlState, Type, types};

impl Ddl<'_> {
    pub(super) async fn create_aggregate(&self, create: &CreateAggregate) -> SqlResult<()> {
        let invalid = |message: &str| Err(SqlError::new(SqlState::INVALID_FUNCTION_DEFINITION, message));
        let args = self.arguments(&create.arguments)?;
        if args.iter().any(|arg| arg.mode.is_output() || arg.default.is_some()) {
            return invalid("aggregates cannot have output arguments or defaults");
        }
        let (state, _) = self.routine_type(&create.state)?;
        if state.oid == types::oid::INTERNAL {
            return Err(SqlError::unsupported("an aggregate whose state has type internal"));
        }
        let inputs: Vec<Type> = [state].into_iter().chain(args.iter().map(|arg| arg.ty)).collect();
        let (step, stepped) = self.support_function(&create.step, &inputs)?;
        if stepped.oid != state.oid {
            let message = format!(
                "return type of transition function {} is not {}",
                create.step,
                types::format_type(state)
            );
            return Err(SqlError::new(SqlState::DATATYPE_MISMATCH, message));
        }
        if step.strict && create.initial.is_none() && inputs.get(1) != Some(&state) {
            return invalid(
                "must not omit initial value when transition function is strict and transition type is not compatible with input type",
            );
        }
        if let Some(text) = create
            .initial
            .as_ref()
            .filter(|_| !super::routine::is_generic(state.oid))
        {
            types::input(state, text, &*self.context.session)?;
        }
        let finish = create
            .finish
            .as_ref()
            .map(|name| self.support_function(name, if create.has_extra { &inputs } else { &inputs[..1] }))
            .transpose()?;

        let aggregate = Aggregate {
            step: step.oid,
            state,
            finish: finish.map(|(function, _)| function.oid),
            has_extra: create.has_extra,
            initial: create.initial.clone(),
        };
        let mut routine = Routine {
            args,
            returns: finish.map_or(state, |(_, result)| result),
            volatility: 'i',
            ..self.new_routine(&create.name, RoutineBody::Aggregate(aggregate))?
        };
        self.set_options(
            &mut routine,
            &FunctionOptions {
                parallel: create.parallel,
                ..FunctionOptions::default()
            },
        )?;
        let routine = self.in_place_of_known(routine, create.or_replace).await?;
        self.put_routine(routine)
    }

    fn support_function(&self, name: &ObjectName, types: &[Type]) -> SqlResult<(&'static Function, Type)> {
        let (schema, name) = self.split(name)?;
        let found = Binder::new(self.catalog(), &*self.context.session, &[]).support_function(
            schema.as_deref(),
            &name,
            types,
        )?;
        if let Some(routine) = self.catalog().routines.get(&found.0.oid) {
            self.check_privilege(routine.guarded(), &routine.name, crate::catalog::acl::EXECUTE)?;
        }
        Ok(found)
    }
}
