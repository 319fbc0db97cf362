"""Child processes, each in a process group of its own so that none outlives its run."""

import os
import shlex
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path

from outcomes import Failed

COMMAND_SECONDS_MAX = 900
STOP_SECONDS_MAX = 10
TAIL_LINES = 30

Argument = str | int | Path


def run(*command: Argument, env: Mapping[str, str] | None = None, cwd: Path | None = None, stdin: str = "",
        seconds_max: float = COMMAND_SECONDS_MAX, check: bool = True, log: Path | None = None) -> str:
    """Runs a command and returns its standard output. All that it prints is appended to `log`."""
    words = [str(word) for word in command]
    process = subprocess.Popen(words, env=env, cwd=cwd, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                               text=True, errors="replace", start_new_session=True)
    try:
        output, errors = process.communicate(stdin, timeout=seconds_max)
        problem = f"exited with {process.returncode}" if check and process.returncode else None
    except subprocess.TimeoutExpired:
        signal_group(process.pid, signal.SIGKILL)
        output, errors = process.communicate()
        problem = f"took more than {seconds_max} s"
    finally:
        signal_group(process.pid, signal.SIGKILL)
    if log:
        with log.open("a") as file:
            file.write(f"$ {shlex.join(words)}\n{output}{errors}")
    if problem:
        title = shlex.join([Path(words[0]).name, *words[1:]])[:200]
        raise Failed("\n".join([f"{title} {problem}", *output.splitlines()[-TAIL_LINES:], *errors.splitlines()[-TAIL_LINES:]]))
    return output


@contextmanager
def background(*command: Argument, log: Path, env: Mapping[str, str] | None = None, cwd: Path | None = None,
               user: str | None = None, stop: signal.Signals = signal.SIGTERM) -> Iterator[subprocess.Popen[bytes]]:
    """Keeps a command running during a `with` block, and then sends it `stop`."""
    with log.open("ab") as file:
        process = subprocess.Popen([str(word) for word in command], env=env, cwd=cwd, user=user, stdin=subprocess.DEVNULL,
                                   stdout=file, stderr=file, start_new_session=True)
    try:
        yield process
    finally:
        process.send_signal(stop)
        with suppress(subprocess.TimeoutExpired):
            process.wait(STOP_SECONDS_MAX)
        signal_group(process.pid, signal.SIGKILL)
        process.wait()


def signal_group(leader: int, number: signal.Signals) -> None:
    with suppress(ProcessLookupError):
        os.killpg(leader, number)


def wait_until(what: str, condition: Callable[[], object], *watched: subprocess.Popen[bytes], seconds_max: float = 120) -> None:
    """Polls until `condition` holds. Fails at once if one of the `watched` processes ends."""
    deadline = time.monotonic() + seconds_max
    while not condition():
        if any(process.poll() is not None for process in watched):
            raise Failed(f"a process ended while waiting until {what}")
        if time.monotonic() > deadline:
            raise Failed(f"waited {seconds_max} s until {what}")
        time.sleep(0.2)


def free_port() -> int:
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def tail(log: Path) -> str:
    return "\n".join(log.read_text(errors="replace").splitlines()[-TAIL_LINES:])
