"""The client programs of a newer PostgreSQL, which choose their catalog queries by the server's version."""

import difflib

from harness import SAMPLES, Failed, Job, Program, expect
from registries import from_conda_forge

VERSION = "18.6"
# Commands whose output differs from server to server, each with a word that it must show.
LISTINGS = {
    r"\l+": "application", r"\du+": "librarian", r"\drg": "Role name", r"\drds": "", r"\dx": "pgcrypto",
    r"\dx+ pgcrypto": "digest", r"\dt+ library.*": "what can be lent", r"\di+ library.*": "book_words",
    r"\dm+ library.*": "demand", r"\dP+ library.*": "loan_book", r"\dA+": "btree", r"\dAc btree integer": "int4_ops",
    r"\dAf+ btree": "integer_ops", r"\dAo btree integer_ops": "Operator", r"\dAp btree integer_ops": "Function",
    r"\db+": "pg_default", r"\dC integer": "bigint", r"\dconfig work_mem": "work_mem", r"\dF": "english",
    r"\dF+ english": "english_stem", r"\dFd": "english_stem", r"\dFp": "default", r"\dFt": "snowball", r"\dL+": "plpgsql",
    r"\dOS": "POSIX", r"\do+ pg_catalog.+": "integer", r"\dfS lower": "text", r"\dTS integer": "integer", r"\dc": "Source",
    r"\d pg_class": "relname", r"\conninfo": "application",
}


def describe(job: Job) -> None:
    """describe.out is what PostgreSQL 15 answers."""
    expected = (SAMPLES / "psql-18/describe.out").read_text().splitlines()
    output = job.run("psql", "-XAq", "--echo-all", "-f", "describe.sql").splitlines()
    problems = list(difflib.unified_diff(expected, output, "PostgreSQL", "here", lineterm="", n=1))
    for command, word in LISTINGS.items():
        try:
            if word not in job.run("psql", "-X", "-c", command):
                problems.append(f"{command} does not show {word}")
        except Failed as failure:
            problems.append(str(failure))
    if problems:
        raise Failed("\n".join(["psql describes the database wrongly", *problems]))


def dump_and_restore(job: Job) -> None:
    """Restores the archive with pg_restore 18, which sets transaction_timeout: version 15 refuses that, and nothing else."""
    job.run("pg_dump", "--format", "directory", "--jobs", 2, "--file", "archive")
    copy = job.database.create_database("copy")
    job.run("pg_restore", "--dbname", copy.dbname, "archive", check=False)
    before, after = (job.run("pg_dump", "--restrict-key", "key", name).splitlines() for name in (job.database.dbname, "copy"))
    expect("what the restore changed", list(difflib.unified_diff(before, after, lineterm="", n=0)), [])
    found = copy.query("""INSERT INTO library.book (code, title, price) VALUES ('9780000000003', 'Runs', 5);
        SELECT id FROM library.book WHERE words @@ to_tsquery('english', 'run') ORDER BY id;
        SELECT count(*) FROM library.note; SELECT library.product(price) FROM library.book""")
    expect("the restored books, notes and prices", found, ["1", "3", "3", "800.000000"])
    expect("the role is dumped", "CREATE ROLE librarian;" in job.run("pg_dumpall", "--roles-only"), True)


def run(job: Job) -> None:
    job.copy_sample("psql-18")
    job.run("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", "schema.sql")
    dump_and_restore(job)
    describe(job)


PROGRAM = Program(
    name="psql and pg_dump", version=VERSION, registry="conda-forge",
    scenario=r"the `\d` commands, a parallel dump, pg_restore, pg_dumpall of roles",
    install=from_conda_forge(f"postgresql={VERSION}"), run=run)
