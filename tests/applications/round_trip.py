"""Dumps a database, restores it into a new one on the same server, and compares the two."""

import difflib
import re
from pathlib import Path

from database import Database
from outcomes import Failed

DIFFERENCE_LINES_MAX = 40


def check(original: Database, work: Path) -> None:
    dump = work / "dump.sql"
    original.client("pg_dump", "--file", dump)
    restored = original.create_database(f"{original.dbname}_restored")
    restored.client("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", dump)
    second_dump = work / "dump-restored.sql"
    restored.client("pg_dump", "--file", second_dump)
    difference = list(difflib.unified_diff(comparable(dump), comparable(second_dump), "original", "restored", lineterm="", n=2))
    if difference:
        raise Failed("\n".join(["the restored database differs", *(line[:300] for line in difference[:DIFFERENCE_LINES_MAX])]))


def comparable(dump: Path) -> list[str]:
    """The definitions, sequence values and rows of a dump, with the rows of each table sorted."""
    lines: list[str] = []
    rows: list[str] | None = None
    for line in dump.read_text().split("\n"):
        if rows is None:
            # The key of \restrict is random.
            if not re.match(r"\\(un)?restrict ", line):
                lines.append(line)
            if re.fullmatch(r"COPY .* FROM stdin;", line):
                rows = []
        elif line == "\\.":
            lines += sorted(rows)
            rows = None
        else:
            rows.append(line)
    return lines
