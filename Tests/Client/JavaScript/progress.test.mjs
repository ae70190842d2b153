import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, sleep } from "./support/helpers.mjs";
import { allowed, busy, mockNode, patient, problem, refused } from "./support/mock.mjs";
import { Client, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const streaming = { onExpiry: "progress" };
const gone = problem(404, "no-open-reservation");
const expired = (billed) => ({ ...gone, body: { ...gone.body, reason: "expired", billed } });
const permits = [
  { rule: "calls", key: "ann" },
  { rule: "llm", key: "ann", cost: 900 },
];

/** A client, and a node that answers each step as `answers` says. `steps` leaves out the reservation itself. */
async function setUp(t, answers = {}) {
  inVirtualTime(t);
  const usual = allowed({ id: "f1", charged: 1, returned: 0, used: 1, outcome: "undone" });
  const stepOf = (call) => call.line.split("/").at(-1);
  const node = await mockNode(t, (call) => answers[stepOf(call)] ?? usual);
  const steps = () => node.calls.slice(1).map((call) => [stepOf(call), call.body]);
  return { client: new Client(node.address, patient), node, answers, steps };
}

test("however a stream's block is left, its last number is committed", async (t) => {
  for (const leave of [() => {}, () => assert.fail("hung up")]) {
    const { client, steps } = await setUp(t);
    const work = (reservation) => {
      for (const used of [10, 90, 70]) reservation.progress(used);
      leave();
    };
    await client
      .withReservation("llm", "ann", 900, work, streaming)
      .catch((error) => assert.match(error.message, /hung/));
    assert.deepEqual(steps(), [["commit", { actual: 70 }]]);
  }
});

test("a commit or cancel of the block's own wins over the progress, and no progress is a cancel", async (t) => {
  const { client, steps } = await setUp(t);
  for (const work of [(r) => r.progress(70) ?? r.commit(60), (r) => r.progress(70) ?? r.cancel(), () => {}]) {
    await client.withReservation("llm", "ann", 900, work, streaming);
  }
  const ends = steps().filter(([step]) => step !== "reserve");
  assert.deepEqual(ends[0], ["commit", { actual: 60 }]);
  assert.ok(ends.length > 2 && ends.slice(1).every(([step]) => step === "cancel"));
});

test("progress is reported only when it has risen, capped for each permit, and again after a failure", async (t) => {
  const { client, answers, steps } = await setUp(t, { progress: busy });
  const reservation = await client.reserveAll(permits, { ...streaming, ttlMs: 60 });
  for (const used of [10, 1_000]) reservation.progress([1, used]);
  await eventually(() => steps().length > 1);
  assert.deepEqual(steps()[0], ["progress", { used: [1, 900] }]);
  const count = steps().length;
  delete answers.progress;
  await eventually(() => steps().length > count);
  reservation.progress([1, 500]);
  await sleep(200);
  await reservation.commit();
  reservation.progress([2, 2_000]);
  await sleep(100);
  assert.deepEqual(
    steps()
      .slice(count + 1)
      .map(([step]) => step),
    ["commit"],
  );
});

test("by default, a reservation is a stream from its first progress on", async (t) => {
  const { client, node, answers, steps } = await setUp(t);
  const work = async (reservation) => {
    reservation.progress(70);
    await eventually(() => steps().length > 0);
  };
  await client.withReservation("llm", "ann", 900, work, { ttlMs: 30 });
  assert.equal(node.calls[0].body.onExpiry, "progress");
  assert.deepEqual(steps(), [
    ["progress", { used: 70 }],
    ["commit", { actual: 70 }],
  ]);

  answers.reserve = allowed({ id: "f1", ended: "committed" });
  const repeat = await client.reserve("llm", "ann", 900, { idempotencyKey: "job" });
  assert.throws(() => repeat.progress(1), { code: "already-committed" });
});

test("wrong progress is an error at once, and changes nothing", async (t) => {
  const { client, steps } = await setUp(t);
  const reservation = await client.reserveAll(permits, streaming);
  for (const used of [[1], [1, -1], [1, 0.5], "7", undefined])
    assert.throws(() => reservation.progress(used), /'used'/);
  await reservation.commit();
  assert.deepEqual(steps(), [["commit", { actual: [0, 0] }]]);
  const plain = await client.reserve("llm", "ann", 900, { onExpiry: "all" });
  assert.throws(() => plain.progress(1), { code: "no-progress", message: /onExpiry/ });
});

test("a late commit charges what the expiry has not billed, with the reservation's labels", async (t) => {
  const { client, node, answers } = await setUp(t, { commit: expired([70]) });
  const labels = { model: "large" };
  const reservation = await client.reserve("llm", "ann", 900, { ...streaming, labels });
  assert.deepEqual(await reservation.commit(1_000), { committed: 70, returned: 830, charged: 930 });
  assert.deepEqual(
    node.calls.filter((call) => call.line.endsWith("charge")).map(({ id, body }) => [id, body.cost, body.labels]),
    [
      [`${node.calls[0].id}:rest:f1`, 100, labels],
      [`${node.calls[0].id}:late:f1`, 830, labels],
    ],
  );
  const commit = async (actual) => (await client.reserve("llm", "ann", 900, streaming)).commit(actual);
  answers.charge = refused;
  assert.deepEqual(await commit(60), { committed: 70, returned: 830, charged: 0 });
  await assert.rejects(commit(100), { name: "Refused", message: /the 30 tokens since the last progress/ });
});

test("a late cancel fails only if the expiry has billed something", async (t) => {
  const { client, answers } = await setUp(t, { cancel: expired([0]) });
  await (await client.reserve("llm", "ann", 900, streaming)).cancel();
  answers.cancel = expired([70]);
  await assert.rejects((await client.reserve("llm", "ann", 900, streaming)).cancel(), { reason: "expired" });
});

test("a stream's commit without a verdict is no error, and goes on in the background", async (t) => {
  const { client, answers, steps } = await setUp(t, { commit: busy });
  const options = { ...streaming, timeoutMs: 1_500 };
  assert.equal(await client.withReservation("llm", "ann", 900, (r) => r.progress(70) ?? "done", options), "done");
  answers.commit = expired([50]);
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual(steps().at(-1), ["charge", { rule: "llm", key: "ann", cost: 20 }]);
});

test("a cancel without a verdict goes on, and undoes a reservation that has expired meanwhile", async (t) => {
  const { client, answers, steps } = await setUp(t, { cancel: busy });
  await assert.rejects((await client.reserve("llm", "ann", 900)).cancel({ timeoutMs: 100 }), Unavailable);
  answers.cancel = expired();
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual(steps().at(-1), ["undo", { rule: "llm", key: "ann", cost: 900, onExpiry: "progress" }]);
});
