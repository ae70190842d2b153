import { execFile } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

/** Runs a program, and returns what it has printed. */
export async function run(program, words, options) {
  try {
    return await promisify(execFile)(program, words, { timeout: 120_000, ...options });
  } catch (error) {
    throw new Error(`${error.message}\n${error.stdout}`);
  }
}

/** Unlike the function of `node:timers`, it also follows virtual time. */
export const sleep = (ms, value) => new Promise((resolve) => setTimeout(() => resolve(value), ms));

export async function eventually(condition, what = String(condition)) {
  const deadline = performance.now() + 60_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`this never happened: ${what}`);
    await sleep(20);
  }
}

/** Until the test ends, `performance.now` returns `clock.now`. So no answer is slow, however busy the machine is. */
export function stopTheClock(t) {
  const clock = { now: performance.now() };
  // A mock would keep the stack of each reading, and so the objects that a test drops.
  performance.now = () => clock.now;
  t.after(() => delete performance.now);
  return clock;
}

/** Runs a major collection, and waits for its finalizers. */
export async function collectGarbage() {
  setFlagsFromString("--expose-gc");
  await sleep(1);
  runInNewContext("gc")();
  await sleep(10);
}

/** A folder outside the checkout, which goes when the process ends. */
export function temporaryFolder() {
  const folder = mkdtempSync(join(tmpdir(), "millrace-js-"));
  process.once("exit", () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 }));
  return folder;
}

/** A server that listens on this port, or undefined if the port is taken. */
function occupy(port) {
  const server = createServer().listen(port, "127.0.0.1").unref();
  return once(server, "listening").then(
    () => server,
    () => undefined,
  );
}

/**
 * Test files run side by side, so each takes a hundred ports, and keeps the first as a lock. They are below the ports
 * of outgoing connections, so that a node's port stays free while the node restarts.
 */
async function takePorts() {
  for (let first = 22_000; first < 23_000; first += 100) if (await occupy(first)) return first;
  throw new Error("the ports from 22000 to 22999 are taken");
}

const firstPort = await takePorts();
let portsUsed = 0;

export async function freePort() {
  while (portsUsed < 99) {
    const port = firstPort + ++portsUsed;
    const server = await occupy(port);
    if (server) return once(server.close(), "close").then(() => port);
  }
  throw new Error("this file has used all of its ports: split it");
}

/** Serves HTTP until the test ends, and returns the address. */
export async function serve(t, handler) {
  const server = createServer(handler).listen(await freePort(), "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close().closeAllConnections());
  return `127.0.0.1:${server.address().port}`;
}

export async function all(iterator) {
  const items = [];
  for await (const item of iterator) items.push(item);
  return items;
}
