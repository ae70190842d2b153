// An outage stalls only the first calls.
import assert from "node:assert/strict";
import { test } from "node:test";
import { sleep } from "./support/helpers.mjs";
import { allowed, busy, hangUp, mockNode, problem, silence } from "./support/mock.mjs";
import { Client, rateLimitFetch } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const failFast = true;
const lease = { body: { id: "ab", slot: 0, generation: 7, leaseMs: 600_000, givenBack: true } };
const isolated = allowed({ isolated: true });
/** The majority is dead. The rule "open" has `onIsolation: allow`. */
const cutOff = ({ body }) => (body?.rule === "open" ? isolated : busy);

/** Three nodes that all answer as `cluster.answer` says. */
async function setUp(t, answer, settings) {
  inVirtualTime(t);
  const [cluster, addresses] = [{ answer }, []];
  for (let i = 0; i < 3; i++) addresses.push((await mockNode(t, (call) => cluster.answer(call))).address);
  return { cluster, client: new Client(addresses, settings) };
}

/** What a call has ended with, and after how many seconds. */
async function timed(call) {
  const began = performance.now();
  const outcome = await call().then(
    (result) => result.status ?? (result.allowed ? "allowed" : "refused"),
    (error) => error.name,
  );
  return `${outcome} after ${Math.round((performance.now() - began) / 100) / 10} s`;
}

/** Makes the call every 300 ms, without waiting for the last one. */
async function outcomesOf(count, call) {
  return Promise.all(Array.from({ length: count }, (_, i) => sleep(300 * i).then(() => timed(() => call(i)))));
}

const visitorOf = (client, options) => {
  const limit = rateLimitFetch(client, {
    rule: "api",
    key: () => "ann",
    failOpen: true,
    onUnavailable() {},
    ...options,
  });
  return () => limit(new Request("http://a.test"), (decision) => new Response(null, { status: decision ? 200 : 202 }));
};

test("verdicts by onIsolation neither hide nor end the outage of other rules", async (t) => {
  const { cluster, client } = await setUp(t, cutOff);
  const ask = (rule) => () => client.acquire(rule, "ann", { failFast });
  const open = outcomesOf(60, ask("open"));
  assert.equal(await timed(ask("api")), "Unavailable after 10 s");
  assert.deepEqual(await outcomesOf(20, ask("api")), Array(20).fill("Unavailable after 0 s"));
  const both = ["open", "api"].map((rule) => ({ rule, key: "ann" }));
  assert.equal(await timed(() => client.acquireAll(both, { failFast })), "Unavailable after 0 s");
  assert.deepEqual(await open, Array(60).fill("allowed after 0 s"));

  cluster.answer = () => allowed();
  await sleep(1_100);
  assert.equal(await timed(ask("api")), "allowed after 0 s");
});

test("a probe finds a rule that a node answers by itself, and that rule stalls only once if the node dies", async (t) => {
  const { cluster, client } = await setUp(t, cutOff);
  const ask = (rule) => timed(() => client.acquire(rule, "ann", { failFast }));
  await ask("api");
  assert.deepEqual([await ask("open"), await ask("api")], Array(2).fill("Unavailable after 0 s"));
  await sleep(1_100);
  assert.deepEqual([await ask("open"), await ask("api")], ["allowed after 0 s", "Unavailable after 0 s"]);
  cluster.answer = () => hangUp;
  assert.deepEqual([await ask("open"), await ask("open")], ["Unavailable after 10 s", "Unavailable after 0 s"]);
});

test("a look that a node answers while it is cut off ends no outage", async (t) => {
  const { client } = await setUp(t, ({ body }) => (body?.cost === 0 ? allowed() : busy));
  const ask = () => client.acquire("api", "ann", { failFast });
  await timed(ask);
  await client.acquire("api", "ann", { cost: 0 });
  assert.deepEqual(await outcomesOf(20, ask), Array(20).fill("Unavailable after 0 s"));
});

test("the end of a reservation at a node that is cut off ends no outage", async (t) => {
  const answers = {
    "POST /v1/reserve": allowed({ id: "f1", isolated: true }),
    "POST /v1/reserve/f1/cancel": allowed({ returned: 5 }),
  };
  const { client } = await setUp(t, ({ line }) => answers[line] ?? busy);
  const reservation = await client.reserve("open", "ann", 5);
  const ask = () => timed(() => client.acquire("api", "ann", { failFast }));
  await ask();
  await reservation.cancel();
  assert.equal(await ask(), "Unavailable after 0 s");
});

test("a rule that does not exist keeps no outage going", async (t) => {
  const { cluster, client } = await setUp(t, () => hangUp);
  const ask = () => timed(() => client.acquire("typo", "ann", { failFast }));
  await ask();
  cluster.answer = () => problem(404, "unknown-rule");
  await sleep(1_100);
  assert.equal(await ask(), "InvalidCall after 0 s");
});

test("the probes ask about the 16 latest rules", async (t) => {
  const looked = new Set();
  const { client } = await setUp(t, ({ body }) => {
    if (body?.cost === 0) looked.add(body.rule);
    return hangUp;
  });
  const rules = Array.from({ length: 17 }, (_, i) => `rule-${i}`);
  for (const rule of rules) await timed(() => client.acquire(rule, "ann", { failFast }));
  await sleep(1_100);
  assert.deepEqual([...looked], rules.slice(1));
});

for (const [name, failure] of Object.entries({ silent: silence, dead: hangUp, "not ready": busy })) {
  test(`if all nodes are ${name} from the start, failOpen lets no visitor wait for over two seconds`, async (t) => {
    const { cluster, client } = await setUp(t, () => failure);
    const outcomes = await outcomesOf(40, visitorOf(client));
    assert.equal(outcomes[0], "202 after 2 s");
    for (const outcome of outcomes) assert.match(outcome, /^202 after ([01](\.\d)?|2) s$/);
    assert.deepEqual(outcomes.slice(7), Array(33).fill("202 after 0 s"));
    cluster.answer = () => allowed();
    await sleep(3_100);
    assert.equal(await timed(visitorOf(client)), "200 after 0 s");
  });

  test(`if all nodes are ${name}, only the first slot waits, and a release does not`, async (t) => {
    const { cluster, client } = await setUp(t, () => lease);
    const take = () => client.takeSlot("render", "gpu", { failFast });
    const held = await take();
    cluster.answer = () => failure;
    assert.equal(await timed(take), "Unavailable after 10 s");
    assert.deepEqual(await outcomesOf(20, take), Array(20).fill("Unavailable after 0 s"));
    assert.equal(await timed(() => held.release().then(() => held)), "allowed after 0 s");
    cluster.answer = () => lease;
    await sleep(3_100);
    assert.equal(await timed(take), "allowed after 0 s");
  });
}

test("failOpen outlasts a failover", async (t) => {
  const { cluster, client } = await setUp(t, () => silence);
  sleep(900).then(() => Object.assign(cluster, { answer: () => allowed() }));
  assert.match(await timed(visitorOf(client)), /^200 /);
});

test("failOpen keeps a timeout that somebody has set, also through a wrapper of the client", async (t) => {
  for (const [settings, options, outcome] of [
    [{}, {}, "202 after 2 s"],
    [{ timeoutMs: 7_000 }, {}, "202 after 7 s"],
    [{ timeoutMs: 7_000 }, { timeoutMs: 4_000 }, "202 after 4 s"],
    [{}, { failOpen: false }, "503 after 10 s"],
  ]) {
    const { client } = await setUp(t, () => busy, settings);
    const wrapper = { acquire: (rule, key, more) => client.acquire(rule, key, { ...more }) };
    assert.equal(await timed(visitorOf(wrapper, options)), outcome);
  }
});
