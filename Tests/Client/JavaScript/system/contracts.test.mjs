// A customer in several rules: joint changes, years from any date, last refusals, and the labels of commits.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { eventually } from "../support/helpers.mjs";
import { Client, testCluster } from "../support/package.mjs";

const plans = { pro: { quota: "5000/month" } };
const rules = [
  { name: "teams", quota: "100/month", plans },
  { name: "members", quota: "10/month", plans },
  { name: "annual", quota: "1000/year" },
  { name: "logged", quota: "1000/month", journal: "month" },
];
let nodes;
let client;
before(async () => {
  nodes = await testCluster({ rules: { rules }, date: "2027-01-10", nodes: 3 });
  client = nodes.client({ timeoutMs: 60_000, attemptTimeoutMs: 20_000 });
});
after(() => nodes?.close());

const inBoth = (key, fields) => ["teams", "members"].map((rule) => ({ rule, key, ...fields }));
const statesOf = (key) => Promise.all(inBoth(key).map(({ rule }) => client.keyState(rule, key)));
const plansOf = async (key) => (await statesOf(key)).map((state) => state.plan);

test("one call changes a customer in several rules, and another erases it", async () => {
  const [key, until] = ["../é\\x41", new Date("2027-02-01")];
  assert.equal(await client.change(inBoth(key, { plan: "pro", until })), 2);
  for (const state of await statesOf(key)) assert.deepEqual([state.plan, new Date(state.until)], ["pro", until]);
  await client.change(inBoth(key, { erase: true }));
  assert.deepEqual(await plansOf(key), [null, null]);
});

test("a repeated change acts once", async () => {
  for (const _ of [1, 2]) {
    await client.change(inBoth("again", { plan: "pro", newWindow: true }), { idempotencyKey: "payment-7" });
    await client.charge("members", "again", 5);
  }
  assert.equal((await statesOf("again"))[1].limits[0].used, 10);
});

test("a wrong change among others changes nothing", async () => {
  const many = (length) => Array.from({ length }, (_, i) => ({ rule: "teams", key: `k${i}`, plan: "pro" }));
  for (const [more, error] of [
    [many(15), /at most 16 changes/],
    [[{ rule: "nowhere", key: "none", plan: "pro" }], { code: "unknown-rule", message: /nowhere/ }],
    [[{ rule: "annual", key: "none", startMonth: 13 }], /month 1 to 12, not in month 13/],
    [[{ rule: "teams", key: "other", plan: "gold" }], /change 3: .*gold/],
    [[{ rule: "teams", key: "none", cap: 5 }], /change 3 names the rule and the key of an earlier one/],
    [[{ rule: "teams", key: "other", plan: "pro", erase: true }], /either "erase":true/],
    [[{ rule: "teams", key: 7, plan: "pro" }], { code: "invalid-key" }],
  ]) {
    await assert.rejects(client.change([...inBoth("none", { plan: "pro" }), ...more]), error);
  }
  for (const changes of [[], many(1)[0]]) await assert.rejects(client.change(changes), { name: "InvalidCall" });
  assert.deepEqual(await plansOf("none"), [null, null]);
  assert.equal(await client.change(many(16)), 16);
});

test("a year begins on the key's date, and 29 February is the 28th in other years", async () => {
  const { startMonth, limits } = await client.setKey("annual", "ann", { startMonth: 2, startDay: 29 });
  assert.deepEqual([startMonth, limits[0].resetsAt], [2, "2027-02-28T00:00:00Z"]);
  await assert.rejects(client.setKey("annual", "ann", { startMonth: 13 }), /not in month 13/);
  assert.equal((await client.setKey("annual", "ann", { startMonth: null, startDay: null })).startMonth, undefined);
});

test("a key's state has its last refusals from all nodes, until it is erased", async () => {
  const refusals = async () => (await client.keyState("members", "refused")).recentRefusals;
  await client.acquire("members", "refused", { cost: 10 });
  assert.equal(await refusals(), undefined);
  for (const [i, address] of nodes.addresses.entries()) {
    await new Client(address, { timeoutMs: 60_000 }).acquire("members", "refused", { cost: i + 1 });
  }
  // A slow node is left out of an answer.
  let found;
  await eventually(async () => {
    found = await refusals();
    return found?.length === 3;
  });
  assert.deepEqual(found.map(({ refusedBy, per, cost }) => `${refusedBy} ${per} ${cost}`).sort(), [
    "quota month 1",
    "quota month 2",
    "quota month 3",
  ]);
  assert.match(found[0].at, /^2027-01-10T/);
  await client.change([{ rule: "members", key: "refused", erase: true }]);
  await eventually(async () => (await refusals()) === undefined);
});

const [asked, answered] = [
  { model: "large", user: "ann" },
  { model: "small", user: "ann" },
];
const small = { labels: { model: "small" } };
const labelsFrom = (length) => Object.fromEntries(Array.from({ length }, (_, i) => [`l${i}`, "x"]));
const job = (key, options) => client.reserve("logged", key, 100, { labels: asked, ...options });
const quotaOf = async (key) => (await client.keyState("logged", key)).limits[0];

/** The kind, the usage afterwards and the labels of each line that follows the key's first. */
async function linesOf(key) {
  const lines = (await client.journal()).lines.filter((line) => line.key === key);
  return lines.slice(1).map((line) => [line.kind, line.usedAfter, line.labels]);
}

test("a commit's labels replace the reservation's, in a batch and on the charge of an excess", async () => {
  const keys = ["joined-1", "joined-2", "joined-3"];
  const jobs = await Promise.all(keys.map((key) => job(key)));
  await Promise.all(jobs.map((reservation) => reservation.commit(40, small)));
  for (const key of keys) assert.deepEqual(await linesOf(key), [["commit", 40, answered]]);

  await (await job("excess")).commit(130, small);
  assert.deepEqual(await linesOf("excess"), [
    ["charge", 130, answered],
    ["commit", 130, answered],
  ]);
});

test("a stream without labels gets those of its commit", async () => {
  const reservation = await job("stream", { labels: undefined });
  reservation.progress(7);
  await reservation.commit(undefined, { labels: { model: "small", region: undefined } });
  assert.deepEqual(await linesOf("stream"), [["commit", 7, small.labels]]);
});

test("a commit brings its labels after an expiry, and after a twin's cancel", async () => {
  const late = await job("late", { ttlMs: 500 });
  await eventually(async () => (await quotaOf("late")).reserved === undefined);
  await late.commit(130, small);
  assert.deepEqual((await linesOf("late")).slice(1), [
    ["charge", 30, answered],
    ["commit", 130, answered],
  ]);

  const [first, twin] = [await job("twin", { idempotencyKey: "job" }), await job("twin", { idempotencyKey: "job" })];
  await twin.cancel();
  await first.commit(40, small);
  assert.deepEqual((await linesOf("twin")).at(-1), ["commit", 40, answered]);
});

test("after too many labels, the reservation is open for a commit with fewer", async () => {
  const reservation = await job("many");
  for (const [labels, message] of [
    [labelsFrom(7), /9 labels/],
    [{ model: "é".repeat(251) }, /514 bytes/],
    [{ model: 7 }, /strings/],
    [{ "": "x" }, /name/],
    [{ model: "\ud800" }, /surrogate/],
  ]) {
    await assert.rejects(reservation.commit(130, { labels }), { name: "InvalidCall", message });
  }
  assert.deepEqual(await linesOf("many"), []);
  await reservation.commit(40, { labels: { ...labelsFrom(6), model: "small" } });
  assert.deepEqual(await linesOf("many"), [["commit", 40, { ...answered, ...labelsFrom(6) }]]);
});

test("the tokens of a commit with too many labels are billed however the reservation ends", async () => {
  const commit = (reservation) => reservation.commit(130, { labels: labelsFrom(9) });
  await assert.rejects(client.withReservation("logged", "block", 100, commit), /9 labels/);

  const cancelled = await job("cancelled");
  await assert.rejects(commit(cancelled));
  await cancelled.cancel();

  const closed = await job("closed");
  closed.progress(5);
  await assert.rejects(commit(closed));
  await client.close({ timeoutMs: 60_000 });
  for (const key of ["block", "cancelled", "closed"]) assert.equal((await quotaOf(key)).used, 130, key);
});

test("a commit of a fraction fails, and its whole tokens are billed", async () => {
  const commit = (reservation) => reservation.commit(12.5);
  await assert.rejects(client.withReservation("logged", "fraction", 100, commit), { name: "InvalidCall" });
  assert.equal((await quotaOf("fraction")).used, 12);
});

test("if only the node finds the labels too many, the tokens are committed without them", async () => {
  const first = await job("other", { idempotencyKey: "job", labels: labelsFrom(8) });
  const twin = await job("other", { idempotencyKey: "job" });
  await assert.rejects(twin.commit(40, small), { code: "labels-refused", message: /without its labels: .* than 8/ });
  assert.deepEqual(await linesOf("other"), [["commit", 40, labelsFrom(8)]]);
  assert.equal((await first.commit(40)).committed, 40);
});
