#!/usr/bin/env python3
"""Fills the corpora of scripts/fuzz, a folder for each target, with inputs taken from the tests."""

import hashlib
import re
import struct
import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
RECORDED = ROOT / "planner/functions/src/json/recorded"
SEED_SIZE_MAX = 4096
# The first byte of an input of `wire` is the number of an encoding.
UTF8, SJIS = b"\x06", b"\x23"
# Values in the binary format, by the OID of their type.
BINARY_VALUES = {
    25: "é".encode(),
    1007: struct.pack("!8i", 1, 1, 23, 2, 1, 4, 7, -1),
    1082: struct.pack("!i", 9000),
    1184: struct.pack("!q", 10**15),
    1186: struct.pack("!qii", 10**6, 2, 3),
    1266: struct.pack("!qi", 10**9, 3600),
    1700: struct.pack("!6h", 2, 0, 0, 2, 12, 3400),
    2249: struct.pack("!4i", 1, 23, 4, 7),
    3802: b'\x01{"a": [1]}',
    4072: b"\x01$.a",
}


def statements() -> Iterator[str]:
    """The SQL of the .slt files and of the psql sessions."""
    for path in sorted(ROOT.glob("sqllogictest/files/**/*.slt")):
        yield from re.findall(r"(?ms)^(?:statement|query)\b[^\n]*\n(.*?)\n(?:----)?$", path.read_text())
    for path in sorted(ROOT.glob("tests/psql/*.sql")):
        yield from (line for line in path.read_text().splitlines() if not line.startswith(("\\", "--")))


def literals(texts: Iterable[str], start: str) -> Iterator[str]:
    """The string literals that begin with a pattern."""
    for text in texts:
        yield from (found for found in re.findall(r"'([^']*)'", text) if re.match(start, found))


def message(tag: bytes, body: bytes) -> bytes:
    """A message of the protocol."""
    return tag + struct.pack("!i", len(body) + 4) + body


def conversations(queries: list[str]) -> Iterator[bytes]:
    """Simple queries in two encodings, and an extended query for each binary value."""
    for query in queries:
        yield UTF8 + message(b"Q", query.encode() + b"\0")
        yield SJIS + message(b"Q", query.encode("cp932", "replace") + b"\0")
    for oid, value in BINARY_VALUES.items():
        parse = message(b"P", b"s\0select $1\0" + struct.pack("!hI", 1, oid))
        bind = message(b"B", b"p\0s\0" + struct.pack("!3hi", 1, 1, 1, len(value)) + value + b"\0\0")
        yield UTF8 + parse + bind + message(b"D", b"Pp\0") + message(b"E", b"p\0\0\0\0\0") + message(b"S", b"")


def main() -> None:
    sql = list(statements())
    with_json = sql + [line for path in sorted(RECORDED.iterdir()) for line in path.read_text().splitlines()]
    paths = [line.partition(" => ")[0] for line in (RECORDED / "paths.txt").read_text().splitlines()]
    corpora: dict[str, list[bytes]] = {
        "copy": [],
        "json": [text.encode() for text in literals(with_json, r'[\[{"]')],
        "jsonpath": [text.encode() for text in [*paths, *literals(with_json, r"\$|strict |lax ")]],
        "sql": [text.encode() for text in sql],
        "wire": list(conversations([text for text in sql if not text.isascii()][:20])),
    }
    for target, seeds in corpora.items():
        seeds += [path.read_bytes() for path in (ROOT / "tests/libfuzzer/inputs" / target).iterdir()]
        folder = Path(sys.argv[1], target)
        folder.mkdir(parents=True, exist_ok=True)
        for seed in seeds:
            if len(seed) <= SEED_SIZE_MAX:
                (folder / hashlib.sha1(seed).hexdigest()).write_bytes(seed)


if __name__ == "__main__":
    main()
