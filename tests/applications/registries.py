"""Installs programs from npm, conda-forge, Debian and PyPI's source archives."""

import os
import tarfile
from collections.abc import Callable
from pathlib import Path

import processes
from harness import need
from installation import fetch, from_pypi


def from_npm(*packages: str) -> Callable[[Path], None]:
    """An `install` that fills node_modules in the folder."""

    def install(home: Path) -> None:
        fetch("npm", "npm", "install", "--prefix", home, "--ignore-scripts", "--no-audit", "--no-fund", "--no-update-notifier",
              *packages)

    return install


def from_conda_forge(*packages: str) -> Callable[[Path], None]:
    """An `install` that makes the folder a conda environment."""

    def install(home: Path) -> None:
        # micromamba refuses a folder that it has not made.
        home.rmdir()
        fetch("conda-forge", "micromamba", "create", "--yes", "--quiet", "--prefix", home, "--override-channels",
              "--channel", "conda-forge", *packages)

    return install


def unpack_from_debian(home: Path, *packages: str) -> None:
    """Unpacks packages into the folder. Installing them would bring a web server and set up a database."""
    fetch("Debian", "apt-get", "download", *packages, cwd=home)
    for archive in home.glob("*.deb"):
        processes.run("dpkg-deb", "--extract", archive, home)


def add_to_system(*packages: str) -> None:
    """Installs those of Debian's interpreters and libraries that are missing. None may be a service."""
    need("apt-get")
    states = processes.run("dpkg-query", "--show", "--showformat", "${Package} ${db:Status-Status}\n", *packages, check=False)
    if missing := [package for package in packages if f"{package} installed" not in states.splitlines()]:
        sudo = ["sudo", "--non-interactive"] if os.geteuid() else []
        fetch("Debian", *sudo, "env", "DEBIAN_FRONTEND=noninteractive", "apt-get", "install", "--yes", "--no-install-recommends",
              *missing)


def from_source_archive(project: str, version: str, *requirements: str) -> Callable[[Path], None]:
    """An `install` like `from_pypi`, which also unpacks the project's source, with its tests, as source/."""

    def install(home: Path) -> None:
        from_pypi("pip", f"{project}=={version}", *requirements)(home)
        fetch("PyPI", home / "bin/pip", "download", "--quiet", "--disable-pip-version-check", "--no-deps", "--no-binary", project,
              "--dest", home, f"{project}=={version}")
        with tarfile.open(home / f"{project}-{version}.tar.gz") as archive:
            archive.extractall(home)
        (home / f"{project}-{version}").rename(home / "source")

    return install
