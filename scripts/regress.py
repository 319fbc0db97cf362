#!/usr/bin/env python3
"""Runs PostgreSQL's regression scripts with the corpora's runner, and holds each to its floor in scripts/regress.floors.

The runner loads all of PostgreSQL's set-up scripts before every script, which takes far longer than most scripts do. Unless
--untrimmed is given, set-up statements about tables that a script never names are left out, and so are psql's describe commands,
which are not scored.
"""

import argparse
import gzip
import importlib
import json
import re
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

FLOORS = Path(__file__).with_name("regress.floors")
# Statements that return rows, statements that must fail, and statements that print nothing.
KINDS = "qen"
# Guards against a statement that hangs.
STATEMENT_SECONDS_MAX = 600

Results = dict[str, Any]


@dataclass
class Floor:
    """One line of the floors file."""

    counts: list[int]
    unstable_lines: set[int]


def read_floors() -> dict[str, Floor]:
    floors = {}
    for line in FLOORS.read_text().splitlines():
        if fields := line.split("#")[0].split():
            numbers = [int(number) for number in fields[1:]]
            floors[fields[0]] = Floor(numbers[: len(KINDS)], set(numbers[len(KINDS) :]))
    return floors


def code(text: str) -> str:
    return re.sub(r"--.*", "", text).lower().strip()


def words(text: str) -> set[str]:
    return set(re.findall(r"\w+", code(text)))


def unneeded_tables(script: str, setup: str) -> set[str]:
    """The set-up's tables that the script does not reach by name, by inheritance or as the source of a copy."""
    definitions = re.findall(r"create\s+(?:\w+\s+)?table\s+(\w+)([^;]*)", code(setup))
    tables = {table for table, _ in definitions}
    needed = tables & words(script)
    while True:
        reached = set(needed)
        for table, definition in definitions:
            if table in needed:
                reached |= tables & words(definition)
            elif needed & words(definition.partition("inherits")[2]):
                reached.add(table)
        if reached == needed:
            return tables - needed
        needed = reached


def trim(runner: Any) -> None:
    """Makes the runner leave out describe commands, and the set-up's queries and statements about unneeded tables."""
    cut, run_file = runner.cut, runner.run_file

    def run_trimmed(options: Any, name: str, excluded: set[int]) -> Any:
        def source(script: str) -> str:
            return Path(options.root, "sql", f"{script}.sql").read_text(errors="replace")

        setup = "\n".join(source(script) for script in ["test_setup", *options.deps.get(name, [])])
        unneeded = unneeded_tables(source(name), setup)

        def is_needed(unit: Any) -> bool:
            is_query = code(unit.text).startswith(("select", "explain"))
            return not is_query and not words(unit.text) & unneeded

        def cut_trimmed(path: str, expected: list[str]) -> list[Any]:
            units: list[Any] = cut(path, expected)
            for unit in units:
                if re.fullmatch(r"\\d.*", code(unit.text)):
                    unit.send = []
            return units if Path(path).stem == name else list(filter(is_needed, units))

        runner.cut = cut_trimmed
        return run_file(options, name, excluded)

    runner.run_file = run_trimmed


def run(options: argparse.Namespace, scripts: list[str], floors: dict[str, Floor]) -> Results:
    sys.path.insert(0, str(options.corpora / "runners"))
    runner = importlib.import_module("regress_runner")
    if not options.untrimmed:
        trim(runner)
    # The runner does not count the lines that failed in its baseline, which is PostgreSQL's own run.
    baseline = json.loads(gzip.decompress((options.corpora / "baseline/regress_pg15.json.gz").read_bytes()))
    for name, floor in floors.items():
        baseline["files"].setdefault(name, {}).setdefault("fail_lines", []).extend(floor.unstable_lines)
    with tempfile.TemporaryDirectory() as work:
        Path(work, "baseline.json").write_text(json.dumps(baseline))
        sys.argv = ["regress_runner", "--port", options.port, "--user", "cambium", "--db", "cambium", "--client-copy"]
        sys.argv += ["--baseline", f"{work}/baseline.json", "--builddir", f"{work}/build", "--json", options.json]
        sys.argv += ["--timeout", str(STATEMENT_SECONDS_MAX), "--max-fail", "10000", *scripts]
        runner.main()
    results: Results = json.loads(Path(options.json).read_text())["files"]
    return results


def meets_floors(results: Results, floors: dict[str, Floor]) -> bool:
    are_met = True
    for name, result in results.items():
        counts = [result.get("by_kind", {}).get(kind, [0])[0] for kind in KINDS]
        floor = floors[name].counts
        if any(count < least for count, least in zip(counts, floor, strict=True)):
            print(f"!! {name}: {counts} statements match (q, e, n), the floor is {floor}")
            are_met = False
        elif counts != floor:
            print(f"{name}: the floor of {floor} can be raised to {counts}")
    return are_met


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("scripts", nargs="*", help="by default all")
    parser.add_argument("--untrimmed", action="store_true")
    parser.add_argument("--corpora", type=Path, required=True)
    parser.add_argument("--port", required=True)
    parser.add_argument("--json", required=True, help="where the result of every statement is written")
    options = parser.parse_args()
    floors = read_floors()
    present = {path.stem for path in (options.corpora / "pg_regress/sql").glob("*.sql")}
    if without := (present | set(options.scripts)) - floors.keys():
        print(f"!! no floor in {FLOORS.name}: {', '.join(sorted(without))}")
        return 1
    scripts = options.scripts or list(floors)
    return 0 if meets_floors(run(options, scripts, floors), floors) else 1


if __name__ == "__main__":
    sys.exit(main())
