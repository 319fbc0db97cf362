"""PostGraphile, which derives a GraphQL API from the catalogs."""

from harness import Job, Program, expect, need
from registries import from_npm

VERSION = "4.14.1"


def run(job: Job) -> None:
    need("node")
    job.copy_sample("postgraphile")
    job.database.query((job.work / "schema.sql").read_text())
    job.run("node", "requests.js", job.database.url(), env={"NODE_PATH": str(job.home / "node_modules")}, seconds_max=300)
    posts = job.database.query("SELECT id, author_id, title, published FROM forum.post ORDER BY id")
    expect("the posts", posts, ["1|1|Open day|t", "3|1|Final|t"])


PROGRAM = Program(
    name="PostGraphile", version=VERSION, registry="npm",
    scenario="introspection, queries, mutations and functions, under row-level security",
    install=from_npm(f"postgraphile@{VERSION}"), run=run, is_quick=True)
