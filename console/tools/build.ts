/** Writes the bundle to dist/. A file that is unchanged is not touched, or cargo would compile the server again. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundle, ROOT } from "./bundle";

const files = await bundle();
const dist = join(ROOT, "dist");
for (const name of readdirSync(dist)) {
  if (!files.has(name) && !name.startsWith(".")) rmSync(join(dist, name));
}
for (const [name, content] of files) {
  const path = join(dist, name);
  if (!existsSync(path) || !readFileSync(path).equals(content)) writeFileSync(path, content);
}
