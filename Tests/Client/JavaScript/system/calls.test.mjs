import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { Cluster } from "../support/cluster.mjs";
import { all, eventually, serve } from "../support/helpers.mjs";
import { hangUp, mockNode, patient } from "../support/mock.mjs";
import { Client, express, rateLimit, SlotLost, Unavailable } from "../support/package.mjs";

const rules = `
rules:
  - {name: slow, rate: 3/day}
  - {name: turns, rate: 2/s, burst: 1}
  - {name: names, quota: 100/1000d}
  - {name: render, concurrency: 1, lease: 15s}
  - {name: doomed, concurrency: 1, lease: 4s}
  - name: api
    quota: 10000/1000d
    plans:
      prepaid: {quota: 0/1000d}
      boundless: {unlimited: true}
`;
let cluster;
let client;
before(async () => {
  cluster = await Cluster.start({ rules });
  client = new Client(cluster.addresses, { timeoutMs: 60_000, exactlyOnce: true });
});
after(() => cluster?.stop());

const used = async (key) => (await client.keyState("api", key)).limits[0].used;

/** A client whose calls all take effect, but which gets no answer whenever `loses` says so. */
async function clientThatLosesAnswers(t, loses, { losesUndos } = {}) {
  const proxy = await mockNode(t, async (call) => {
    const [method, path] = call.line.split(" ");
    if (losesUndos && path === "/v1/undo") return { body: { outcome: "unknown" } };
    const headers = Object.entries(call.headers).filter(
      ([name, value]) => value && /^(idempotency|millrace)-/.test(name),
    );
    const body = JSON.stringify(call.body);
    const response = await fetch(`http://${cluster.addresses[0]}${path}`, { method, headers, body });
    const answer = { status: response.status, body: await response.text() };
    return response.ok && loses(call) ? hangUp : answer;
  });
  return new Client(proxy.address, { ...patient, exactlyOnce: true });
}

test("acquire admits, refuses, replays and waits", async () => {
  const first = await client.acquire("slow", "ann", { cost: 2, idempotencyKey: "zoë", details: true });
  assert.deepEqual([first.allowed, first.limit, first.limits[0].kind], [true, 3, "rate"]);
  assert.equal((await client.acquire("slow", "ann", { cost: 2, idempotencyKey: "zoë" })).replayed, true);
  const refusal = await client.acquire("slow", "ann", { cost: 2 });
  assert.ok(!refusal.allowed && refusal.retryAfterMs > 0 && refusal.headers["Retry-After"] > 0);

  const turns = await Promise.all([1, 2, 3, 4].map(() => client.acquire("turns", "ann", { waitMs: 30_000 })));
  assert.ok(turns.every((turn) => turn.allowed));
});

test("permits are taken all or none", async () => {
  const permits = [
    { rule: "api", key: "permits", cost: 10 },
    { rule: "slow", key: "permits", cost: 2 },
  ];
  assert.equal((await client.acquireAll(permits)).allowed, true);
  const refusal = await client.acquireAll(permits, { details: true });
  assert.deepEqual([refusal.allowed, refusal.rule, refusal.permit, refusal.refusedBy], [false, "slow", 1, "rate"]);
  assert.deepEqual(
    refusal.permits.map((permit) => permit.allowed),
    [true, false],
  );
  await eventually(async () => (await used("permits")) === 10);
});

test("one reservation or charge covers several limits", async () => {
  const permitsOf = (...costs) => costs.map((cost, i) => ({ rule: "api", key: ["user", "team"][i], cost }));
  const commit = (actual) => client.withReservationAll(permitsOf(20, 10), (reservation) => reservation.commit(actual));
  assert.deepEqual(await commit([5, 14]), [
    { committed: 5, returned: 15, charged: 0 },
    { committed: 10, returned: 0, charged: 4 },
  ]);
  await assert.rejects(commit(12), { code: "actual-of-wrong-length" });
  const settlement = await client.withReservationAll(permitsOf(10, 10), (reservation) => reservation.commit(12));
  assert.deepEqual(settlement, { committed: 10, returned: 0, charged: 2 });
  await client.withReservationAll(permitsOf(20, 10), () => {});
  assert.deepEqual((await client.chargeAll(permitsOf(0, 9_970))).charged, [0, 9_970]);
  const { allowed, refusedBy, per, permit } = await client.reserveAll(permitsOf(20, 10));
  const [quota] = (await client.keyState("api", "team")).limits;
  assert.deepEqual([allowed, refusedBy, per, permit], [false, "quota", quota.per, 1]);
  assert.deepEqual([await used("user"), await used("team")], [17, 9_996]);
});

test("a late commit says how the reservation has ended", async () => {
  const reservation = await client.reserve("api", "late", 5);
  await fetch(`http://${cluster.addresses[0]}/v1/reserve/${reservation.id}/cancel`, { method: "POST" });
  await assert.rejects(reservation.commit(1), { code: "no-open-reservation", reason: "settled" });
});

test("a cost that can never pass is a refusal without a retry time", async () => {
  for (const refusal of [
    await client.acquire("slow", "bob", { cost: 4 }),
    await client.acquire("api", "bob", { cost: 10_001 }),
    await client.reserve("api", "bob", 10_001),
    await client.charge("slow", "bob", 1_000),
  ]) {
    assert.deepEqual([refusal.allowed, refusal.retryAfterMs, typeof refusal.detail], [false, null, "string"]);
  }
});

test("a prepaid key without credits gets no retry time", async () => {
  const refusal = await client.acquire("api", "bob", { cost: 5, plan: "prepaid" });
  assert.deepEqual([refusal.plan, refusal.retryAfterMs, refusal.needsCredits], ["prepaid", null, true]);
});

test("a wrong call says what is wrong", async () => {
  await assert.rejects(client.acquire("apu", "ann"), { code: "unknown-rule", message: /did you mean 'api'/ });
  await assert.rejects(client.acquire("api", "ann", { plan: "gold" }), { code: "unknown-plan" });
  await assert.rejects(client.acquire("api", "ann", { costs: 2 }), { name: "InvalidCall", message: /costs/ });
  await assert.rejects(client.reset("api", "ann", { plans: "a" }), { name: "InvalidCall", message: /plans/ });
});

test("keys are changed, shown and listed", async () => {
  assert.equal(await client.setKeys("api", { "k-1": { plan: "prepaid" }, "k-2": { plan: "boundless" } }), 2);
  await client.grant("api", "k-1", 50, { lasting: true });
  assert.equal((await client.keyState("api", "k-1")).credits, 50);
  const { unlimited, remaining } = await client.acquire("api", "k-2");
  assert.deepEqual([unlimited, remaining], [true, 2 ** 60]);

  await client.setKey("api", "k-3", { blockFor: "1h" });
  const blocked = async () => (await all(client.keys("api", { blocked: true }))).map((state) => state.key);
  assert.deepEqual(await blocked(), ["k-3"]);
  await client.reset("api", "k-3");
  assert.deepEqual(await blocked(), []);
});

test("any text is a key, and is the same key in bodies, paths and lists", async () => {
  const keys = [".", "..", "a/b", "a/../b", "%2e", "a b+c?#&", "zoë 東京 🌊", "\\x41", 'a"\n\0', "__proto__"];
  for (const [i, key] of keys.entries()) {
    await client.acquire("names", key, { cost: i + 1 });
    await client.grant("names", key, 10);
    assert.equal((await client.keyState("names", key)).remaining, 109 - i, key);
  }
  const rows = await all(client.usage("names", { pageSize: 3 }));
  assert.deepEqual(
    rows.sort((a, b) => a.used - b.used).map((row) => row.key),
    keys,
  );
  assert.equal((await all(client.keys("names", { prefix: "\\x41" }))).length, 1);
});

test("if the first answer to each call is lost, everything counts once", async (t) => {
  const seen = new Set();
  const lossy = await clientThatLosesAnswers(t, ({ id }) => !seen.has(id) && seen.add(id));
  await lossy.acquire("api", "lossy", { cost: 1 });
  await lossy.charge("api", "lossy", 20);
  const commit = (actual) => lossy.withReservation("api", "lossy", 900, (reservation) => reservation.commit(actual));
  assert.deepEqual(await commit(300), { committed: 300, returned: 600, charged: 0 });
  assert.deepEqual(await commit(4_000), { committed: 900, returned: 0, charged: 3_100 });
  await lossy.withReservation("api", "lossy", 900, () => {});
  await lossy.grant("api", "lossy", 7, { lasting: true });
  await eventually(async () => (await used("lossy")) === 4_321);
  assert.equal((await lossy.grant("api", "lossy", -2, { lasting: true })).credits, 5);
  assert.equal((await lossy.refund("api", "lossy", 21)).returned, 21);
  const permits = ["lossy", "lossy-team"].map((key) => ({ rule: "api", key, cost: 100 }));
  await lossy.chargeAll(permits);
  await lossy.withReservationAll(permits, (reservation) => reservation.commit([50, 130]));
  assert.deepEqual([await used("lossy"), await used("lossy-team")], [4_450, 230]);
  await lossy.deleteKey("api", "lossy");
  assert.equal(await used("lossy"), 0);
});

test("after Unavailable, another client finishes the call with its id", async (t) => {
  let hasCounted = false;
  const deaf = await clientThatLosesAnswers(t, () => (hasCounted = true), { losesUndos: true });
  const error = await deaf.reserve("api", "later", 900, { timeoutMs: 500 }).catch((error) => error);
  assert.ok(error instanceof Unavailable);
  await eventually(() => hasCounted);
  for (let i = 0; i < 2; i++) {
    const reservation = await client.reserve("api", "later", 900, { idempotencyKey: error.idempotencyKey });
    assert.equal(reservation.decision.replayed, i > 0);
    await reservation.commit(1_000);
  }
  await client.close({ timeoutMs: 60_000 });
  assert.equal(await used("later"), 1_000);
});

test("a slot outlasts its lease, and goes to a waiting caller with a higher generation", async () => {
  let waiting;
  const generation = await client.withSlot("render", "gpu", async (slot) => {
    await sleep(15_500);
    assert.equal((await client.takeSlot("render", "gpu")).allowed, false);
    waiting = client.takeSlot("render", "gpu", { waitMs: 30_000 });
    return slot.generation;
  });
  const next = await waiting;
  assert.ok(next.held && next.slot === 0 && next.generation > generation);
  await next.release();
});

test("a slot that the cluster has taken back aborts its work", async () => {
  const work = async (slot) => {
    await fetch(`http://${cluster.addresses[0]}/v1/slots/${slot.id}`, { method: "DELETE" });
    await sleep(60_000, null, { signal: slot.signal });
  };
  await assert.rejects(client.withSlot("doomed", "gpu", work), SlotLost);
});

test("Express limits a visitor who always sends the same Idempotency-Key", async (t) => {
  const app = express().use(rateLimit(client, { rule: "slow", key: () => "visitor" }));
  const address = await serve(
    t,
    app.use((_, response) => response.end()),
  );
  const responses = [];
  for (let i = 0; i < 4; i++) responses.push(await fetch(`http://${address}`, { headers: { "Idempotency-Key": "a" } }));
  assert.equal(responses.map((response) => response.status).join(), "200,200,200,429");
  assert.equal((await responses[3].json()).refusedBy, "rate");
  const { headers } = responses[3];
  const seconds = headers.get("retry-after");
  assert.equal(headers.get("ratelimit"), `"slow";r=0;t=${seconds};a=0;w=${seconds}`);
  assert.match(headers.get("ratelimit-policy"), /^"slow";q=3;w=/);
});
