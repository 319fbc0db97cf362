/** Stages a few lock waits on three nodes, and takes the picture of the README. Usage: npm run screenshot */
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { launch, newPage, show, submitLogin } from "../tests/chromium";
import { growToThree, Node } from "../tests/node";
import { ROOT } from "./bundle";

const CART = {
  customer: { name: "Ada", tier: "gold" },
  items: [
    { sku: "kettle", qty: 1, price: 39.5 },
    { sku: "teapot", qty: 2, price: 24 },
  ],
  shipping: { city: "Lisbon", method: "standard" },
  status: "open",
  views: 118,
};
const VIEW = "doc['views'] = to_jsonb((doc->>'views')::int + 1)";

const first = await Node.start();
const nodes = [first];
const browser = await launch();
try {
  await growToThree(first, nodes);
  await first.sql(`CREATE TABLE cart (id int PRIMARY KEY, doc jsonb);
    INSERT INTO cart SELECT id, '${JSON.stringify(CART)}' FROM generate_series(1, 99) id`);
  const page = await newPage(browser, {
    colorScheme: "dark",
    viewport: { width: 1440, height: 830 },
    deviceScaleFactor: 1.5,
  });
  await page.goto(first.url);
  await submitLogin(page, "cambium");
  await show(page, "Locks");

  const update = async (name: string, assignment: string, id = 42) => {
    const client = await first.connect(name);
    await client.query("BEGIN");
    // One that waits is ended with its node.
    client.query(`UPDATE cart SET ${assignment} WHERE id = ${id}`).catch(() => undefined);
    await setTimeout(1500);
    return client;
  };
  const earlier = [await update("payments", `doc['status'] = '"paid"'`, 7)];
  earlier.push(await update("support", `doc['status'] = '"held"'`, 7));
  await setTimeout(2000);
  for (const client of earlier) await client.query("ROLLBACK");
  await update("checkout", "doc['items'][1]['qty'] = '3'");
  await update("delivery", `doc['shipping'] = '{"city": "Porto"}'`);
  await update("web-1", VIEW);
  await update("web-2", VIEW);
  await update("mobile", "doc['items'][1]['qty'] = '1'");
  await update("repricer", "doc['items'] = '[]'");
  await update("support", `doc['shipping']['method'] = '"express"'`);
  await setTimeout(3000);
  await page.screenshot({ path: join(ROOT, "../docs/console.png") });
} finally {
  await browser.close();
  await Promise.all(nodes.map((node) => node.kill()));
}
