// A charge that gets no verdict goes on in the background, under its id.
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "./support/helpers.mjs";
import { busy, mockNode, problem, refused, silence } from "./support/mock.mjs";
import { Client, InvalidCall, Unavailable } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const charged = { body: { charged: 1, limit: 5, remaining: 0, debtMs: 0, resetAfterMs: 0 } };

async function setUp(t, answer) {
  inVirtualTime(t);
  const node = await mockNode(t, () => answer);
  return { client: new Client(node.address), node };
}

/** Lets the node decide again, and returns the charges that it gets. */
async function recover(client, node) {
  node.calls.length = 0;
  node.answer = () => charged;
  assert.equal(await client.close(), 0);
  return node.calls;
}

for (const failure of [busy, problem(503, "journal-full")]) {
  test(`two charges are both billed after ${failure.body.type}`, async (t) => {
    const { client, node } = await setUp(t, failure);
    const permits = [{ rule: "llm", key: "ann", cost: 20 }];
    const errors = [
      await client.charge("llm", "ann", 10).catch((error) => error),
      await client.chargeAll(permits).catch((error) => error),
    ];
    assert.ok(errors.every((error) => error instanceof Unavailable));
    permits[0].cost = 1;
    await sleep(600_000);
    const billed = (await recover(client, node)).map(({ id, body }) => [body.cost ?? body.permits[0].cost, id]);
    assert.deepEqual(billed.sort(), [
      [10, errors[0].idempotencyKey],
      [20, errors[1].idempotencyKey],
    ]);
  });
}

test("an aborted charge goes on", async (t) => {
  const { client, node } = await setUp(t, silence);
  const stop = new AbortController();
  const charging = client.charge("llm", "ann", 10, { signal: stop.signal, idempotencyKey: "job" });
  await sleep(100);
  stop.abort();
  await assert.rejects(charging, { name: "AbortError" });
  assert.equal((await recover(client, node)).at(-1).id, "job");
});

test("a charge with a verdict is not repeated", async (t) => {
  for (const answer of [charged, refused, problem(404, "unknown-rule")]) {
    const { client, node } = await setUp(t, answer);
    await client.charge("llm", "ann", 10).catch((error) => assert.ok(error instanceof InvalidCall));
    assert.deepEqual(await recover(client, node), []);
  }
});
