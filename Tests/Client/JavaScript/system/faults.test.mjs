import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../support/cluster.mjs";
import { all, eventually, serve } from "../support/helpers.mjs";
import { Client, express, rateLimit, Transport } from "../support/package.mjs";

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
    await progress();
    const killed = await cluster.leader();
    await cluster.kill(killed);
    await progress();
    await cluster.restart(killed);

    const paused = await cluster.leader();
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

/**
 * Sends a signal to the node of the next request that `matches`, so that a call is sure to meet the fault. Only that
 * node's requests time out soon. The result counts the POST requests that it gets from then on.
 */
function strikeAtNext(t, matches, signal) {
  const victim = { index: undefined, posts: 0 };
  const { send } = Transport.prototype;
  const { mock } = t.mock.method(Transport.prototype, "send", function (url, request, timeoutMs, abort) {
    const index = cluster.addresses.indexOf(url.host);
    if (victim.index === undefined && matches(request)) {
      victim.index = index;
      victim.struck = signal === "SIGKILL" ? cluster.kill(index) : cluster.signal(index, signal);
    }
    if (index !== victim.index) return send.call(this, url, request, timeoutMs, abort);
    if (request.method === "POST") victim.posts++;
    return send.call(this, url, { ...request, waitMs: 0 }, 500, abort);
  });
  victim.heal = async () => {
    mock.restore();
    await victim.struck;
    if (signal === "SIGKILL") await cluster.restart(victim.index);
    else cluster.signal(victim.index, "SIGCONT");
  };
  return victim;
}

test("a reader gets each notice once while the nodes that it waits at are killed and paused", async (t) => {
  const [reader, caller] = [1, 2].map(() => new Client(cluster.addresses, { timeoutMs: 120_000 }));
  const notices = reader.notices({ rule: "noticed" });
  for (const [i, signal] of ["SIGKILL", "SIGKILL", "SIGKILL", "SIGSTOP"].entries()) {
    const victim = strikeAtNext(t, (request) => request.waitMs > 0, signal);
    const waiting = notices.next();
    await eventually(() => victim.index !== undefined);
    await caller.acquire("noticed", `key-${i}`, { cost: 80 });
    assert.equal((await waiting).value.key, `key-${i}`);
    await victim.heal();
  }
  await notices.return();
});

for (const [name, signal] of Object.entries({ "falls silent": "SIGSTOP", dies: "SIGKILL" })) {
  test(`after a node ${name}, only the calls in flight have an attempt there`, async (t) => {
    await cluster.ready();
    const client = new Client(cluster.addresses, { timeoutMs: 120_000, attemptTimeoutMs: 40_000 });
    const callers = Array(4).fill(() => client.acquire("guard", name));
    let victim;
    await during(callers, async (progress) => {
      await progress();
      victim = strikeAtNext(t, (request) => request.method === "POST", signal);
      await progress(40);
    });
    await victim.heal();
    assert.ok(victim.posts > 0 && victim.posts <= callers.length, `${victim.posts} attempts`);
  });
}
