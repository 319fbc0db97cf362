"""pgAdmin, driven through the HTTP routes that its pages call. Nearly all that it sends are queries of the catalogs."""

import re
from typing import Any

from browser import Browser
from harness import Failed, Job, Program, expect, free_port, wait_until
from installation import from_pypi

VERSION = "9.18"
# Nodes that are shown but not opened: the system's thousands of objects, and partitions, which repeat their table.
CLOSED_KINDS = {"catalog", "partition"}
# The kinds of nodes that have a statistics tab.
MEASURED_KINDS = {"server", "database", "table", "index", "column", "sequence", "function"}
# For an object of samples/pgadmin/shop.sql, a part of what its SQL tab shows.
DEFINITIONS = {
    ("table", "orders"): "id bigint NOT NULL GENERATED ALWAYS AS IDENTITY",
    ("table", "visits"): "PARTITION BY RANGE (day)",
    ("partition", "visits_2024"): "FOR VALUES FROM ('2024-01-01') TO ('2025-01-01')",
    ("foreign_key", "orders_customer_id_fkey"): "ON DELETE CASCADE",
    ("check_constraint", "small"): "CHECK (amount::numeric < 1000::numeric)",
    ("unique_constraint", "customers_email_key"): "UNIQUE (email)",
    ("index", "open_orders"): "(customer_id DESC NULLS FIRST)",
    ("trigger", "touch"): "BEFORE UPDATE",
    ("row_security_policy", "paid_only"): "FOR SELECT",
    ("trigger_function", "touch()"): "NEW.changed := now()",
    ("function", "taxed(amount numeric, rate numeric)"): "rate numeric DEFAULT 0.2",
    ("procedure", "pay(IN wanted bigint)"): "UPDATE shop.orders",
    ("view", "paid"): "WHERE orders.state = 'paid'::shop.state",
    ("mview", "totals"): "GROUP BY orders.customer_id",
    ("sequence", "tickets"): "START 100",
    ("type", "state"): "('new', 'paid')",
    ("type", "size"): "width integer",
    ("domain", "price"): "AS numeric(10,2)",
    ("extension", "citext"): "CREATE EXTENSION",
    ("role", "cambium"): "SUPERUSER",
}


class Tree:
    """Opens every node of the object tree and each of its tabs. It goes on after an error, to report them all."""

    def __init__(self, browser: Browser) -> None:
        self.browser = browser
        self.errors: list[str] = []
        self.definitions: dict[tuple[str, str], str] = {}
        self.paths: dict[tuple[str, str], str] = {}

    def fetch(self, path: str) -> Any:
        try:
            return self.browser.get(path)
        except Failed as failure:
            self.errors.append(str(failure))
            return {}

    def visit(self, node: Any, parent_path: str) -> None:
        kind = node["_type"]
        if kind.startswith("coll-"):
            kind = kind.removeprefix("coll-")
            for child in self.fetch(f"/browser/{kind}/nodes/{parent_path}/").get("data", []):
                self.visit(child, parent_path)
            return
        path = self.paths[kind, node["label"]] = f"{parent_path}/{node['_id']}"
        # Other databases are not connected, and the functions of an extension are many and alike.
        if (kind == "database" and not node["connected"]) or (kind, node["label"]) == ("schema", "public"):
            return
        for tab in ["obj", "dependency", "dependent", *(["stats"] if kind in MEASURED_KINDS else [])]:
            self.fetch(f"/browser/{kind}/{tab}/{path}")
        self.definitions[kind, node["label"]] = str(self.fetch(f"/browser/{kind}/sql/{path}"))
        if node["inode"] and kind not in CLOSED_KINDS:
            for child in self.fetch(f"/browser/{kind}/children/{path}").get("data", []):
                self.visit(child, path)


def connect(browser: Browser, job: Job) -> Any:
    """Registers the server, and returns its node."""
    browser.text("GET", "/browser/")
    [token] = re.findall(r"\['csrf_token'\] = '(.*)'", browser.text("GET", "/browser/js/utils.js"))
    browser.headers["X-pgA-CSRFToken"] = token
    database = job.database
    return browser.post("/browser/server/obj/1/", {
        "name": "shop", "gid": 1, "host": database.host, "port": database.port, "db": database.dbname, "username": database.user,
        "password": database.password, "connect_now": True, "role": None, "connection_params": []})["node"]


def result(browser: Browser, tool: int) -> Any:
    """Waits for the statement that a query tool has started."""
    answers = []

    def has_ended() -> bool:
        answers.append(browser.get(f"/sqleditor/poll/{tool}")["data"])
        return bool(answers[-1]["status"] != "Busy")

    wait_until("the query tool has an answer", has_ended)
    return answers[-1]


def query_and_edit(browser: Browser, job: Job, database_path: str) -> None:
    tool = 1
    browser.post(f"/sqleditor/initialize/sqleditor/{tool}/{database_path}", {})
    browser.post(f"/sqleditor/query_tool/start/{tool}", {"sql": "SELECT id, state, amount FROM shop.orders ORDER BY id"})
    answer = result(browser, tool)
    expect("the query tool's rows", answer["result"], [["1", "new", "12.50"], ["2", "new", "7.25"]])
    expect("the result can be edited", answer["can_edit"], True)
    columns = [{"name": name, "pos": index} for index, name in enumerate(["id", "state", "amount"])]
    browser.post(f"/sqleditor/save/{tool}", {
        "updated": {"1": {"data": {"state": "paid"}, "primary_keys": {"id": "2"}}}, "columns": columns})
    expect("the edited row", job.database.query("SELECT id, changed IS NOT NULL FROM shop.orders WHERE state = 'paid'"), ["2|t"])
    completions = browser.post(f"/sqleditor/autocomplete/{tool}", ["SELECT * FROM shop.cu"] * 2)["data"]["result"]
    expect("a table is completed", "customers" in completions, True)
    browser.text("DELETE", f"/sqleditor/close/{tool}")


def run(job: Job) -> None:
    browser = Browser(free_port())
    job.copy_sample("pgadmin", port=browser.port, work=job.work)
    job.database.query((job.work / "shop.sql").read_text())
    with job.background("pgadmin4", env={"PYTHONPATH": str(job.work)}) as server:
        wait_until("pgAdmin serves", browser.is_served, server, seconds_max=300)
        node = connect(browser, job)
        tree = Tree(browser)
        tree.visit(node, "1")
        for key, part in DEFINITIONS.items():
            if part not in tree.definitions.get(key, ""):
                tree.errors.append(f"the SQL of {key} lacks {part!r}: {tree.definitions.get(key)!r}")
        database_path = tree.paths.get(("database", job.database.dbname), "")
        for panel in ("activity", "locks", "prepared"):
            tree.fetch(f"/dashboard/{panel}/{node['_id']}")
        tree.fetch(f"/dashboard/config/{node['_id']}")
        tree.fetch(f"/dashboard/dashboard_stats/{node['_id']}?chart_names=session_stats,tps_stats,ti_stats,to_stats,bio_stats")
        try:
            query_and_edit(browser, job, database_path)
        except Failed as failure:
            tree.errors.append(str(failure))
    if tree.errors:
        raise Failed("\n".join([f"{len(tree.errors)} requests went wrong", *tree.errors]))


PROGRAM = Program(
    name="pgAdmin", version=VERSION, registry="PyPI",
    scenario="the object tree with properties, SQL, statistics and dependencies; dashboard; query tool with an edited row",
    install=from_pypi(f"pgadmin4=={VERSION}"), run=run)
