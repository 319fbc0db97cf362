"""The parts of Django's own test suite that exercise the database."""

from harness import Job, Program
from registries import from_source_archive
from scoring import score

VERSION = "5.2.20"
APPS = ["aggregation", "aggregation_regress", "annotations", "backends", "bulk_create", "constraints", "db_functions",
        "expressions", "expressions_case", "expressions_window", "indexes", "inspectdb", "introspection", "lookup", "migrations",
        "model_fields", "postgres_tests", "queries", "schema", "select_for_update", "transactions"]


def suite(job: Job) -> None:
    """Runs each app alone, so that one whose tables cannot be created does not stop the others."""
    database = job.database
    job.copy_sample("django-tests", host=database.host, port=database.port, user=database.user, password=database.password,
                    dbname=database.dbname)
    for app in APPS:
        job.run("python", job.home / "source/tests/runtests.py", app, "--settings", "suite_settings", "--parallel", 1,
                "--noinput", env={"PYTHONPATH": str(job.work), "REPORT": f"{app}.xml"}, check=False, seconds_max=1800)


PROGRAM = Program(
    name="Django", version=VERSION, registry="PyPI", scenario=f"{len(APPS)} apps of its test suite, with psycopg",
    install=from_source_archive("django", VERSION, "psycopg[binary]==3.3.11", "unittest-xml-reporting==3.2.0"),
    run=lambda job: score(job, suite))
