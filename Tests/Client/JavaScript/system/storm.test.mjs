import assert from "node:assert/strict";
import { connect, createServer } from "node:net";
import { after, before, test } from "node:test";
import { Cluster } from "../support/cluster.mjs";
import { all, eventually, freePort, serve, sleep } from "../support/helpers.mjs";
import { Client, Connections, express, rateLimit, testCluster } from "../support/package.mjs";

let cluster;
before(async () => {
  cluster = await testCluster({ rules: { rules: [{ name: "api", quota: "100000000/1000d" }] } });
});
after(() => cluster?.close());

/** A busy machine needs long for all calls. */
const newClient = (options) =>
  new Client(cluster.addresses, { timeoutMs: 240_000, attemptTimeoutMs: 10_000, ...options });
const billOf = async (prefix) =>
  (await all(newClient().usage("api", { prefix }))).reduce((sum, row) => sum + row.used, 0);
const atOnce = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)));

test("10,000 calls at once are all admitted, and each is billed once", async () => {
  const client = newClient();
  const decisions = await atOnce(10_000, (i) => client.acquire("api", `burst-${i % 100}`));
  assert.ok(decisions.every((decision) => decision.allowed));
  assert.equal(await billOf("burst-"), 10_000);
});

test("an overloaded client is billed only for the calls that it has admitted", async () => {
  const client = newClient({ maxInFlight: 1 });
  const first = client.acquire("api", "overload");
  const others = atOnce(100, () => client.acquire("api", "overload", { timeoutMs: 1 }).catch((error) => error.name));
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 5);
  assert.ok((await first).allowed);
  assert.deepEqual(new Set(await others), new Set(["Overloaded"]));
  assert.equal(await billOf("overload"), 1);
});

test("behind one address, calls leave a node that is cut off; without another, visitors pass until it is back", async (t) => {
  const other = await Cluster.start({
    rules: `
rules:
  - {name: api, quota: 100000000/1000d}
  - {name: open, rate: 1000/s, onIsolation: allow}
  - {name: guard, rate: 1000/s}`,
  });
  t.after(() => other.stop());
  let target = other.addresses[0];
  const balancer = createServer((socket) => {
    const [host, port] = target.split(":");
    const node = connect(port, host);
    for (const [from, to] of [
      [socket, node],
      [node, socket],
    ])
      from
        .on("error", () => to.destroy())
        .unref()
        .pipe(to);
  });
  const port = await freePort();
  balancer.listen(port, "127.0.0.1").unref();
  const behindOne = new Client(`127.0.0.1:${port}`, { exactlyOnce: true, timeoutMs: 60_000, attemptTimeoutMs: 20_000 });

  const errors = [];
  const options = {
    rule: "api",
    proxies: 0,
    failOpen: true,
    timeoutMs: 3_000,
    onUnavailable: (error) => errors.push(error),
  };
  const app = express().use(rateLimit(new Client(other.addresses, { exactlyOnce: true }), options));
  const address = await serve(
    t,
    app.use((_, response) => response.json("rateLimit" in response.locals)),
  );
  const isCounted = async () => (await fetch(`http://${address}`)).json();

  await other.kill(1, 2);
  await eventually(async () => (await fetch(`http://${target}/readyz`)).status === 503);
  balancer.once("connection", () => (target = cluster.addresses[0]));
  assert.ok((await behindOne.acquire("api", "balanced")).allowed);
  assert.equal(await billOf("balanced"), 1);

  assert.deepEqual([await isCounted(), await isCounted()], [false, false]);
  assert.match(errors[1].message, /still away/);

  // The node that is left answers one rule by its `onIsolation`, and looks at the keys that it has owned.
  const both = new Client(other.addresses, { timeoutMs: 3_000 });
  const ask = (rule, key) => both.acquire(rule, key, { failFast: true }).catch((error) => error);
  const isOpen = async () => (await ask("open", "ann")).isolated;
  await eventually(isOpen);
  await ask("api", "ann");
  for (let i = 0; i < 12; i++) {
    await eventually(isOpen);
    await both.acquire("guard", `key-${i}`, { cost: 0, timeoutMs: 200 }).catch(() => {});
    assert.match((await ask("api", "ann")).message, /still away/);
    await sleep(100);
  }

  await other.restart(1, 2);
  await eventually(isCounted);
  await eventually(async () => (await ask("api", "ann")).allowed);
});

test("real nodes take an idempotency key in a batch for the one that a lone call has sent", async (t) => {
  const client = newClient();
  const ids = ['"quoted"', '"open', " für ", '"";text=%"x"', `"${"x".repeat(253)}"`];
  const call = (i) => client.acquire("api", `same-${i}`, { idempotencyKey: ids[i] });
  const alone = [];
  for (const i of ids.keys()) alone.push(await call(i));
  const { mock } = t.mock.method(Connections.prototype, "send");
  const factsOf = ({ remaining, headers }) => [remaining, Object.keys(headers)];
  const joined = await atOnce(ids.length, call);
  assert.ok(joined.every((decision) => decision.replayed));
  assert.deepEqual(joined.map(factsOf), alone.map(factsOf));
  assert.equal(JSON.parse((await mock.calls[0].result).text).answers.length, ids.length);
  assert.equal(await billOf("same-"), ids.length);
});
