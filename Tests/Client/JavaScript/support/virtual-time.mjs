import { setImmediate as nextTurn } from "node:timers/promises";
import { Connections } from "./package.mjs";

/** The client gathers calls for one turn of the event loop. After so many turns without a request, it only waits. */
const IDLE_TURNS = 3;

/** The answering function of each node that needs no socket, by its address. */
const nodes = new Map();
let requests = 0;
let isOn = false;

const { send } = Connections.prototype;
Connections.prototype.send = function (url, request, signal) {
  if (!nodes.has(url.host)) return send.call(this, url, request, signal);
  requests++;
  return nodes.get(url.host)(request, signal);
};

export const isTimeVirtual = () => isOn;

/** Lets `respond` stand in for `Connections.send` at a new address, and returns that address. */
export function connectInMemory(respond) {
  const address = `node-${nodes.size}.test:8081`;
  nodes.set(address, respond);
  return address;
}

async function untilIdle() {
  for (let before; before !== requests; ) {
    before = requests;
    for (let i = 0; i < IDLE_TURNS; i++) await nextTurn();
  }
}

/**
 * Until the test ends, the clocks stand still while there is work, and then jump to the next timer. So the test takes
 * no time, and a busy machine cannot change it. Its mock nodes have no sockets, and it must wait for no other I/O.
 */
export function inVirtualTime(t) {
  if (isOn) return;
  const real = { setTimeout, setInterval, clearTimeout, clearInterval };
  const [wallNow, wallStart, steadyStart] = [Date.now, Date.now(), Math.ceil(performance.now())];
  const timers = new Set();
  let elapsedMs = 0;
  let isRunning = false;

  async function run() {
    isRunning = true;
    for (await untilIdle(); isOn && timers.size > 0; await untilIdle()) {
      const next = [...timers].reduce((first, timer) => (timer.at < first.at ? timer : first));
      elapsedMs = next.at;
      if (next.repeats) next.at += next.ms;
      else timers.delete(next);
      next.action();
    }
    isRunning = false;
  }
  const starter = (repeats) => (action, delayMs) => {
    // Node.js rounds in this way too.
    const ms = Math.max(1, Math.trunc(delayMs));
    const timer = { action, ms, repeats, at: elapsedMs + ms };
    timers.add(timer);
    if (!isRunning) run();
    return timer;
  };
  const clear = (timer) => timers.delete(timer) || real.clearTimeout(timer);

  isOn = true;
  Object.assign(globalThis, {
    setTimeout: starter(false),
    setInterval: starter(true),
    clearTimeout: clear,
    clearInterval: clear,
  });
  performance.now = () => steadyStart + elapsedMs;
  Date.now = () => wallStart + elapsedMs;
  t.after(async () => {
    isOn = false;
    // What its clients still repeat ends at a timer that never fires.
    await untilIdle();
    Object.assign(globalThis, real);
    delete performance.now;
    Date.now = wallNow;
  });
}
