import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually, serve } from "./support/helpers.mjs";
import { allowed, busy, mockNode, patient, problem, refused, silence } from "./support/mock.mjs";
import { Client, express, Overloaded, rateLimit, rateLimitFetch, Unavailable } from "./support/package.mjs";

/** A limiter that may have others behind it first looks at its rule: see stacking.test.mjs. */
const takings = (node) => node.calls.filter((call) => call.body.cost !== 0);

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
  return { node, served, visit, address };
}

test("a request passes with the fields of all its rules, and none of its own fields reach the cluster", async (t) => {
  const answer = ({ body }) => ({ ...allowed(), headers: { RateLimit: `"${body.rule}";r=4`, Server: "node" } });
  const second = { rule: "llm", cost: async () => 7, plan: () => "pro" };
  const { node, served, visit } = await setUp(t, answer, {}, second);
  const { status, headers } = await visit({ "x-user": "ann", "Idempotency-Key": "free", Authorization: "Bearer me" });
  assert.deepEqual([status, headers.get("ratelimit"), headers.get("server")], [200, '"api";r=4, "llm";r=4', null]);
  assert.equal(served[0].remaining, 4);
  assert.deepEqual(takings(node)[1].body, { rule: "llm", key: "ann", cost: 7, plan: "pro", details: true });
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

test("requests do not pass unchecked without a word", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { visit } = await setUp(t, busy, { failOpen: true, timeoutMs: 50 });
  assert.deepEqual([(await visit()).status, (await visit()).status, warn.mock.callCount()], [200, 200, 1]);
  assert.match(warn.mock.calls[0].arguments[0], /onUnavailable/);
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
  for (const [options, message] of [
    [{}, /needs a 'rule'/],
    [{ rule: "api", key: "ip" }, /'key' must be a function/],
    [{ rule: "api", key: undefined }, /proxies: 0 .*proxies: 1/],
    [{ rule: "api", proxies: true }, /'proxies' must be a whole number/],
    [{ rule: "api", key: String, countIf: 200 }, /'countIf' must be a function/],
    [{ rule: "api", key: String, failopen: true }, /no option 'failopen'/],
    [{ rule: "api", permits: Array }, /its own rule/],
    [{ permits: Array, waitMs: 5 }, /omit 'waitMs'/],
  ]) {
    for (const make of [rateLimit, rateLimitFetch]) assert.throws(() => make(null, options), message);
  }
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

test("a flood does not open the limit", async (t) => {
  const node = await mockNode(t, () => silence);
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  const blocker = new AbortController();
  client.acquire("api", "ann", { signal: blocker.signal }).catch(() => {});
  t.after(() => blocker.abort());
  const errors = [];
  const options = {
    rule: "api",
    proxies: 0,
    failOpen: true,
    timeoutMs: 20,
    onUnavailable: (error) => errors.push(error),
  };
  const address = await serve(t, express().use(rateLimit(client, options)));
  assert.equal((await fetch(`http://${address}`)).status, 503);
  assert.ok(errors[0] instanceof Overloaded);
});

test("a full cluster does not open the limit", async (t) => {
  for (const code of ["journal-full", "ids-full"]) {
    const errors = [];
    const onUnavailable = (error) => errors.push(error.code);
    const { served, visit } = await setUp(t, problem(503, code), { failOpen: true, onUnavailable });
    assert.deepEqual([(await visit()).status, served, errors], [503, [], [code]]);
  }
});

test("once an outage is known, requests get their answer without a call", async (t) => {
  for (const [failOpen, status] of [
    [true, 200],
    [false, 503],
  ]) {
    const { node, visit } = await setUp(t, busy, { failOpen, timeoutMs: 100 });
    await visit();
    for (let i = 0; i < 5; i++) assert.equal((await visit({ "x-user": "bob" })).status, status);
    assert.deepEqual(
      node.calls.filter(({ body }) => body.key === "bob" && body.cost !== 0),
      [],
    );
  }
});

/** The rule "7" has 7 tokens left of 70, and the rule "7!" refuses with as many. */
function byName({ body: { rule } }) {
  const left = Number.parseInt(rule, 10);
  const headers = { RateLimit: `"${rule}";r=${left}`, "X-RateLimit-Limit": left * 10, "X-RateLimit-Remaining": left };
  return { ...(rule.endsWith("!") ? refused : allowed()), headers };
}
const numbersOf = ({ headers }) => `${headers.get("x-ratelimit-remaining")} of ${headers.get("x-ratelimit-limit")}`;

test("of two limits, the fields describe the nearer one, or the one that refuses", async (t) => {
  for (const [outer, inner, numbers] of [
    ["2", "10", "2 of 20"],
    ["10", "2", "2 of 20"],
    ["2", "10!", "10 of 100"],
  ]) {
    const { node, visit } = await setUp(t, byName, { rule: outer }, { rule: inner });
    const [first, second] = [outer, inner].map((rule) =>
      rateLimitFetch(new Client(node.address, patient), { rule, key: () => "ann" }),
    );
    const request = new Request("http://a.test");
    for (const response of [await visit(), await first(request, () => second(request, () => new Response()))]) {
      assert.equal(numbersOf(response), numbers);
      assert.equal(response.headers.get("ratelimit").split(", ").length, 2);
    }
  }
});

test("two limiters with one rule name each of its limits once", async (t) => {
  const answer = ({ body: { key } }) => {
    const list = (parameter) =>
      ["api", `api/${key}`].map((name) => `"${name}";${parameter}=${parseInt(key, 10)}`).join(", ");
    return {
      ...(key.endsWith("!") ? refused : allowed()),
      headers: { "RateLimit-Policy": list("q"), RateLimit: list("r") },
    };
  };
  for (const [outer, inner, shown] of [
    ["2", "10", 2],
    ["10", "2", 2],
    ["2", "2 too", 2],
    ["2", "10!", 10],
  ]) {
    const settings = [outer, inner].map((key) => ({ rule: "api", key: () => key }));
    const { node, visit } = await setUp(t, answer, ...settings);
    const [first, second] = settings.map((options) => rateLimitFetch(new Client(node.address, patient), options));
    const request = new Request("http://a.test");
    for (const { headers } of [await visit(), await first(request, () => second(request, () => new Response()))]) {
      for (const [field, parameter] of Object.entries({ "RateLimit-Policy": "q", RateLimit: "r" })) {
        const own = [outer, inner].map((key) => `"api/${key}";${parameter}=${parseInt(key, 10)}`);
        assert.deepEqual(headers.get(field).split(", ").sort(), [`"api";${parameter}=${shown}`, ...own].sort());
      }
    }
  }
});

test("a handler's own fields stay only if its limit is nearer", async (t) => {
  const client = new Client((await mockNode(t, byName)).address, patient);
  const fieldsOf = ({ params: { left } }) => ({ "x-ratelimit-remaining": left, "x-ratelimit-limit": "99" });
  const app = express().use(rateLimit(client, { rule: "5", proxies: 0 }));
  app.get("/set/:left", (request, response) => response.set(fieldsOf(request)).end());
  app.get("/head/:left", (request, response) => response.writeHead(200, "Fine", fieldsOf(request)).end());
  app.get("/flat/:left", (request, response) =>
    response.writeHead(200, Object.entries(fieldsOf(request)).flat()).end(),
  );
  const address = await serve(t, app);
  for (const way of ["set", "head", "flat"]) {
    assert.equal(numbersOf(await fetch(`http://${address}/${way}/3`)), "3 of 99");
    assert.equal(numbersOf(await fetch(`http://${address}/${way}/30`)), "5 of 50");
  }
});

test("the middleware for fetch passes the context and the decision on, and copes with immutable responses", async (t) => {
  const node = await mockNode(t, byName);
  const options = { rule: "5", key: (_, context) => context.user, cost: (request) => request.url.length };
  const limit = rateLimitFetch(new Client(node.address, patient), options);
  const next = (decision) => Response.redirect(`http://a.test/${decision.remaining}`, 307);
  const response = await limit(new Request("http://a.test/"), next, { user: "ann" });
  assert.deepEqual([response.status, response.headers.get("location")], [307, "http://a.test/4"]);
  assert.equal(numbersOf(response), "5 of 50");
  assert.deepEqual(
    takings(node).map(({ body }) => [body.rule, body.key, body.cost]),
    [["5", "ann", 14]],
  );
});

test("the middleware for fetch needs an address, refuses, and gives a turn back", async (t) => {
  const node = await mockNode(t, () => refused);
  const client = new Client(node.address, patient);
  assert.throws(() => rateLimitFetch(client, { rule: "api", proxies: 0 }), {
    code: "no-address",
    message: /'address'/,
  });
  const limit = rateLimitFetch(client, { rule: "api", proxies: 1, waitMs: 60_000, failOpen: true });
  const visit = (init) => limit(new Request("http://a.test", init), () => new Response("served"));
  await assert.rejects(visit(), { code: "no-address" });
  const headers = { "X-Forwarded-For": "192.0.2.7" };
  const refusal = await visit({ headers });
  assert.deepEqual([refusal.status, refusal.headers.get("content-type")], [429, "application/problem+json"]);
  assert.deepEqual(
    takings(node).map((call) => call.body.key),
    ["192.0.2.7"],
  );

  node.answer = () => silence;
  const visitor = new AbortController();
  const request = new Request("http://a.test", { headers, signal: visitor.signal });
  const visiting = limit(request, assert.fail);
  await eventually(() => takings(node).length === 2);
  visitor.abort();
  assert.equal((await visiting).status, 499);
  await eventually(() => takings(node)[1].isClosed);
});
