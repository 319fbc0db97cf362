"""Scores a program's own test suite: the share of the tests that pass on PostgreSQL 15 which pass here too."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import servers
from harness import Failed, Job

PERCENT_MIN = 99
LISTED_MAX = 30

# Runs the tests, and leaves JUnit reports in reports/ of the job's working directory.
Suite = Callable[[Job], None]


def score(job: Job, suite: Suite) -> str:
    """Runs the suite. What passes on PostgreSQL is found once, and kept with the installed program."""
    baseline = job.home / "passed-on-postgres.txt"
    is_postgres = job.database.query("SELECT to_regnamespace('cambium') IS NULL") == ["t"]
    passed = passing(job, suite)
    if is_postgres or not baseline.exists():
        reference = passed if is_postgres else passing_on_postgres(job, suite)
        if not reference:
            raise Failed("no test passes on PostgreSQL")
        baseline.write_text("\n".join(sorted(reference)))
    expected = baseline.read_text().split("\n")
    lost = [test for test in expected if test not in passed]
    (job.work / "lost.txt").write_text("\n".join(lost))
    count = len(expected) - len(lost)
    remark = f"{count} of the {len(expected)} tests that pass on PostgreSQL"
    if count * 100 < len(expected) * PERCENT_MIN:
        raise Failed("\n".join([f"only {remark}; lost.txt lists the others", *lost[:LISTED_MAX]]))
    return remark


def passing_on_postgres(job: Job, suite: Suite) -> set[str]:
    # Beside the working directory, which PostgreSQL's own user may be unable to enter.
    folder = job.work.parent
    work = folder / "work-postgres"
    work.mkdir()
    with servers.postgres(folder) as server:
        database = server.create_database(job.database.dbname)
        environment = {**job.environment, **database.environment(), "HOME": str(work)}
        return passing(replace(job, database=database, work=work, environment=environment), suite)


def passing(job: Job, suite: Suite) -> set[str]:
    suite(job)
    return {test for report in job.work.glob("reports/*.xml") for test in passed_in(report)}


def passed_in(report: Path) -> set[str]:
    """A test can have several entries, for its subtests and its teardown, and passes only if all do."""
    passed: set[str] = set()
    others: set[str] = set()
    for case in ElementTree.parse(report).iter("testcase"):
        is_clean = not any(child.tag in ("failure", "error", "skipped") for child in case)
        (passed if is_clean else others).add(f"{case.get('classname')}.{case.get('name')}")
    return passed - others
