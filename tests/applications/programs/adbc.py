"""Arrow's ADBC driver, which reads and writes by binary COPY and learns its types from pg_type."""

from harness import Job, Program, expect
from installation import from_pypi

VERSION = "1.13.0"


def run(job: Job) -> None:
    job.copy_sample("adbc", url=job.database.url())
    job.run("python", "exchange.py")
    expect("the ingested rows", job.database.query("SELECT count(*), sum(id), count(label) FROM readings"), ["2000|1999000|1800"])


PROGRAM = Program(
    name="ADBC", version=VERSION, registry="PyPI",
    scenario="ingest and read back Arrow tables of 16 types, bound parameters, `get_objects`, statistics",
    install=from_pypi(f"adbc-driver-postgresql=={VERSION}", f"adbc-driver-manager=={VERSION}", "pyarrow==27.0.0"),
    run=run, is_quick=True)
