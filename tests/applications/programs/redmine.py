"""Redmine, a project tracker on Ruby on Rails."""

import json
import secrets
import shutil
from pathlib import Path

import processes
from harness import Job, Program, expect
from registries import add_to_system, unpack_from_debian

VERSION = "5.0.4"


def install(home: Path) -> None:
    unpack_from_debian(home, f"redmine={VERSION}-*")
    dependencies = processes.run("dpkg-deb", "--field", next(home.glob("*.deb")), "Depends").split(",")
    names = [dependency.split()[0] for dependency in dependencies]
    add_to_system("ruby", "ruby-pg", *(name for name in names if name.startswith("ruby-")))


def configure(job: Job) -> Path:
    """Makes a copy, since Redmine writes into its own folder, and leaves out the package's links to /etc and /var."""
    root = job.work / "redmine"
    shutil.copytree(job.home / "usr/share/redmine", root, symlinks=True,
                    ignore=shutil.ignore_patterns("Gemfile.lock", "instances", "database.yml"))
    (root / "Gemfile.local").write_text("gem 'pg'\n")
    config = root / "instances/default/config"
    config.mkdir(parents=True)
    (config / "database.yml").write_text(json.dumps({"production": {"adapter": "postgresql", "url": job.database.url()}}))
    (config / "secret_key.txt").write_text(secrets.token_hex(32))
    return root


def run(job: Job) -> None:
    root = configure(job)
    job.copy_sample("redmine")
    job.environment.update(RAILS_ENV="production", REDMINE_LANG="en")
    job.run("ruby", "bin/rake", "db:migrate", cwd=root)
    loaded = job.run("ruby", "bin/rake", "redmine:load_default_data", cwd=root)
    expect("loading the default data", loaded.strip(), "Default configuration data loaded.")
    answers = json.loads(job.run("ruby", "bin/rails", "runner", job.work / "issues.rb", cwd=root))
    expect("the issues", answers, {"progress": [50, 4.0, 1.5], "subjects": ["Find ladders", "Harvest apples"], "found": [2]})


PROGRAM = Program(
    name="Redmine", version=VERSION, registry="Debian",
    scenario="migrations, default data, a project with issues and spent time, reports, search", install=install, run=run)
