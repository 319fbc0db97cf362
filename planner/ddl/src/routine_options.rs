//! The options that CREATE and ALTER FUNCTION share.

use super::Ddl;
use crate::catalog::Routine;
use crate::parse::command::SetValue;
use crate::parse::ddl::{FunctionOptions, Parallel, Volatility};
use crate::types::quote_ident;
use crate::{SqlError, SqlResult, SqlState};

impl Ddl<'_> {
    pub(super) fn set_options(&self, routine: &mut Routine, options: &FunctionOptions) -> SqlResult<()> {
        let of_procedure = FunctionOptions {
            is_definer: options.is_definer,
            settings: options.settings.clone(),
            ..FunctionOptions::default()
        };
        if routine.traits.is_procedure && *options != of_procedure {
            return Err(SqlError::new(
                SqlState::INVALID_FUNCTION_DEFINITION,
                "invalid attribute in procedure definition",
            ));
        }
        if options.is_leakproof == Some(true) && !self.catalog().is_superuser(self.owner()) {
            return Err(SqlError::new(
                SqlState::INSUFFICIENT_PRIVILEGE,
                "only superuser can define a leakproof function",
            ));
        }
        if options.rows.is_some() && !routine.is_set {
            return Err(SqlError::new(
                SqlState::INVALID_PARAMETER_VALUE,
                "ROWS is not applicable when function does not return a set",
            ));
        }
        routine.volatility = options
            .volatility
            .map_or(routine.volatility, |volatility| match volatility {
                Volatility::Immutable => 'i',
                Volatility::Stable => 's',
                Volatility::Volatile => 'v',
            });
        routine.parallel = options.parallel.map_or(routine.parallel, |parallel| match parallel {
            Parallel::Safe => 's',
            Parallel::Restricted => 'r',
            Parallel::Unsafe => 'u',
        });
        routine.strict = options.strict.unwrap_or(routine.strict);
        let traits = &mut routine.traits;
        traits.is_definer = options.is_definer.unwrap_or(traits.is_definer);
        traits.is_leakproof = options.is_leakproof.unwrap_or(traits.is_leakproof);
        (traits.cost, traits.rows) = (options.cost.or(traits.cost), options.rows.or(traits.rows));

        let session = &self.context.session;
        for (name, value) in &options.settings {
            let Some(name) = name else {
                traits.settings.clear();
                continue;
            };
            let value = match value {
                SetValue::Default => None,
                SetValue::Current => session.setting(name),
                SetValue::List(values) if name == "search_path" => Some(
                    values
                        .iter()
                        .map(|value| quote_ident(value))
                        .collect::<Vec<_>>()
                        .join(", "),
                ),
                SetValue::List(values) => Some(values.join(", ")),
            };
            let name = session.check_setting(name, value.as_deref())?;
            traits.settings.retain(|(known, _)| *known != name);
            traits.settings.extend(value.map(|value| (name, value)));
        }
        Ok(())
    }
}
