import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, serve } from "./support/helpers.mjs";
import { allowed, busy, mockNode, patient, problem, refused, silence } from "./support/mock.mjs";
import { Client, express, rateLimit, Unavailable } from "./support/package.mjs";

/** An application with one middleware for each of `settings`, and a node that gives this answer. */
async function setUp(t, answer, ...settings) {
  const node = await mockNode(t, typeof answer === "function" ? answer : () => answer);
  const client = new Client(node.address, patient);
  // In this environment, Express does not print errors.
  const app = express().set("env", "test");
  for (const options of settings) {
    app.use(rateLimit(client, { rule: "api", key: (request) => request.get("x-user"), ...options }));
  }
  const served = [];
  app.use((_, response) => response.json(served.push(response.locals.rateLimit)));
  const address = await serve(t, app);
  const visit = (headers = { "x-user": "ann" }, signal = null) => fetch(`http://${address}/`, { headers, signal });
  return { node, served, visit };
}

test("a request passes with the fields of all its rules, and none of its own fields reach the cluster", async (t) => {
  const answer = ({ body }) => ({ ...allowed(), headers: { RateLimit: `"${body.rule}";r=4`, Server: "node" } });
  const second = { rule: "llm", cost: async () => 7, plan: () => "pro" };
  const { node, served, visit } = await setUp(t, answer, {}, second);
  const { status, headers } = await visit({ "x-user": "ann", "Idempotency-Key": "free", Authorization: "Bearer me" });
  assert.deepEqual([status, headers.get("ratelimit"), headers.get("server")], [200, '"api";r=4, "llm";r=4', null]);
  assert.equal(served[0].remaining, 4);
  assert.deepEqual(node.calls[1].body, { rule: "llm", key: "ann", cost: 7, plan: "pro" });
  for (const call of node.calls) assert.deepEqual([call.id, call.headers.authorization], [undefined, undefined]);
});

test("a refusal gets 429, with Retry-After only if waiting helps", async (t) => {
  for (const [answer, retryAfter] of [
    [{ ...refused, headers: { "Retry-After": "1" } }, "1"],
    [problem(422, "cost-above-burst"), null],
  ]) {
    const { served, visit } = await setUp(t, answer, { failOpen: true });
    const response = await visit();
    assert.deepEqual([response.status, response.headers.get("retry-after"), served], [429, retryAfter, []]);
    assert.equal(response.headers.get("content-type"), "application/problem+json");
    assert.match((await response.json()).type, /#quota-exceeded$/);
  }
});

test("the application says whether requests pass while the cluster is unavailable", async (t) => {
  for (const [failOpen, status, retryAfter] of [
    [undefined, 503, "1"],
    [true, 200, null],
  ]) {
    const errors = [];
    const { visit } = await setUp(t, busy, { failOpen, timeoutMs: 50, onUnavailable: (error) => errors.push(error) });
    const response = await visit();
    assert.deepEqual([response.status, response.headers.get("retry-after")], [status, retryAfter]);
    assert.doesNotMatch(await response.text(), /127\.0\.0\.1/);
    assert.ok(errors.length === 1 && errors[0] instanceof Unavailable);
  }
});

test("a mistake of the application gets 500, and never passes", async (t) => {
  for (const options of [{}, { key: () => assert.fail() }, { key: () => 42 }, { cost: () => Number.NaN }]) {
    const { served, visit } = await setUp(t, problem(401, "unauthorized"), { failOpen: true, ...options });
    assert.deepEqual([(await visit()).status, served], [500, []]);
  }
  assert.throws(() => rateLimit(null, { rule: "api" }), /needs a rule and a key/);
  assert.throws(() => rateLimit(null, { rule: "api", key: String, failopen: true }), /no option 'failopen'/);
});

test("a request without a key is not limited, and one with an impossible key gets 400", async (t) => {
  const { node, visit } = await setUp(t, allowed(), { failOpen: true });
  assert.equal((await visit({})).status, 200);
  for (const key of ["", "a".repeat(4_097)]) assert.equal((await visit({ "x-user": key })).status, 400);
  assert.equal(node.calls.length, 0);
  assert.equal((await visit({ "x-user": "a".repeat(4_096) })).status, 200);
});

test("a visitor who leaves while waiting gives the turn back", async (t) => {
  const { node, served, visit } = await setUp(t, silence, { waitMs: 600_000, failOpen: true });
  const controller = new AbortController();
  const visiting = visit(undefined, controller.signal);
  await eventually(() => node.calls.length === 1);
  controller.abort();
  await assert.rejects(visiting);
  await eventually(() => node.calls[0].isClosed);
  assert.deepEqual(served, []);
});
