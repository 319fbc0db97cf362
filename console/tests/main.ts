/** All tests, in one process. Those with nodes need a server that embeds the bundle: see tests/node.ts. */
import "./model.test";
import "./api.test";
import "./browser.test";
