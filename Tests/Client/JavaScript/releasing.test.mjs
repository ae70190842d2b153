// When the client lets the cluster forget an automatic id.
import assert from "node:assert/strict";
import { test } from "node:test";
import { collectGarbage, eventually, run, serve, stopTheClock } from "./support/helpers.mjs";
import { allowed, busy, hangUp, inTurn, mockNode, patient, remembered } from "./support/mock.mjs";
import { Client, entry, express, Releases, rateLimit, rateLimitFetch } from "./support/package.mjs";

const usual = remembered({ id: "f1", returned: 2, outcome: "undone" });

/** The clock moves only by `clock.now`, so no answer is slow by accident. `released` names the calls by their keys. */
async function setUp(t, answer = () => usual) {
  const clock = stopTheClock(t);
  const node = await mockNode(t, answer);
  const client = new Client(node.address, patient);
  async function released() {
    await client.close({ timeoutMs: 60_000 });
    const callOf = (id) => node.calls.find((call) => call.headers["millrace-call"] === id);
    return node.released.map((id) => callOf(id).body?.key ?? id).sort();
  }
  return { client, node, clock, released };
}

test("an id is released once the application has dropped its decision and its undo", async (t) => {
  const { client, released } = await setUp(t);
  const kept = [];
  await (async () => {
    kept.push(await client.acquire("api", "kept"), (await client.acquire("api", "undo")).undo);
    await client.acquire("api", "dropped");
    await client.acquire("api", "insisted", { exactlyOnce: true });
  })();
  await collectGarbage();
  assert.deepEqual(await released(), ["dropped", "insisted"]);
  kept.length = 0;
  await collectGarbage();
  assert.deepEqual(await released(), ["dropped", "insisted", "kept", "undo"]);
});

test("an id stays after a doubt or an undo, at first after a slow answer, and a guard's needs no release", async (t) => {
  const { client, node, clock, released } = await setUp(t);
  const after = (ms) => () => {
    clock.now += ms;
    return usual;
  };
  const answers = {
    lost: inTurn(hangUp, usual),
    busy: inTurn(busy, usual),
    slow: after(251),
    prompt: after(249),
    guard: () => allowed(),
  };
  await (async () => {
    for (const [key, answer] of Object.entries(answers)) {
      node.answer = (call) => (call.body ? answer(call) : usual);
      await client.acquire("api", key);
    }
    node.answer = () => usual;
    await (await client.acquire("api", "undone")).undo();
  })();
  await collectGarbage();
  assert.deepEqual(await released(), ["prompt"]);
});

test("a reservation's ids are released when its end is confirmed, and a repeat asks no node", async (t) => {
  const { client, node, released } = await setUp(t);
  const reservation = await client.reserve("api", "ann", 5);
  await collectGarbage();
  assert.deepEqual(await released(), []);
  const settlement = await reservation.commit(3);
  assert.deepEqual(await released(), ["ann", "commit-f1"]);
  assert.deepEqual([await reservation.commit(3), node.calls.length], [settlement, 2]);
});

test("the id of a doubtful commit stays, and so do those of a reservation with the application's key", async (t) => {
  const { client, node, released } = await setUp(t, inTurn(usual, hangUp, usual));
  const reservation = await client.reserve("api", "ann", 5);
  for (const _ of [1, 2]) await reservation.commit(3);
  await (await client.reserve("api", "job", 5, { idempotencyKey: "job" })).commit(3);
  assert.deepEqual([await released(), node.calls.at(-1).headers["millrace-call"]], [["ann"], undefined]);
});

test("releases ride on a batch of calls, and are not repeated if it fails", async (t) => {
  const { client, node, released } = await setUp(t);
  await (await client.reserve("api", "ann", 5)).cancel();
  node.batchAnswers.push(busy);
  await Promise.all([1, 2].map(() => client.acquire("api", "bob", { cost: 0 })));
  assert.deepEqual(await released(), ["ann", "cancel-f1"]);
  assert.deepEqual([node.batches[0].body.calls.length, node.batches[0].body.release.length], [2, 2]);
});

test("ids wait five seconds for a batch, or less if they are many, and 262,144 can wait", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const sizes = [];
  const releases = new Releases(async (ids) => sizes.push(ids.length));
  async function sentAfter(count, ms) {
    for (let i = 0; i < count; i++) releases.add("id");
    t.mock.timers.tick(ms);
    await new Promise(setImmediate);
    return sizes.splice(0);
  }
  assert.deepEqual([await sentAfter(2_047, 4_999), await sentAfter(0, 1)], [[], [2_047]]);
  assert.deepEqual(await sentAfter(2_048, 50), [2_048]);
  assert.deepEqual(await sentAfter(262_145, 50), Array(32).fill(8_192));
});

test("a release that fails is silent", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { client, node } = await setUp(t);
  await (await client.reserve("api", "ann", 5)).cancel();
  node.batchAnswers.push(hangUp);
  for (const _ of [1, 2]) assert.equal(await client.close({ timeoutMs: 60_000 }), 0);
  assert.deepEqual([node.batches.length, warn.mock.callCount()], [1, 0]);
});

test("fetch middleware releases at the end of a request, unless the handler may keep the decision", async (t) => {
  const { client, released } = await setUp(t);
  const kept = [];
  const visit = (key, next, options) =>
    rateLimitFetch(client, { rule: "api", key: () => key, ...options })(new Request("http://a.test"), next);
  const countIf = async (status) => status < 500;
  await visit("plain", () => new Response());
  await visit("keeps", (...given) => kept.push(given) && new Response());
  await visit("failed", () => new Response(null, { status: 500 }), { countIf });
  const streaming = await visit("streams", () => new Response("chunk"), { countIf });
  assert.deepEqual(await released(), ["plain"]);
  await streaming.text();
  assert.deepEqual(await released(), ["plain", "streams"]);
});

test("Node's middleware releases at the end of a request, unless the response has the decision", async (t) => {
  const { client, released } = await setUp(t);
  const limit = rateLimit(client, { rule: "api", key: ({ url }) => url, countIf: async (status) => status < 500 });
  const kept = [];
  const app = express().use(limit, (_, response) => response.end());
  const address = await serve(t, (request, response) => {
    response.once("close", () => kept.push(response));
    if (request.url === "/express") app(request, response);
    else limit(request, response, () => response.writeHead(request.url === "/failed" ? 500 : 200).end());
  });
  for (const path of ["/express", "/failed", "/plain"]) await (await fetch(`http://${address}${path}`)).text();
  await eventually(() => kept.length === 3);
  assert.deepEqual(await released(), ["/plain"]);
});

test("the client works without finalizers, and waiting releases keep no process alive", async (t) => {
  const node = await mockNode(t, () => usual);
  const script = `
    delete globalThis.FinalizationRegistry;
    performance.now = () => 1;
    const client = new (await import("${entry}")).Client("${node.address}", ${JSON.stringify(patient)});
    await client.acquire("api", "ann");
    await (await client.reserve("api", "ann", 5)).cancel();`;
  await run(process.execPath, ["--input-type=module", "-e", script]);
  assert.deepEqual([node.calls.length, node.released], [3, []]);
});

test("many waiting ids bring on a collection, even if the heap does not grow", async () => {
  // These limits stand for a large heap, which V8 collects rarely.
  const flags = [
    "--initial-old-space-size=2000",
    "--initial-heap-size=2100",
    "--max-old-space-size=4000",
    "--input-type=module",
  ];
  const script = `
    import { Ticket } from "${new URL("ticket.js", entry)}";
    let [made, released] = [0, 0];
    while (released === 0 && made < 170_000) {
      for (let i = 0; i < 256; i++, made++) new Ticket({ add: () => released++ }, "id").releaseAfter({});
      await new Promise((resolve) => setTimeout(resolve, 1));
    }
    console.log(released > 0);`;
  assert.equal((await run(process.execPath, [...flags, "-e", script])).stdout, "true\n");
});
