import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "./support/helpers.mjs";
import { allowed, busy, mockNode, patient, problem, refused } from "./support/mock.mjs";
import { Client, ClusterFull, Refused, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

/** A client, and a node that answers each step as `answers` says. */
async function setUp(t, answers = {}) {
  inVirtualTime(t);
  const usual = { reserve: allowed({ id: "f1" }), charge: { body: { charged: 100 } } };
  const stepOf = (call) => call.line.split("/").at(-1);
  const node = await mockNode(t, (call) => answers[stepOf(call)] ?? usual[stepOf(call)] ?? { body: { returned: 0 } });
  const steps = () => [...new Set(node.calls.map(stepOf))];
  return { client: new Client(node.address, patient), node, answers, steps };
}

test("a reservation that is left without a commit is cancelled", async (t) => {
  const { client, steps } = await setUp(t);
  assert.equal(await client.withReservation("llm", "ann", 900, () => "done"), "done");
  assert.deepEqual(steps(), ["reserve", "cancel"]);
});

test("the work's error wins over a cancel that fails, which is thrown otherwise", async (t) => {
  const { client, steps } = await setUp(t, { cancel: problem(404, "no-open-reservation") });
  const reserveFor = (work) => client.withReservation("llm", "ann", 900, work);
  await assert.rejects(
    reserveFor(() => Promise.reject(new Error("mine"))),
    /mine/,
  );
  assert.deepEqual(steps(), ["reserve", "cancel"]);
  await assert.rejects(
    reserveFor(() => {}),
    { code: "no-open-reservation" },
  );
});

test("the charges after a commit that has come too late have its labels", async (t) => {
  const { status, body } = problem(404, "no-open-reservation");
  const { client, node } = await setUp(t, { commit: { status, body: { ...body, reason: "expired", billed: [70] } } });
  const reservation = await client.reserve("llm", "ann", 900, { labels: { model: "large", user: "ann" } });
  await reservation.commit(1_000, { labels: { model: "small" } });
  const charges = node.calls.filter((call) => call.line === "POST /v1/charge");
  assert.deepEqual(
    charges.map(({ body }) => [body.cost, body.labels]),
    [100, 830].map((cost) => [cost, { model: "small", user: "ann" }]),
  );
});

test("a refused reservation does not run the work", async (t) => {
  const { client } = await setUp(t, { reserve: refused });
  assert.equal((await client.reserve("llm", "ann", 900)).allowed, false);
  const error = await client.withReservation("llm", "ann", 900, assert.fail).catch((error) => error);
  assert.ok(error instanceof Refused);
  assert.equal(error.decision.retryAfterMs, 700);
});

test("a commit without a verdict is never followed by a cancel, and can be repeated only unchanged", async (t) => {
  const { client, node, answers, steps } = await setUp(t, { commit: busy });
  let kept;
  const work = (reservation) => {
    kept = reservation;
    return reservation.commit(500, { timeoutMs: 200 });
  };
  await assert.rejects(client.withReservation("llm", "ann", 900, work), Unavailable);
  await assert.rejects(kept.commit(501), /committed with 500 tokens already/);
  delete answers.commit;
  await kept.commit(500);
  assert.deepEqual(steps(), ["reserve", "commit"]);
  assert.deepEqual([...new Set(node.calls.slice(1).map((call) => call.id))], ["commit-f1"]);
});

const permits = [
  { rule: "llm", key: "ann", cost: 900, plan: "pro" },
  { rule: "calls", key: "acme" },
];

test("each permit is charged its own rest", async (t) => {
  const { client, node } = await setUp(t, { commit: { body: { committed: [512, 1], returned: [388, 0] } } });
  const mine = structuredClone(permits);
  const reservation = await client.reserveAll(mine);
  mine[1].key = "changed";
  assert.deepEqual(await reservation.commit([512, 4]), [
    { committed: 512, returned: 388, charged: 0 },
    { committed: 1, returned: 0, charged: 3 },
  ]);
  const rests = [0, 3].map((cost, i) => ({ ...permits[i], cost }));
  assert.deepEqual(
    node.calls.slice(1).map((call) => call.body),
    [{ permits: rests }, { actual: [512, 1] }],
  );
});

test("one number may stand for equal costs, and zero for any", async (t) => {
  const { client, node } = await setUp(t);
  await client.withReservationAll([permits[0], permits[0]], (reservation) => reservation.commit(300));
  await client.withReservationAll(permits, (reservation) => reservation.commit(0));
  assert.deepEqual([node.calls[1].body, node.calls[3].body], [{ actual: [300, 300] }, { actual: [0, 0] }]);
});

test("a wrong list of costs counts nothing, and leaves the reservation open", async (t) => {
  const { client, steps } = await setUp(t);
  for (const actual of [[], [1_000], [1_000, 4, 5], [1_000, -1], [1_000, null], Array(2), 300]) {
    const work = (reservation) => reservation.commit(actual);
    await assert.rejects(client.withReservationAll(permits, work), { name: "InvalidCall", message: /'actual'/ });
  }
  assert.deepEqual(steps(), ["reserve", "cancel"]);
});

test("a commit needs a number, and a reservation that is not cancelled", async (t) => {
  const { client, steps } = await setUp(t);
  const reservation = await client.reserve("llm", "ann", 900);
  await assert.rejects(reservation.commit(undefined), { code: "invalid-argument" });
  await reservation.cancel();
  await assert.rejects(reservation.commit(5), /cancelled already/);
  assert.deepEqual(steps(), ["reserve", "cancel"]);
});

test("the tokens above a reservation are charged under its plan, even if it has expired", async (t) => {
  const { client, node } = await setUp(t, { commit: problem(404, "no-open-reservation") });
  const reservation = await client.reserve("llm", "ann", 900, { plan: "pro", ttlMs: 5 });
  await assert.rejects(reservation.commit(1_000), { code: "no-open-reservation" });
  assert.deepEqual(
    node.calls.slice(1).map((call) => call.body),
    [{ rule: "llm", key: "ann", plan: "pro", cost: 100 }, { actual: 900 }],
  );
});

test("the tokens above a reservation are charged even if its commit gets no verdict", async (t) => {
  const { client, steps } = await setUp(t, { commit: busy });
  const reservation = await client.reserve("llm", "ann", 900);
  await assert.rejects(reservation.commit(1_000, { timeoutMs: 1_000 }), Unavailable);
  assert.deepEqual(steps(), ["reserve", "charge", "commit"]);
});

test("a rest that finds the cluster full does not hold up its commit", async (t) => {
  const { client, node, answers } = await setUp(t, { charge: problem(503, "ids-full") });
  await assert.rejects((await client.reserve("llm", "ann", 900)).commit(1_000), ClusterFull);
  const commits = () => node.calls.filter((call) => call.id === "commit-f1").map((call) => call.body);
  assert.deepEqual(commits(), [{ actual: 900 }]);
  delete answers.charge;
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual([commits().length, node.calls.at(-1).body.cost], [1, 100]);
});

test("undos that find the cluster full hold up no commit", async (t) => {
  const full = problem(503, "ids-full");
  const { client, node, answers } = await setUp(t, { acquire: allowed(), undo: full, commit: full });
  const decisions = [];
  for (let i = 0; i < 200; i++) decisions.push(await client.acquire("llm", "ann", { exactlyOnce: true }));
  const reservation = await client.reserve("llm", "ann", 900);
  for (const decision of decisions) decision.undo().catch(() => {});
  await eventually(() => node.calls.filter((call) => call.line === "POST /v1/undo").length > 200);
  await assert.rejects(reservation.commit(5), ClusterFull);
  await eventually(() => node.calls.filter((call) => call.id === "commit-f1").length > 1);
  delete answers.commit;
  answers.undo = { body: { outcome: "undone" } };
  assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
});

test("the rest of an open job is charged before its commit", async (t) => {
  for (const [options, id] of [
    [{}, "job:rest:f1"],
    [{ idempotencyKey: "ä".repeat(124) }, "rest-f1"],
  ]) {
    const { client, node } = await setUp(t);
    await (await client.reserve("llm", "ann", 900, { idempotencyKey: "job", ...options })).commit(1_000);
    assert.deepEqual(
      node.calls.slice(2).map((call) => call.id),
      [id, "commit-f1"],
    );
  }
});

test("the rest counts once if a twin cancels just after its charge", async (t) => {
  const [gone, done] = [problem(404, "no-open-reservation"), { body: { returned: 0, charged: 100 } }];
  const settled = { ...gone, body: { ...gone.body, reason: "settled" } };
  const answers = [
    allowed({ id: "f1" }),
    problem(400, "actual-of-wrong-length"),
    done,
    settled,
    done,
    allowed({ id: "f2" }),
  ];
  const node = await mockNode(t, () => answers.shift() ?? done);
  const reservation = await new Client(node.address, patient).reserve("llm", "ann", 900, { idempotencyKey: "job" });
  assert.equal((await reservation.commit(1_000)).charged, 100);
  assert.deepEqual(
    node.calls.slice(5).map((call) => call.id),
    ["job", "commit-f2"],
  );
});

test("a rest that is refused is reported, and the reserved tokens are committed", async (t) => {
  const { client, steps } = await setUp(t, { charge: refused });
  const reservation = await client.reserve("llm", "ann", 900);
  await assert.rejects(reservation.commit(1_000), { name: "Refused", message: /the 100 tokens .* were not counted/ });
  assert.deepEqual(steps(), ["reserve", "charge", "commit"]);
});

test("the reservation of a node that was cut off is ended at that node", async (t) => {
  const nodes = [];
  for (let i = 0; i < 3; i++) nodes.push(await mockNode(t, () => allowed({ id: "f1", isolated: true, returned: 895 })));
  const client = new Client(nodes.map((node) => node.address).join(), patient);
  await (await client.reserve("llm", "ann", 900)).commit(5);
  assert.deepEqual(nodes.map((node) => node.calls.length).sort(), [0, 0, 2]);
});

test("a charge drops only its own id for a rule of the owners", async (t) => {
  const node = await mockNode(t, ({ id }) => (id ? problem(400, "counted-by-owners") : { body: { charged: 5 } }));
  const client = new Client(node.address, patient);
  assert.equal((await client.charge("api", "ann", 5)).charged, 5);
  await assert.rejects(client.charge("api", "ann", 5, { idempotencyKey: "mine" }), { code: "counted-by-owners" });
  assert.equal(node.calls.length, 3);
});
