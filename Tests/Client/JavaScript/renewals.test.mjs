// A reservation without `ttlMs` stays open while its program keeps it.
import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage, run, sleep } from "./support/helpers.mjs";
import { allowed, busy, mockNode, problem, silence } from "./support/mock.mjs";
import { Client, entry } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const usual = allowed({ id: "f1", returned: 0, ttlMs: 60_000, outcome: "undone" });
const isRenewal = ({ line }) => line.endsWith("/renew");

/** `times` has the second of each renewal. */
async function setUp(t) {
  inVirtualTime(t);
  const [began, times, answers] = [performance.now(), [], {}];
  const node = await mockNode(t, (call) => {
    if (isRenewal(call)) times.push(Math.round((performance.now() - began) / 1_000));
    return answers[call.line.split("/").at(-1)] ?? usual;
  });
  return { client: new Client(node.address), node, times, answers };
}

for (const onExpiry of [undefined, "all"]) {
  test(`it is renewed every ten seconds for an hour, with onExpiry ${onExpiry}`, async (t) => {
    const { client, times } = await setUp(t);
    await client.withReservation("llm", "ann", 9, () => sleep(4_000_000), { onExpiry });
    assert.deepEqual([times.slice(0, 2), times.at(-1), times.length], [[10, 20], 3_590, 359]);
  });
}

test("one with ttlMs is not renewed, and neither is the repeat of one that has ended", async (t) => {
  const { client, times, answers } = await setUp(t);
  await client.withReservation("llm", "ann", 9, () => sleep(50_000), { ttlMs: 60_000 });
  answers.reserve = allowed({ id: "f1", ended: "committed" });
  await client.withReservation("llm", "ann", 9, () => sleep(50_000), { idempotencyKey: "job" });
  assert.deepEqual(times, []);
});

test("one that an earlier run has made is renewed at once", async (t) => {
  const { client, times, answers } = await setUp(t);
  answers.reserve = { ...usual, headers: { "Idempotent-Replayed": "true" } };
  await client.withReservation("llm", "ann", 9, () => sleep(15_000), { idempotencyKey: "job" });
  assert.deepEqual(times, [0, 10]);
});

const gone = problem(404, "no-open-reservation");
const ends = {
  commit: ({ kept }) => kept[0].commit(1),
  cancel: ({ kept }) => kept[0].cancel(),
  close: ({ client }) => client.close(),
  drop: ({ kept }) => kept.pop() && collectGarbage(),
};
for (const [name, end] of Object.entries(ends)) {
  test(`the renewals end with a ${name}`, async (t) => {
    const { client, times } = await setUp(t);
    const kept = [];
    await client.reserve("llm", "ann", 9).then((reservation) => void kept.push(reservation));
    await sleep(15_000);
    await end({ client, kept });
    await sleep(100_000);
    assert.deepEqual(times, [10]);
  });
}

test("they outlast an outage of any length, and end with a warning once it has expired", async (t) => {
  const { client, times, answers } = await setUp(t);
  const warn = t.mock.method(console, "warn", () => {});
  const reservation = await client.reserve("llm", "ann", 9);
  answers.renew = busy;
  await sleep(301_000);
  delete answers.renew;
  await sleep(15_000);
  answers.renew = { ...gone, body: { ...gone.body, reason: "expired" } };
  await sleep(100_000);
  assert.deepEqual(times.slice(-4), [300, 302, 312, 322]);
  assert.match(warn.mock.calls[0].arguments[0], /expired before its renewal/);
  await reservation.commit(1);
});

test("many share a request", async (t) => {
  const { client, node, times } = await setUp(t);
  const kept = [];
  for (let i = 0; i < 20; i++) kept.push(await client.reserve("llm", "ann", 9));
  await sleep(11_000);
  assert.deepEqual([times.length, node.batches.length], [kept.length, 1]);
});

test("renewals that get no answer keep no program from ending", async (t) => {
  const node = await mockNode(t, (call) => (isRenewal(call) ? silence : usual));
  const script = `
    import { Client } from "${entry}";
    const { setTimeout: real } = globalThis;
    // The pauses between rounds are a hundred times shorter, and each reservation is old enough for a renewal.
    globalThis.setTimeout = (action, ms) => real(action, ms >= 2_000 ? ms / 100 : ms);
    const client = new Client("${node.address}", { attemptTimeoutMs: 1_000 });
    globalThis.kept = await client.reserve("llm", "ann", 9);
    const now = performance.now.bind(performance);
    performance.now = () => now() + 10_000;
    await new Promise((resolve) => real(resolve, 500));`;
  await run(process.execPath, ["--input-type=module", "-e", script]);
  assert.ok(node.calls.some(isRenewal));
  assert.equal(node.calls.at(-1).line, "POST /v1/undo");
});
