//! CREATE VIEW, CREATE MATERIALIZED VIEW and REFRESH.

use sqlparser::ast::{Ident, ObjectName, Query};
use sqlparser::tokenizer::{Token, TokenWithSpan};

use super::Parameter;
use super::reader::{Parse, Reader};

/// CREATE VIEW
#[derive(Clone, Debug, PartialEq)]
pub struct CreateView {
    /// The view.
    pub name: ObjectName,
    /// OR REPLACE
    pub or_replace: bool,
    /// TEMPORARY
    pub temporary: bool,
    /// Names for the first columns of the query.
    pub columns: Vec<Ident>,
    /// The options after WITH, and WITH CHECK OPTION as the option `check_option` that it is equivalent to.
    pub options: Vec<Parameter>,
    /// The query; that of a RECURSIVE view is wrapped in its WITH RECURSIVE.
    pub query: Box<Query>,
}

/// CREATE MATERIALIZED VIEW
#[derive(Clone, Debug, PartialEq)]
pub struct CreateMaterializedView {
    /// The view.
    pub name: ObjectName,
    /// IF NOT EXISTS
    pub if_not_exists: bool,
    /// Names for the first columns of the query.
    pub columns: Vec<Ident>,
    /// Storage parameters.
    pub parameters: Vec<Parameter>,
    /// The query.
    pub query: Box<Query>,
    /// False for WITH NO DATA.
    pub with_data: bool,
}

/// REFRESH MATERIALIZED VIEW
#[derive(Clone, Debug, PartialEq)]
pub struct Refresh {
    /// The view.
    pub name: ObjectName,
    /// CONCURRENTLY
    pub concurrently: bool,
    /// False for WITH NO DATA.
    pub with_data: bool,
}

impl Reader<'_, '_> {
    pub(super) fn create_view(&mut self, or_replace: bool, temporary: bool) -> Parse<CreateView> {
        let is_recursive = self.eat("recursive");
        self.expect("view")?;
        let name = self.name()?;
        let columns = self.optional_list(Self::ident)?;
        let mut options = self.list_clause("with", Self::parameter)?;
        self.expect("as")?;
        let mut query = self.query()?;
        let check_option = self.choose(&[
            ("with check option", "cascaded"),
            ("with cascaded check option", "cascaded"),
            ("with local check option", "local"),
        ]);
        options.extend(check_option.map(|level| Parameter {
            namespace: None,
            name: "check_option".into(),
            value: Some(level.into()),
        }));
        if is_recursive {
            query = self.recursive_query(&name, &columns, query)?;
        }
        Ok(CreateView {
            name,
            or_replace,
            temporary,
            columns,
            options,
            query,
        })
    }

    /// Builds the query that defines a recursive view: `WITH RECURSIVE view (columns) AS (body) SELECT columns FROM view`.
    fn recursive_query(&self, view: &ObjectName, columns: &[Ident], body: Box<Query>) -> Parse<Box<Query>> {
        let Some(view) = view.0.last().and_then(|part| part.as_ident()) else {
            return self.unexpected();
        };
        let name = |ident: &Ident| TokenWithSpan::new(Token::make_word(&ident.value, ident.quote_style), ident.span);
        let sign = |token| TokenWithSpan::new(token, view.span);
        let word = |text| sign(Token::make_keyword(text));
        let mut list: Vec<_> = columns
            .iter()
            .flat_map(|column| [name(column), sign(Token::Comma)])
            .collect();
        list.pop();
        let (open, close) = (|| sign(Token::LParen), || sign(Token::RParen));
        let mut tokens = vec![word("WITH"), word("RECURSIVE"), name(view), open()];
        tokens.extend(list.iter().cloned());
        tokens.extend([
            close(),
            word("AS"),
            open(),
            word("SELECT"),
            word("NULL"),
            close(),
            word("SELECT"),
        ]);
        tokens.extend(list);
        tokens.extend([word("FROM"), name(view)]);
        let mut query = self.query_of(tokens)?;
        let item = query.with.as_mut().and_then(|with| with.cte_tables.first_mut());
        item.expect("the tokens above start with a WITH item").query = body;
        Ok(query)
    }

    pub(super) fn create_materialized_view(&mut self) -> Parse<CreateMaterializedView> {
        let if_not_exists = self.eat("if not exists");
        let name = self.name()?;
        let columns = self.optional_list(Self::ident)?;
        self.table_access_method()?;
        let parameters = self.list_clause("with", Self::parameter)?;
        self.tablespace("tablespace")?;
        self.expect("as")?;
        Ok(CreateMaterializedView {
            name,
            if_not_exists,
            columns,
            parameters,
            query: self.query()?,
            with_data: self.with_data(),
        })
    }

    pub(super) fn refresh(&mut self) -> Parse<Refresh> {
        Ok(Refresh {
            concurrently: self.eat("concurrently"),
            name: self.name()?,
            with_data: self.with_data(),
        })
    }
}
