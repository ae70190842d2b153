import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../support/cluster.mjs";
import { all, collectGarbage, eventually, serve, stopTheClock } from "../support/helpers.mjs";
import { Client, express, Refused, rateLimit, Unavailable } from "../support/package.mjs";
import { delayingProxy } from "../support/proxy.mjs";

/** Each customer calls at twice its rate. */
const INTERVAL_MS = 400;
const rules = `
rules:
  - {name: api, rate: {tokens: 15, per: 4s}, burst: 6, quota: 100000000/1000d}
  - {name: llm, rate: {tokens: 75, per: 1s}, burst: 200, quota: 100000000/1000d}
  - {name: brief, quota: 100000000/1000d}`;

/** An application that writes down what it is told, and the customers who call it. */
async function application(t, client) {
  const told = {};
  const seen = { refused: 0, unavailable: 0, failed: 0, leftTheQueue: 0, leftAStream: 0 };
  const bill = (key, tokens) => Object.assign(told, { [key]: (told[key] ?? 0) + tokens });
  const handlers = [];
  function note(error) {
    if (error instanceof Unavailable || error.name === "TimeoutError") seen.unavailable++;
    else if (error instanceof Refused) seen.refused++;
    else if (error.name !== "AbortError") throw error;
  }

  const app = express();
  app.get("/plain", rateLimit(client, { rule: "brief", key: () => "plain", onUnavailable: note }), (_, response) => {
    bill("plain", 1);
    response.end();
  });
  const counting = { cost: 3, waitMs: 1_000, countIf: (status) => status < 500, onUnavailable: note };
  app.get(
    "/page/:status",
    rateLimit(client, { rule: "api", key: () => "visitor", ...counting }),
    (request, response) => {
      if (request.params.status === "200") bill("visitor", 3);
      else seen.failed++;
      response.sendStatus(Number(request.params.status));
    },
  );
  app.get("/stream/:rule/:ttlMs", ({ params: { rule, ttlMs } }, response) => {
    const gone = new AbortController();
    response.once("close", () => gone.abort());
    async function stream(reservation) {
      for (let used = 10; used <= 80; used += 10) {
        await sleep(100, undefined, { signal: gone.signal });
        response.write("ten tokens");
        bill(rule, 10);
        reservation.progress(used);
      }
    }
    const options = { onExpiry: "progress", ttlMs: Number(ttlMs), signal: gone.signal };
    handlers.push(
      client
        .withReservation(rule, rule, 100, stream, options)
        .catch(note)
        .finally(() => response.end()),
    );
  });
  const address = await serve(t, app);

  async function visit(path, patienceMs, hangUp) {
    const signal = patienceMs ? AbortSignal.timeout(patienceMs) : null;
    await fetch(`http://${address}${path}`, { signal })
      .then((response) => response.text())
      .catch(() => seen[hangUp]++);
  }
  const acquirer = (key, patienceMs) => async (n) => {
    const decision = await client.acquire("api", key, {
      cost: 3,
      signal: patienceMs && AbortSignal.timeout(patienceMs),
    });
    if (!decision.allowed) seen.refused++;
    else if (n % 7 > 0) bill(key, 3);
    else await decision.undo();
  };
  const work = (n) => (reservation) => n % 3 > 0 && bill("job", 90) && reservation.commit(90);
  const customers = [
    acquirer("ann"),
    acquirer("bob", 3_000),
    (n) => client.withReservation("llm", "job", 100, work(n), { ttlMs: 600_000 }),
    (n) => visit(`/page/${n % 4 ? 200 : 502}`, n % 3 ? 0 : 300, "leftTheQueue"),
    () => visit("/plain", 0, "failed"),
    (n) => visit("/stream/llm/600000", n % 2 ? 0 : 500, "leftAStream"),
    // These reservations expire while they stream.
    (n) => visit("/stream/brief/600", n % 2 ? 0 : 500, "leftAStream"),
  ];
  return { told, seen, handlers, call: (n) => Promise.all(customers.map((customer) => customer(n).catch(note))) };
}

test("with no setting, through stops, a kill, a cut and repeats, each row equals what the application was told", async (t) => {
  const cluster = await Cluster.start({ rules });
  t.after(() => cluster.stop());
  const proxies = [];
  for (const node of cluster.addresses) proxies.push(await delayingProxy(t, node, { every: 15, delayMs: 1_500 }));
  const client = new Client(proxies.map((proxy) => proxy.address));
  const { told, seen, handlers, call } = await application(t, client);

  const calls = [];
  const timer = setInterval(() => calls.push(call(calls.length)), INTERVAL_MS);
  t.after(() => clearInterval(timer));
  // Ids are released while late copies of their calls are still under way.
  const collector = setInterval(collectGarbage, 1_000);
  t.after(() => clearInterval(collector));
  async function allAreServed() {
    const before = { ...told };
    const keys = ["ann", "bob", "job", "visitor", "plain", "llm", "brief"];
    await eventually(() => keys.every((key) => told[key] > (before[key] ?? 0)), "each customer is served");
  }
  async function stop(...nodes) {
    for (const node of nodes) cluster.signal(node, "SIGSTOP");
    await sleep(5_000);
    for (const node of nodes) cluster.signal(node, "SIGCONT");
    await allAreServed();
  }

  await allAreServed();
  // The application loses the leader while a follower stands still.
  const first = await cluster.leader();
  proxies[first].isCut = true;
  await Promise.all([stop((first + 1) % 3), sleep(3_000).then(() => (proxies[first].isCut = false))]);
  const killed = await cluster.leader();
  await cluster.kill(killed);
  await allAreServed();
  await cluster.restart(killed);
  await stop(0, 1);
  await eventually(() => Object.values(seen).every((count) => count > 0), "each kind of failure");
  await eventually(() => proxies.some((proxy) => proxy.lostBatches > 0), "the answer of a batch is lost");
  clearInterval(timer);

  await Promise.all(calls);
  await Promise.all(handlers);
  for (const proxy of proxies) proxy.every = Infinity;
  // The second round is for an undo that follows a visitor's last wait.
  for (const _ of [1, 2]) {
    assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
    await eventually(() => proxies.every((proxy) => proxy.open === 0));
  }
  // Only the ids of prompt answers are released, and on a busy machine there may have been none so far.
  await eventually(async () => {
    stopTheClock(t);
    await client.withReservation("brief", "brief", 1, () => {});
    await client.close({ timeoutMs: 60_000 });
    delete performance.now;
    return proxies.some((proxy) => proxy.released > 0);
  });

  const reader = new Client(cluster.addresses, { timeoutMs: 60_000 });
  const rows = await Promise.all(["api", "llm", "brief"].map((rule) => all(reader.usage(rule))));
  const sum = (name) => proxies.reduce((total, proxy) => total + proxy[name], 0);
  const [undone, repeats, released] = ["undone", "repeats", "released"].map(sum);
  t.diagnostic(JSON.stringify({ calls: calls.length * 7, ...seen, undone, repeats, released }));
  assert.deepEqual(Object.fromEntries(rows.flat().map((row) => [row.key, row.used])), told);
  assert.ok(undone > seen.failed && repeats > 0 && released > 0);
});
