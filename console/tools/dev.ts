/**
 * Serves the console from its sources, bundled at each reload, in front of a node on this machine.
 * Usage: npm run dev -- [NODE_HTTP_PORT [PORT]]
 */
import { createServer, request } from "node:http";
import { extname } from "node:path";
import { bundle } from "./bundle";

const TYPES: Record<string, string> = {
  ".html": "text/html",
  ".js": "text/javascript",
  ".css": "text/css",
  ".svg": "image/svg+xml",
};
const [nodePort = 8080, port = 8000] = process.argv.slice(2).map(Number);
let files = await bundle();

createServer((incoming, outgoing) => {
  const { url = "/", method, headers } = incoming;
  const forwarded = request({ host: "127.0.0.1", port: nodePort, path: url, method, headers }, async (reply) => {
    if (url === "/") files = await bundle().catch(() => files);
    const name = url === "/" ? "index.html" : url.replace("/console/", "");
    const file = files.get(name);
    if (!file) return reply.pipe(outgoing.writeHead(reply.statusCode ?? 502, reply.headers));
    // The node's headers are kept, so that its Content-Security-Policy applies.
    const type = TYPES[extname(name)] ?? "text/plain";
    reply.resume();
    return outgoing.writeHead(200, { ...reply.headers, "content-type": type, "content-length": file.length }).end(file);
  });
  forwarded.on("error", () => outgoing.destroy());
  outgoing.on("close", () => forwarded.destroy());
  incoming.pipe(forwarded);
}).listen(port, "127.0.0.1", () => console.log(`http://127.0.0.1:${port}/`));
