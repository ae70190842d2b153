// A reservation that the application does not end is billed for its progress, and holds nothing.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, run } from "./support/helpers.mjs";
import { allowed, mockNode, patient, silence } from "./support/mock.mjs";
import { Client, entry } from "./support/package.mjs";

const streaming = { onExpiry: "progress", ttlMs: 3_600_000 };
const usual = allowed({ id: "f1", charged: 1, returned: 0, outcome: "undone" });
const closing = { timeoutMs: 60_000 };

/** What has ended the reservations, with its number of tokens. */
const endsAt = (node) =>
  node.calls
    .map(({ line, body }) => `${line.split("/").at(-1)} ${body?.actual ?? body?.cost}`)
    .filter((end) => !end.startsWith("reserve"));

async function endsOf(t, work) {
  const node = await mockNode(t, () => usual);
  const script = `
    import { setTimeout as sleep } from "node:timers/promises";
    import { Client } from "${entry}";
    const client = new Client("${node.address}", ${JSON.stringify(patient)});
    const reserve = async (options) => client.reserve("llm", "ann", 900, { ttlMs: 3_600_000, ...options });
    ${work}`;
  await run(process.execPath, ["--expose-gc", "--input-type=module", "-e", script]);
  return endsAt(node).sort();
}

test("closing commits and stops a stream, and a later commit charges the rest", async (t) => {
  const node = await mockNode(t, () => usual);
  const client = new Client(node.address, patient);
  const [stream, plain] = [await client.reserve("llm", "ann", 900, streaming), await client.reserve("llm", "ann", 50)];
  stream.progress(150);
  for (let i = 0; i < 2; i++) {
    const closed = client.close(closing);
    assert.throws(() => stream.progress(151), { name: "InvalidCall", code: "client-closed" });
    assert.equal(await closed, 0);
  }
  assert.deepEqual(await stream.commit(1_000), { committed: 150, returned: 750, charged: 850 });
  await plain.commit(7);
  assert.deepEqual(endsAt(node), ["commit 150", "charge 850", "commit 7"]);
  assert.equal(new Set(node.calls.map((call) => call.id)).size, node.calls.length - 1);
});

test("closing leaves the streams of other clients alone, and waits for a commit that is under way", async (t) => {
  const node = await mockNode(t, () => (endsAt(node).length === 1 ? silence : usual));
  const [client, other] = [new Client(node.address, patient), new Client(node.address, patient)];
  const open = await other.reserve("llm", "ann", 900, streaming);
  open.progress(5);
  const stop = new AbortController();
  const committing = (await client.reserve("llm", "ann", 900)).commit(30, { signal: stop.signal });
  await eventually(() => endsAt(node).length === 1);
  await client.close(closing);
  assert.deepEqual(endsAt(node), ["commit 30", "commit 30"]);
  stop.abort();
  await assert.rejects(committing);
  await open.commit();
});

test("a dropped reservation ends as its block would, unless it has expired", async (t) => {
  const work = `
    (await reserve({ onExpiry: "progress" })).progress(120);
    await reserve();
    await reserve({ ttlMs: 1 });
    for (let i = 0; i < 10; i++) await sleep(10).then(() => gc());
    const { Hold } = await import("${new URL("hold.js", entry)}");
    Hold.interruptAll = () => {}; // Only the collector may end them.
    await client.close({ timeoutMs: 60_000 });
    process.exit();`;
  assert.deepEqual(await endsOf(t, work), ["commit 120", "undo 900"]);
});

test("a process that has nothing left to do ends its reservations", async (t) => {
  const work = `
    globalThis.kept = [await reserve({ onExpiry: "progress" }), await reserve()];
    kept[0].progress(120);`;
  assert.deepEqual(await endsOf(t, work), ["commit 120", "undo 900"]);
});

test("closing also commits a stream that begins while it waits", async (t) => {
  let late;
  const node = await mockNode(t, async ({ body }) => {
    if (body.actual === 120) {
      late = await client.reserve("llm", "bob", 900, streaming);
      late.progress(7);
    }
    return usual;
  });
  const client = new Client(node.address, patient);
  const early = await client.reserve("llm", "ann", 900, streaming);
  early.progress(120);
  assert.equal(await client.close(closing), 0);
  assert.deepEqual(endsAt(node), ["commit 120", "commit 7"]);
  for (const stream of [early, late]) assert.throws(() => stream.progress(121), { code: "client-closed" });
});
