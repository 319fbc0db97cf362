/** Bundles the console in memory. */
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

export const ROOT = fileURLToPath(new URL("..", import.meta.url));

/** The files that the server embeds, by name. */
export async function bundle(): Promise<Map<string, Buffer>> {
  const built = await build({
    absWorkingDir: ROOT,
    entryPoints: { console: "src/main.tsx" },
    outdir: "dist",
    bundle: true,
    format: "esm",
    target: "es2022",
    minify: true,
    metafile: true,
    write: false,
  });
  const files = new Map(built.outputFiles.map((file) => [basename(file.path), Buffer.from(file.contents)]));
  for (const name of readdirSync(join(ROOT, "public"))) files.set(name, readFileSync(join(ROOT, "public", name)));
  return files.set("licenses.txt", Buffer.from(licenses(Object.keys(built.metafile.inputs))));
}

/** The licence of each package that has code in the bundle. */
function licenses(inputs: string[]): string {
  const folders = new Set(inputs.flatMap((input) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(input) ?? []));
  const notices = [...folders].sort().map((folder) => {
    const read = (name: string) => readFileSync(join(ROOT, folder, name), "utf8");
    const { name, version, license } = JSON.parse(read("package.json")) as Record<string, string>;
    const file = readdirSync(join(ROOT, folder)).find((name) => /^licen[cs]e/i.test(name));
    if (!file) throw new Error(`${folder} has no licence file`);
    return `--- ${name} ${version}: ${license}\n\n${read(file).trim()}\n`;
  });
  return notices.join("\n");
}
