/** The console's computations, without a browser or a node. */
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { addSample, rank } from "../src/locks/contention";
import type { Lock } from "../src/locks/load";
import { childrenAmong, lockTrees, steps, waitTrees } from "../src/locks/model";
import { buckets, quantileMs } from "../src/overview/rates";
import { statementAt, statements } from "../src/sql/split";
import { pathTrees } from "../src/tables/paths";
import type { Table } from "../src/tables/schema";
import { parseJson, printJson } from "../src/ui/json";

const DOC = { number: 2, name: "doc", type: "jsonb", is_required: false };
const TABLES = new Map<number, Table>([
  [7, { oid: 7, schema: "public", name: "t", kind: "r", key: ["id"], columns: [DOC] }],
]);

function lock(path: string, more: Partial<Lock> = {}): Lock {
  return { locktype: "path", relation: 7, path, pid: 1, mode: "X", granted: true, ...more };
}

describe("the model", () => {
  test("keeps a key with slashes in one step", () => {
    assert.deepEqual(steps(lock("t/a/b/doc/x"), TABLES).names, ["t", "a/b", "doc", "x"]);
    assert.deepEqual(steps(lock("t/a/b/#data", { locktype: "tuple" }), TABLES).names, ["t", "a/b", "#data"]);
    assert.deepEqual(steps(lock("t/a/doc", { locktype: "tuple" }), TABLES).names, ["t", "a/doc"]);
  });

  test("finds the lock of a member with slashes", () => {
    const doc = lockTrees([lock("t/1/doc/a/b")], TABLES)[0]
      ?.children.get("1")
      ?.children.get("doc");
    assert.ok(doc);
    assert.equal(childrenAmong(doc, ["a/b"]).get("a/b")?.locks.length, 1);
    assert.deepEqual([...childrenAmong(doc, ["a", "a/b"]).keys()], ["a"]);
  });

  test("lists each waiter once, also in a deadlock", () => {
    const trees = waitTrees(
      new Map([
        [3, [1, 2]],
        [2, [1]],
        [8, [9]],
        [9, [8]],
      ]),
    );
    const leaf = (pid: number) => ({ pid, waiters: [] });
    assert.deepEqual(trees, [
      { pid: 1, waiters: [leaf(2), leaf(3)] },
      { pid: 8, waiters: [leaf(9)] },
    ]);
  });

  test("adds up waiting time by row and across rows", () => {
    const [one, two] = [lock("t/1/doc/a", { granted: false }), lock("t/2/doc/a", { granted: false })];
    const contention = addSample(addSample(new Map(), [one, one, two, lock("t/3/doc/a")], 1000), [two], 500);
    assert.deepEqual(rank(contention, TABLES, { acrossRows: false }), [
      { path: "t/1/doc/a", waitMs: 2000, waiting: 0 },
      { path: "t/2/doc/a", waitMs: 1500, waiting: 1 },
    ]);
    assert.deepEqual(rank(contention, TABLES, { acrossRows: true }), [{ path: "t/*/doc/a", waitMs: 3500, waiting: 1 }]);
  });

  test("splits statements only at semicolons outside quotes and comments", () => {
    const parts = ["SELECT ';', \";\", E'\\';', date'\\'", "SELECT $a$;$$;$a$ /* ; /* ; */ ; */ -- ;\n, a$b$", "END"];
    const text = `-- first\n${parts.join(" ; ")};;`;
    assert.deepEqual(
      statements(text).map(({ from, to }) => text.slice(from, to)),
      parts,
    );
    assert.deepEqual(statementAt("a; b; c", 5), { from: 3, to: 4 });
  });

  test("prints JSON with every digit", () => {
    const text = '{"a\\":": [12345678901234567890.10, "1", null], "__proto__": {}}';
    assert.equal(printJson(parseJson(text)), text);
  });

  test("splits known paths at dots outside quotes", () => {
    const known = { column_name: "doc", path: '$."a.b"[*].*', types: [], opaque: false, closed: false };
    assert.equal(pathTrees([known])[0]?.children.get('"a.b"')?.children.get("[*]")?.children.get("*")?.known, known);
  });

  test("interpolates quantiles over the buckets of all shards", () => {
    const lines = [1, 2].flatMap((shard) =>
      Object.entries({ "0.5": 10, "1": 30, "+Inf": 40 }).map(([le, n]) => `h_bucket{shard="${shard}",le="${le}"} ${n}`),
    );
    const counts = buckets(lines.join("\n"), /^h_bucket/);
    assert.deepEqual([quantileMs(counts, 0.5), quantileMs(counts, 0.99), quantileMs({}, 0.5)], [750, 1000, null]);
  });
});
