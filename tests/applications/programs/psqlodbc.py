"""PostgreSQL's ODBC driver, loaded by unixODBC."""

import sys
from pathlib import Path

from harness import Failed, Job, Program
from registries import add_to_system, unpack_from_debian

VERSION = "13.02"


def install(home: Path) -> None:
    unpack_from_debian(home, f"odbc-postgresql=1:{VERSION}.*")
    add_to_system("libodbc2", "libodbcinst2", "libpq5")


def run(job: Job) -> None:
    job.copy_sample("psqlodbc")
    database, driver = job.database, next(job.home.rglob("psqlodbcw.so"))
    address = (f"Driver={driver};Server={database.host};Port={database.port};Database={database.dbname};"
               f"UID={database.user};PWD={database.password};UpdatableCursors=1")
    if problems := job.run(sys.executable, "client.py", address, seconds_max=120):
        raise Failed(f"the client got wrong results\n{problems}")


PROGRAM = Program(
    name="psqlODBC", version=VERSION, registry="Debian",
    scenario="catalog functions, parameters, escapes, transactions, batched and updatable cursors",
    install=install, run=run)
