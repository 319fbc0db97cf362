#!/usr/bin/env python3
"""Fails if a package declares a dependency that its sources never name, or the workspace one that no package declares.

A dependency that is declared only to switch on a feature is listed in its package's manifest:

    [package.metadata]
    used-indirectly = ["name"]
"""

import json
import re
import subprocess
import sys
import tomllib
from pathlib import Path


def rust_code(folder: Path, packages: set[Path]) -> str:
    """The sources under a folder, without comment lines and without nested packages."""
    parts = []
    for path in folder.iterdir():
        if path.is_dir() and path not in packages:
            parts.append(rust_code(path, packages))
        elif path.suffix == ".rs":
            parts.append(re.sub(r"(?m)^\s*//.*", "", path.read_text()))
    return "\n".join(parts)


def main() -> int:
    command = ["cargo", "metadata", "--format-version", "1", "--no-deps", "--locked", "--offline"]
    workspace = json.loads(subprocess.check_output(command))
    packages = {Path(package["manifest_path"]).parent: package for package in workspace["packages"]}
    unused, declared = [], set()
    for folder, package in packages.items():
        code = rust_code(folder, set(packages))
        indirect = (package["metadata"] or {}).get("used-indirectly", [])
        for dependency in package["dependencies"]:
            name = dependency["rename"] or dependency["name"]
            declared.add(name)
            # A library is imported under its package's name, with hyphens replaced or dropped, and maybe without a prefix.
            spellings = "|".join({name.replace("-", "_"), name.replace("-", ""), name.removeprefix("rustls-")})
            if name not in indirect and not re.search(rf"(?<!\w::)\b({spellings})::|\buse ({spellings})\b", code):
                unused.append(f"{package['name']} does not use {name}")
    manifest = tomllib.loads(Path(workspace["workspace_root"], "Cargo.toml").read_text())
    unused += [f"no package uses {name}" for name in manifest["workspace"]["dependencies"] if name not in declared]
    for line in unused:
        print(line)
    return 1 if unused else 0


if __name__ == "__main__":
    sys.exit(main())
