// A key, an id or a label arrives as it was given, and comes back the same, also through proxies.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createHash } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { binary } from "../support/cluster.mjs";
import { all, eventually, freePort, temporaryFolder } from "../support/helpers.mjs";
import { patient } from "../support/mock.mjs";
import { Client, root, testCluster } from "../support/package.mjs";

const { texts } = JSON.parse(readFileSync(join(root, "Tests/Client/texts.json")));
const seed = process.env.MILLRACE_FUZZ_FROM ?? "1";
const rules = [
  { name: "api", quota: "100/month", journal: "month", notifyAt: ["5%"], plans: { pro: { quota: "200/month" } } },
  { name: "job", concurrency: 1 },
];

let draws = 0;
const below = (bound) => createHash("sha256").update(`${seed} ${draws++}`).digest().readUInt32BE() % bound;
const part = () => (below(3) ? String.fromCodePoint(below(below(2) ? 0x80 : 0xd800)) : texts[below(texts.length)]);
const invented = Array.from({ length: 10 }, () => Array.from({ length: 2 + below(5) }, part).join(""));
const keys = [...new Set([...texts, ...invented])];

/** The address of a new node, or of a proxy in front of it. */
async function start(t, proxy) {
  const nodes = await testCluster({ rules: { rules }, date: "2027-01-10", program: binary });
  t.after(nodes.close);
  if (proxy === "no proxy") return nodes.addresses[0];
  const port = await freePort();
  const options = { cwd: temporaryFolder(), stdio: "ignore" };
  const child = spawn(join(root, "Tests/Client/proxies", proxy), [port, nodes.addresses[0]], options);
  t.after(() => child.kill("SIGKILL"));
  await eventually(() => fetch(`http://127.0.0.1:${port}/readyz`).catch(() => false), `${proxy} answers`);
  return `127.0.0.1:${port}`;
}

const keysOf = async (list) => new Set((await all(list)).map((row) => row.key));

async function useKey(client, key) {
  const once = { idempotencyKey: key, labels: Object.fromEntries([[key, key]]) };
  for (const isRepeat of [false, true]) assert.equal((await client.acquire("api", "one key", once)).replayed, isRepeat);
  await client.setKey("api", key, { plan: "pro", used: 50 });
  await client.reset("api", key);
  await client.grant("api", key, 2, { lasting: true, idempotencyKey: key });
  await client.acquireAll([{ rule: "api", key, cost: 4 }]);
  await client.withReservation("api", key, 9, (reservation) => reservation.commit(10));
  await client.refund("api", key, 1);
  const state = await client.withSlot("job", key, () => client.keyState("api", key), { client: key });
  assert.deepEqual([key, state.plan, state.credits, state.limits[0].used], [key, "pro", 3, 13]);
  assert.deepEqual(await keysOf(client.keyUsage("api", key)), new Set([key]));
  assert.ok((await keysOf(client.keys("api", { prefix: key }))).has(key), key);
}

for (const proxy of ["no proxy", "nginx", "caddy", "envoy"]) {
  test(`each call keeps any text, through ${proxy}, with the seed ${seed}`, async (t) => {
    const client = new Client(await start(t, proxy), patient);
    await client.setKeys("api", Object.fromEntries(keys.map((key) => [key, { credits: 1 }])));
    await Promise.all(keys.map((key) => useKey(client, key)));
    const everybody = new Set(["one key", ...keys]);
    assert.deepEqual(await keysOf(client.usage("api")), everybody);
    assert.deepEqual(await keysOf(client.notices({ follow: false })), everybody);

    const lines = [];
    for (let page = await client.journal(); page.lines.length > 0; page = await client.journal({ after: page.next })) {
      lines.push(...page.lines);
    }
    assert.deepEqual(new Set(lines.flatMap((line) => line.key ?? [])), everybody);
    const calls = lines.filter((line) => line.key === "one key");
    assert.deepEqual(calls.map((line) => line.id).sort(), keys.toSorted());
    for (const { id, labels } of calls) assert.deepEqual(Object.entries(labels), [[id, id]]);

    for (const key of keys) {
      await client.deleteKey("api", key);
      everybody.delete(key);
      assert.deepEqual(await keysOf(client.keys("api")), everybody);
    }
    for (const rule of ["job/../api", "..", "%2e%2e", "api?"]) {
      await assert.rejects(client.setKeys(rule, { ann: { credits: 1 } }), { code: "unknown-rule" });
      await assert.rejects(client.reset(rule, "ann"), { code: "unknown-rule" });
    }
  });
}
