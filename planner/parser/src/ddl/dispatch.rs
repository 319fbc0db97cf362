//! Picks the parse function of a statement by its first words.

use sqlparser::parser::Parser;

use super::Ddl;
use super::alter_table::RelationClass;
use super::drop::DropClass;
use super::function::ROUTINE_CLASSES;
use super::reader::{Parse, Reader, unsupported};
use super::trigger::{PART_CLASSES, PartClass};
use crate::dialect::CambiumDialect;

/// The kinds of objects that PostgreSQL has and Cambium lacks; a longer phrase precedes its prefix.
const UNSUPPORTED_OBJECTS: &[&str] = &[
    "ACCESS METHOD",
    "CAST",
    "COLLATION",
    "CONVERSION",
    "DEFAULT CONVERSION",
    "EVENT TRIGGER",
    "EXTENSION",
    "FOREIGN DATA WRAPPER",
    "FOREIGN SERVER",
    "FOREIGN TABLE",
    "GROUP",
    "LANGUAGE",
    "LARGE OBJECT",
    "OPERATOR CLASS",
    "OPERATOR FAMILY",
    "OPERATOR",
    "PARAMETER",
    "PROCEDURAL LANGUAGE",
    "PUBLICATION",
    "ROLE",
    "RULE",
    "SERVER",
    "STATISTICS",
    "SUBSCRIPTION",
    "SYSTEM",
    "TABLESPACE",
    "TEXT SEARCH",
    "TRANSFORM",
    "TRUSTED LANGUAGE",
    "TRUSTED PROCEDURAL LANGUAGE",
    "USER MAPPING",
];

/// Parses a DDL statement to its end, from the tokens of the lexer.
/// Returns `None`, with no token consumed, if the statement is not DDL.
pub(crate) fn parse(parser: &mut Parser<'_>, dialect: &CambiumDialect) -> Parse<Option<Ddl>> {
    let mut reader = Reader { parser, dialect };
    let ddl = if reader.eat("create") {
        reader.create()?
    } else if reader.eat("alter") {
        reader.alter()?
    } else if reader.eat("drop") {
        reader.drop()?
    } else if reader.eat("comment on") {
        Ddl::Comment(reader.comment()?)
    } else if reader.is_at("grant") || reader.is_at("revoke") {
        reader.grant()?
    } else if reader.eat("lock") {
        Ddl::Lock(reader.lock()?)
    } else if reader.eat("reassign owned by") {
        Ddl::ReassignOwned(reader.reassign_owned()?)
    } else if reader.eat("refresh materialized view") {
        Ddl::Refresh(reader.refresh()?)
    } else if reader.is_at("vacuum") || reader.is_at("analyze") || reader.is_at("analyse") {
        Ddl::Maintain(reader.maintain()?)
    } else if reader.eat("reindex") {
        Ddl::Reindex(reader.reindex()?)
    } else if reader.eat("truncate") {
        Ddl::Truncate(reader.truncate()?)
    } else {
        return Ok(None);
    };
    match reader.is_at_end() {
        true => Ok(Some(ddl)),
        false => reader.unexpected(),
    }
}

impl Reader<'_, '_> {
    fn create(&mut self) -> Parse<Ddl> {
        let or_replace = self.eat("or replace");
        // GLOBAL and LOCAL are noise words. An unlogged table is logged like any other, which only makes it more durable.
        self.skip("global");
        self.skip("local");
        let temporary = self.eat("temporary") || self.eat("temp");
        Ok(if self.eat("table") || self.eat("unlogged table") {
            self.create_table(temporary)?
        } else if self.is_at("view") || self.is_at("recursive view") {
            Ddl::CreateView(self.create_view(or_replace, temporary)?)
        } else if self.eat("materialized view") {
            Ddl::CreateMaterializedView(self.create_materialized_view()?)
        } else if self.is_at("index") || self.is_at("unique index") {
            Ddl::CreateIndex(Box::new(self.create_index()?))
        } else if self.eat("sequence") {
            Ddl::CreateSequence(self.create_sequence(temporary)?)
        } else if self.eat("aggregate") {
            Ddl::CreateAggregate(Box::new(self.create_aggregate(or_replace)?))
        } else if let Some(class) = self.choose(ROUTINE_CLASSES) {
            Ddl::CreateFunction(Box::new(self.create_function(or_replace, class)?))
        } else if self.is_at("trigger") || self.is_at("constraint trigger") {
            Ddl::CreateTrigger(Box::new(self.create_trigger(or_replace)?))
        } else if self.eat("policy") {
            let part = self.table_part(PartClass::Policy)?;
            Ddl::CreatePolicy(Box::new(self.policy_clauses(part)?))
        } else if self.eat("type") {
            Ddl::CreateType(self.create_type()?)
        } else if self.eat("domain") {
            Ddl::CreateDomain(Box::new(self.create_domain()?))
        } else if self.eat("schema") {
            Ddl::CreateSchema(self.create_schema()?)
        } else if self.eat("database") {
            Ddl::CreateDatabase(self.create_database()?)
        } else if self.eat("extension") {
            Ddl::CreateExtension(self.create_extension()?)
        } else if self.eat("role") || self.eat("group") {
            Ddl::CreateRole(self.create_role()?)
        } else if self.eat_user() {
            let mut create = self.create_role()?;
            create.options.login.get_or_insert(true);
            Ddl::CreateRole(create)
        } else if self.eat("unlogged") {
            return unsupported("UNLOGGED for a view or a sequence");
        } else {
            return self.unsupported_object("CREATE");
        })
    }

    fn alter(&mut self) -> Parse<Ddl> {
        let classes = [
            ("table", RelationClass::Table),
            ("view", RelationClass::View),
            ("materialized view", RelationClass::MaterializedView),
        ];
        Ok(if let Some(class) = self.choose(&classes) {
            Ddl::AlterTable(self.alter_table(class)?)
        } else if self.eat("sequence") {
            self.alter_sequence()?
        } else if self.eat("index") {
            Ddl::AlterIndex(self.alter_index()?)
        } else if let Some(class) = self.choose(ROUTINE_CLASSES) {
            Ddl::AlterFunction(self.alter_function(class)?)
        } else if let Some(class) = self.choose(PART_CLASSES) {
            let part = self.table_part(class)?;
            match self.clause("rename to", Self::ident)? {
                Some(name) => Ddl::RenamePart(part, name),
                None if class == PartClass::Trigger => return unsupported("DEPENDS ON EXTENSION"),
                None => Ddl::AlterPolicy(Box::new(self.policy_clauses(part)?)),
            }
        } else if let Some(is_domain) = self.choose(&[("type", false), ("domain", true)]) {
            Ddl::AlterType(self.alter_type(is_domain)?)
        } else if self.eat("schema") {
            Ddl::AlterSchema(self.alter_schema()?)
        } else if self.eat("database") {
            Ddl::AlterDatabase(self.alter_database()?)
        } else if self.eat("default privileges") {
            Ddl::AlterDefaultPrivileges(self.default_privileges()?)
        } else if self.eat("role") || self.eat_user() {
            self.alter_role()?
        } else {
            return self.unsupported_object("ALTER");
        })
    }

    fn drop(&mut self) -> Parse<Ddl> {
        let classes = [
            ("table", DropClass::Table),
            ("view", DropClass::View),
            ("materialized view", DropClass::MaterializedView),
            ("sequence", DropClass::Sequence),
            ("schema", DropClass::Schema),
            ("type", DropClass::Type),
            ("domain", DropClass::Domain),
            ("extension", DropClass::Extension),
        ];
        Ok(if let Some(class) = self.choose(&classes) {
            Ddl::Drop(self.drop_objects(class)?)
        } else if self.eat("index") {
            Ddl::DropIndex(self.drop_index()?)
        } else if let Some(class) = self.choose(ROUTINE_CLASSES) {
            Ddl::DropFunction(self.drop_function(class)?)
        } else if let Some(class) = self.choose(PART_CLASSES) {
            Ddl::DropPart(self.drop_part(class)?)
        } else if self.eat("database") {
            Ddl::DropDatabase(self.drop_database()?)
        } else if self.eat("owned by") {
            Ddl::DropOwned(self.drop_owned()?)
        } else if self.eat("role") || self.eat("group") || self.eat_user() {
            Ddl::DropRole(self.drop_role()?)
        } else {
            return self.unsupported_object("DROP");
        })
    }

    /// Consumes USER where it means a role, whose name may be `mapping`.
    fn eat_user(&mut self) -> bool {
        !self.is_at("user mapping for") && !self.is_at("user mapping if") && self.eat("user")
    }

    /// Fails with 0A000, naming the command and the kind of object that comes next.
    pub(super) fn unsupported_object<T>(&self, command: &str) -> Parse<T> {
        match UNSUPPORTED_OBJECTS.iter().find(|kind| self.is_at(kind)) {
            Some(kind) => unsupported(format!("{command} {kind}")),
            None => self.unexpected(),
        }
    }
}
