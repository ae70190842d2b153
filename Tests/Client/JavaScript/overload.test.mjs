// A client does not feed an overload, undoes nothing for it, and never takes it for an outage.
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, problem, silence } from "./support/mock.mjs";
import { Client, ClusterOverloaded, Releases, rateLimitFetch, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const failFast = true;
const overloaded = { ...problem(503, "overloaded"), headers: { "Retry-After": "1" } };
const undone = { body: { outcome: "undone" } };
const many = (count, make) => Array.from({ length: count }, (_, i) => make(i));

/** Three nodes that all answer as `cluster.answer` says. `cluster.calls` has their calls, each with its time. */
async function setUp(t, answer, settings) {
  inVirtualTime(t);
  const [cluster, nodes] = [{ answer, calls: [], undos: [] }, []];
  const respond = (call) => {
    if (call.line === "POST /v1/undo") return cluster.undos.push(call) && undone;
    cluster.calls.push(Object.assign(call, { at: performance.now() }));
    return cluster.answer(call);
  };
  for (let i = 0; i < 3; i++) nodes.push(await mockNode(t, respond));
  const addresses = nodes.map((node) => node.address);
  return { cluster, nodes, client: new Client(addresses, settings) };
}

test("pauses grow and differ, and no node is checked", async (t) => {
  const { cluster, nodes, client } = await setUp(t, inTurn(...Array(6).fill(overloaded), allowed()));
  assert.ok((await client.acquire("api", "ann")).allowed);
  const pauses = cluster.calls.slice(1).map((call, i) => call.at - cluster.calls[i].at);
  const longest = [200, 400, 800, 1_000, 1_000, 1_000];
  assert.deepEqual(
    pauses.map((ms, i) => ms >= longest[i] / 2 && ms <= longest[i]),
    Array(6).fill(true),
  );
  assert.ok(new Set(pauses.slice(3)).size > 1);
  assert.ok(nodes.every((node) => node.checks === 0));
});

test("the connection to an overloaded node stays open", async (t) => {
  const node = await mockNode(t, inTurn(overloaded, overloaded, overloaded, allowed()));
  const client = new Client(node.address, patient);
  await Promise.all([client.acquire("api", "ann"), client.acquire("api", "bob")]);
  assert.deepEqual(
    node.calls.slice(0, 3).map((call) => call.port),
    Array(3).fill(node.calls[0].port),
  );
  node.answer = inTurn(overloaded, allowed());
  await client.acquire("lone", "ann");
  assert.ok(node.calls.slice(0, -1).some((call) => call.port === node.calls.at(-1).port));
});

for (const [name, call] of Object.entries({
  acquire: (client) => client.acquire("api", "ann"),
  "waiting acquire": (client) => client.acquire("api", "ann", { waitMs: 1 }),
  "call with permits": (client) => client.acquireAll(["api", "team"].map((rule) => ({ rule, key: "ann" }))),
  reservation: (client) => client.reserve("api", "ann", 5),
  slot: (client) => client.takeSlot("api", "ann"),
})) {
  test(`${name}: a call that is only shed throws its own error in time, and is not undone`, async (t) => {
    const { cluster, client } = await setUp(t, () => overloaded);
    const began = performance.now();
    await assert.rejects(call(client), (error) => error instanceof ClusterOverloaded && error instanceof Unavailable);
    assert.ok(performance.now() - began <= 10_000);
    assert.equal(await client.close(), 0);
    assert.ok(cluster.calls.length > 8 && cluster.calls.length < 20, String(cluster.calls.length));
    assert.deepEqual(cluster.undos, []);
  });
}

test("an earlier attempt without an answer is still undone, and an abort in a pause is not", async (t) => {
  const { cluster, client } = await setUp(t, inTurn(hangUp, overloaded));
  await assert.rejects(client.acquire("api", "lost"), ClusterOverloaded);
  const aborter = new AbortController();
  sleep(50).then(() => aborter.abort());
  await assert.rejects(client.acquire("other", "aborted", { signal: aborter.signal }), { name: "AbortError" });
  await client.close();
  assert.deepEqual(
    cluster.undos.map((undo) => undo.body.key),
    ["lost"],
  );
});

/** Decides a call of "flood" every 10 ms, refuses those that would wait for over 250 ms, and admits others at once. */
function door() {
  let freeAt = 0;
  return ({ body }) => {
    if (body.rule !== "flood") return allowed();
    const now = performance.now();
    if (freeAt - now > 250) return overloaded;
    freeAt = Math.max(freeAt, now) + 10;
    return sleep(freeAt - now, allowed());
  };
}

for (const times of [2, 10]) {
  test(`${times} times too many visitors: the load falls, goodput stays, and it ends with the overload`, async (t) => {
    const { cluster, client } = await setUp(t, door());
    const [began, admittedAt, failedAt] = [performance.now(), [], []];
    const visit = () =>
      client.acquire("flood", "ann", { failFast }).then(
        () => admittedAt.push(performance.now() - began),
        (error) => failedAt.push(error instanceof ClusterOverloaded ? performance.now() - began : Infinity),
      );
    const visits = [];
    for (let ms = 0; ms < 5_500; ms += 20) {
      if (ms === 4_000) cluster.answer = () => allowed();
      visits.push(...many(2 * times, visit));
      await sleep(20);
    }
    await Promise.all(visits);
    const inThreeSeconds = (times) => times.filter((ms) => ms >= 1_000 && ms < 4_000).length;
    const [offered, admitted] = [cluster.calls.map((call) => call.at - began), admittedAt].map(inThreeSeconds);
    assert.ok(offered <= 750 && admitted >= 240, `${admitted} of ${offered}`);
    assert.ok(Math.max(0, ...failedAt) < 5_000);
    assert.deepEqual(cluster.undos, []);
  });
}

test("calls that back off leave their places to other rules, and all pass after the overload", async (t) => {
  const { cluster, client } = await setUp(t, ({ body }) => (body.rule === "flood" ? overloaded : allowed()));
  const flood = many(1_100, () => client.acquire("flood", "ann"));
  await sleep(300);
  const [began, sent] = [performance.now(), cluster.calls.length];
  assert.ok((await client.acquire("other", "ann")).allowed);
  assert.equal(performance.now(), began);
  await sleep(700);
  assert.ok(cluster.calls.length - sent < 12);
  cluster.answer = () => allowed();
  assert.ok((await Promise.all(flood)).every((decision) => decision.allowed));
});

test("slow calls of an overloaded rule hold up no other rule", async (t) => {
  const { cluster, client } = await setUp(t, inTurn(overloaded, allowed()), { maxInFlight: 6 });
  await client.acquire("flood", "ann");
  cluster.answer = ({ body }) => (body.rule === "flood" ? sleep(800, allowed()) : allowed());
  const began = performance.now();
  const flood = many(6, () => client.acquire("flood", "ann", { failFast, timeoutMs: 2_000 }));
  assert.ok((await client.acquire("other", "ann")).allowed);
  assert.equal(performance.now(), began);
  await Promise.all(flood);
  assert.deepEqual([cluster.calls.length, cluster.undos], [9, []]);
});

test("a refused batch is blamed on its first rule, and the other calls go again apart", async (t) => {
  inVirtualTime(t);
  t.mock.method(Math, "random", () => 0);
  const node = await mockNode(t, () => allowed({ charged: 1 }));
  const client = new Client(node.address);
  node.batchAnswers.push(overloaded);
  const began = performance.now();
  const calls = many(2, () => [
    ...["flood", "quiet", "calm"].map((rule) => client.acquire(rule, "ann", { failFast })),
    client.charge("flood", "ann", 1),
  ]);
  const waits = await Promise.all(calls.flat().map((call) => call.then(() => performance.now() - began)));
  assert.deepEqual(waits, many(2, () => [100, 25, 25, 25]).flat());
  assert.equal(node.calls.length, 8);
  for (const { body } of node.batches.slice(1)) assert.equal(new Set(body.calls.map((c) => c.do + c.rule)).size, 1);
});

test("the undos of refused batches go again", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, ({ line }) => (line === "POST /v1/undo" ? undone : silence));
  const client = new Client(node.address);
  const aborter = new AbortController();
  const lost = Promise.allSettled(many(20, (i) => client.acquire("api", String(i), { signal: aborter.signal })));
  await sleep(10);
  node.batchAnswers.push(overloaded, overloaded, overloaded);
  aborter.abort();
  await lost;
  assert.deepEqual([await client.close(), node.batchAnswers], [0, []]);
  assert.equal(node.calls.filter((call) => call.line === "POST /v1/undo").length, 20);
});

test("the ids of slow answers are released after a minute, or after five seconds if they are many", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, () => sleep(300, allowed({ id: "f1", remembered: true, returned: 5 })));
  await (await new Client(node.address).reserve("api", "ann", 5)).cancel();
  const read = [];
  const releases = new Releases(async (ids) => read.push(...ids) > 0);
  for (const id of many(300, String)) releases.add(id, true);
  const counts = [];
  // Released ids wait five more seconds for a batch.
  for (const ms of [9_500, 1_000, 53_000, 3_000])
    counts.push(await sleep(ms).then(() => [node.released.length, read.length]));
  assert.deepEqual(counts, [
    [0, 0],
    [0, 44],
    [0, 44],
    [2, 300],
  ]);
});

test("the released ids of a refused batch are sent again", async (t) => {
  inVirtualTime(t);
  const bodies = { "POST /v1/reserve": { id: "f1", remembered: true }, "POST /v1/reserve/f1/cancel": { returned: 5 } };
  const node = await mockNode(t, ({ line }) => allowed(bodies[line]));
  const client = new Client(node.address);
  await (await client.reserve("api", "ann", 5)).cancel();
  for (const isRefused of [true, false]) {
    if (isRefused) node.batchAnswers.push(overloaded);
    await Promise.all(many(2, () => client.acquire("api", "ann")));
    node.batchAnswers.push(overloaded);
    await client.close();
    node.batchAnswers.length = 0;
  }
  const [refused, ...others] = node.batches.filter(({ body }) => body.release).map(({ body }) => body.release);
  assert.equal(refused.length, 2);
  assert.deepEqual(others.at(-1), refused);
});

const visitorOf = (client) => {
  const limit = rateLimitFetch(client, { rule: "api", key: () => "ann", failOpen: true, onUnavailable() {} });
  return () => limit(new Request("http://a.test"), () => new Response());
};

for (const [name, then] of Object.entries({ overloaded, "not ready": busy, silent: silence })) {
  test(`failOpen admits no call that has met an overload, if the nodes are then ${name}`, async (t) => {
    const { client } = await setUp(t, inTurn(overloaded, then));
    const began = performance.now();
    const response = await visitorOf(client)();
    assert.deepEqual([response.status, response.headers.get("Retry-After")], [503, "1"]);
    assert.ok(performance.now() - began <= 2_050);
  });
}

test("a call that times out while its rule is overloaded does not fail open", async (t) => {
  const { client } = await setUp(t, ({ body }) => (body?.key === "shed" ? overloaded : silence));
  const slow = visitorOf(client)();
  await sleep(200);
  await assert.rejects(client.acquire("api", "shed", { timeoutMs: 100 }), ClusterOverloaded);
  assert.equal((await slow).status, 503);
});

test("an overload ends a known outage", async (t) => {
  const { cluster, client } = await setUp(t, () => busy);
  const visit = visitorOf(client);
  assert.equal((await visit()).status, 200);
  cluster.answer = () => overloaded;
  await sleep(1_100);
  assert.equal((await visit()).status, 503);
});

test("failOpen waits for a node that takes a second to say that it is overloaded", async (t) => {
  const { client } = await setUp(t, () => sleep(1_000).then(() => overloaded));
  assert.equal((await visitorOf(client)()).status, 503);
});

test("the rules take turns at the places", async (t) => {
  const { cluster, client } = await setUp(t, () => allowed(), { maxInFlight: 1 });
  await Promise.all([...many(20, (i) => client.acquire("api", `${i}`)), client.acquire("quiet", "q")]);
  assert.deepEqual(
    cluster.calls.slice(0, 5).map((call) => call.body.key),
    ["0", "1", "q", "2", "3"],
  );
});
