/** The console in headless Chromium. The tests are steps of one visit, on a node that grows into a cluster. */
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import type { Browser, Page } from "playwright-core";
import { launch, newPage, run, show, submitLogin, type } from "./chromium";
import { growToThree, Node, SLEEP, until } from "./node";

const MARKUP = "<img src=x onerror=alert(1)>";

describe("the page", () => {
  const nodes: Node[] = [];
  /** Exceptions, policy violations, dialogs that the page did not mean to open, and requests to other origins. */
  const faults: string[] = [];
  let node: Node;
  let browser: Browser;
  let page: Page;
  const panel = (name: string) => page.getByRole("region", { name, exact: true });
  const cell = (name: string) => panel("Results").getByRole("cell", { name, exact: true });

  before(async () => {
    nodes.push((node = await Node.start()));
    await node.sql(`CREATE ROLE ops LOGIN SUPERUSER PASSWORD 'secret'; CREATE ROLE guest LOGIN;
      CREATE TABLE cart (id int PRIMARY KEY, doc jsonb);
      INSERT INTO cart VALUES (42, '{"items": [{"qty": 1}], "city": "Lisbon"}')`);
    browser = await launch();
    page = await newPage(browser);
    page.on("pageerror", (error) => faults.push(error.message));
    page.on("console", (line) => /Content Security Policy|Trusted/.test(line.text()) && faults.push(line.text()));
    page.on("request", (request) => request.url().startsWith(`${node.url}/`) || faults.push(request.url()));
    page.on("dialog", (dialog) => {
      if (dialog.type() === "alert") faults.push(dialog.message());
      return dialog.accept();
    });
    await page.goto(`${node.url}/#sql`);
  });
  after(async () => {
    await Promise.all(nodes.map((one) => one.kill()));
    await browser.close();
  });

  test("logs in with the right password only", async () => {
    await submitLogin(page, "ops", "wrong");
    await page.getByRole("alert").getByText('password authentication failed for user "ops"').waitFor();
    await submitLogin(page, "ops", "secret");
    await page.getByText("1 node healthy").waitFor();
  });

  test("runs a query, shows an error, and cancels", async () => {
    await run(page, "SELECT doc->>'city' AS city, current_user FROM cart");
    await cell("Lisbon").waitFor();
    assert.deepEqual(await panel("Results").locator("tbody td").allTextContents(), ["Lisbon", "ops"]);
    await run(page, SLEEP);
    await node.waitFor("SELECT FROM pg_locks WHERE locktype = 'advisory'");
    await page.getByRole("button", { name: "Cancel" }).click();
    await panel("Results").getByRole("alert").getByText("57014").waitFor();
  });

  test("closes completions when a statement runs", async () => {
    await type(page, "SELECT 'closed' FROM cart AS c");
    const list = page.getByRole("listbox");
    await until("completions are shown", async () => {
      if (await list.isVisible()) return true;
      await page.keyboard.press("Control+Space");
      return false;
    });
    await page.keyboard.press("ControlOrMeta+Enter");
    await cell("closed").waitFor();
    await list.waitFor({ state: "hidden" });
  });

  test("explains the statement at the cursor without running any", async () => {
    await run(page, "DELETE FROM cart; DELETE FROM cart WHERE id = 42", "Explain");
    await page.getByRole("list", { name: "Plan" }).getByText("using cart_pkey").waitFor();
    await run(page, "UPDATE cart SET doc['city'] = '1' WHERE id = 42", "Explain locks");
    await cell("cart/42/doc/city").waitFor();
    assert.deepEqual(await node.sql("SELECT doc->>'city' AS city FROM cart"), [{ city: "Lisbon" }]);
  });

  test("shows a lock wait inside the document, and ends it", async () => {
    await run(page, "BEGIN; UPDATE cart SET doc['items'][0]['qty'] = '2' WHERE id = 42");
    await page.getByText("in transaction", { exact: true }).waitFor();
    await show(page, "Locks");
    const tree = panel("Lock tree");
    await tree.getByRole("img", { name: /^cambium console .* holds X on cart\/42\/doc\/items\/0\/qty$/ }).waitFor();
    await tree.getByText('"Lisbon"').waitFor();

    const waiting = (await node.connect("repricer")).query(
      "UPDATE cart SET doc['items'] = '[{\"qty\": 5}]' WHERE id = 42",
    );
    await tree.getByRole("img", { name: /^repricer .* waits for X on cart\/42\/doc\/items$/ }).waitFor();
    const blocker = panel("Who waits for whom").getByRole("listitem").filter({ hasText: "cambium console" });
    await blocker.getByRole("list").getByText("repricer").waitFor();
    await panel("Most contended paths").getByText("cart/42/doc/items", { exact: true }).waitFor();

    await blocker.getByRole("button", { name: "Terminate" }).click();
    assert.equal((await waiting).rowCount, 1);
    await page.getByText("Nobody is waiting").waitFor();
    await show(page, "SQL");
    await run(page, "COMMIT");
    await panel("Results").getByRole("alert").getByText("57P01").waitFor();
  });

  test("keeps stored markup as text", async () => {
    const [table, key] = [`"${MARKUP}"`, `'${MARKUP}''\\'`];
    await node.sql(`CREATE TABLE ${table} (id text PRIMARY KEY, ${table} jsonb);
      INSERT INTO ${table} VALUES (${key}, '{"${MARKUP}": "${MARKUP}"}')`);
    const holder = await node.connect(MARKUP);
    await holder.query(`BEGIN; UPDATE ${table} SET ${table}['${MARKUP}'] = '1' WHERE id = ${key}`);
    const isText = async () => assert.equal(await page.locator("main img").count(), 0);

    await run(page, `SELECT '${MARKUP}'::int`);
    await panel("Results").getByRole("alert").getByText(MARKUP).waitFor();
    await isText();
    await run(page, `TABLE ${table}`);
    await cell(`{"${MARKUP}": "${MARKUP}"}`).click();
    await page.getByLabel("Value", { exact: true }).getByText(`"${MARKUP}": "${MARKUP}"`).waitFor();
    await isText();
    await show(page, "Locks");
    await panel("Lock tree").getByText(`"${MARKUP}"`, { exact: true }).waitFor();
    await isText();
    await show(page, "Tables");
    await panel("Tables").getByRole("button", { name: MARKUP }).click();
    await panel("JSON paths").getByText(`$."${MARKUP}"`).waitFor();
    await isText();
    await holder.query("ROLLBACK");
  });

  test("shows a table's JSON paths as a tree", async () => {
    await panel("Tables").getByRole("button", { name: "cart" }).click();
    await panel("JSON paths").getByText("$.items[*].qty").waitFor();
    await page.getByRole("button", { name: "Paths below items" }).click();
    await panel("JSON paths").getByText("$.items[*].qty").waitFor({ state: "detached" });
  });

  const charts = (name: string, legend: RegExp) =>
    until(`${name} has a value`, async () => {
      await node.sql("UPDATE cart SET doc['visits'] = '1' WHERE id = 42");
      return legend.test((await panel(name).textContent()) ?? "");
    });

  test("charts the latency of commits", async () => {
    await show(page, "Overview");
    await charts("Commit latency", /p99[\d.]+ m?s/);
  });

  test("charts throughput and latency, and ranks statements", async () => {
    await show(page, "Overview");
    await panel("Top statements").getByRole("table").or(panel("Top statements").getByRole("alert")).waitFor();
    assert.deepEqual(await panel("Top statements").getByRole("alert").allTextContents(), []);
    await charts("Throughput", /commits[\d.]*[1-9]/);
    await charts("Statement latency", /mean[\d.]+ m?s/);
    await show(page, "Statements");
    await panel("Top statements")
      .getByText(/^UPDATE cart SET .* WHERE id = \$\d$/)
      .first()
      .waitFor();
    // Only the page's own polling reads these.
    assert.doesNotMatch((await panel("Top statements").textContent()) ?? "", /pg_stat_statements|pg_stat_database/);
  });

  test("shows another role only its tables, until it is dropped", async () => {
    await page.getByRole("button", { name: "Log out" }).click();
    await submitLogin(page, "guest");
    await show(page, "Tables");
    await page.getByText("No tables").waitFor();
    await node.sql("DROP ROLE guest");
    await page.getByText("Your login has ended.").waitFor();
  });

  test("shows a killed node", async () => {
    await submitLogin(page, "ops", "secret");
    await show(page, "Cluster");
    await growToThree(node, nodes);
    await page.getByText("3 nodes healthy").waitFor();
    const victim = nodes[2];
    assert.ok(victim);
    await victim.kill();
    await page
      .getByRole("article", { name: `Node ${victim.id}` })
      .getByText(/^down/)
      .waitFor();
    await page.getByText("1 node down").waitFor();
    await panel("Shards").getByText("degraded").first().waitFor();
  });

  test("logs in and shows the nodes without a quorum", async () => {
    await nodes[1]?.kill();
    await page.getByText("No quorum in reach").waitFor();
    await page.getByRole("button", { name: "Log out" }).click();
    await submitLogin(page, "ops", "secret");
    await page
      .getByRole("article", { name: `Node ${nodes[1]?.id}` })
      .getByText(/^down/)
      .waitFor();
  });

  test("has broken no policy and asked no other host", () => {
    assert.deepEqual(faults, []);
  });
});
