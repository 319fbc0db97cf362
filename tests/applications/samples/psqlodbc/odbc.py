"""Just enough of ODBC's C interface, through unixODBC. The numbers are those of the standard."""

from ctypes import CDLL, byref, c_long, c_short, c_void_p, create_string_buffer

LIBRARY = CDLL("libodbc.so.2")
ENVIRONMENT, CONNECTION, STATEMENT = 1, 2, 3
NO_DATA, NULL_DATA, TERMINATED = 100, -1, -3
CHAR, NUMERIC, INTEGER, VARCHAR, DATE = 1, 2, 4, 12, 91
ODBC_VERSION, AUTOCOMMIT, CURSOR_TYPE, CONCURRENCY = 200, 102, 6, 7
PARAMETER_INPUT = 1
BUFFER_SIZE = 1024

Row = list[str | None]


class OdbcError(Exception):
    """A call failed. The text starts with the SQLSTATE."""


class Handle:
    def __init__(self, kind: int, parent: "Handle | None" = None) -> None:
        self.kind, self.pointer = kind, c_void_p()
        LIBRARY.SQLAllocHandle(kind, parent.pointer if parent else None, byref(self.pointer))

    def call(self, name: str, *arguments: object) -> int:
        """Calls SQL<name>. A `str` stands for two arguments, the text and its length, and an empty one for a null pointer."""
        words: list[object] = []
        for argument in arguments:
            if isinstance(argument, str):
                words += [argument.encode(), c_long(TERMINATED)] if argument else [None, 0]
            else:
                words.append(c_long(argument) if isinstance(argument, int) else argument)
        return self.checked(name, getattr(LIBRARY, f"SQL{name}")(self.pointer, *words))

    def checked(self, name: str, result: int) -> int:
        code = c_short(result).value
        if code < 0:
            state, message = create_string_buffer(6), create_string_buffer(BUFFER_SIZE)
            LIBRARY.SQLGetDiagRec(self.kind, self.pointer, 1, state, None, message, BUFFER_SIZE, None)
            raise OdbcError(f"{state.value.decode()} in SQL{name}: {message.value.decode()}")
        return code


class Connection(Handle):
    def __init__(self, address: str) -> None:
        environment = Handle(ENVIRONMENT)
        environment.call("SetEnvAttr", ODBC_VERSION, 3, 0)
        super().__init__(CONNECTION, environment)
        self.call("DriverConnect", None, address, None, 0, None, 0)

    def rows(self, name: str, *arguments: object, columns: tuple[int, ...] = ()) -> list[Row]:
        """Calls a function that gives a result, and returns the columns with these numbers."""
        statement = Handle(STATEMENT, self)
        statement.call(name, *arguments)
        return fetch_all(statement, columns)

    def execute(self, sql: str, *parameters: tuple[int, str], columns: tuple[int, ...] = ()) -> list[Row]:
        """Prepares and runs a statement. Each parameter is an SQL type and a value."""
        statement = Handle(STATEMENT, self)
        statement.call("Prepare", sql)
        buffers = [create_string_buffer(value.encode()) for _, value in parameters]
        for index, (kind, _) in enumerate(parameters):
            statement.call("BindParameter", index + 1, PARAMETER_INPUT, CHAR, kind, 30, 2, buffers[index], 0, None)
        statement.call("Execute")
        return fetch_all(statement, columns)

    def commit(self) -> None:
        self.checked("EndTran", LIBRARY.SQLEndTran(self.kind, self.pointer, 0))


def fetch_all(statement: Handle, columns: tuple[int, ...]) -> list[Row]:
    rows = []
    while columns and statement.call("Fetch") != NO_DATA:
        rows.append([value(statement, column) for column in columns])
    LIBRARY.SQLFreeHandle(STATEMENT, statement.pointer)
    return rows


def value(statement: Handle, column: int) -> str | None:
    buffer, size = create_string_buffer(BUFFER_SIZE), c_long()
    statement.call("GetData", column, CHAR, buffer, BUFFER_SIZE, byref(size))
    return None if size.value == NULL_DATA else buffer.value.decode()
