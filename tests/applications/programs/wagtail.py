"""Wagtail, a content management system on Django, whose search is PostgreSQL's full-text search."""

import json

from harness import Job, Program, expect
from installation import from_pypi

VERSION = "7.4.5"
FOUND = {
    "stemmed": ["Growing trees", "Winter work"],
    "both words": ["Winter work"],
    "phrase": ["Growing trees"],
    "prefix": ["Baking bread"],
    "draft": [],
    "site": ["Growing trees", "Winter work"],
    "admin": ["Baking bread"],
}


def run(job: Job) -> None:
    job.run("wagtail", "start", "garden", ".")
    job.copy_sample("wagtail")
    job.environment["DJANGO_SETTINGS_MODULE"] = "garden.settings.scenario"
    job.run("python", "manage.py", "makemigrations", "home")
    job.run("python", "manage.py", "migrate")
    job.run("python", "edit.py")
    expect("the published pages", job.database.query("SELECT slug FROM wagtailcore_page WHERE live AND depth = 3 ORDER BY path"),
           ["trees", "winter", "bread"])
    expect("the searches", json.loads(job.run("python", "find.py")), FOUND)
    job.run("python", "manage.py", "update_index")
    expect("the searches on a rebuilt index", json.loads(job.run("python", "find.py")), FOUND)


PROGRAM = Program(
    name="Wagtail", version=VERSION, registry="PyPI",
    scenario="migrations; pages written and published in the admin, served, and found by ranked full-text search",
    install=from_pypi(f"wagtail=={VERSION}", "Django~=5.2.0", "psycopg[binary]==3.3.11"), run=run)
