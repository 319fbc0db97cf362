#!/usr/bin/env python3
"""Runs the compliance suite of RFC 9535 on `cambium.jsonpath_query`, and prints the cases that fail and the score."""

import argparse
import json
from pathlib import Path
from typing import Any

import psycopg


def has_nul(value: object) -> bool:
    """PostgreSQL's text and jsonb cannot hold U+0000."""
    return "\\u0000" in json.dumps(value).replace("\\\\", "")


def passes(connection: psycopg.Connection[Any], case: dict[str, Any]) -> bool:
    arguments = [json.dumps(case.get("document")), case["selector"]]
    try:
        rows = connection.execute("SELECT cambium.jsonpath_query(%s::jsonb, %s::text)", arguments).fetchall()
    except psycopg.errors.SyntaxError:
        return "invalid_selector" in case
    except psycopg.errors.ProgramLimitExceeded:
        return False
    allowed = case.get("results", [case.get("result")])
    return json.dumps([row[0] for row in rows], sort_keys=True) in [json.dumps(nodes, sort_keys=True) for nodes in allowed]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--port", type=int, required=True)
    parser.add_argument("cases", type=Path, help="cts.json")
    options = parser.parse_args()
    cases = json.loads(options.cases.read_text())["tests"]
    possible = [case for case in cases if not has_nul([case["selector"], case.get("document")])]
    with psycopg.connect(host="127.0.0.1", port=options.port, user="cambium", autocommit=True) as connection:
        failed = [case for case in possible if not passes(connection, case)]
    for case in failed:
        print(f"failed: {case['name']}: {case['selector']!r}")
    print(f"TOTAL rfc9535 {len(possible) - len(failed)}/{len(possible)}, and {len(cases) - len(possible)} with U+0000 left out")


if __name__ == "__main__":
    main()
