// Which calls of a limiter get an id, so that a later one can undo them. The shared cases check the bills.
import assert from "node:assert/strict";
import { test } from "node:test";
import { inTurn, mockNode, patient } from "./support/mock.mjs";
import { Client, rateLimitFetch } from "./support/package.mjs";

const allowed = (kind) => ({ body: { allowed: true, limits: [{ kind }] } });
const options = { rule: "api", key: () => "ann" };
const respond = () => new Response("served");

// The first case must be the first in this file to make a limiter.
for (const [name, kinds, expected] of [
  ["a process with one limiter sends no id", ["quota"], "1 1"],
  ["nor does a rule with only a rate get one", ["rate"], "0 1 1"],
  ["a rule with a quota does, from the first request on", ["quota"], "0 1+id 1+id"],
  ["so does a rule that shows a quota later", ["rate", "quota", "rate"], "0 1 1+id"],
]) {
  test(name, async (t) => {
    const node = await mockNode(t, inTurn(...kinds.map(allowed)));
    const limit = rateLimitFetch(new Client(node.address, patient), options);
    for (let i = 0; i < 2; i++) await limit(new Request("http://test/"), respond);
    assert.equal(node.calls.map(({ body, id }) => `${body.cost ?? 1}${id ? "+id" : ""}`).join(" "), expected);
  });
}

test("a copy of a request is the same request, and one for another URL is not", async (t) => {
  const node = await mockNode(t, inTurn(allowed("rate")));
  const limit = rateLimitFetch(new Client(node.address, patient), options);
  const counted = () => node.calls.filter(({ body }) => body.cost !== 0).length;
  const visit = (derive) => {
    const request = new Request("http://test/a");
    return limit(request, () => limit(derive(request), respond));
  };
  await Promise.all([1, 2].map(() => visit((request) => new Request(request, { headers: { "X-User": "ann" } }))));
  assert.equal(counted(), 2);
  await visit(() => new Request("http://test/b"));
  assert.equal(counted(), 4);
});

test("a limiter that refuses a copy undoes the call for the original", async (t) => {
  const answer = ({ body }) => (body.rule === "api" ? allowed("quota") : { status: 429, body: { allowed: false } });
  const node = await mockNode(t, (call) =>
    call.line.endsWith("undo") ? { body: { outcome: "undone" } } : answer(call),
  );
  const client = new Client(node.address, patient);
  const [outer, inner] = ["api", "route"].map((rule) => rateLimitFetch(client, { ...options, rule }));
  const request = new Request("http://test/");
  assert.equal((await outer(request, () => inner(request.clone(), respond))).status, 429);
  await client.close({ timeoutMs: 60_000 });
  assert.deepEqual([node.calls.at(-1).line, node.calls.at(-1).body.rule], ["POST /v1/undo", "api"]);
});
