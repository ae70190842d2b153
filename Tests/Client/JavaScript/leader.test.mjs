// A call that needs the log and has a request of its own goes to the leader.
import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, sleep } from "./support/helpers.mjs";
import { allowed, busy, hangUp, mockNode, patient, remembered, silence } from "./support/mock.mjs";
import { Client } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

/** The nodes name this leader as real nodes do. */
function elect(nodes, leader) {
  for (const [i, node] of nodes.entries()) {
    const headers = { "Millrace-Leader": `${leader + 1}${i === leader ? ";here" : ""}` };
    node.answer = ({ id, isJoined }) => (id && !isJoined ? { ...allowed(), headers } : allowed());
  }
}

async function nodesAsked(nodes, client, count, options) {
  for (const node of nodes) node.calls.length = 0;
  for (let i = 0; i < count; i++) assert.deepEqual((await client.acquire("api", "ann", options)).headers, {});
  return [0, 1, 2].filter((i) => nodes[i].calls.length > 0);
}

/** Three nodes, and a client that has found the second one to lead. */
async function ledCluster(t, settings) {
  inVirtualTime(t);
  const nodes = [await mockNode(t), await mockNode(t), await mockNode(t)];
  const addresses = nodes.map((node) => node.address);
  const client = new Client(addresses, { ...patient, exactlyOnce: true, ...settings });
  elect(nodes, 1);
  await nodesAsked(nodes, client, 3);
  return { nodes, client };
}

test("lone calls follow the leader", async (t) => {
  for (const options of [{}, { waitMs: 10 }]) {
    const { nodes, client } = await ledCluster(t);
    for (const leader of [1, 2, 0]) {
      elect(nodes, leader);
      await nodesAsked(nodes, client, 4, options);
      assert.deepEqual(await nodesAsked(nodes, client, 6, options), [leader]);
    }
  }
});

test("batches and calls without an idempotency key stay spread, and do not forget the leader", async (t) => {
  const { nodes, client } = await ledCluster(t);
  assert.deepEqual(await nodesAsked(nodes, client, 3, { exactlyOnce: false }), [0, 1, 2]);
  for (let i = 0; i < 3; i++) await Promise.all([client.acquire("api", "ann"), client.acquire("api", "bob")]);
  for (const node of nodes) assert.equal(node.batches.length, 1);
  assert.deepEqual(await nodesAsked(nodes, client, 3), [1]);
});

test("a meter's calls follow the leader, and a guard's stay spread", async (t) => {
  const { nodes, client } = await ledCluster(t, { exactlyOnce: false });
  for (const [i, node] of nodes.entries()) {
    const headers = { "Millrace-Leader": i === 1 ? "2;here" : "2" };
    node.answer = ({ body }) => (body.rule === "bill" ? { ...remembered(), headers } : allowed());
  }
  for (let i = 0; i < 4; i++) await client.acquire("bill", "ann");
  assert.deepEqual(await nodesAsked(nodes, client, 3), [0, 1, 2]);
  for (let i = 0; i < 3; i++) await client.acquire("bill", "ann");
  assert.deepEqual(
    nodes.map((node) => node.calls.length),
    [1, 4, 1],
  );
});

test("an answer that names no leader spreads the calls again", async (t) => {
  const { nodes, client } = await ledCluster(t);
  nodes[1].answer = () => allowed();
  assert.deepEqual(await nodesAsked(nodes, client, 1), [1]);
  assert.deepEqual(await nodesAsked(nodes, client, 3), [0, 1, 2]);
});

test("a leader that fails is left for the next one", async (t) => {
  for (const failure of [silence, hangUp, { ...busy, headers: { "Millrace-Leader": "2;here" } }]) {
    const { nodes, client } = await ledCluster(t, failure === silence ? { attemptTimeoutMs: 1_000 } : {});
    elect(nodes, 2);
    nodes[1].answer = () => failure;
    assert.ok((await nodesAsked(nodes, client, 1)).includes(1));
    await nodesAsked(nodes, client, 2);
    assert.deepEqual(await nodesAsked(nodes, client, 6), [2]);
  }
});

test("a caller that gives up before its attempt does leaves a silent leader", async (t) => {
  const { nodes, client } = await ledCluster(t);
  // Once the leader is left, it has its turn like any other node.
  const next = [];
  for (let round = 0; round < 3; round++) {
    const caller = new AbortController();
    for (const node of nodes) node.calls.length = 0;
    nodes[1].answer = () => {
      nodes[1].calls.length = 0;
      elect(nodes, 1);
      caller.abort();
      return silence;
    };
    await assert.rejects(client.charge("api", "ann", 1, { signal: caller.signal }));
    // The next call is the charge's repeat in the background.
    await eventually(() => nodes.some((node) => node.calls.length > 0));
    next.push(nodes.findIndex((node) => node.calls.length > 0));
    await sleep(10);
    await nodesAsked(nodes, client, 2);
  }
  assert.notDeepEqual(next, [1, 1, 1]);
});

for (const [name, settings, options, laterMs] of [
  ["has its share of the places", { maxInFlight: 3 }, {}, 0],
  ["has its share of the calls that wait", { maxInFlight: 3 }, { waitMs: 10 }, 0],
  ["has an overdue request", {}, {}, 101],
]) {
  test(`a leader that ${name} gets no further call`, async (t) => {
    const { nodes, client } = await ledCluster(t, settings);
    let goOn;
    const held = new Promise((resolve) => (goOn = resolve));
    nodes[1].answer = ({ body }) => (body.key === "stalled" ? held : allowed());
    nodes[1].calls.length = 0;
    const stalled = client.acquire("api", "stalled", options);
    await sleep(1);
    const atLeader = nodes[1].calls.length;
    await sleep(laterMs);
    const later = await nodesAsked(nodes, client, 6, options);
    goOn(allowed());
    assert.deepEqual([atLeader, later, (await stalled).allowed], [1, [0, 2], true]);
  });
}
