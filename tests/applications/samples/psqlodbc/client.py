"""An ODBC client. The argument is a connection string. It prints one line for each wrong result."""

import sys
from collections.abc import Callable
from contextlib import suppress
from ctypes import byref, c_long, create_string_buffer

import odbc
from odbc import Connection, Handle, OdbcError

KEYSET_DRIVEN, ROW_VERSIONS, FETCH_ABSOLUTE = 1, 3, 5
REFRESH, UPDATE, DELETE, ADD = 1, 2, 3, 4
SCHEMA = """
    CREATE TABLE maker (id serial PRIMARY KEY, name varchar(30) NOT NULL UNIQUE);
    CREATE TABLE part (id integer PRIMARY KEY, maker integer REFERENCES maker, price numeric(8, 2), made date);
    CREATE VIEW dear AS SELECT * FROM part WHERE price > 10;
    CREATE FUNCTION twice(n integer) RETURNS integer LANGUAGE plpgsql AS 'BEGIN RETURN 2 * n; END'"""


def check(what: str, expected: object, find: Callable[[], object]) -> None:
    try:
        actual = find()
    except OdbcError as error:
        actual = error
    if actual != expected:
        print(f"{what}: got {actual!r}, expected {expected!r}")


def parameters(connection: Connection) -> object:
    for name in ["Acme", "Größe", "Zed"]:
        connection.execute("INSERT INTO maker (name) VALUES (?)", (odbc.VARCHAR, name))
    connection.execute("INSERT INTO part VALUES (?, 2, ?, ?)", (odbc.INTEGER, "7"), (odbc.NUMERIC, "12.50"),
                       (odbc.DATE, "2024-02-29"))
    return connection.execute("""SELECT name, price, {fn year(made)} FROM {oj dear LEFT OUTER JOIN maker ON maker.id = maker}
        WHERE made > {d '2024-01-01'} AND dear.id = ?""", (odbc.INTEGER, "7"), columns=(1, 2, 3))


def catalog(connection: Connection) -> None:
    def lists(name: str, arguments: list[object], columns: tuple[int, ...], expected: list[list[str]]) -> None:
        check(f"SQL{name}", expected, lambda: connection.rows(name, "", "public", *arguments, columns=columns))

    lists("Tables", ["%", "TABLE,VIEW"], (3, 4), [["dear", "VIEW"], ["maker", "TABLE"], ["part", "TABLE"]])
    lists("Columns", ["maker", "%"], (4, 6, 7, 11), [["id", "int4", "10", "0"], ["name", "varchar", "30", "0"]])
    lists("PrimaryKeys", ["part"], (4, 6), [["id", "part_pkey"]])
    lists("ForeignKeys", ["maker", "", "", ""], (4, 7, 8), [["id", "part", "maker"]])
    lists("Statistics", ["maker", 1, 0], (6, 9), [["maker_pkey", "id"], ["maker_name_key", "name"]])
    lists("Procedures", ["twice"], (3,), [["twice"]])
    lists("ProcedureColumns", ["twice", ""], (4, 7), [["", "int4"], ["n", "int4"]])
    check("SQLTablePrivileges", True,
          lambda: ["SELECT"] in connection.rows("TablePrivileges", "", "public", "part", columns=(6,)))
    check("SQLSpecialColumns", [["xmin"]], lambda: connection.rows("SpecialColumns", 2, "", "public", "part", 0, 1, columns=(2,)))


def transaction(connection: Connection) -> object:
    """The driver sets a savepoint before each statement, so the transaction outlives an error."""
    connection.call("SetConnectAttr", odbc.AUTOCOMMIT, 0, 0)
    connection.execute("INSERT INTO part (id) VALUES (8)")
    with suppress(OdbcError):
        connection.execute("INSERT INTO part (id) VALUES (7)")
    connection.commit()
    return connection.execute("SELECT id FROM part ORDER BY id", columns=(1,))


def updatable_cursor(connection: Connection) -> object:
    """The driver finds the rows again by ctid and xmin."""
    cursor, name, size = Handle(odbc.STATEMENT, connection), create_string_buffer(64), c_long()
    cursor.call("SetStmtAttr", odbc.CURSOR_TYPE, KEYSET_DRIVEN, 0)
    cursor.call("SetStmtAttr", odbc.CONCURRENCY, ROW_VERSIONS, 0)
    cursor.call("ExecDirect", "SELECT name FROM maker ORDER BY id")
    cursor.call("BindCol", 1, odbc.CHAR, name, len(name), byref(size))
    for position, operation, text in [(1, UPDATE, b"Apex"), (1, REFRESH, b""), (3, DELETE, b""), (2, ADD, b"New")]:
        cursor.call("FetchScroll", FETCH_ABSOLUTE, position)
        name.value, size.value = text, len(text)
        cursor.call("SetPos", 1, operation, 0)
    return connection.execute("SELECT name FROM maker ORDER BY id", columns=(1,))


def main(address: str) -> None:
    connection = Connection(address)
    connection.rows("ExecDirect", SCHEMA)
    check("parameters", [["Größe", "12.50", "2024"]], lambda: parameters(connection))
    check("a call", [["42"]], lambda: connection.execute("{call twice(?)}", (odbc.INTEGER, "21"), columns=(1,)))
    catalog(connection)
    check("a transaction", [["7"], ["8"]], lambda: transaction(Connection(address)))
    batched = Connection(f"{address};UseDeclareFetch=1;Fetch=10")
    check("fetching in batches", 95, lambda: len(batched.execute("SELECT generate_series(1, 95)", columns=(1,))))
    check("an updatable cursor", [["Apex"], ["Größe"], ["New"]], lambda: updatable_cursor(connection))


if __name__ == "__main__":
    main(sys.argv[1])
