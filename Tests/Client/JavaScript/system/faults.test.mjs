import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../support/cluster.mjs";
import { all, eventually, serve } from "../support/helpers.mjs";
import { Client, Connections, express, rateLimit } from "../support/package.mjs";

let cluster;
before(async () => {
  cluster = await Cluster.start({
    rules: `
rules:
  - {name: api, quota: 100000000/1000d}
  - {name: noticed, quota: 100/1000d, notifyAt: [80%]}
  - {name: guard, rate: 100000/s}`,
  });
});
after(() => cluster?.stop());

/** Repeats each job until `faults` has returned. `faults` can wait until every job has run some more times. */
async function during(jobs, faults) {
  const rounds = jobs.map(() => 0);
  let isOver = false;
  const working = jobs.map(async (job, i) => {
    for (; !isOver; rounds[i]++) await job(rounds[i]).then(() => sleep(10));
  });
  const progress = (more = 5) => {
    const before = [...rounds];
    return eventually(() => isOver || rounds.every((count, i) => count >= before[i] + more));
  };
  try {
    await Promise.race([faults(progress), ...working]);
  } finally {
    isOver = true;
  }
  await Promise.all(working);
}

test("through a kill, a pause and a restart of all nodes, the export equals the program's own count", async (t) => {
  const client = new Client(cluster.addresses, { exactlyOnce: true, timeoutMs: 120_000 });
  const counts = { acquired: 0, charged: 0, reserved: 0, visited: 0 };
  const app = express().use(rateLimit(client, { rule: "api", key: () => "visited" }));
  app.use((_, response) => response.json(++counts.visited));
  const address = await serve(t, app);

  async function acquire() {
    assert.ok((await client.acquire("api", "acquired", { cost: 3 })).allowed);
    counts.acquired += 3;
  }
  async function charge() {
    assert.ok((await client.charge("api", "charged", 7)).allowed);
    counts.charged += 7;
  }
  async function reserve(round) {
    const actual = [40, 0, 130][round % 3];
    const work = (reservation) => actual > 0 && reservation.commit(actual);
    await client.withReservation("api", "reserved", 100, work, { ttlMs: 600_000 });
    counts.reserved += actual;
  }
  async function visit() {
    assert.ok((await (await fetch(`http://${address}`)).json()) > 0);
  }

  await during([acquire, acquire, charge, reserve, reserve, visit], async (progress) => {
    const leader = async () => (await (await fetch(`http://${cluster.addresses[0]}/v1/members`)).json()).leader - 1;
    await progress();
    const killed = Math.max(0, await leader());
    await cluster.kill(killed);
    await progress();
    await cluster.restart(killed);

    const paused = Math.max(0, await leader());
    cluster.signal(paused, "SIGSTOP");
    await progress();
    cluster.signal(paused, "SIGCONT");
    await progress();

    await cluster.kill(0, 1, 2);
    await cluster.restart(0, 1, 2);
    await progress();
  });

  const usedByKey = (rows) => Object.fromEntries(rows.map((row) => [row.key, row.used]));
  assert.deepEqual(usedByKey(await all(client.usage("api"))), counts);
  assert.deepEqual(usedByKey(JSON.parse(await cluster.command("usage", "api", "--json")).usage), counts);
});

test("a reader gets each notice once while nodes are killed and paused", async () => {
  const client = new Client(cluster.addresses, { exactlyOnce: true, timeoutMs: 120_000 });
  const notices = client.notices({ rule: "noticed" });
  async function expectNoticeAfter(key, fault) {
    const waiting = notices.next();
    await sleep(200);
    await fault();
    await client.acquire("noticed", key, { cost: 80 });
    assert.equal((await waiting).value.key, key);
  }

  for (const node of [0, 1, 2]) {
    await expectNoticeAfter(`without-${node}`, () => cluster.kill(node));
    await cluster.restart(node);
  }
  await expectNoticeAfter("paused", () => cluster.signal(0, "SIGSTOP"));
  cluster.signal(0, "SIGCONT");
  await notices.return();
});

for (const [name, signal] of Object.entries({ "falls silent": "SIGSTOP", dies: "SIGKILL" })) {
  test(`after a node ${name}, only the calls in flight have an attempt there`, async (t) => {
    await cluster.ready();
    const client = new Client(cluster.addresses, { timeoutMs: 120_000 });
    const { send } = Connections.prototype;
    let failures = 0;
    t.mock.method(Connections.prototype, "send", function (url, request, signal) {
      const response = send.call(this, url, request, signal);
      if (url.host === cluster.addresses[2] && request.method === "POST") response.catch(() => failures++);
      return response;
    });
    // Lone calls under a meter go to the leader, and might never meet this node.
    const callers = Array(4).fill(() => client.acquire("guard", name));
    await during(callers, async (progress) => {
      await progress();
      failures = 0;
      cluster.signal(2, signal);
      await eventually(async () => failures > 0);
      await progress(40);
    });
    cluster.signal(2, "SIGCONT");
    assert.ok(failures <= callers.length, `${failures} attempts failed`);
  });
}
