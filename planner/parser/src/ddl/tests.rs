//! Tests of the DDL parser on its own. What the statements do is tested in `sqllogictest/files/ddl`.

use super::*;
use crate::{SqlError, SqlState, Statement};

fn ddl(text: &str) -> Ddl {
    let parsed = crate::parse_input(text).unwrap_or_else(|error| panic!("{text}: {error:?}"));
    match &*parsed[0].ast {
        Statement::Ddl(ddl) => Ddl::clone(ddl),
        other => panic!("{text} is {other:?}"),
    }
}

fn error(text: &str) -> SqlError {
    crate::parse_input(text).expect_err(text)
}

fn actions(text: &str) -> Vec<AlterTableAction> {
    let Ddl::AlterTable(alter) = ddl(text) else {
        panic!("{text} is no ALTER TABLE");
    };
    alter.actions
}

#[test]
fn each_statement_has_its_own_tag() {
    for (text, tag) in [
        ("ALTER DATABASE d OWNER TO r", "ALTER DATABASE"),
        ("ALTER DATABASE d SET TIME ZONE 'UTC'", "ALTER DATABASE"),
        (
            "ALTER DEFAULT PRIVILEGES FOR ROLE r IN SCHEMA s GRANT SELECT ON TABLES TO g",
            "ALTER DEFAULT PRIVILEGES",
        ),
        ("ALTER DOMAIN d RENAME TO e", "ALTER DOMAIN"),
        ("ALTER MATERIALIZED VIEW v OWNER TO r", "ALTER MATERIALIZED VIEW"),
        ("ALTER SEQUENCE s RESTART", "ALTER SEQUENCE"),
        ("ALTER SEQUENCE s SET SCHEMA t", "ALTER SEQUENCE"),
        ("ALTER TABLE t ATTACH PARTITION p DEFAULT", "ALTER TABLE"),
        ("ALTER USER mapping PASSWORD NULL", "ALTER ROLE"),
        ("COMMENT ON FUNCTION f(int) IS $$x$$", "COMMENT"),
        (
            "CREATE GLOBAL TEMP TABLE t (a) ON COMMIT DROP AS TABLE u",
            "CREATE TABLE AS",
        ),
        ("CREATE TABLE t ()", "CREATE TABLE"),
        ("DROP DOMAIN a, b CASCADE", "DROP DOMAIN"),
        ("DROP OWNED BY a, CURRENT_USER CASCADE", "DROP OWNED"),
        ("GRANT a, b TO c WITH ADMIN OPTION", "GRANT ROLE"),
        ("LOCK a, ONLY b IN SHARE ROW EXCLUSIVE MODE NOWAIT", "LOCK TABLE"),
        ("REASSIGN OWNED BY a TO b", "REASSIGN OWNED"),
        ("REFRESH MATERIALIZED VIEW v WITH NO DATA", "REFRESH MATERIALIZED VIEW"),
        ("REVOKE GRANT OPTION FOR UPDATE ON t FROM r", "REVOKE"),
        ("SELECT 1 INTO t", "CREATE TABLE AS"),
    ] {
        assert_eq!(ddl(text).tag(), tag, "{text}");
    }
}

#[test]
fn missing_features_are_named() {
    for (text, feature) in [
        ("ALTER GROUP g ADD USER u", "ALTER GROUP"),
        ("ALTER ROLE r REPLICATION", "role option REPLICATION"),
        ("ALTER SYSTEM SET work_mem = '1MB'", "ALTER SYSTEM"),
        ("COMMENT ON RULE g ON t IS 'x'", "COMMENT ON RULE"),
        ("CREATE OR REPLACE RULE r AS ON INSERT TO t DO NOTHING", "CREATE RULE"),
        ("CREATE TABLE t OF u", "a typed table (CREATE TABLE OF)"),
        ("CREATE USER MAPPING FOR r SERVER s", "CREATE USER MAPPING"),
        ("DROP OPERATOR CLASS c USING btree", "DROP OPERATOR CLASS"),
        ("GRANT USAGE ON LANGUAGE sql TO r", "a privilege ON LANGUAGE"),
    ] {
        let error = error(text);
        assert_eq!(error.code(), SqlState::FEATURE_NOT_SUPPORTED, "{text}");
        assert_eq!(error.fields().message, format!("{feature} is not supported"));
    }
}

#[test]
fn a_repeated_option_is_reported_at_its_position() {
    for (text, position) in [
        ("create sequence s2 start 1 start 2", 28),
        ("create role r1x login\n nologin", 24),
        (
            "select 1; create function f() returns int language sql language sql return 1",
            56,
        ),
    ] {
        let error = error(text);
        assert_eq!(error.fields().message, "conflicting or redundant options");
        assert_eq!(error.fields().position, Some(position), "{text}");
    }
}

#[test]
fn sequence_options_stand_in_any_order() {
    let Ddl::CreateSequence(create) =
        ddl("CREATE SEQUENCE a.start CYCLE NO MINVALUE CACHE 3 START WITH 5 INCREMENT BY -2")
    else {
        panic!("not a sequence");
    };
    let expected = SequenceOptions {
        increment: Some(-2),
        min: Some(None),
        start: Some(5),
        cache: Some(3),
        cycle: Some(true),
        ..SequenceOptions::default()
    };
    assert_eq!(create.name.to_string(), "a.start");
    assert_eq!(*create.options, expected);
}

#[test]
fn a_default_ends_before_the_next_clause() {
    let Ddl::CreateDomain(domain) = ddl("CREATE DOMAIN d text DEFAULT 'a' || 'b' NOT NULL COLLATE \"C\"") else {
        panic!("not a domain");
    };
    assert_eq!(domain.default.expect("a default").to_string(), "'a' || 'b'");
    assert!(domain.not_null && domain.collation.is_some());
}

#[test]
fn an_expression_ends_with_its_list_item() {
    let actions = actions("ALTER TABLE t ALTER a TYPE int USING a * (ARRAY[b, c])[1], SET WITHOUT CLUSTER, DROP d");
    let [
        AlterTableAction::AlterColumn { change, .. },
        AlterTableAction::SetWithout,
        AlterTableAction::DropColumn { .. },
    ] = actions.as_slice()
    else {
        panic!("{actions:?}");
    };
    let ColumnChange::SetType { using: Some(using), .. } = change else {
        panic!("{change:?}");
    };
    assert_eq!(using.to_string(), "a * (ARRAY[b, c])[1]");
}

#[test]
fn a_query_ends_before_its_trailer() {
    let Ddl::CreateTableAs(create) = ddl("CREATE TABLE t AS SELECT x::timestamp WITH NO DATA") else {
        panic!("not CREATE TABLE AS");
    };
    assert_eq!(create.query.to_string(), "SELECT x::TIMESTAMP");
    assert!(!create.with_data);
}

#[test]
fn a_recursive_view_selects_from_a_with_item_of_its_name() {
    let Ddl::CreateView(view) = ddl("CREATE RECURSIVE VIEW s.v (a, \"B\") AS SELECT 1, 2") else {
        panic!("not a view");
    };
    assert_eq!(
        view.query.to_string(),
        "WITH RECURSIVE v (a, \"B\") AS (SELECT 1, 2) SELECT a, \"B\" FROM v"
    );
}

#[test]
fn a_parameter_has_a_name_if_a_type_follows() {
    let text = "CREATE FUNCTION f(double precision, text text, a OUT int, VARIADIC int[] = '{}') RETURN 1";
    let Ddl::CreateFunction(create) = ddl(text) else {
        panic!("not a function");
    };
    let arguments = create.arguments.iter();
    let read: Vec<_> = arguments
        .map(|argument| (argument.name.as_ref().map(|name| name.value.as_str()), argument.mode))
        .collect();
    let expected = [
        (None, ArgumentMode::In),
        (Some("text"), ArgumentMode::In),
        (Some("a"), ArgumentMode::Out),
        (None, ArgumentMode::Variadic),
    ];
    assert_eq!(read, expected);
}

#[test]
fn a_kind_of_object_can_name_a_table() {
    for text in [
        "GRANT SELECT ON schema TO r",
        "REVOKE ALL ON sequence, b FROM r",
        "GRANT ALL ON TABLE type TO r",
    ] {
        let Ddl::Grant(grant) = ddl(text) else {
            panic!("{text} is no GRANT");
        };
        assert!(matches!(grant.target, GrantTarget::Tables(_)), "{text}");
    }
}

/// DDL2: a name that starts with U+0001 gives the same tree as any other name.
#[test]
fn control_characters_in_names_mean_nothing() {
    for text in [
        "CREATE TABLE \"?attach\".p PARTITION OF t DEFAULT",
        "CREATE TABLE \"?inherit\".t (\"?like\" u, a \"?inherited\") INHERITS (p)",
        "CREATE SEQUENCE \"?alter\".s",
        "DROP MATERIALIZED VIEW \"?refresh\".v",
        "DROP TABLE \"?subscript\"",
        "ALTER FUNCTION f() RENAME TO \"?comment x\"",
        "ALTER ROLE \"?owned\" SET \"?reassign\".a TO 'b'",
        "ALTER ROLE \"?database\" IN DATABASE d SET \"?owner\" TO r",
        "ALTER TABLE t ALTER a SET DEFAULT \"?drop identity\"('')",
        "ALTER TYPE \"?owner\".r.t RENAME TO r",
        "COMMENT ON TABLE \"?constraint\".c.t IS 'x'",
        "GRANT SELECT ON ALL TABLES IN SCHEMA \"?default\" TO r",
    ] {
        let plain = format!("{:?}", ddl(text));
        let marked = format!("{:?}", ddl(&text.replace('?', "\u{1}")));
        // A name that reads like a stored marker records another quote style, which only matters when it is printed.
        assert_eq!(marked.replace("\\u{1}", "?").replace('`', "\""), plain);
    }
}
