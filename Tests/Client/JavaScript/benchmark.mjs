// Prints the processor time that a call costs its caller, beside that of the same request with a bare `fetch`.
import { Cluster } from "./support/cluster.mjs";
import { Client } from "./support/package.mjs";

const [ROUNDS, CALLS] = [5, 2_000];
const cluster = await Cluster.start({ rules: "rules: [{name: api, rate: 1000000/s}]" });
const client = new Client(cluster.addresses);
let turn = 0;

const ours = () => client.acquire("api", "ann");
async function bare() {
  const body = JSON.stringify({ rule: "api", key: "ann" });
  const request = { method: "POST", headers: { "Content-Type": "application/json" }, body };
  return (await fetch(`http://${cluster.addresses[turn++ % 3]}/v1/acquire`, request)).json();
}

async function microsecondsOf(call, callers) {
  async function keepCalling() {
    for (let i = 0; i < CALLS / callers; i++) if (!(await call()).allowed) throw new Error("a call was not admitted");
  }
  const start = process.cpuUsage();
  await Promise.all(Array.from({ length: callers }, keepCalling));
  const { user, system } = process.cpuUsage(start);
  return (user + system) / CALLS;
}

const median = (numbers) => numbers.sort((a, b) => a - b)[numbers.length >> 1];

// The compiler optimises the code during the first calls.
for (const call of [ours, bare, ours, bare]) await microsecondsOf(call, 40);
for (const callers of [1, 40, 250]) {
  const rounds = [];
  while (rounds.length < ROUNDS)
    rounds.push([await microsecondsOf(ours, callers), await microsecondsOf(bare, callers)]);
  const [a, b] = [0, 1].map((i) => median(rounds.map((round) => round[i])));
  console.log(`${callers} at a time: ${a.toFixed(0)} µs; a bare fetch: ${b.toFixed(0)} µs; ${(a / b).toFixed(2)}x`);
}
cluster.stop();
