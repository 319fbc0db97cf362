"""Scratch servers on loopback. Both kinds have the superuser `cambium`, with a password."""

import os
import re
import secrets
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path

import processes
from database import POSTGRES_BIN, Database
from outcomes import Failed, Missing
from processes import free_port, wait_until

HOST = "127.0.0.1"
USER = "cambium"
UNSETTLED_SHARDS = """SELECT (SELECT count(*) FROM cambium.moves) + (SELECT count(*) FROM cambium.shards
    WHERE cardinality(voters) < 3 OR healthy < 3 OR leader IS DISTINCT FROM coalesce(wanted_leader, leader))"""


@contextmanager
def cambium(folder: Path, node_count: int) -> Iterator[Database]:
    """Starts one node with the default options, or a cluster with eight shards, and waits until leaders have stopped moving."""
    password = secrets.token_hex(8)
    first = f"{HOST}:{free_port()}"
    with ExitStack() as stack:
        nodes, ports = [], []
        for index in range(node_count):
            options = ["--node", "off"]
            if node_count > 1:
                options = ["--shards", "8", "--node", *([f"{HOST}:{free_port()}", "--join", first] if index else [first])]
            log = folder / f"node{index}.log"
            nodes.append(stack.enter_context(processes.background(
                os.environ["CAMBIUM_BINARY"], "start", "--data", folder / f"node{index}", "--sql", f"{HOST}:0", "--http", "off",
                *options, env={**os.environ, "CAMBIUM_INITIAL_PASSWORD": password}, log=log)))
            ports.append(announced_port(nodes[-1], log))
        database = Database(HOST, ports[0], USER, password, "cambium", tuple(ports))
        if node_count > 1:
            wait_until("the shards have settled", lambda: database.query(UNSETTLED_SHARDS) == ["0"], *nodes)
        yield database
        if any(node.poll() is not None for node in nodes):
            raise Failed("a node has stopped")


def announced_port(node: subprocess.Popen[bytes], log: Path) -> int:
    def announced() -> list[str]:
        return re.findall(r"-p (\d+) ", log.read_text())

    try:
        wait_until("the node serves", announced, node)
    except Failed as failure:
        raise Failed(f"{failure}\n{processes.tail(log)}") from failure
    return int(announced()[0])


@contextmanager
def postgres(folder: Path) -> Iterator[Database]:
    """Starts PostgreSQL 15, which writes every statement to postgres.log."""
    if not (POSTGRES_BIN / "initdb").exists():
        raise Missing(f"the server of PostgreSQL 15 in {POSTGRES_BIN}")
    password, port, data = secrets.token_hex(8), free_port(), folder / "postgres"
    data.mkdir()
    # PostgreSQL refuses to run as root.
    owner = "postgres" if os.geteuid() == 0 else None
    if owner:
        folder.chmod(0o711)
        shutil.chown(data, owner)
    (folder / "password").write_text(password)
    subprocess.run([POSTGRES_BIN / "initdb", "-D", data, "-U", USER, "--pwfile", folder / "password", "--auth", "scram-sha-256",
                    "--encoding", "UTF8", "--locale", "C.UTF-8", "--no-sync"], user=owner, cwd=data, check=True,
                   stdout=subprocess.DEVNULL)
    settings = [f"listen_addresses={HOST}", f"port={port}", "unix_socket_directories=", "fsync=off", "log_statement=all",
                "timezone=UTC", "max_prepared_transactions=10"]
    log = folder / "postgres.log"
    with processes.background(POSTGRES_BIN / "postgres", "-D", data, *(f"--{setting}" for setting in settings),
                              log=log, cwd=data, user=owner, stop=signal.SIGINT) as server:
        ready = [str(POSTGRES_BIN / "pg_isready"), "-q", "-h", HOST, "-p", str(port), "-U", USER, "-d", "postgres"]
        wait_until("PostgreSQL serves", lambda: subprocess.run(ready, check=False).returncode == 0, server)
        yield Database(HOST, port, USER, password, "postgres", (port,)).create_database("cambium")
