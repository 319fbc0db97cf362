#!/usr/bin/env python3
"""Builds the workspace, runs all test binaries, suites and lints side by side, and prints the sum of their results.

Jobs run in two queues. Those with clusters mostly wait, for elections and timeouts, and need a processor at once when they wake.
All others compute, and run at a lower priority in the time that the first leave.
"""

import contextlib
import json
import os
import re
import signal
import subprocess
import sys
import tempfile
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

# The only limit on time: a job that runs this long hangs. Clippy with nothing compiled takes a quarter of it.
HANG_SECONDS = 3600
# More would be bound by memory and by the disk.
CORES = min(len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 2, 8)
# Always the whole workspace: a single package would have its dependencies built again, with other features.
WORKSPACE = ["--workspace", "--locked", "--offline"]
SUITES = ["own", "cluster", "sqlite", "json", "jsonpath", "rfc9535", "datafusion", "risingwave", "isolation", "regress"]
# Jobs with clusters, in the order in which they start.
CLUSTERS = ["tests/soak", "tests/cluster", "txn", "consensus", "frontend/sessions", "suite isolation", "suite cluster", "console"]
# Long jobs start first, so that the last ones to end are short.
LONGEST = ["clippy", "suite regress", "suite sqlite", "txn/verification", "simulation/simulation", "tests/durability", "doc"]


@dataclass
class Job:
    """A command, and afterwards its result. Anything but a test binary counts as one test."""

    name: str
    command: list[str]
    folder: Path = Path()
    passed: int = 0
    failed: int = 0
    ignored: int = 0
    skipped: list[str] = field(default_factory=list)

    def count(self, output: str, is_success: bool) -> None:
        sums = re.findall(r"^test result: \w+\. (\d+) passed; (\d+) failed; (\d+) ignored", output, re.MULTILINE)
        self.passed, self.failed, self.ignored = map(int, sums[-1]) if sums else (int(is_success), 0, 0)
        # The harness takes a test that lacks a prerequisite for one that passed. A test may lack several.
        lacking = dict(re.findall(r"^SKIPPED (\S+): (.*)", output, re.MULTILINE))
        self.skipped = [f"{self.name}: {test} {why}" for test, why in lacking.items()]
        self.passed = max(self.passed - len(self.skipped), 0)
        self.failed = max(self.failed, int(not is_success))


class Runner:
    """Runs jobs, each in a process group of its own, so that no server outlives its test."""

    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.groups: set[int] = set()
        self.is_stopped = False

    def run(self, job: Job) -> None:
        started = time.monotonic()
        command = job.command if job.name in CLUSTERS else ["nice", "-n", "10", *job.command]
        with tempfile.TemporaryFile() as log:
            with self.lock:
                if self.is_stopped:
                    return
                process = subprocess.Popen(
                    command, cwd=job.folder, stdin=subprocess.DEVNULL, stdout=log, stderr=log, process_group=0
                )
                self.groups.add(process.pid)
            guard = threading.Timer(HANG_SECONDS, kill_group, [process.pid])
            guard.start()
            _, status, usage = os.wait4(process.pid, 0)
            guard.cancel()
            process.returncode = os.waitstatus_to_exitcode(status)
            kill_group(process.pid)
            log.seek(0)
            output = log.read().decode(errors="replace")
        job.count(output, process.returncode == 0)
        seconds, cpu_seconds = time.monotonic() - started, usage.ru_utime + usage.ru_stime
        with self.lock:
            self.groups.remove(process.pid)
            verdict = "FAILED" if job.failed else "ok"
            print(f"{verdict:6} {job.name:32} {job.passed:4} passed {seconds:5.0f} s {cpu_seconds:5.0f} s of CPU")
            if job.failed:
                print(output, "It hangs, and was killed." if seconds >= HANG_SECONDS else f"Exit status {process.returncode}.")
            elif job.name.startswith("suite"):
                for score in re.findall(r"^(?:TOTAL|isolation:|\d+ passed|.* can be raised).*", output, re.MULTILINE):
                    print(f"{'':8} {score}")

    def stop(self) -> None:
        with self.lock:
            self.is_stopped = True
            for group in self.groups:
                kill_group(group)

    def run_all(self, jobs: list[Job]) -> None:
        order = CLUSTERS + LONGEST
        jobs = sorted(jobs, key=lambda job: order.index(job.name) if job.name in order else len(order))
        with ThreadPoolExecutor(max(CORES // 2, 2)) as waiting, ThreadPoolExecutor(CORES) as computing:
            try:
                for run in [(waiting if job.name in CLUSTERS else computing).submit(self.run, job) for job in jobs]:
                    run.result()
            finally:
                self.stop()


def kill_group(group: int) -> None:
    with contextlib.suppress(ProcessLookupError):
        os.killpg(group, signal.SIGKILL)


def build() -> list[Job] | None:
    """Compiles everything, and returns a job for each test binary."""
    command = ["cargo", "build", *WORKSPACE, "--all-targets", "--quiet", "--message-format", "json-render-diagnostics"]
    built = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    if built.returncode != 0:
        return None
    jobs = []
    for message in map(json.loads, built.stdout.splitlines()):
        if message.get("executable") and message["profile"]["test"]:
            folder, target = Path(message["manifest_path"]).parent, message["target"]
            name = target["name"] if "lib" in target["kind"] else f"{folder.name}/{target['name']}"
            jobs.append(Job(name, [message["executable"], "--test-threads", "2"], folder))
    return jobs


def checks() -> list[Job]:
    """The jobs that are not test binaries."""
    scripts = [str(path) for path in sorted(Path("scripts").iterdir()) if is_shell(path)]
    shellcheck = 'command -v shellcheck >/dev/null || exec scripts/skip shellcheck shellcheck; exec shellcheck -x "$@"'
    return [
        Job("format", ["cargo", "fmt", "--all", "--check"]),
        Job("clippy", ["cargo", "clippy", *WORKSPACE, "--all-targets", "--quiet", "--", "-D", "warnings"]),
        Job("doc", ["env", "RUSTDOCFLAGS=-D warnings", "cargo", "doc", *WORKSPACE, "--no-deps", "--quiet"]),
        Job("python", ["scripts/lint-python"]),
        Job("console", ["scripts/console", "test"]),
        Job("console lint", ["scripts/console", "lint"]),
        Job("console types", ["scripts/console", "types"]),
        Job("links", ["scripts/check-docs"]),
        Job("unused dependencies", [sys.executable, "scripts/unused_dependencies.py"]),
        Job("shellcheck", ["sh", "-c", shellcheck, "sh", *scripts]),
        # The part of `make bench` that counts instead of timing, and so needs no optimised build.
        Job("costs", [f"{os.environ['CARGO_TARGET_DIR']}/debug/cambium-bench", "--only", "costs"]),
        *(Job(f"suite {suite}", ["scripts/suites", suite]) for suite in SUITES),
    ]


def is_shell(path: Path) -> bool:
    return path.is_file() and re.match(rb"#!.*sh\n|# shellcheck shell=", path.read_bytes()) is not None


def main() -> int:
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    started = time.monotonic()
    binaries = build()
    if binaries is None:
        print("0 passed, 1 failed, 0 skipped")
        return 1
    print(f"built in {time.monotonic() - started:.0f} s")
    jobs = binaries + checks()
    if unknown := set(sys.argv[1:]) - {job.name for job in jobs}:
        print(f"there is no job {', '.join(unknown)}; there are: {', '.join(job.name for job in jobs)}")
        return 2
    jobs = [job for job in jobs if job.name in sys.argv[1:] or not sys.argv[1:]]
    Runner().run_all(jobs)
    lacking = [line for job in jobs for line in job.skipped]
    for line in lacking:
        print("skipped", line)
    failed, ignored = sum(job.failed for job in jobs), sum(job.ignored for job in jobs)
    if failed:
        print("failed:", ", ".join(job.name for job in jobs if job.failed))
    print(f"{time.monotonic() - started:.0f} s in all")
    print(f"skipped: {len(lacking)} that lack a prerequisite, {ignored} that are run by make soak, make bench or by hand")
    print(f"{sum(job.passed for job in jobs)} passed, {failed} failed, {len(lacking) + ignored} skipped")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main())
