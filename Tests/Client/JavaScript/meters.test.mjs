// What a client without settings sends, so that a meter's bill is exact.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, sleep, stopTheClock } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, refused, remembered } from "./support/mock.mjs";
import { Client, entry, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const undone = { body: { outcome: "undone" } };
const isUndo = (call) => call.line === "POST /v1/undo";
const fieldsOf = ({ headers }) => ["millrace-call", "idempotency-key", "millrace-attempt"].map((name) => headers[name]);

async function setUp(t, answer, answerToUndo = () => undone) {
  inVirtualTime(t);
  const node = await mockNode(t, (call) => (isUndo(call) ? answerToUndo : answer)(call));
  return { node, client: new Client(node.address, patient) };
}

test("each acquire with a cost has a new automatic id, which its attempts share", async (t) => {
  const { client, node } = await setUp(t, inTurn(hangUp, allowed()));
  await client.acquire("api", "ann");
  await client.acquireAll([{ rule: "api", key: "ann" }], { exactlyOnce: false });
  await Promise.all(Array.from({ length: 200 }, () => client.acquire("api", "ann")));
  const fields = node.calls.map(fieldsOf);
  assert.ok(fields.every(([id, key, attempt]) => /^[\w-]{20}$/.test(id) && !key && !attempt));
  assert.deepEqual([fields[0], new Set(fields.map(String)).size], [fields[1], 202]);

  await client.acquire("api", "ann", { cost: 0 });
  await client.acquire("api", "ann", { idempotencyKey: "job" });
  await client.charge("api", "ann", 1, { timeoutMs: 100 }).catch(() => {});
  assert.ok(node.calls.slice(203).every((call) => !call.headers["millrace-call"]));
});

test("copies of an idle process draw different ids, even if their random generators agree", async (t) => {
  const clock = stopTheClock(t);
  t.mock.method(Date, "now", () => 0);
  t.mock.method(crypto, "getRandomValues", (bytes) => bytes.fill(7));
  t.mock.method(crypto, "randomUUID", () => "00000000-0000-4000-8000-000000000000");
  const copies = await Promise.all([1, 2].map((n) => import(new URL(`ids.js?copy=${n}`, entry))));
  for (const { identify } of copies) for (const _ of [1, 2]) identify(undefined, false);
  await new Promise(setImmediate);
  const [first, second] = copies.map(({ identify, uuid }) => {
    clock.now += 0.001;
    return [identify(undefined, false).automaticId, identify(undefined, true).automaticId, uuid()];
  });
  for (const [i, id] of first.entries()) assert.notEqual(id, second[i]);
});

test("an id that any rule must use is in both fields", async (t) => {
  const { client, node } = await setUp(t, () => remembered({ id: "f1", returned: 0 }));
  await client.acquire("api", "ann", { exactlyOnce: true });
  await client.acquire("api", "ann", { labels: { model: "large" } });
  await (await client.reserve("api", "ann", 5)).commit(3);
  await (await client.reserve("api", "ann", 5)).cancel();
  assert.deepEqual(
    node.calls.map(fieldsOf).map(([id, key]) => Boolean(id) && id === key),
    Array(6).fill(true),
  );
});

test("an acquire in doubt is undone with its automatic id, which the application never sees", async (t) => {
  const { client, node } = await setUp(t, () => busy);
  await assert.rejects(client.acquire("api", "ann", { timeoutMs: 100 }), { idempotencyKey: undefined });
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual(node.calls.filter(isUndo).map(fieldsOf), [fieldsOf(node.calls[0])]);
});

/** A node that refuses after `clock.delayMs`, and admits the key "first". Only it and the test move the clock. */
async function slowNode(t) {
  const clock = Object.assign(stopTheClock(t), { now: 1_000, delayMs: 0 });
  function answer(call) {
    if (isUndo(call)) return undone;
    clock.now += clock.delayMs;
    return call.body.key === "first" ? allowed() : refused;
  }
  const node = await mockNode(t, answer, { mayBeSlow: true });
  const client = new Client(node.address, patient);
  async function undoneKeys() {
    assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
    return node.calls.filter(isUndo).map(({ body }) => body.key);
  }
  return { client, clock, node, undoneKeys };
}

test("a slow refusal is undone, since a proxy may have sent a copy", async (t) => {
  const { client, clock, undoneKeys } = await slowNode(t);
  await client.acquire("guard", "first");
  for (clock.delayMs of [249, 251]) {
    await client.acquire("guard", "guarded");
    await client.acquire("api", `plain ${clock.delayMs}`);
    await client.acquire("api", `exact ${clock.delayMs}`, { exactlyOnce: true });
    await client.reserve("api", `reserved ${clock.delayMs}`, 5);
  }
  assert.deepEqual((await undoneKeys()).sort(), ["exact 251", "plain 251", "reserved 251"]);
});

test("a flood of slow refusals gets few undos", async (t) => {
  const { client, clock, undoneKeys } = await slowNode(t);
  clock.delayMs = 2;
  await Promise.all(Array.from({ length: 3_000 }, () => client.acquire("api", "flood")));
  const { length } = await undoneKeys();
  assert.ok(length > 1_024 && length <= 1_024 + 6 * 10, `${length} undos in six seconds`);
});

for (const headers of [{ Server: "nginx" }, { Via: "1.1 Caddy" }]) {
  test(`behind a proxy that names itself in ${Object.keys(headers)}, each slow refusal is undone`, async (t) => {
    const { client, clock, node, undoneKeys } = await slowNode(t);
    node.headers = headers;
    clock.delayMs = 2;
    await Promise.all(Array.from({ length: 2_000 }, () => client.acquire("api", "flood")));
    assert.ok((await undoneKeys()).length > 1_500);
  });
}

test("a repeat with the key of an error undoes the failed call, whose own undo may be lost", async (t) => {
  for (const [method, ...cost] of [["acquire"], ["reserve", 5]]) {
    const first = await setUp(t, () => busy);
    const exactlyOnce = method === "acquire" ? true : undefined;
    const error = await first.client[method]("api", "ann", ...cost, { exactlyOnce, timeoutMs: 100 }).catch((e) => e);
    const { client, node } = await setUp(t, () => allowed({ id: "f1" }));
    for (const idempotencyKey of [error.idempotencyKey, crypto.randomUUID()]) {
      await client[method]("api", "ann", ...cost, { idempotencyKey });
    }
    await client.close({ timeoutMs: 60_000 });
    assert.deepEqual(node.calls.filter(isUndo).map(fieldsOf), [fieldsOf(first.node.calls[0])]);
  }
});

test("a decision can be undone if the cluster remembers its call", async (t) => {
  const { client, node } = await setUp(t, inTurn(remembered(), allowed(), allowed({ isolated: true }), refused));
  const decision = await client.acquire("api", "ann");
  assert.ok(!("remembered" in decision));
  await assert.rejects((await client.acquire("api", "ann")).undo(), /is no meter/);
  await assert.rejects((await client.acquire("api", "ann")).undo(), /cut off/);
  assert.deepEqual(await (await client.acquire("api", "ann")).undo(), { outcome: "unknown" });
  assert.deepEqual(await decision.undo(), undone.body);
  assert.deepEqual(node.calls.filter(isUndo).map(fieldsOf), [fieldsOf(node.calls[0])]);
});

test("nobody hears of an undo that is probably for a guard", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  for (const [answer, unconfirmed] of [
    [allowed(), 0],
    [remembered(), 1],
  ]) {
    let answerToUndo = busy;
    const { client, node } = await setUp(t, inTurn(answer, busy), () => answerToUndo);
    await client.acquire("api", "ann");
    await assert.rejects(client.acquire("api", "ann", { timeoutMs: 100 }), Unavailable);
    await eventually(() => node.calls.some(isUndo));
    assert.deepEqual([await client.close({ timeoutMs: 10 }), warn.mock.callCount()], [unconfirmed, unconfirmed]);
    answerToUndo = undone;
    await client.close({ timeoutMs: 60_000 });
  }
});

test("a node that ignores an undo has not ended an outage", async (t) => {
  const { client, node } = await setUp(
    t,
    () => busy,
    () => ({ body: { outcome: "unknown" } }),
  );
  await assert.rejects(client.acquire("api", "ann", { failFast: true, timeoutMs: 100 }), Unavailable);
  await eventually(() => node.calls.some(isUndo));
  await sleep(100);
  await assert.rejects(client.acquire("api", "bob", { failFast: true, timeoutMs: 100 }), /still away/);
});
