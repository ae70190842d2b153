import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, freePort, run, sleep } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, problem, refused, silence } from "./support/mock.mjs";
import { Client, entry, rateLimitFetch, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const undone = { body: { outcome: "undone" } };
const isUndo = (call) => call.line === "POST /v1/undo";
const identityOf = (call) => [call.id, call.headers["millrace-attempt"], call.body];

/** A client, and a node with answers for undos and for all other calls. `undos` waits for those in the background. */
async function setUp(t, answer, answerToUndo = () => undone) {
  inVirtualTime(t);
  const node = await mockNode(t, (call) => (isUndo(call) ? answerToUndo : answer)(call));
  const client = new Client(node.address, { ...patient, exactlyOnce: true });
  async function undos() {
    assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
    return node.calls.filter(isUndo);
  }
  return { client, node, undos };
}

const calls = {
  acquire: (client, options) => client.acquire("api", "ann", { cost: 5, ...options }),
  reservation: (client, options) => client.reserveAll([{ rule: "api", key: "ann", cost: 5 }], options),
};

for (const [name, call] of Object.entries(calls)) {
  test(`the attempts of one ${name} share a value, and a repeat by the application has another`, async (t) => {
    const { client, node, undos } = await setUp(t, inTurn(hangUp, allowed({ id: "f1" })));
    for (const _ of [1, 2]) await call(client, { idempotencyKey: "job-7" });
    const [first, second, third] = node.calls.map((each) => each.headers["millrace-attempt"]);
    assert.ok(first && first === second && third && third !== first);
    assert.deepEqual(await undos(), []);
  });

  test(`one ${name} that fails after an attempt without a verdict is undone, with its body and fields`, async (t) => {
    for (const last of [refused, problem(422, "cost-above-burst"), problem(404, "unknown-rule")]) {
      for (const doubts of [[], [hangUp], [busy]]) {
        const { client, node, undos } = await setUp(t, inTurn(...doubts, last));
        await call(client).catch((error) => assert.equal(error.code, "unknown-rule"));
        assert.deepEqual(
          (await undos()).map(identityOf),
          doubts.map(() => identityOf(node.calls[0])),
        );
      }
    }
  });

  test(`one unavailable ${name} is undone, until a node confirms`, async (t) => {
    const { client, undos } = await setUp(
      t,
      () => silence,
      inTurn(busy, hangUp, { status: 404, body: "<html>" }, undone),
    );
    await assert.rejects(call(client, { timeoutMs: 300 }), Unavailable);
    assert.equal((await undos()).length, 4);
  });

  test(`one aborted ${name} is undone, even with an id of the caller's`, async (t) => {
    const { client, node, undos } = await setUp(t, () => silence);
    const stop = new AbortController();
    const calling = call(client, { signal: stop.signal, idempotencyKey: "job-7", timeoutMs: 3_000 });
    await eventually(() => node.calls.length > 0);
    stop.abort();
    await assert.rejects(calling, { name: "AbortError" });
    assert.deepEqual((await undos()).map(identityOf), [identityOf(node.calls[0])]);
  });
}

test("an undo is too late if the cluster has forgotten the admitted call, unless that was undone before", async (t) => {
  const unknown = { body: { outcome: "unknown" } };
  const { client } = await setUp(t, () => allowed(), inTurn(unknown, undone, unknown));
  assert.deepEqual(await (await calls.acquire(client)).undo(), { outcome: "kept", reason: "too-late" });
  const decision = await calls.acquire(client);
  assert.deepEqual([await decision.undo(), await decision.undo()], [undone.body, unknown.body]);
});

test("what cannot have counted is not undone, nor is a charge", async (t) => {
  const { client, node, undos } = await setUp(t, () => busy);
  await assert.rejects(client.acquire("api", "ann", { timeoutMs: 100, cost: 0 }), Unavailable);
  await assert.rejects(client.charge("api", "ann", 5, { timeoutMs: 100 }), Unavailable);
  node.answer = () => allowed({ charged: 5 });
  assert.deepEqual(await undos(), []);
  assert.ok(node.calls.every((call) => call.body.cost === 0 || !call.headers["millrace-attempt"]));
});

test("an attempt whose connection is refused needs no undo", async (t) => {
  const node = await mockNode(t, (call) => (isUndo(call) ? busy : refused));
  const withADeadNode = new Client([`127.0.0.1:${await freePort()}`, node.address], patient);
  for (const _ of [1, 2]) await withADeadNode.reserve("api", "ann", 5);
  assert.equal(await withADeadNode.close({ timeoutMs: 1 }), 0);
});

test("a reservation of a node that is cut off undoes its earlier attempts", async (t) => {
  const { client, undos } = await setUp(t, inTurn(hangUp, allowed({ id: "f1", isolated: true })));
  await client.reserve("api", "ann", 5);
  assert.equal((await undos()).length, 1);
});

test("the undo of a wrong call is sent once, and its answer does not end an outage", async (t) => {
  const { client, undos } = await setUp(
    t,
    () => busy,
    () => problem(404, "unknown-rule"),
  );
  await assert.rejects(client.acquire("api", "ann", { timeoutMs: 300, failFast: true }), Unavailable);
  assert.equal((await undos()).length, 1);
  await assert.rejects(client.acquire("api", "ann", { timeoutMs: 300, failFast: true }), /still away/);
});

test("an undo that no node can decide holds up no other", async (t) => {
  const answer = ({ body }) => (body.key === "stuck" ? busy : undone);
  const { client, node } = await setUp(t, () => busy, answer);
  for (const key of ["stuck", "ann"]) await assert.rejects(client.acquire("api", key, { timeoutMs: 300 }));
  await eventually(() => node.calls.some((call) => isUndo(call) && call.body.key === "ann"));
});

test("10,000 undos can wait, one of them probes, and the next is dropped with a warning", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  let isBack = false;
  let probes = 0;
  const confirmed = new Set();
  const { client } = await setUp(
    t,
    () => allowed(),
    ({ id }) => (isBack ? confirmed.add(id) && undone : ++probes && busy),
  );
  const limit = rateLimitFetch(client, { rule: "api", key: () => "ann", countIf: () => false });
  const requests = Array.from({ length: 100 }, () => new Request("http://a.test"));
  const visit = (request) => limit(request, () => new Response());
  for (let i = 0; i < 100; i++) await Promise.all(requests.map(visit));
  assert.equal(warn.mock.callCount(), 0);
  await visit(requests[0]);
  assert.match(warn.mock.calls[0].arguments[0], /10000 undos, commits and charges wait/);
  assert.equal(await client.close({ timeoutMs: 100 }), 10_000);
  assert.match(warn.mock.calls[1].arguments[0], /no node has confirmed 10000/);
  assert.ok(probes < 100, `${probes} probes`);
  isBack = true;
  assert.deepEqual([await client.close({ timeoutMs: 60_000 }), confirmed.size], [0, 10_000]);
});

test("requests that fail do not outrun their undos", async (t) => {
  const billed = new Set();
  const { client } = await setUp(
    t,
    ({ id }) => billed.add(id) && allowed(),
    ({ id }) => billed.delete(id) && undone,
  );
  const limit = rateLimitFetch(client, { rule: "api", key: () => "ann", countIf: (status) => status < 500 });
  const fail = async () => {
    const request = new Request("http://a.test");
    for (let i = 0; i < 14; i++) {
      assert.equal((await limit(request, () => new Response(null, { status: 500 }))).status, 500);
    }
  };
  await Promise.all(Array.from({ length: 1_000 }, fail));
  await client.close();
  assert.equal(billed.size, 0);
});

test("a refused flood displaces no other undo", async (t) => {
  inVirtualTime(t);
  const warn = t.mock.method(console, "warn", () => {});
  // The calls of a batch share one timer.
  const timers = {};
  const refuseSlowly = () => {
    timers[performance.now()] ??= sleep(260, refused);
    return timers[performance.now()];
  };
  let answerToUndo = busy;
  const answer = (call) => {
    if (isUndo(call)) return answerToUndo;
    return call.body.key === "flood" ? refuseSlowly() : allowed();
  };
  const node = await mockNode(t, answer, { mayBeSlow: true });
  node.headers = { Server: "nginx" };
  const client = new Client(node.address, { exactlyOnce: true, maxInFlight: 20_000 });
  await Promise.all(Array.from({ length: 10_001 }, () => client.acquire("api", "flood")));
  assert.match(warn.mock.calls[0].arguments[0], /10000 undos, commits and charges wait/);
  await (await client.acquire("llm", "ann")).undo({ timeoutMs: 100 });
  assert.equal(await client.close({ timeoutMs: 100 }), 10_001);
  [answerToUndo, node.calls.length] = [undone, 0];
  assert.equal(await client.close(), 0);
  assert.ok(node.calls.some(({ body }) => body.key === "ann"));
});

test("480 undos travel in batches, so closing confirms all although each answer takes a second", async (t) => {
  const { client, node } = await setUp(
    t,
    () => silence,
    () => sleep(1_000, undone),
  );
  await Promise.allSettled(Array.from({ length: 480 }, () => client.acquire("api", "ann", { timeoutMs: 100 })));
  assert.equal(await client.close(), 0);
  const undos = node.calls.filter(isUndo);
  assert.deepEqual([undos.length, undos.filter((call) => call.isJoined).length], [480, 479]);
});

test("closing goes on beyond three seconds while undos are confirmed", async (t) => {
  const { client } = await setUp(
    t,
    () => busy,
    () => sleep(1_000, undone),
  );
  await Promise.allSettled(Array.from({ length: 15 }, () => client.acquire("api", "ann", { timeoutMs: 100 })));
  assert.equal(await client.close(), 0);
});

/** Runs a process whose three calls get no answer, and returns the node. */
async function nodeOfAProcessThatEnds(t, answerToUndo, lastLine = "") {
  const node = await mockNode(t, (call) => (isUndo(call) ? answerToUndo(call) : silence));
  const script = `
    import { Client } from "${entry}";
    const client = new Client(Array(3).fill("${node.address}"), { exactlyOnce: true, timeoutMs: 100, attemptTimeoutMs: 500 });
    await Promise.allSettled(Array.from({ length: 3 }, () => client.acquire("api", "ann")));
    ${lastLine}`;
  await run(process.execPath, ["--input-type=module", "-e", script]);
  return node;
}

test("a process that ends repeats its undos for a moment", async (t) => {
  const confirmed = new Set();
  const answer = inTurn(busy, undone);
  const confirm = (call) => (answer(call) === busy ? busy : confirmed.add(call.id) && undone);
  // With this clock, the moment lasts however busy the machine is.
  await nodeOfAProcessThatEnds(t, confirm, "performance.now = () => 0;");
  assert.equal(confirmed.size, 3);
});

test("a process that ends sends its undos, but does not outwait silent nodes", async (t) => {
  const node = await nodeOfAProcessThatEnds(t, () => silence);
  await eventually(() => node.calls.some(isUndo));
});

test("a decision undoes its call as it was made, and stays plain data", async (t) => {
  const kept = { outcome: "kept", reason: "replayed" };
  const { client, node, undos } = await setUp(t, inTurn(allowed(), refused, allowed()), () => ({ body: kept }));
  const permits = [{ rule: "api", key: "ann" }];
  const decision = await client.acquireAll(permits, { exactlyOnce: false, labels: { model: "large" } });
  permits[0].key = "changed";
  assert.deepEqual(await decision.undo(), kept);
  assert.deepEqual(structuredClone(decision), decision);

  assert.deepEqual(await (await client.acquire("api", "ann")).undo(), { outcome: "unknown" });
  assert.deepEqual(await (await client.acquire("api", "ann", { cost: 0 })).undo(), { outcome: "unknown" });
  await assert.rejects((await client.acquire("api", "ann", { exactlyOnce: false })).undo(), /set 'exactlyOnce'/);
  assert.deepEqual((await undos()).map(identityOf), [identityOf(node.calls[0])]);
});

test("an undo without a verdict is pending, and goes on", async (t) => {
  let answer = busy;
  const { client, undos } = await setUp(
    t,
    () => allowed(),
    () => answer,
  );
  assert.deepEqual(await (await client.acquire("api", "ann")).undo({ timeoutMs: 100 }), { outcome: "pending" });
  t.mock.method(console, "warn", () => {});
  assert.equal(await client.close({ timeoutMs: 10 }), 1);
  answer = undone;
  await undos();
});
