"""Alembic's autogenerate, which compares SQLAlchemy models with what it reflects from the catalogs."""

import re

from harness import Job, Program, expect
from installation import from_pypi

VERSION = "1.20.1"
FIRST_ROWS = """
    INSERT INTO customers (email, nickname, address) VALUES ('ada@example.com', 'ada', '10.1.2.3');
    INSERT INTO orders (customer_id, quantity, price, tags, details) VALUES (1, 3, 2.50, '{gift}', '{"wrap": true}');"""
SECOND_OPERATIONS = {"add_column", "alter_column", "create_foreign_key", "create_index", "create_table",
                     "create_unique_constraint", "drop_column", "drop_constraint", "drop_index"}


def autogenerate(job: Job, revision: str) -> set[str]:
    """Writes a revision, applies it, and returns the kinds of operations in its upgrade."""
    job.run("alembic", "revision", "--autogenerate", "--rev-id", revision)
    job.run("alembic", "upgrade", "head")
    script = next(job.work.glob(f"migrations/versions/{revision}_*.py")).read_text()
    return set(re.findall(r"^    op\.(\w+)\(", script.partition("def downgrade")[0], re.MULTILINE))


def run(job: Job) -> None:
    job.run("alembic", "init", "migrations")
    job.copy_sample("alembic", url=job.database.url("postgresql+psycopg"))

    job.environment["MODELS_VERSION"] = "1"
    expect("the first revision", autogenerate(job, "first"), {"create_table", "create_index"})
    expect("differences after the first revision", autogenerate(job, "same"), set())
    job.database.query(FIRST_ROWS)

    job.environment["MODELS_VERSION"] = "2"
    expect("the second revision", autogenerate(job, "second"), SECOND_OPERATIONS)
    expect("differences after the second revision", autogenerate(job, "again"), set())
    expect("the migrated rows",
           job.database.query("""SELECT email, address, is_active, state, quantity, pg_typeof(quantity), total, tags, details
                                 FROM customers c JOIN orders o ON o.customer_id = c.id"""),
           ['ada@example.com|10.1.2.3|t|new|3|bigint|7.50|{gift}|{"wrap": true}'])

    job.run("alembic", "downgrade", "same")
    job.run("alembic", "upgrade", "head")
    job.run("alembic", "check")


PROGRAM = Program(
    name="Alembic", version=VERSION, registry="PyPI",
    scenario="autogenerate, upgrade and downgrade of two revisions; a further autogenerate finds no difference",
    install=from_pypi(f"alembic=={VERSION}", "SQLAlchemy==2.0.59", "psycopg[binary]==3.3.11"), run=run, is_quick=True)
