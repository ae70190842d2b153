import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { all, eventually } from "../support/helpers.mjs";
import { testCluster } from "../support/package.mjs";

const rules = [
  { name: "api", quota: "1000/month", notifyAt: ["100%"], plans: { trial: { quota: "50/month" } } },
  { name: "prepaid", quota: "0/month", notifyAtCredits: [100] },
  { name: "logged", quota: "1000/month", journal: "month" },
];
let nodes;
let client;
before(async () => {
  nodes = await testCluster({ rules: { rules }, date: "2027-01-10" });
  client = nodes.client({ exactlyOnce: true, timeoutMs: 60_000, attemptTimeoutMs: 20_000 });
});
after(() => nodes?.close());

const quotaOf = async (key) => (await client.keyState("api", key)).limits[0];

test("a call is undone once, with its credits, unless a repeat was told that it is allowed", async () => {
  await client.grant("prepaid", "ann", 500, { lasting: true });
  const decision = await client.acquire("prepaid", "ann", { cost: 30, waitMs: 100, details: true });
  for (const _ of [1, 2]) assert.equal((await decision.undo()).outcome, "undone");
  assert.equal((await client.keyState("prepaid", "ann")).credits, 500);

  const order = () => client.acquireAll([{ rule: "api", key: "ann", cost: 5 }], { idempotencyKey: "order-17" });
  const [first, second] = [await order(), await order()];
  assert.deepEqual([await first.undo(), (await quotaOf("ann")).used], [{ outcome: "kept", reason: "replayed" }, 5]);
  assert.deepEqual([(await second.undo()).outcome, (await quotaOf("ann")).used], ["undone", 0]);
});

test("a job that is retried after a cancel reserves anew, and after a commit learns of the end", async () => {
  const reserve = () => client.reserve("api", "job", 900, { idempotencyKey: "job-7" });
  await (await reserve()).cancel();
  const retry = await reserve();
  assert.deepEqual([retry.ended, (await quotaOf("job")).reserved], [undefined, 900]);
  await retry.commit(70);
  assert.deepEqual([(await reserve()).ended, (await quotaOf("job")).used], ["committed", 70]);
});

const job = (key, options) => client.reserve("api", key, 400, { idempotencyKey: "job", ...options });

test("a rejected commit changes nothing", async () => {
  for (const first of [90, 450]) {
    const key = `rejected-${first}`;
    await (await job(key)).commit(first);
    await assert.rejects((await job(key)).commit(500), { name: "InvalidCall" });
    assert.equal((await quotaOf(key)).used, first);
  }
});

test("the commit of a job does not bring an erased key back", async () => {
  const reservation = await job("erased");
  await client.deleteKey("api", "erased");
  await reservation.commit(500);
  assert.equal((await quotaOf("erased")).used, 0);
});

test("a stream that was committed cannot begin again", async () => {
  const run = (work) =>
    client.withReservation("api", "again", 400, work, { idempotencyKey: "job", onExpiry: "progress" });
  await assert.rejects(
    run((reservation) => reservation.progress(5) ?? assert.fail("mine")),
    /mine/,
  );
  await assert.rejects(run(assert.fail), { code: "already-committed", message: /another idempotency key/ });
  assert.equal((await quotaOf("again")).used, 5);
});

test("a job is billed once although its twin has cancelled", async () => {
  for (const end of [(twin) => twin.cancel(), (twin) => twin.commit(0)]) {
    for (const actual of [0, 300, 500]) {
      const key = crypto.randomUUID();
      const [first, second, twin] = [await job(key), await job(key), await job(key)];
      await end(twin);
      for (const reservation of [first, first, second]) {
        const { committed, charged } = await reservation.commit(actual);
        assert.deepEqual([committed + charged, (await quotaOf(key)).used], [actual, actual]);
      }
      await (await job(key)).commit(actual);
      assert.equal((await quotaOf(key)).used, actual);
    }
  }
});

test("a job whose twin has cancelled is charged if its tokens are gone", async () => {
  const [first, twin] = [await job("gone"), await job("gone")];
  await twin.cancel();
  await client.acquire("api", "gone", { cost: 650 });
  for (const _ of [1, 2]) assert.equal((await first.commit(300)).charged, 300);
  assert.equal((await quotaOf("gone")).used, 950);
});

test("a huge progress loses nothing", async () => {
  const work = (reservation) => reservation.progress(4) ?? reservation.progress(2 ** 70);
  await assert.rejects(client.withReservation("api", "huge", 40, work, { onExpiry: "progress" }), /'used'/);
  assert.equal((await quotaOf("huge")).used, 4);
});

test("an expiry bills the reported progress, and a late commit its own number, once", async () => {
  const reservation = await client.reserve("api", "stream", 900, { ttlMs: 20_000 });
  reservation.progress(70);
  await eventually(async () => (await quotaOf("stream")).reserved === undefined);
  assert.equal((await quotaOf("stream")).used, 70);
  reservation.progress(100);
  for (const _ of [1, 2]) assert.deepEqual(await reservation.commit(), { committed: 100, returned: 800, charged: 0 });
  assert.equal((await quotaOf("stream")).used, 100);
});

test("notices tell of a refusal and of low credits", async () => {
  for (const _ of [1, 2]) await client.acquire("api", "noticed", { cost: 600 });
  await client.grant("prepaid", "noticed", 500, { lasting: true });
  await client.acquire("prepaid", "noticed", { cost: 450 });
  const notices = (await all(client.notices({ follow: false }))).filter((notice) => notice.key === "noticed");
  assert.deepEqual(
    notices.map(({ percent, credits, refused }) => [percent, credits, refused]),
    [
      [100, undefined, true],
      [0, 100, undefined],
    ],
  );
});

test("the journal has each call with its labels, until it is acknowledged", async () => {
  const [key, labels] = ["a\\x41\0", { model: "grö\\x41e" }];
  await (await nodes.client().acquire("logged", key, { cost: 5, labels })).undo();
  await client.withReservation("logged", key, 10, (reservation) => reservation.commit(12), { labels });
  const page = await client.journal();
  const lines = page.lines.filter((line) => line.kind !== "break");
  assert.deepEqual(
    lines.map((line) => `${line.kind} ${line.usedAfter}`),
    ["call 5", "undo 0", "reserve 10", "charge 12", "commit 12"],
  );
  for (const line of lines) assert.deepEqual([line.key, line.labels], [key, labels]);
  assert.deepEqual([page.missed, await client.acknowledgeJournal(page.next)], [false, 0]);

  const waiting = client.journal({ after: page.next, waitMs: 60_000 });
  await client.charge("logged", key, 1, { labels, idempotencyKey: "größe" });
  assert.equal((await waiting).lines[0].id, "größe");
  await assert.rejects(client.charge("logged", key, 1, { labels: { model: 7 } }), { name: "InvalidCall" });
});

test("a trial ends into a new window", async () => {
  const state = await client.setKey("api", "trial", { plan: "trial", until: "2d", thenNewWindow: true });
  assert.equal(state.thenNewWindow, true);
  await client.acquire("api", "trial", { cost: 40 });
  await nodes.skip("3d");
  await client.acquire("api", "trial", { cost: 2 });
  assert.deepEqual(
    (await all(client.keyUsage("api", "trial"))).map((row) => row.used),
    [40, 2],
  );
});
