"""Apache Superset, which keeps its own tables in the database and also charts data from it."""

import json
import secrets
from typing import Any

from browser import Browser
from harness import Job, Program, expect, free_port, wait_until
from installation import from_pypi

VERSION = "6.1.0"
SALES = """
    CREATE SCHEMA shop;
    CREATE TABLE shop.sales (id int PRIMARY KEY, sold timestamp NOT NULL, region text, amount numeric(10, 2));
    CREATE INDEX ON shop.sales (sold);
    INSERT INTO shop.sales SELECT n, timestamp '2024-01-01' + n * interval '1 day', (ARRAY['north', 'south'])[n % 2 + 1], 1.5
        FROM generate_series(0, 59) n;
    CREATE VIEW shop.northern AS SELECT * FROM shop.sales WHERE region = 'north';"""
MONTHLY_QUERY = {
    "columns": [{"columnType": "BASE_AXIS", "expressionType": "SQL", "sqlExpression": "sold", "label": "sold", "timeGrain": "P1M"},
                "region"],
    "metrics": [{"expressionType": "SIMPLE", "aggregate": "SUM", "column": {"column_name": "amount"}, "label": "total"}],
    "filters": [{"col": "sold", "op": "TEMPORAL_RANGE", "val": "2024-01-01 : 2025-01-01"}],
    "series_columns": ["region"], "series_limit": 5, "row_limit": 100,
}
JANUARY_MS, FEBRUARY_MS = 1704067200000, 1706745600000


def log_in(browser: Browser, password: str) -> None:
    token = browser.post("/api/v1/security/login", {"username": "admin", "password": password, "provider": "db"})["access_token"]
    browser.headers["Authorization"] = f"Bearer {token}"
    browser.headers["X-CSRFToken"] = browser.get("/api/v1/security/csrf_token/")["result"]


def connect(browser: Browser, url: str) -> Any:
    """Adds the database as a source, browses it as SQL Lab does, and returns its id."""
    source = {"database_name": "shop", "sqlalchemy_uri": url}
    browser.post("/api/v1/database/test_connection/", source)
    source_id = browser.post("/api/v1/database/", source)["id"]
    path = f"/api/v1/database/{source_id}"
    expect("schemas", sorted(browser.get(f"{path}/schemas/")["result"]), ["information_schema", "public", "shop"])
    tables = browser.get(f"{path}/tables/?q=(schema_name:shop)")["result"]
    expect("tables", [(table["value"], table["type"]) for table in tables], [("northern", "view"), ("sales", "table")])
    table = browser.get(f"{path}/table_metadata/?name=sales&schema=shop")
    expect("columns", [column["longType"] for column in table["columns"]], ["INTEGER", "TIMESTAMP", "TEXT", "NUMERIC(10, 2)"])
    expect("keys", [(index["type"], index["column_names"]) for index in table["indexes"]], [("index", ["sold"])])
    answer = browser.post("/api/v1/sqllab/execute/",
                          {"database_id": source_id, "schema": "shop", "sql": "SELECT count(*) AS sales FROM northern"})
    expect("SQL Lab", answer["data"], [{"sales": 30}])
    return source_id


def chart(browser: Browser, source_id: int) -> None:
    dataset_id = browser.post("/api/v1/dataset/", {"database": source_id, "schema": "shop", "table_name": "sales"})["id"]
    dashboard_id = browser.post("/api/v1/dashboard/", {"dashboard_title": "Shop"})["id"]
    context = {"datasource": {"id": dataset_id, "type": "table"}, "queries": [MONTHLY_QUERY]}
    chart_id = browser.post("/api/v1/chart/", {
        "slice_name": "Monthly sales", "viz_type": "echarts_timeseries_bar", "datasource_id": dataset_id,
        "datasource_type": "table", "dashboards": [dashboard_id], "params": "{}", "query_context": json.dumps(context)})["id"]
    rows = browser.get(f"/api/v1/chart/{chart_id}/data/")["result"][0]["data"]
    expect("the chart's data", sorted((row["sold"], row["region"], row["total"]) for row in rows),
           [(JANUARY_MS, "north", 24), (JANUARY_MS, "south", 22.5), (FEBRUARY_MS, "north", 21), (FEBRUARY_MS, "south", 22.5)])
    for kind in ("chart", "dashboard", "dataset", "database", "query"):
        expect(f"the list of kind {kind}", browser.get(f"/api/v1/{kind}/")["count"], 1)


def run(job: Job) -> None:
    url, password = job.database.url("postgresql+psycopg2"), secrets.token_hex(8)
    job.copy_sample("superset", url=url, secret=secrets.token_hex(32))
    job.environment["SUPERSET_CONFIG_PATH"] = str(job.work / "superset_config.py")
    job.run("superset", "db", "upgrade")
    job.run("superset", "fab", "create-admin", "--username", "admin", "--password", password, "--firstname", "Ada",
            "--lastname", "Admin", "--email", "admin@example.com")
    job.run("superset", "init")
    job.database.query(SALES)

    browser = Browser(free_port())
    with job.background("gunicorn", "--bind", f"127.0.0.1:{browser.port}", "--timeout", 300, "superset.app:create_app()") as server:
        wait_until("Superset serves", browser.is_served, server)
        log_in(browser, password)
        chart(browser, connect(browser, url))


PROGRAM = Program(
    name="Superset", version=VERSION, registry="PyPI",
    scenario="migrations and roles in its own tables; as a client: SQL Lab, a dataset, a chart on a dashboard",
    install=from_pypi(f"apache-superset=={VERSION}", "psycopg2-binary==2.9.13", "rich", "cachetools"), run=run)
