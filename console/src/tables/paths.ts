/** The known paths of a `jsonb` column as a tree. */

/** A row of `cambium.json_paths`. */
export interface KnownPath {
  column_name: string;
  path: string;
  types: string[];
  opaque: boolean;
  closed: boolean;
}

export interface PathNode {
  step: string;
  known?: KnownPath;
  children: Map<string, PathNode>;
}

/** A step after `$`: a quoted member, a plain member or `*`, or an array's elements. */
const STEP = /\.("(?:[^"\\]|\\.)*"|[^.[]+)|\[[^\]]*\]/g;

/** One root for each column, named after it. */
export function pathTrees(paths: KnownPath[]): PathNode[] {
  const top: PathNode = { step: "", children: new Map() };
  for (const known of paths) {
    let node = top;
    for (const step of [known.column_name, ...[...known.path.matchAll(STEP)].map((match) => match[1] ?? match[0])]) {
      const child = node.children.get(step) ?? { step, children: new Map() };
      node.children.set(step, child);
      node = child;
    }
    node.known = known;
  }
  return [...top.children.values()];
}
