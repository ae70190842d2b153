// Billed calls with the JavaScript client. It has the arguments and the output of millrace_callers.py.
import { Client } from "../../../Sources/Client/JavaScript/src/index.js";

/** @type {{ argv: string[], cpuUsage(): { user: number, system: number } }} */
const process = Reflect.get(globalThis, "process");
const [seconds, atOnce, prefix, customers, nodes = ""] = process.argv.slice(2);
const client = new Client(nodes.split(","));

/**
 * @param {string} start The beginning of the customers' names.
 * @param {number} count Their number.
 * @param {number} duration In seconds.
 * @returns {Promise<number[]>} The milliseconds that each call has taken.
 */
async function keepCalling(start, count, duration) {
  const end = performance.now() + duration * 1000;
  /** @type {number[]} */
  const times = [];
  /** @returns {Promise<void>} */
  async function caller() {
    do {
      const customer = start + String(Math.floor(Math.random() * count)).padStart(5, "0");
      const sent = performance.now();
      if (!(await client.acquire("billed", customer)).allowed) throw new Error(`Millrace has refused ${customer}`);
      times.push(performance.now() - sent);
    } while (performance.now() < end);
  }
  await Promise.all(Array.from({ length: Number(atOnce) }, caller));
  return times;
}

/** @returns {number} In microseconds. */
function processorTime() {
  const { user, system } = process.cpuUsage();
  return user + system;
}

// Calls of other customers open the connections, and let the compiler optimise the code.
const leadIn = await keepCalling(`${prefix}-lead-`, 1000, Math.min(Number(seconds) / 2, 1));
const [start, used] = [performance.now(), processorTime()];
const times = await keepCalling(`${prefix}`, Number(customers), Number(seconds));
const calls = times.length;
const [speed, cost] = [(calls * 1000) / (performance.now() - start), (processorTime() - used) / calls];
await client.close();
times.sort((a, b) => a - b);
const latencies = [50, 99].map((percent) => times[Math.floor((calls * percent) / 100)]);
console.log([leadIn.length + calls, speed, cost, ...latencies].join(" "));
