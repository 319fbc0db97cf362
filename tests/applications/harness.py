"""What a module in programs/ is written with.

A program goes through three steps, on a server of its own:

    install     once for each version, into a folder that is kept
    run         its migrations and a first real job, whose result it checks
    round trip  pg_dump of its database, restored into another one, and the two compared

A scenario uses a program as its manual says, and passes on PostgreSQL (--postgres). It never patches the program, avoids no
statement for Cambium's sake, and turns off whatever would contact another host.
"""

import shutil
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from string import Template
from subprocess import Popen

import processes
from database import Database
from outcomes import Failed, Missing, expect
from processes import Argument, free_port, wait_until

__all__ = ["Database", "Failed", "Job", "Missing", "Program", "expect", "free_port", "need", "wait_until"]

SAMPLES = Path(__file__).with_name("samples")


@dataclass(frozen=True)
class Job:
    """One run of a program."""

    database: Database
    # Where the program is installed. Its bin/ comes first in the PATH of commands.
    home: Path
    # An empty folder for this run: the working directory and the HOME of commands.
    work: Path
    # What every command gets. It starts with libpq's variables for `database`, and a scenario may add to it.
    environment: dict[str, str]

    def run(self, *command: Argument, env: Mapping[str, str] | None = None, cwd: Path | None = None, stdin: str = "",
            seconds_max: float = processes.COMMAND_SECONDS_MAX, check: bool = True) -> str:
        """Runs a command and returns its standard output. It must succeed, unless `check` is off."""
        return processes.run(*command, env={**self.environment, **(env or {})}, cwd=cwd or self.work, stdin=stdin,
                             seconds_max=seconds_max, check=check, log=self.work / "commands.log")

    @contextmanager
    def background(self, *command: Argument, env: Mapping[str, str] | None = None,
                   cwd: Path | None = None) -> Iterator[Popen[bytes]]:
        """Keeps a command, such as a web server or a worker, running during a `with` block."""
        log = self.work / f"background-{len(list(self.work.glob('background-*.log')))}.log"
        with processes.background(*command, env={**self.environment, **(env or {})}, cwd=cwd or self.work, log=log) as process:
            try:
                yield process
            except Failed as failure:
                raise Failed(f"{failure}\n-- the output of {command[0]} ends with\n{processes.tail(log)}") from failure

    def copy_sample(self, name: str, **values: object) -> None:
        """Copies samples/NAME into `work`. A file X.in becomes X, with each @@{key} replaced by its value."""
        for source in (SAMPLES / name).rglob("*"):
            if source.is_file():
                target = self.work / source.relative_to(SAMPLES / name)
                target.parent.mkdir(parents=True, exist_ok=True)
                if source.suffix == ".in":
                    target.with_suffix("").write_text(SampleTemplate(source.read_text()).substitute(values))
                else:
                    shutil.copy(source, target)


class SampleTemplate(Template):
    """A template that leaves alone the dollar signs of SQL, PHP and JavaScript."""

    delimiter = "@@"


@dataclass(frozen=True)
class Program:
    """An application and its scenario. On the command line it is called as its module, with hyphens for underscores."""

    name: str
    # A change of version installs the program again.
    version: str
    registry: str
    # What is run, as the log says it.
    scenario: str
    # Fills the empty folder that it is given. Raises Missing if a tool or the registry is not there.
    install: Callable[[Path], None]
    # Raises Failed if a result is wrong. It may return a remark for the table, such as a score.
    run: Callable[[Job], str | None]
    # In the subset of --quick: about 30 seconds at most on a debug build, once installed.
    is_quick: bool = False
    # Also run on three nodes.
    is_queue: bool = False


def need(*tools: str) -> None:
    """Skips the program unless all these commands are there."""
    for tool in tools:
        if not shutil.which(tool):
            raise Missing(tool)
