import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, run, stopTheClock } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, problem, refused, silence } from "./support/mock.mjs";
import { Client, entry, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const burst = (client, keys, options) => Promise.all([...keys].map((key) => client.acquire("api", key, options)));
const sizesOf = (node) => node.batches.map((batch) => batch.body.calls.length);
const keysOf = (node, line = "POST /v1/acquire") =>
  node.calls.filter((call) => call.line === line).map((call) => call.body.key);
const undone = { body: { outcome: "undone" } };
const exact = { ...patient, exactlyOnce: true };

test("a lone call keeps its own request, and needs no timer", async (t) => {
  const node = await mockNode(t);
  const client = new Client(node.address, patient);
  t.mock.timers.enable({ apis: ["setTimeout", "setImmediate"] });
  for (const key of "abc") assert.ok((await client.acquire("api", key)).allowed);
  t.mock.timers.reset();
  assert.deepEqual([keysOf(node), node.batches], [[..."abc"], []]);
});

test("a client that was imported under faked timers works after their reset", async (t) => {
  const node = await mockNode(t);
  const script = `
    import { mock } from "node:test";
    mock.timers.enable();
    const { Client } = await import("${entry}");
    mock.timers.reset();
    const client = new Client("${node.address}", ${JSON.stringify(patient)});
    await Promise.all(["a", "b"].map((key) => client.acquire("api", key)));`;
  await run(process.execPath, ["--input-type=module", "-e", script]);
  assert.deepEqual(sizesOf(node), [2]);
});

test("each joined call gets what it would get alone", async (t) => {
  const headers = { RateLimit: '"api";r=4', "Idempotent-Replayed": "true", Other: "field" };
  const answers = {
    a: { ...allowed(), headers },
    b: refused,
    c: problem(404, "unknown-rule"),
    d: problem(503, "ids-full"),
  };
  const node = await mockNode(t, ({ body }) => answers[body.key] ?? { body: { charged: 1 } });
  const client = new Client(node.address, { ...patient, token: "secret" });
  const calls = [...[..."abcd"].map((key) => () => client.acquire("api", key)), () => client.charge("api", "e", 1)];
  const outcomeOf = (call) => call().catch((error) => [error.name, error.code, error.message]);
  const joined = await Promise.all(calls.map(outcomeOf));
  for (const [i, call] of calls.entries()) assert.deepEqual(joined[i], await outcomeOf(call));
  assert.deepEqual([joined[0].replayed, joined[0].headers], [true, { RateLimit: '"api";r=4' }]);
  assert.deepEqual([sizesOf(node), node.batches[0].headers.authorization], [[5], "Bearer secret"]);
});

test("each kind of call is joined", async (t) => {
  const node = await mockNode(t, () => allowed({ id: "a/b", returned: 0, charged: 1, outcome: "undone" }));
  const client = new Client(node.address, patient);
  const [first, second] = [await client.reserve("api", "ann", 5), await client.reserve("api", "ann", 5)];
  const decision = await client.acquire("api", "ann", { idempotencyKey: "early" });
  const [, reservation] = await Promise.all([
    client.acquire("api", 'é"\n', { waitMs: 0, labels: { id: "b" }, idempotencyKey: '"für"' }),
    client.reserve("api", "ann", 1, { idempotencyKey: "job" }),
    client.charge("api", "ann", 2, { idempotencyKey: "bill" }),
    first.commit(3),
    second.cancel(),
    decision.undo(),
  ]);
  await reservation.cancel();
  const sent = Object.fromEntries(
    node.batches[0].body.calls.map(({ idempotencyKey, attempt, ...call }) => [
      idempotencyKey,
      [call, Boolean(attempt)],
    ]),
  );
  const ann = { rule: "api", key: "ann" };
  assert.deepEqual(sent, {
    '""für""': [{ do: "acquire", rule: "api", key: 'é"\n', waitMs: 0, labels: { id: "b" } }, true],
    job: [{ do: "reserve", ...ann, cost: 1, onExpiry: "progress" }, true],
    bill: [{ do: "charge", ...ann, cost: 2 }, false],
    "commit-a/b": [{ do: "commit", id: "a/b", actual: 3 }, false],
    "cancel-a/b": [{ do: "cancel", id: "a/b" }, false],
    early: [{ do: "undo", ...ann }, true],
  });
});

test("no option can turn a joined call into another", async (t) => {
  const node = await mockNode(t);
  for (const name of ["do", "id", "attempt"]) {
    const calls = burst(new Client(node.address, patient), "ab", { [name]: "charge" });
    await assert.rejects(calls, { name: "InvalidCall", message: `there is no option '${name}' here` });
  }
  assert.deepEqual(node.calls, []);
});

for (const [count, settings, sizes] of [
  [2, {}, [2]],
  [31, {}, [31]],
  [32, {}, [16, 16]],
  [1_024, {}, [512, 512]],
  [12, { maxInFlight: 4 }, [4, 4, 4]],
  [2_050, { maxInFlight: 5_000 }, [1_024, 1_024, 2]],
]) {
  test(`${count} calls of one turn leave as ${sizes}`, async (t) => {
    const node = await mockNode(t);
    await burst(new Client(node.address, { ...patient, ...settings }), "k".repeat(count));
    assert.deepEqual(
      sizesOf(node).sort((a, b) => b - a),
      sizes,
    );
  });
}

test("a batch stays within the size that a node takes", async (t) => {
  const node = await mockNode(t);
  await burst(new Client(node.address, patient), Array(800).fill("語".repeat(1_365)));
  const largest = Math.max(...node.batches.map((batch) => batch.headers["content-length"]));
  assert.ok(largest > 900_000 && largest <= 2 ** 20, `${largest}`);
});

test("what arrives while two requests are in flight makes the next batch, without the calls that have left", async (t) => {
  let release;
  const held = new Promise((resolve) => (release = () => resolve(allowed())));
  const node = await mockNode(t, () => held);
  const client = new Client(node.address, exact);
  stopTheClock(t);
  const [calls, caller] = [[], new AbortController()];
  for (const key of "abcde") {
    calls.push(client.acquire("api", key, key === "d" ? { signal: caller.signal } : {}).catch((reason) => reason));
    await new Promise(setImmediate);
  }
  caller.abort("enough");
  assert.equal(await calls[3], "enough");
  release();
  await Promise.all(calls);
  assert.equal(await client.close(), 0);
  assert.deepEqual([node.calls.map((call) => call.body.key).sort(), sizesOf(node)], [[..."abce"], [2]]);
});

const failures = [hangUp, busy, { status: 429, body: "" }, { body: {} }, { body: { answers: [1, 2, 3] } }, allowed()];
for (const failure of [...failures, { body: { answers: [{ status: 200, allowed: true }] } }]) {
  test(`after ${JSON.stringify(failure)}, a batch's calls go to another node with their ids`, async (t) => {
    const nodes = [await mockNode(t), await mockNode(t)];
    const batchAnswers = [failure];
    for (const node of nodes) node.batchAnswers = batchAnswers;
    const client = new Client(
      nodes.map((node) => node.address),
      exact,
    );
    assert.ok((await burst(client, "abc")).every((decision) => decision.allowed));
    const [failed, other] = nodes.sort((a, b) => a.calls.length - b.calls.length);
    assert.deepEqual([failed.calls, other.batches[0].body], [[], failed.batches[0].body]);
  });
}

test("of a lost batch, the calls that are then refused are undone", async (t) => {
  const node = await mockNode(t, ({ line, body }) =>
    line === "POST /v1/undo" ? undone : body.key === "a" ? allowed() : refused,
  );
  node.batchAnswers = [hangUp];
  const client = new Client(node.address, exact);
  await burst(client, "abc");
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual(keysOf(node, "POST /v1/undo").sort(), ["b", "c"]);
});

test("only the call with a 503 is repeated, and on a new connection", async (t) => {
  const node = await mockNode(t, inTurn(allowed(), busy, allowed()));
  await burst(new Client(node.address, patient), "abc");
  assert.deepEqual(keysOf(node), [..."abcb"]);
  assert.notEqual(node.calls[3].port, node.batches[0].port);
});

for (const refusal of [problem(400, "malformed"), { status: 404, body: "<html>" }, { status: 413, body: "<html>" }]) {
  test(`the calls of a batch that gets ${refusal.status} as a whole go alone`, async (t) => {
    const node = await mockNode(t, () => refused);
    node.batchAnswers = [refusal];
    const client = new Client(node.address, exact);
    for (const decision of await burst(client, "abc")) assert.equal(decision.retryAfterMs, 700);
    await client.close();
    assert.deepEqual([sizesOf(node), node.calls.length], [[3], 3]);
  });
}

for (const [delayMs, waitMs] of [
  [500, undefined],
  [600_000, 600_000],
]) {
  test(`the calls of a rule with a delay of ${delayMs} ms go alone from then on`, async (t) => {
    const { status, body } = problem(422, "needs-wait");
    const node = await mockNode(t, (call) =>
      call.isJoined && call.body.waitMs !== 0 ? { status, body: { ...body, delayMs } } : allowed(),
    );
    const client = new Client(node.address, patient);
    await burst(client, "ab");
    assert.deepEqual(
      node.calls.slice(2).map((call) => call.body.waitMs),
      [waitMs, waitMs],
    );
    await burst(client, "cde");
    await burst(client, "fghi", { waitMs: 0 });
    assert.deepEqual(sizesOf(node), [2, 4]);
  });
}

test("a call that times out or is aborted is undone, and harms no other of its batch", async (t) => {
  inVirtualTime(t);
  let release;
  const held = new Promise((resolve) => (release = () => resolve(allowed())));
  const node = await mockNode(t, ({ line }) => (line === "POST /v1/undo" ? undone : held));
  const client = new Client(node.address, exact);
  const caller = new AbortController();
  const hasty = assert.rejects(client.acquire("api", "hasty", { timeoutMs: 300 }), Unavailable);
  const aborted = assert.rejects(client.acquire("api", "aborted", { signal: caller.signal }), { name: "AbortError" });
  const lasting = client.acquire("api", "patient");
  await eventually(() => node.batches.length > 0);
  caller.abort();
  await Promise.all([hasty, aborted]);
  release();
  assert.ok((await lasting).allowed);
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.equal(keysOf(node).filter((key) => key === "patient").length, 1);
  assert.deepEqual(keysOf(node, "POST /v1/undo").sort(), ["aborted", "hasty"]);
});

test("a batch for which nobody waits is given up", async (t) => {
  const node = await mockNode(t, () => silence);
  const caller = new AbortController();
  const calls = burst(new Client(node.address, { timeoutMs: 900_000, attemptTimeoutMs: 300_000 }), "ab", {
    signal: caller.signal,
  });
  await eventually(() => node.batches.length > 0);
  node.answer = () => allowed();
  caller.abort();
  await assert.rejects(calls, { name: "AbortError" });
  await eventually(() => node.batches[0].isClosed);
});

test("the second request goes to another node", async (t) => {
  const answer = ({ body }) => (body?.key === "stuck" ? silence : allowed());
  const nodes = [await mockNode(t, answer), await mockNode(t, answer), await mockNode(t, answer)];
  const client = new Client(
    nodes.map((node) => node.address),
    patient,
  );
  const caller = new AbortController();
  const stuck = client.acquire("api", "stuck", { signal: caller.signal }).catch(() => {});
  await eventually(() => nodes.some((node) => node.calls.length > 0));
  const hanging = nodes.find((node) => node.calls.length > 0);
  for (let i = 0; i < 12; i++) await burst(client, "ab");
  assert.deepEqual(keysOf(hanging), ["stuck"]);
  caller.abort();
  await stuck;
});

test("requests that hang hold up no later call", async (t) => {
  const node = await mockNode(t, ({ body }) => (body?.key === "stuck" ? silence : allowed()));
  const client = new Client(node.address, { timeoutMs: 900_000, attemptTimeoutMs: 300_000 });
  const caller = new AbortController();
  t.after(() => caller.abort());
  for (const count of [1, 2, 3, 4]) {
    client.acquire("api", "stuck", { signal: caller.signal }).catch(() => {});
    await eventually(() => node.calls.length === count);
  }
  assert.ok((await client.acquire("api", "ann")).allowed);
});
