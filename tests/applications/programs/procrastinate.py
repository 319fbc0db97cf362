"""procrastinate, a task queue whose logic is in PL/pgSQL functions and triggers, and whose workers wake by LISTEN."""

from harness import Job, Program, expect, wait_until
from installation import from_pypi

VERSION = "3.10.0"
SQUARE_COUNT = 40
ORDERED_COUNT = 8
WORKER = ("procrastinate", "worker", "--concurrency", "2", "--fetch-job-polling-interval")
WORKER_COUNT = "SELECT count(*) FROM procrastinate_workers"
UNFINISHED = "SELECT count(*) FROM procrastinate_jobs WHERE status IN ('todo', 'doing')"


def run(job: Job) -> None:
    database = job.database
    job.copy_sample("procrastinate", square_count=SQUARE_COUNT, ordered_count=ORDERED_COUNT)
    job.environment.update(PROCRASTINATE_APP="tasks.app", PYTHONPATH=str(job.work))
    job.run("procrastinate", "schema", "--apply")
    job.run("procrastinate", "healthchecks")
    database.query("CREATE TABLE results (id serial PRIMARY KEY, task text NOT NULL, value int NOT NULL)")

    # This worker polls less often than the scenario waits, so only a notification can wake it.
    with job.background(*WORKER, "600", env=database.through_node(1).environment()) as sleeper:
        wait_until("the worker has registered", lambda: database.query(WORKER_COUNT) == ["1"], sleeper)
        job.run("procrastinate", "defer", "square", '{"number": 0}')
        wait_until("the notified worker is done", lambda: database.query(UNFINISHED) == ["0"], sleeper, seconds_max=60)

    with (job.background(*WORKER, "0.2", env=database.through_node(1).environment()) as first,
          job.background(*WORKER, "0.2", env=database.through_node(2).environment()) as second):
        wait_until("both workers have registered", lambda: database.query(WORKER_COUNT) == ["2"], first, second)
        expect("deferring", job.run("python", "tasks.py").splitlines(), ["refused a duplicate", "cancelled: True"])
        wait_until("the queue is empty", lambda: database.query(UNFINISHED) == ["0"], first, second, seconds_max=60)

    def results(task: str, order: str) -> list[int]:
        return [int(value) for value in database.query(f"SELECT value FROM results WHERE task = '{task}' ORDER BY {order}")]

    expect("each job ran once", results("square", "value"), [number * number for number in range(SQUARE_COUNT)])
    expect("jobs that share a lock ran in order", results("ordered", "id"), list(range(ORDERED_COUNT)))
    expect("statuses", database.query("SELECT status, count(*) FROM procrastinate_jobs GROUP BY 1 ORDER BY 1"),
           [f"succeeded|{SQUARE_COUNT + ORDERED_COUNT + 1}", "failed|1", "cancelled|1"])
    expect("the events that triggers wrote for a retried job",
           database.query("""SELECT e.type FROM procrastinate_events e JOIN procrastinate_jobs j ON j.id = e.job_id
                             WHERE j.task_name = 'flaky' AND e.type <> 'scheduled' ORDER BY e.id"""),
           ["deferred", "started", "deferred_for_retry", "started", "succeeded"])
    listed = job.run("procrastinate", "shell", "list_queues")
    expect("the shell lists the queue", f"default: {SQUARE_COUNT + ORDERED_COUNT + 3} jobs" in listed, True)
    expect("workers left", database.query(WORKER_COUNT), ["0"])


PROGRAM = Program(
    name="procrastinate", version=VERSION, registry="PyPI",
    scenario="schema, a worker woken by NOTIFY, two competing workers, locks, a retry, a failure, a cancellation",
    install=from_pypi(f"procrastinate=={VERSION}", "psycopg[binary]==3.3.11"), run=run, is_quick=True, is_queue=True)
