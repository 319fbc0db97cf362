"""dbt, which builds tables and views under a temporary name and swaps them in by renaming."""

import json

from harness import Job, Program, expect
from installation import from_pypi

VERSION = "1.10.23"
ADAPTER_VERSION = "1.10.0"
CHANGES = """
    INSERT INTO analytics.orders VALUES (5, 2, 7.00, '2024-03-05');
    UPDATE analytics.orders SET amount = 11.00, changed = '2024-03-06' WHERE id = 1;
    UPDATE analytics.customers SET city = 'Paris' WHERE id = 1;"""


def run(job: Job) -> None:
    query = job.database.query
    job.copy_sample("dbt")
    job.run("dbt", "seed")
    job.run("dbt", "run")
    job.run("dbt", "snapshot")
    expect("the first revenue", query("SELECT * FROM analytics.revenue ORDER BY 1"), ["Ada|2|30.50", "Grace|2|9.75"])

    query(CHANGES)
    job.run("dbt", "run")
    job.run("dbt", "snapshot")
    expect("the second revenue", query("SELECT * FROM analytics.revenue ORDER BY 1"), ["Ada|2|31.50", "Grace|3|16.75"])
    for model in ("merged_orders", "replaced_orders"):
        expect(model, query(f"SELECT count(*), sum(amount) FROM analytics.{model}"), ["5|48.25"])
    expect("the materialized view", query("SELECT * FROM analytics.monthly ORDER BY 1"), ["2|25.50", "3|22.75"])
    expect("the snapshot", query("SELECT name, city, dbt_valid_to IS NULL FROM analytics.customer_history ORDER BY 1, 3"),
           ["Ada|London|f", "Ada|Paris|t", "Grace|New York|t"])

    job.run("dbt", "test", "--store-failures")
    results = json.loads((job.work / "target/run_results.json").read_text())["results"]
    expect("the tests", [result["status"] for result in results], ["pass"] * 5)

    job.run("dbt", "docs", "generate")
    nodes = json.loads((job.work / "target/catalog.json").read_text())["nodes"]
    expect("kinds in the catalog", [nodes[f"model.shop.{name}"]["metadata"]["type"] for name in ("revenue", "sales", "monthly")],
           ["BASE TABLE", "VIEW", "MATERIALIZED VIEW"])
    expect("columns in the catalog",
           [(name, column["type"], column["comment"]) for name, column in nodes["model.shop.revenue"]["columns"].items()],
           [("name", "text", "Who bought"), ("order_count", "bigint", None), ("total", "numeric(12,2)", None)])


PROGRAM = Program(
    name="dbt-postgres", version=f"{ADAPTER_VERSION} on dbt-core {VERSION}", registry="PyPI",
    scenario="seed; view, table, incremental and materialized view models, twice; snapshot, tests, docs",
    install=from_pypi(f"dbt-core=={VERSION}", f"dbt-postgres=={ADAPTER_VERSION}"), run=run)
