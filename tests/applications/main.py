"""Runs real PostgreSQL applications, each on a new server, then dumps and restores its database."""

import argparse
import importlib
import os
import shutil
import signal
import subprocess
import sys
import tempfile
import time
import traceback
from pathlib import Path

import round_trip
import servers
import table
from database import POSTGRES_BIN
from harness import Failed, Job, Missing, Program
from installation import installed

HERE = Path(__file__).resolve().parent
SKIP = HERE.parents[1] / "scripts/skip"
# A program's module is imported only if it is wanted.
MODULES = {path.stem.replace("_", "-"): f"programs.{path.stem}" for path in sorted(HERE.glob("programs/[!_]*.py"))}


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="scripts/applications", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="PROGRAM", help=f"by default all: {', '.join(MODULES)}")
    parser.add_argument("--quick", action="store_true", help="only the programs that take under a minute")
    parser.add_argument("--nodes", type=int, choices=[1, 3],
                        help="by default one, and three too for the queues; 3 without names runs only the queues")
    parser.add_argument("--postgres", action="store_true", help="on PostgreSQL 15, which shows that a scenario is right")
    parser.add_argument("--write", action="store_true", help="put the results into docs/compatibility.md")
    parser.add_argument("--keep", action="store_true", help="keep the logs and data of programs that pass too")
    options = parser.parse_args()
    if unknown := set(options.names) - set(MODULES):
        parser.error(f"there is no program {', '.join(sorted(unknown))}")
    if options.postgres and options.nodes == 3:
        parser.error("PostgreSQL has one node")
    if options.write and (options.postgres or options.nodes):
        parser.error("--write goes with neither --postgres nor --nodes")
    if not options.postgres and not shutil.which(os.environ["CAMBIUM_BINARY"]):
        parser.error(f"there is no server at {os.environ['CAMBIUM_BINARY']}")
    return options


def load(name: str) -> Program:
    program: Program = importlib.import_module(MODULES[name]).PROGRAM
    return program


def node_counts(program: Program, options: argparse.Namespace) -> list[int]:
    if options.quick and not program.is_quick:
        return []
    if options.postgres or options.nodes == 1:
        return [1]
    if options.nodes == 3:
        return [3] if program.is_queue or options.names else []
    return [1, 3] if program.is_queue else [1]


def run_scenario(program: Program, home: Path, folder: Path, node_count: int, options: argparse.Namespace) -> str | None:
    work = folder / "work"
    work.mkdir()
    with servers.postgres(folder) if options.postgres else servers.cambium(folder, node_count) as server:
        database = server.create_database("application")
        # Nothing else is inherited, so that the user's own configuration cannot send a program to another server.
        environment = {"PATH": f"{home / 'bin'}:{os.environ['PATH']}", "HOME": str(work), "LANG": "C.UTF-8", "TZ": "UTC",
                       "DO_NOT_TRACK": "1", **database.environment()}
        remark = program.run(Job(database, home, work, environment))
        round_trip.check(database, work)
    return remark


def attempt(name: str, node_count: int, result: table.Result, options: argparse.Namespace) -> None:
    """Runs a program once, and notes the outcome in `result`."""
    title = name + (" on three nodes" if node_count == 3 else "")
    print(f"-- {title}: {result.program.scenario}", flush=True)
    if not (POSTGRES_BIN / "pg_dump").exists():
        raise Missing(f"psql and pg_dump of PostgreSQL 15 in {POSTGRES_BIN}")
    folder = Path(tempfile.mkdtemp(prefix=f"cambium-{name}-"))
    keep = options.keep
    try:
        home = installed(name, result.program.version, result.program.install)
        started = time.monotonic()
        result.remark = run_scenario(result.program, home, folder, node_count, options)
        result.passed[node_count] = True
        print(f"{title} passed in {time.monotonic() - started:.0f} s" + (f": {result.remark}" if result.remark else ""))
    except Missing:
        raise
    except Exception as error:  # noqa: BLE001 - An answer that a scenario cannot read must not stop the other programs.
        result.passed[node_count] = False
        keep = True
        print(f"{error if isinstance(error, Failed) else traceback.format_exc()}\n!! {title} failed")
    finally:
        if keep:
            print(f"logs and data are in {folder}", flush=True)
        else:
            shutil.rmtree(folder)


def main() -> int:
    options = parse_options()
    # Unwinds as Ctrl-C does, which stops the servers.
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    results, failures = [], []
    for name in options.names or MODULES:
        result = table.Result(load(name))
        results.append(result)
        try:
            for node_count in node_counts(result.program, options):
                attempt(name, node_count, result, options)
        except Missing as missing:
            if subprocess.run([SKIP, name, str(missing)], check=False).returncode:
                failures.append(name)
        if not all(result.passed.values()):
            failures.append(name)
    if options.write:
        table.write(results, {load(name).name for name in MODULES})
    if failures:
        print(f"!! failed: {', '.join(failures)}")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
