// A customer's life: plans that end, refunds, past usage, notices and erasing.
// biome-ignore-all lint/suspicious/noThenProperty: `then` names a plan, and is never a function
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Cluster } from "../support/cluster.mjs";
import { all, eventually } from "../support/helpers.mjs";
import { Client } from "../support/package.mjs";

const rules = `
rules:
  - {name: api, quota: 100/720h, notifyAt: [80%, 100%], plans: {pro: {quota: 1000/720h}}}
  - {name: sold, quota: 100/720h, plans: {pro: {quota: 200/720h, overage: 500}}}
  - {name: kept, quota: 100/720h, keepWindows: 2, usageBy: day, plans: {pro: {quota: 1000/720h}}}
`;
const since = new Date(Date.now() - 86_400_000);
let cluster;
let client;
before(async () => {
  cluster = await Cluster.start({ rules });
  client = new Client(cluster.addresses, { timeoutMs: 60_000, exactlyOnce: true });
});
after(() => cluster?.stop());

test("a plan ends by itself", async () => {
  const until = new Date((Math.floor(Date.now() / 1_000) + 86_400) * 1_000);
  const trial = await client.setKey("api", "trial", { plan: "pro", until, then: "pro" });
  assert.deepEqual([new Date(trial.until), trial.then], [until, "pro"]);
  assert.equal((await client.setKey("api", "trial", { until: null })).until, undefined);
  await client.setKey("api", "trial", { until: "1s", then: null });
  await eventually(async () => (await client.keyState("api", "trial")).plan === null);

  await assert.rejects(client.setKey("api", "trial", { plan: "pro", until: since }), /past/);
  await assert.rejects(client.setKey("api", "trial", { plan: "pro", until: "14d", then: "gold" }), /gold/);
  assert.equal((await client.keyState("api", "trial")).plan, null);
});

test("refunds of tokens and of credits count once, and stop at zero", async () => {
  await client.grant("api", "refund", 50, { lasting: true });
  await client.acquire("api", "refund", { cost: 120 });
  for (const replayed of [false, true]) {
    assert.deepEqual(await client.refund("api", "refund", 25, { idempotencyKey: "call-7" }), {
      returned: 25,
      replayed,
    });
  }
  const { credits, limits } = await client.keyState("api", "refund");
  assert.deepEqual([credits, limits[0].used, limits[0].usedPercent], [50, 95, 95]);
  assert.equal((await client.refund("api", "refund", 1_000)).returned, 95);
  for (const left of [20, 0]) assert.equal((await client.grant("api", "refund", -30, { lasting: true })).credits, left);
  await assert.rejects(client.grant("api", "refund", -30), { name: "InvalidCall", message: /lasting/ });
});

test("new windows keep their rows for the export", async () => {
  const windows = async (rows) =>
    (await all(rows)).filter((row) => row.per !== "day").map((row) => [row.plan, row.used]);
  await client.acquire("kept", "ann", { cost: 70 });
  for (let i = 0; i < 2; i++) {
    await client.setKey("kept", "ann", { plan: "pro", newWindow: true }, { idempotencyKey: "upgrade" });
    await client.acquire("kept", "ann", { cost: 200 });
  }
  for (const rows of [client.usage("kept", { since, per: "all" }), client.keyUsage("kept", "ann", { per: "all" })]) {
    assert.deepEqual((await windows(rows)).join(" "), ",70 pro,400");
  }
  const days = await all(client.keyUsage("kept", "ann", { per: "day" }));
  assert.equal(
    days.reduce((sum, day) => sum + day.used, 0),
    470,
  );
  // The cluster is younger than this date, so it has lost nothing.
  assert.equal((await windows(client.usage("kept", { since: "2026-01-01", per: "all" }))).join(" "), ",70 pro,400");
});

test("each plan has its row, and overage comes after credits and ends at the cap", async () => {
  await client.acquire("sold", "ann", { cost: 60 });
  await client.setKey("sold", "ann", { cap: 30, credits: 5 });
  assert.deepEqual((await client.setKey("sold", "ann", { plan: "pro" })).keptTerms, ["cap"]);
  assert.equal((await client.acquire("sold", "ann", { cost: 165 })).allowed, true);
  const { allowed, capped } = await client.acquire("sold", "ann", { cost: 11 });
  assert.deepEqual([allowed, capped], [false, true]);
  const notice = (await all(client.notices({ rule: "sold", follow: false }))).at(-1);
  assert.deepEqual([notice.cap, notice.refused, notice.percent], [30, true, 0]);
  const { overage, cap, limits } = await client.keyState("sold", "ann");
  assert.deepEqual([overage, cap, limits[0].overage, limits[0].overageLimit], [20, 30, 20, 30]);
  assert.deepEqual(
    (await all(client.usage("sold"))).map((row) => [row.plan, row.used, row.fromCredits, row.overage]),
    [
      [null, 60, 0, 0],
      ["pro", 165, 5, 20],
    ],
  );
});

test("notices and lists find the keys at a share", async () => {
  for (const [key, cost] of [
    ["n-ann\\é", 80],
    ["n-bob", 79],
    ["n-ann\\é", 5],
    ["n-carol", 100],
  ]) {
    await client.acquire("api", key, { cost });
  }
  const read = (after) => all(client.notices({ rule: "api", after, follow: false }));
  const notices = (await read()).filter((notice) => notice.key.startsWith("n-"));
  assert.equal(notices.map(({ key, percent }) => `${key} ${percent}`).join(), "n-ann\\é 80,n-carol 80,n-carol 100");
  assert.deepEqual(await read(notices[1].cursor), notices.slice(2));
  assert.deepEqual(await read("now"), []);
  const above = await all(client.keys("api", { prefix: "n-", above: 80 }));
  assert.deepEqual(above.map((state) => state.key).sort(), ["n-ann\\é", "n-carol"]);
  await assert.rejects(read("damaged"), { name: "InvalidCall", message: /cursor/ });
  await assert.rejects(all(client.keys("api", { above: 1_001 })), { name: "InvalidCall", message: /above/ });
});

test("an erased key is in no list", async () => {
  const lists = () => [client.keys("api"), client.usage("api", { since }), client.notices({ follow: false })];
  const traces = () => Promise.all(lists().map(async (list) => (await all(list)).some(({ key }) => key === "..")));
  await client.acquire("api", "..", { cost: 80 });
  await client.setKey("api", "..", { newWindow: true, credits: 5 });
  assert.deepEqual(await traces(), [true, true, true]);
  for (let i = 0; i < 2; i++) await client.deleteKey("api", "..");
  assert.deepEqual(await traces(), [false, false, false]);
  assert.equal((await client.keyState("api", "..")).remaining, 100);
});
