"""Installed programs, kept between runs."""

import fcntl
import os
import shutil
import sys
from collections.abc import Callable
from pathlib import Path

import processes
from outcomes import Failed, Missing

CACHE = Path(os.environ.get("CAMBIUM_APPLICATIONS", Path.home() / ".cache/cambium/applications"))
UV_VERSION = "0.9.5"


def installed(name: str, version: str, install: Callable[[Path], None]) -> Path:
    """Returns the folder of a program, after installing it unless this version is there in full."""
    home = CACHE / name
    stamp = home / ".installed"
    CACHE.mkdir(parents=True, exist_ok=True)
    with (CACHE / f"{name}.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not stamp.exists() or stamp.read_text() != version:
            print(f"installing: {name} {version}", flush=True)
            shutil.rmtree(home, ignore_errors=True)
            home.mkdir()
            install(home)
            stamp.write_text(version)
    return home


def fetch(registry: str, *command: processes.Argument, cwd: Path | None = None) -> str:
    """Runs a package manager. If it fails, the program is skipped for want of its packages."""
    try:
        return processes.run(*command, cwd=cwd)
    except FileNotFoundError as error:
        raise Missing(str(command[0])) from error
    except Failed as failure:
        print(failure, flush=True)
        raise Missing(f"its packages from {registry}") from failure


def from_pypi(*requirements: str) -> Callable[[Path], None]:
    """An `install` that makes the folder a virtual environment with these packages."""

    def install(home: Path) -> None:
        uv = installed("uv", UV_VERSION, install_uv) / "bin/uv"
        fetch("PyPI", uv, "venv", "--quiet", "--no-python-downloads", "--python", sys.executable, home)
        fetch("PyPI", uv, "pip", "install", "--quiet", "--python", home / "bin/python", *requirements)

    return install


def install_uv(home: Path) -> None:
    """The large programs have hundreds of dependencies, which uv installs in seconds and pip in minutes."""
    fetch("PyPI", sys.executable, "-m", "venv", home)
    fetch("PyPI", home / "bin/pip", "install", "--quiet", f"uv=={UV_VERSION}")
