"""pg-boss, a job queue on partitioned tables and SKIP LOCKED."""

from harness import Job, Program, expect, need
from registries import from_npm

VERSION = "10.4.2"


def run(job: Job) -> None:
    need("node")
    job.copy_sample("pg-boss")
    urls = [job.database.through_node(index).url() for index in range(3)]
    job.run("node", "queues.js", *urls, env={"NODE_PATH": str(job.home / "node_modules")}, seconds_max=300)
    done = job.database.query("SELECT state, count(*) FROM pgboss.job WHERE name = 'squares' GROUP BY state")
    expect("the jobs", done, ["completed|120"])


PROGRAM = Program(
    name="pg-boss", version=VERSION, registry="npm",
    scenario="three competing workers, retries, dead letters, priorities, schedules, maintenance",
    install=from_npm(f"pg-boss@{VERSION}"), run=run, is_quick=True, is_queue=True)
