import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";

export { Connections } from "../../../../Sources/Client/JavaScript/src/connections.js";
export * from "../../../../Sources/Client/JavaScript/src/index.js";
export { Releases } from "../../../../Sources/Client/JavaScript/src/releases.js";
export { SlowRefusals } from "../../../../Sources/Client/JavaScript/src/slow-refusals.js";
export { cluster as testCluster } from "../../../../Sources/Client/JavaScript/src/testing.js";
export { Transport } from "../../../../Sources/Client/JavaScript/src/transport.js";

export const root = fileURLToPath(new URL("../../../../", import.meta.url));
export const entry = new URL("../../../../Sources/Client/JavaScript/src/index.js", import.meta.url).href;

/** Debian's Express, which only `require` finds through NODE_PATH. */
export const express = () => createRequire(import.meta.url)("express")();
