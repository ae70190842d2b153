import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./support/helpers.mjs";
import { allowed, busy, hangUp, mockNode, patient, silence } from "./support/mock.mjs";
import { Client, Connections, Overloaded, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const keysOf = (node) => node.calls.map((call) => call.body?.key ?? call.line.split("/").at(-1));

/** A node that holds its answers for the key "held" until `release` is called. */
async function holdingNode(t) {
  const answer = allowed({ id: "1", returned: 0, charged: 1 });
  let release;
  const held = new Promise((resolve) => (release = () => resolve(answer)));
  const node = await mockNode(t, ({ body }) => (body?.key === "held" ? held : answer));
  return Object.assign(node, { release });
}

test("1,024 calls are in flight, the next is not sent then, and one that may wait needs no place", async (t) => {
  const node = await holdingNode(t);
  const client = new Client(node.address, patient);
  const held = Array.from({ length: 1_023 }, () => client.acquire("api", "held"));
  await eventually(() => node.calls.length === 1_023);
  await client.acquire("api", "fits");
  held.push(client.acquire("api", "held"));
  const error = await client.charge("api", "late", 1, { timeoutMs: 50 }).catch((error) => error);
  assert.ok(error instanceof Overloaded && error instanceof Unavailable && error.idempotencyKey);
  await client.acquire("api", "waits", { waitMs: 1 });
  assert.deepEqual(
    keysOf(node).filter((key) => key !== "held"),
    ["fits", "waits"],
  );
  node.release();
  await Promise.all(held);
  // The charge goes on in the background.
  await eventually(() => keysOf(node).includes("late"));
});

test("64 calls with requests of their own are in flight, beside those that are joined", async (t) => {
  const node = await holdingNode(t);
  const client = new Client(node.address, patient);
  const held = Array.from({ length: 63 }, () => client.refund("api", "held", 1));
  await client.refund("api", "fits", 1);
  held.push(client.refund("api", "held", 1));
  await assert.rejects(client.refund("api", "late", 1, { timeoutMs: 50 }), Overloaded);
  await client.acquire("api", "joined");
  node.release();
  await Promise.all(held);
});

test("a call without a timeout of its own waits for up to two minutes, but only while others get verdicts", async (t) => {
  const node = await holdingNode(t);
  // Only the queue uses intervals.
  t.mock.timers.enable({ apis: ["setInterval"] });
  async function secondsUntilOverloaded(settings, options, hasVerdicts) {
    const client = new Client(node.address, { maxInFlight: 1, attemptTimeoutMs: 60_000, ...settings });
    client.acquire("api", "held", { timeoutMs: 180_000 }).catch(() => {});
    let error;
    client.acquire("api", "late", options).catch((caught) => (error = caught));
    for (let seconds = 10; seconds < 200; seconds += 10) {
      if (hasVerdicts) await client.acquire("api", "other", { waitMs: 1 });
      t.mock.timers.tick(10_000);
      await new Promise(setImmediate);
      if (error instanceof Overloaded) return seconds;
    }
  }
  assert.equal(await secondsUntilOverloaded({}, {}, true), 120);
  assert.equal(await secondsUntilOverloaded({}, {}, false), 10);
  assert.equal(await secondsUntilOverloaded({}, { failFast: true }, true), 10);
  assert.equal(await secondsUntilOverloaded({}, { timeoutMs: 20_000 }, true), 20);
  assert.equal(await secondsUntilOverloaded({ timeoutMs: 30_000 }, {}, true), 30);
  node.release();
});

test("calls get their places in order, as they were made, and ends of reservations go first", async (t) => {
  const node = await holdingNode(t);
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  const [first, second] = [await client.reserve("api", "r", 1), await client.reserve("api", "r", 1)];
  const calls = [client.acquire("api", "held")];
  const permit = { rule: "api" };
  for (const key of ["a", "b"]) calls.push(client.acquireAll([Object.assign(permit, { key })]));
  calls.push(first.commit(1), second.cancel());
  node.release();
  await Promise.all(calls);
  assert.deepEqual(keysOf(node).slice(2), ["held", "commit", "cancel", "acquire", "acquire"]);
  assert.deepEqual(
    node.calls.slice(-2).map((call) => call.body.permits[0].key),
    ["a", "b"],
  );
});

test("a call that is aborted while it waits for a place is never sent, and loses no place", async (t) => {
  const node = await holdingNode(t);
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  const held = client.acquire("api", "held");
  const caller = new AbortController();
  const { signal } = caller;
  const aborted = [client.acquire("api", "gone", { signal }), client.reserve("api", "gone", 1, { signal })];
  caller.abort("enough");
  for (const { reason } of await Promise.allSettled(aborted)) assert.equal(reason, "enough");
  node.release();
  await Promise.all([held, client.acquire("api", "next")]);
  assert.deepEqual(keysOf(node), ["held", "next"]);
});

test("a call keeps its place through its repeats", async (t) => {
  const node = await mockNode(t, () => (node.calls.length < 3 ? busy : allowed()));
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  await Promise.all(["a", "b"].map((key) => client.acquire("api", key)));
  assert.deepEqual(keysOf(node), ["a", "a", "a", "b"]);
});

test("a blocked event loop causes no repeat, before a request has left or after its answer has come", async (t) => {
  const block = () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_200);
  const node = await mockNode(t, () => {
    if (node.calls.length === 1) setImmediate(block);
    return allowed();
  });
  const client = new Client(node.address, { ...patient, attemptTimeoutMs: 1_000 });
  const { mock } = t.mock.method(Connections.prototype, "send");
  const calls = Array.from({ length: 10 }, () => client.acquire("api", "ann"));
  setImmediate(block);
  await Promise.all(calls);
  assert.deepEqual([mock.callCount(), node.calls.length], [1, 10]);
});

const hasty = { failFast: true, timeoutMs: 150 };

for (const [name, failure] of Object.entries({ silent: silence, dead: hangUp, "not ready": busy })) {
  test(`if all nodes are ${name}, calls fail unsent until a probe has a verdict`, async (t) => {
    inVirtualTime(t);
    const node = await mockNode(t, () => failure);
    const client = new Client(node.address, { ...patient, attemptTimeoutMs: 500 });
    await assert.rejects(client.acquire("api", "first", hasty), /no node gave a verdict/);
    const permits = [{ rule: "api", key: "later" }];
    for (const call of [
      () => client.acquire("api", "later", { failFast: true }),
      () => client.acquireAll(permits, { failFast: true }),
      () => client.reserve("api", "later", 1, { failFast: true }),
      () => client.reserveAll(permits, { failFast: true }),
    ]) {
      await assert.rejects(call, { name: "Unavailable", message: new RegExp(`still away.*${node.address}`) });
    }
    // The first key stays undecidable.
    node.answer = ({ body }) => (body?.key === "first" ? failure : allowed());
    await eventually(() => client.acquire("api", "later", { failFast: true }).catch(() => false));
    const bodies = node.calls.map((call) => call.body).filter((body) => body.key !== "first");
    assert.deepEqual(bodies.at(-1), permits[0]);
    assert.ok(bodies.length > 1);
    for (const probe of bodies.slice(0, -1)) assert.deepEqual(probe, { ...permits[0], cost: 0 });
  });
}

test("a known outage ends the calls that repeat or wait for a place, if they may fail fast", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, () => busy);
  const client = new Client(node.address, { ...patient, maxInFlight: 2 });
  const repeating = client.acquire("api", "repeats", { failFast: true });
  const lasting = client.acquire("api", "lasts");
  const waiting = client.acquire("api", "waits", { failFast: true });
  const ended = [repeating, waiting].map((call) => assert.rejects(call, /still away/));
  await eventually(() => node.calls.length > 2);
  await assert.rejects(client.acquire("api", "hasty", hasty), { name: "Unavailable", message: /no node is ready/ });
  await Promise.all(ended);
  node.answer = () => allowed();
  assert.ok((await lasting).allowed);
  assert.ok((await client.acquire("api", "next", { failFast: true })).allowed);
});

test("one key that fails while others are decided is no outage", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, ({ body }) => (body?.key === "bad" ? busy : allowed()));
  const client = new Client(node.address, patient);
  const failing = assert.rejects(client.acquire("api", "bad", { failFast: true, timeoutMs: 2_000 }), Unavailable);
  await client.acquire("api", "good");
  await failing;
  assert.ok((await client.acquire("api", "good", { failFast: true })).allowed);
});

test("behind one address, the client leaves the connections of a node that answers 503", async (t) => {
  const node = await mockNode(t);
  const client = new Client(node.address, patient);
  for (let i = 0; i < 4; i++) await client.acquire("api", "ann");
  const cutOff = new Set(node.calls.map((call) => call.port));
  node.answer = ({ port }) => (cutOff.has(port) ? busy : allowed());
  assert.ok((await client.acquire("api", "ann", { timeoutMs: 10_000 })).allowed);
});
