// What the middleware takes off the bill, where the shared cases cannot say it.
import assert from "node:assert/strict";
import { pipeline, Readable } from "node:stream";
import { test } from "node:test";
import { eventually, serve } from "./support/helpers.mjs";
import { allowed, mockNode, patient, refused } from "./support/mock.mjs";
import { Client, express, rateLimit, rateLimitFetch } from "./support/package.mjs";

const isUndo = (call) => call.line === "POST /v1/undo";
const countIf = (status) => status < 500;

/** The rule "full" refuses. `undone` waits for the undos, and lists their keys. */
async function setUp(t, settings) {
  const verdictOn = ({ body }) => (body.rule === "full" ? refused : allowed());
  const node = await mockNode(t, (call) => (isUndo(call) ? { body: { outcome: "undone" } } : verdictOn(call)));
  const client = new Client(node.address, { ...patient, ...settings });
  async function undone() {
    await client.close({ timeoutMs: 60_000 });
    return Array.from(node.calls.filter(isUndo), (call) => call.body.key).sort();
  }
  const visit = (key, next, more, request = new Request("http://a.test")) =>
    rateLimitFetch(client, { rule: "api", key: () => key, countIf, ...more })(request, next);
  return { node, client, undone, visit };
}

test("Express counts by the status, however the handler answers, and even after a hang-up", async (t) => {
  const { client, undone } = await setUp(t);
  const app = express().set("env", "test");
  app.use(rateLimit(client, { rule: "api", key: (request) => request.path, countIf }));
  let [visitor, closed] = [undefined, 0];
  app.use((_, response, next) => response.once("close", () => closed++) && next());
  app.get("/head", (_, response) => response.writeHead(503).end());
  app.get("/thrown-after-head", (_, response) => response.writeHead(200) && assert.fail());
  app.get("/left/:status", (request, response) => {
    response.once("close", () => response.status(Number(request.params.status)).end("late"));
    visitor.abort();
  });
  app.get("/left-stream", (_, response) => {
    pipeline(new Readable({ read() {} }), response.writeHead(200), () => {});
    visitor.abort();
  });
  const address = await serve(t, app);
  const paths = ["/head", "/thrown-after-head", "/left/200", "/left/500", "/left-stream"];
  for (const path of paths) {
    visitor = new AbortController();
    await fetch(`http://${address}${path}`, { signal: visitor.signal }).catch(() => {});
  }
  await eventually(() => closed === paths.length);
  assert.deepEqual(await undone(), ["/head", "/left/500", "/thrown-after-head"]);
});

test("what a framework throws in place of a response has its status, and any other error is 500", async (t) => {
  const { visit, undone } = await setUp(t);
  const error = (members) => Object.assign(new Error("thrown"), members);
  for (const [key, thrown] of Object.entries({
    redirect: error({ digest: "NEXT_REDIRECT;replace;/done;503;;307;" }),
    notFound: error({ digest: "NEXT_HTTP_ERROR_FALLBACK;404" }),
    svelteKit: { status: 303, location: "/done" },
    hono: error({ status: 401, getResponse() {} }),
    upstream: error({ status: 400 }),
    nothing: undefined,
  })) {
    await assert.rejects(
      visit(key, () => Promise.reject(thrown)),
      (found) => found === thrown,
    );
  }
  assert.deepEqual(await undone(), ["nothing", "upstream"]);
});

test("a visitor who leaves a stream cancels its source, and is billed", async (t) => {
  const { visit, undone } = await setUp(t);
  let reason;
  const source = new ReadableStream({ cancel: (given) => (reason = given) });
  await (await visit("ann", () => new Response(source))).body.cancel("gone");
  assert.deepEqual([reason, await undone()], ["gone", []]);
});

test("countIf may be async, and a mistake in it counts the call and warns once", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { node, client, visit, undone } = await setUp(t);
  const mistakes = [() => {}, async () => {}, () => null, () => 0, () => assert.fail(), async () => assert.fail()];
  for (const countIf of mistakes) {
    const limit = rateLimitFetch(client, { rule: "api", key: () => "ann", countIf });
    for (const _ of [1, 2]) await limit(new Request("http://a.test"), () => new Response());
  }
  await visit("awaited", () => new Response(), { countIf: async () => false });
  await eventually(() => node.calls.some(isUndo));
  assert.deepEqual([await undone(), warn.mock.callCount()], [["awaited"], mistakes.length]);
  assert.match(warn.mock.calls[0].arguments[0], /'countIf' has returned undefined/);
});

test("a refusal undoes an earlier limiter without countIf", async (t) => {
  const { visit, undone } = await setUp(t, { exactlyOnce: true });
  const request = new Request("http://a.test");
  const inner = () => visit("inner", assert.fail, { rule: "full" }, request);
  assert.equal((await visit("outer", inner, { countIf: undefined }, request)).status, 429);
  assert.deepEqual(await undone(), ["outer"]);
});

test("a Request that is dispatched again counts again, and a second mount hands the decision on", async (t) => {
  const { node, visit } = await setUp(t);
  const request = new Request("http://a.test");
  const inner = () => visit("ann", (decision) => Response.json(decision.remaining), {}, request);
  for (const _ of [1, 2]) assert.equal(await (await visit("ann", inner, {}, request)).json(), 4);
  assert.equal(node.calls.length, 2);
});

test("a label with a lone surrogate does not fail its request", async (t) => {
  const { node, visit } = await setUp(t);
  await visit("ann", () => new Response(), { labels: () => ({ title: "😀".slice(0, 1) }) });
  assert.deepEqual(node.calls[0].body.labels, { title: "\ufffd" });
});

test("a stand-in for the client is asked to undo its own decision", async () => {
  let undos = 0;
  const acquire = async () => ({ allowed: true, headers: {}, undo: async () => undos++ });
  const limit = rateLimitFetch({ acquire }, { rule: "api", key: () => "ann", countIf });
  for (const status of [200, 502]) await limit(new Request("http://a.test"), () => new Response(null, { status }));
  assert.equal(undos, 1);
});
