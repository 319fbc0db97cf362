//! COMMENT ON.

use sqlparser::ast::{Ident, ObjectName};
use sqlparser::tokenizer::Token;

use super::FunctionName;
use super::reader::{Parse, Reader, unsupported};

/// COMMENT ON
#[derive(Clone, Debug, PartialEq)]
pub struct Comment {
    /// The object.
    pub target: CommentTarget,
    /// `None` is IS NULL.
    pub text: Option<String>,
}

/// The object of a comment.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "each variant is the kind of its name")]
pub enum CommentTarget {
    Table(ObjectName),
    View(ObjectName),
    MaterializedView(ObjectName),
    Sequence(ObjectName),
    Index(ObjectName),
    Column(ObjectName),
    Constraint { name: Ident, table: ObjectName },
    Type(ObjectName),
    Domain(ObjectName),
    Function(FunctionName),
    Part(super::TablePart),
    Schema(Ident),
    Database(Ident),
    Role(Ident),
    Extension(Ident),
}

impl Reader<'_, '_> {
    pub(super) fn comment(&mut self) -> Parse<Comment> {
        let target = self.comment_target()?;
        self.expect("is")?;
        let text = (!self.eat("null")).then(|| self.string()).transpose()?;
        Ok(Comment { target, text })
    }

    fn comment_target(&mut self) -> Parse<CommentTarget> {
        type Variant = fn(ObjectName) -> CommentTarget;
        let by_name: [(&str, Variant); 8] = [
            ("table", CommentTarget::Table),
            ("view", CommentTarget::View),
            ("materialized view", CommentTarget::MaterializedView),
            ("sequence", CommentTarget::Sequence),
            ("index", CommentTarget::Index),
            ("column", CommentTarget::Column),
            ("type", CommentTarget::Type),
            ("domain", CommentTarget::Domain),
        ];
        Ok(if let Some(variant) = self.choose(&by_name) {
            variant(self.name()?)
        } else if self.eat("constraint") {
            let name = self.ident()?;
            self.expect("on")?;
            if self.is_at("domain") && !self.is_ahead(1, "is") && matches!(self.peek(1), Token::Word(_)) {
                return unsupported("COMMENT ON CONSTRAINT of a domain");
            }
            let table = self.name()?;
            CommentTarget::Constraint { name, table }
        } else if let Some(class) = self.choose(super::function::ROUTINE_CLASSES) {
            CommentTarget::Function(self.function_name(class)?)
        } else if let Some(class) = self.choose(super::trigger::PART_CLASSES) {
            CommentTarget::Part(self.table_part(class)?)
        } else if self.eat("schema") {
            CommentTarget::Schema(self.ident()?)
        } else if self.eat("database") {
            CommentTarget::Database(self.ident()?)
        } else if self.eat("role") {
            CommentTarget::Role(self.ident()?)
        } else if self.eat("extension") {
            CommentTarget::Extension(self.ident()?)
        } else {
            return self.unsupported_object("COMMENT ON");
        })
    }
}
