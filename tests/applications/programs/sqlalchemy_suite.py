"""The tests that SQLAlchemy offers to the authors of dialects, on its own dialect for PostgreSQL."""

from harness import Job, Program
from registries import from_source_archive
from scoring import score

VERSION = "2.0.59"


def suite(job: Job) -> None:
    job.database.query(f"""CREATE SCHEMA test_schema; CREATE SCHEMA test_schema_2;
        ALTER DATABASE {job.database.dbname} SET default_text_search_config = 'pg_catalog.english'""")
    job.run("pytest", "test/dialect/test_suite.py", "--dburi", job.database.url("postgresql+psycopg"), "--maxfail", 0,
            "-p", "no:cacheprovider", "--junitxml", job.work / "reports/suite.xml",
            cwd=job.home / "source", check=False, seconds_max=3600)


PROGRAM = Program(
    name="SQLAlchemy", version=VERSION, registry="PyPI", scenario="its dialect suite, with psycopg",
    install=from_source_archive("sqlalchemy", VERSION, "psycopg[binary]==3.3.11", "pytest==8.4.2", "greenlet"),
    run=lambda job: score(job, suite))
