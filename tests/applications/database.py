"""The address of a database, and queries on it through psql."""

import os
from dataclasses import dataclass, replace
from pathlib import Path

import processes

POSTGRES_BIN = Path(os.environ.get("CAMBIUM_POSTGRES_BIN", "/usr/lib/postgresql/15/bin"))


@dataclass(frozen=True)
class Database:
    """A database and a superuser of its server."""

    host: str
    port: int
    user: str
    password: str
    dbname: str
    # The SQL port of each node.
    ports: tuple[int, ...]

    def url(self, scheme: str = "postgresql") -> str:
        return f"{scheme}://{self.user}:{self.password}@{self.host}:{self.port}/{self.dbname}"

    def environment(self) -> dict[str, str]:
        return {"PGHOST": self.host, "PGPORT": str(self.port), "PGUSER": self.user, "PGPASSWORD": self.password,
                "PGDATABASE": self.dbname, "PGCLIENTENCODING": "UTF8"}

    def through_node(self, index: int) -> "Database":
        """The same database through another node. The index wraps around, so it is valid on a single node too."""
        return replace(self, port=self.ports[index % len(self.ports)])

    def create_database(self, dbname: str) -> "Database":
        self.query(f'CREATE DATABASE "{dbname}"')
        return replace(self, dbname=dbname)

    def query(self, sql: str) -> list[str]:
        """Runs statements up to the first error, and returns the lines of their rows, with | between the columns."""
        return self.client("psql", "-XAtq", "-v", "ON_ERROR_STOP=1", "-f", "-", stdin=sql).splitlines()

    def client(self, tool: str, *arguments: processes.Argument, stdin: str = "") -> str:
        """Runs one of PostgreSQL 15's client programs on this database."""
        return processes.run(POSTGRES_BIN / tool, *arguments, env=self.environment(), stdin=stdin)
