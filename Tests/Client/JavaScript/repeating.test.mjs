import assert from "node:assert/strict";
import { getEventListeners } from "node:events";
import { test } from "node:test";
import { eventually, run, sleep } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, problem, refused, silence } from "./support/mock.mjs";
import { Client, ClusterFull, entry, InvalidCall, MillraceError, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const addressesOf = (...nodes) => nodes.map((node) => node.address);

test("calls are spread over the nodes, on connections that stay open", async (t) => {
  const nodes = [await mockNode(t), await mockNode(t), await mockNode(t)];
  const client = new Client(addressesOf(...nodes), patient);
  for (let i = 0; i < 30; i++) await client.acquire("api", "ann");
  for (const { calls } of nodes) {
    assert.equal(calls.length, 10);
    assert.ok(new Set(calls.map((call) => call.port)).size <= 2);
  }
});

test("what is no verdict is repeated, with the same id and body", async (t) => {
  const elsewhere = await mockNode(t);
  const answers = [
    hangUp,
    busy,
    { status: 502, body: "<html>" },
    { status: 200, body: '{"allowed":tr' },
    { status: 200, body: { message: "another server on this port" } },
    { status: 429, body: { message: "a gateway's own limit" } },
    { status: 307, headers: { location: `http://${elsewhere.address}/` }, body: "" },
  ];
  const node = await mockNode(t, inTurn(...answers, allowed()));
  const client = new Client(Array(6).fill(node.address), { ...patient, exactlyOnce: true });
  assert.equal((await client.acquire("api", "ann", { cost: 2 })).allowed, true);
  assert.equal(node.calls.length, answers.length + 1);
  assert.match(node.calls[0].id, /^[0-9a-f-]{36}$/);
  for (const { id, body } of node.calls) {
    assert.deepEqual([id, body], [node.calls[0].id, { rule: "api", key: "ann", cost: 2 }]);
  }
  assert.equal(elsewhere.calls.length, 0);
});

test("a full cluster is named at once, and is no outage", async (t) => {
  inVirtualTime(t);
  for (const code of ["journal-full", "ids-full"]) {
    const node = await mockNode(t, inTurn(problem(503, code), allowed()));
    const client = new Client([node.address, node.address], patient);
    const error = await client.acquire("api", "ann", { idempotencyKey: "job", failFast: true }).catch((error) => error);
    assert.ok(error instanceof ClusterFull && error instanceof Unavailable);
    assert.deepEqual([error.code, error.idempotencyKey, error.message], [code, "job", `detail of ${code}; the remedy`]);
    assert.equal((await client.acquire("other", "ann", { failFast: true })).allowed, true);
    assert.deepEqual([await client.close(), node.calls.length, node.checks], [0, 2, 0]);
  }
});

test("an acquire has an id only on request, and is repeated without one too", async (t) => {
  const node = await mockNode(t, inTurn(hangUp, allowed()));
  const client = new Client(node.address, patient);
  await client.acquire("api", "ann");
  await client.acquire("api", "ann", { idempotencyKey: "mine" });
  await new Client(node.address, { ...patient, exactlyOnce: true }).acquire("api", "ann", { exactlyOnce: false });
  await client.acquire("api", "ann", { exactlyOnce: true });
  await client.acquireAll([{ rule: "api", key: "ann" }], { exactlyOnce: true });
  const ids = node.calls.map((call) => call.id);
  assert.deepEqual(ids.slice(0, 4), [undefined, undefined, "mine", undefined]);
  assert.ok(ids[4] && ids[5] && ids[4] !== ids[5]);
});

test("every change has an id of its own", async (t) => {
  const node = await mockNode(t, () => allowed({ id: "1", charged: 1, changed: 1 }));
  const client = new Client(node.address, patient);
  await client.reserve("api", "ann", 1);
  await client.charge("api", "ann", 1);
  await client.setKey("api", "ann", { plan: "pro" });
  await client.setKeys("api", { ann: { plan: "pro" } });
  await client.change([{ rule: "api", key: "ann", plan: "pro" }]);
  await client.grant("api", "ann", 1);
  await client.reset("api", "ann");
  assert.equal(new Set(node.calls.map((call) => call.id).filter(Boolean)).size, 7);
});

test("a cost that can never pass names its permit", async (t) => {
  const never = problem(422, "cost-above-burst");
  const node = await mockNode(t, () => ({ ...never, body: { ...never.body, rule: "api", permit: 0 } }));
  const refusal = await new Client(node.address, patient).acquireAll([{ rule: "api", key: "ann" }]);
  assert.deepEqual([refusal.allowed, refusal.rule, refusal.permit], [false, "api", 0]);
});

test("a refusal names a reached cap", async (t) => {
  const body = { ...refused.body, refusedBy: "quota", per: "month", capped: true };
  const node = await mockNode(t, () => ({ status: 429, body }));
  assert.equal((await new Client(node.address, patient).acquire("api", "ann")).capped, true);
});

test("a refusal that needs credits has no retry time", async (t) => {
  const body = { ...refused.body, needsCredits: true, retryAfterMs: 0 };
  const node = await mockNode(t, () => ({ status: 429, body: { ...body, permits: [body] } }));
  const refusal = await new Client(node.address, patient).acquire("api", "ann");
  assert.deepEqual([refusal.retryAfterMs, refusal.permits[0].retryAfterMs], [null, null]);
  assert.equal(refusal.detail, "the key needs credits");
});

test("a refusal and a wrong call are not repeated", async (t) => {
  const node = await mockNode(t, inTurn(refused, problem(422, "cost-above-burst"), problem(404, "unknown-rule")));
  const client = new Client(node.address, patient);
  assert.deepEqual(await client.acquire("api", "ann"), { ...refused.body, replayed: false, headers: {} });
  const never = await client.acquire("api", "ann");
  assert.deepEqual([never.allowed, never.retryAfterMs, never.detail], [false, null, "detail of cost-above-burst"]);
  const error = await client.acquire("api", "ann").catch((error) => error);
  assert.ok(error instanceof InvalidCall && error instanceof MillraceError);
  assert.deepEqual([error.code, error.message], ["unknown-rule", "detail of unknown-rule; the remedy"]);
  assert.equal(node.calls.length, 3);
});

test("after the deadline, the error has the id and the reasons, and the pauses have kept attempts few", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, () => busy);
  const error = await new Client(node.address).charge("api", "ann", 1, { timeoutMs: 1_500 }).catch((error) => error);
  assert.ok(error instanceof Unavailable);
  assert.equal(error.idempotencyKey, node.calls[0].id);
  assert.ok(error.message.includes(`${node.address}: `), error.message);
  // The shortest pauses are 25, 50, 100, 200, 400, 500 and 500 ms.
  assert.ok(node.calls.length <= 7, `${node.calls.length} attempts`);
});

for (const [name, failure] of Object.entries({ silent: silence, dead: hangUp, "not ready": busy })) {
  test(`a node that is ${name} gets one call, and then only checks until it is ready`, async (t) => {
    inVirtualTime(t);
    const [good, bad] = [await mockNode(t), await mockNode(t, () => failure)];
    const client = new Client(addressesOf(good, bad), { ...patient, attemptTimeoutMs: 1_000 });
    await eventually(async () => (await client.acquire("api", "ann")).allowed && bad.checks > 0);
    assert.equal(bad.calls.length, 1);
    bad.answer = () => allowed();
    await eventually(async () => (await client.acquire("api", "ann")).allowed && bad.calls.length > 1);
  });
}

test("a silent node leaves time for the next one, however long an attempt may take", async (t) => {
  inVirtualTime(t);
  const calls = [(client) => client.acquire("api", "ann"), (client) => client.setKeys("api", { ann: { plan: "pro" } })];
  async function check(call) {
    const node = await mockNode(t, inTurn(silence, allowed({ changed: 1 })));
    assert.ok(await call(new Client([node.address, node.address], { ...patient, timeoutMs: 3_000 })));
  }
  await Promise.all(calls.map(check));
});

test("a node that answers 503 is asked before one that is dead", async (t) => {
  inVirtualTime(t);
  const [alive, dead] = [await mockNode(t), await mockNode(t, () => hangUp)];
  const client = new Client(addressesOf(alive, dead), patient);
  await eventually(async () => (await client.acquire("api", "ann")) && dead.calls.length > 0);
  alive.answer = inTurn(busy, busy, busy, allowed());
  await client.acquire("api", "ann");
  assert.equal(dead.calls.length, 1);
});

test("a silent node is found even if callers abort before their attempts time out", async (t) => {
  inVirtualTime(t);
  const [good, silent] = [await mockNode(t), await mockNode(t, () => silence)];
  const client = new Client(addressesOf(good, silent), { ...patient, attemptTimeoutMs: 1_000 });
  let successes = 0;
  await eventually(async () => {
    const caller = new AbortController();
    sleep(300).then(() => caller.abort());
    const decision = await client.acquire("api", "ann", { signal: caller.signal }).catch(() => null);
    successes = decision ? successes + 1 : 0;
    return successes === 5;
  });
});

test("a call that may wait gets that time on top, and its repeat waits only for the rest", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, async () => {
    await sleep(200);
    return node.calls.length === 1 ? busy : allowed();
  });
  const client = new Client(node.address, { timeoutMs: 50, attemptTimeoutMs: 50 });
  await client.acquire("api", "ann", { waitMs: 30_000 });
  const [first, second, ...others] = node.calls.map((call) => call.body.waitMs);
  assert.deepEqual([first, others], [30_000, []]);
  assert.ok(second <= 29_800);
});

test("an abort ends attempts and pauses with its reason, and many calls share one listener", async (t) => {
  const [silent, failing] = [await mockNode(t, () => silence), await mockNode(t, () => busy)];
  const controller = new AbortController();
  const ask = (node) => new Client(node.address, patient).acquire("api", "ann", { signal: controller.signal });
  const calls = [ask(failing), ...Array.from({ length: 20 }, () => ask(silent))];
  await eventually(() => silent.calls.length === 20 && failing.calls.length > 1);
  assert.equal(getEventListeners(controller.signal, "abort").length, 1);
  controller.abort("enough");
  for (const { reason } of await Promise.allSettled([...calls, ask(silent)])) assert.equal(reason, "enough");
  // Their undos follow.
  const acquires = () => silent.calls.filter((call) => call.line === "POST /v1/acquire");
  await eventually(() => acquires().every((call) => call.isClosed));
  assert.equal(acquires().length, 20);
});

test("neither a finished call nor a slot that is held keeps the process alive", async (t) => {
  const node = await mockNode(t, () => allowed({ id: "1", limits: [], leaseMs: 3_600_000 }));
  const script = `
    import { Client } from "${entry}";
    const client = new Client("${node.address}", { timeoutMs: Infinity, attemptTimeoutMs: Infinity });
    await client.acquire("api", "ann", { waitMs: Number.MAX_SAFE_INTEGER });
    await client.keyState("api", "..");
    console.log((await client.takeSlot("render", "gpu")).held);`;
  const { stdout, stderr } = await run(process.execPath, ["--input-type=module", "-e", script]);
  assert.deepEqual([stdout, stderr], ["true\n", ""]);
});
