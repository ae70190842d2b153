import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { inspect } from "node:util";
import { all, stopTheClock, temporaryFolder } from "./support/helpers.mjs";
import { allowed, hangUp, inTurn, mockNode, patient, problem } from "./support/mock.mjs";
import { Client, MillraceError, rateLimit, rateLimitFetch } from "./support/package.mjs";

const invalid = { name: "InvalidCall", code: "invalid-argument" };

test("a value that would be changed on its way is never sent", async (t) => {
  const node = await mockNode(t);
  const client = new Client(node.address, patient);
  for (const call of [
    () => client.acquire("api", "ann", 5),
    () => client.acquire("api", "ann", { cost: 2 ** 53 }),
    () => client.acquire("api", "ann", { cost: 1.5 }),
    () => client.acquire("api", "ann", { cost: 1n }),
    () => client.acquire("api", "ann", { waitMs: -1 }),
    () => client.acquire("api", "ann", { timeoutMs: Number.NaN }),
    () => client.acquire("api", "ann", { idempotencyKey: "" }),
    () => client.acquire("api", "ann", { idempotencyKey: "a\ud800" }),
    () => client.acquireAll({ rule: "api", key: "ann" }),
    () => client.reserve("api", "ann"),
    () => client.charge("api", "ann"),
    () => client.setKey("api", "ann", { startDay: Number.NaN }),
    () => client.setKey("api", "ann", { until: new Date("soon") }),
    () => client.reserveAll({ rule: "api", key: "ann" }),
    () => client.chargeAll([{ rule: "api", key: "ann", cost: 0.5 }]),
    () => client.refund("api", "ann", -5),
    () => client.grant("api", "ann", -(2 ** 53), { lasting: true }),
    () => all(client.usage("api", { since: new Date("yesterday") })),
    () => client.setKeys("api", new Map([["ann", { plan: "pro" }]])),
    () => all(client.keys("api", { prefix: "\ud800" })),
  ]) {
    await assert.rejects(call, invalid, String(call));
  }
  assert.deepEqual(node.calls, []);
  await client.acquire("api", "ann", { cost: 2 ** 53 - 1 });
  assert.equal(node.calls[0].body.cost, 2 ** 53 - 1);
});

test("the error says what was given in place of a number", async (t) => {
  const client = new Client((await mockNode(t)).address, patient);
  for (const [cost, words] of [
    [undefined, "undefined"],
    [null, "null"],
    [1.5, "1.5"],
    ["5", 'the string "5"'],
    [5n, "the bigint 5n"],
    [{ cost: 5 }, "an object"],
  ]) {
    const message = `'cost' must be a whole number from 0 to 2^53 - 1, and not ${words}`;
    await assert.rejects(client.reserve("api", "ann", cost), { ...invalid, message });
  }
});

test("every call checks its keys", async (t) => {
  const node = await mockNode(t);
  const client = new Client(node.address, patient);
  const wrongKey = { name: "InvalidCall", code: "invalid-key" };
  for (const key of ["", "a\ud800", "é".repeat(2_049), 42, undefined]) {
    for (const method of ["acquire", "takeSlot", "keyState", "reset", "deleteKey"]) {
      await assert.rejects(client[method]("api", key), wrongKey, method);
    }
    for (const method of ["reserve", "charge", "grant", "refund"]) {
      await assert.rejects(client[method]("api", key, 1), wrongKey, method);
    }
    for (const method of ["acquireAll", "reserveAll", "chargeAll"]) {
      await assert.rejects(client[method]([{ rule: "api", key }]), wrongKey, method);
    }
    await assert.rejects(all(client.keyUsage("api", key)), wrongKey);
    await assert.rejects(client.setKey("api", key, { plan: "pro" }), wrongKey);
    if (typeof key === "string") await assert.rejects(client.setKeys("api", { [key]: { plan: "pro" } }), wrongKey);
  }
  assert.deepEqual(node.calls, []);
  assert.equal((await client.acquire("api", "é".repeat(2_048))).allowed, true);
});

test("wrong settings fail at once", () => {
  const ca = "-----BEGIN CERTIFICATE-----\n-----END CERTIFICATE-----";
  for (const [nodes, options] of [
    [undefined],
    [[]],
    [""],
    ["redis://a:1"],
    ["a:port"],
    ["http://a:1", { ca }],
    ["a:1", { ca: "authority.pem" }],
    ["a:1", { ca: ca.slice(0, 28) }],
    ["a:1", { ca: new URL("missing.pem", import.meta.url) }],
    ["a:1", { token: new URL(import.meta.url) }],
    ["a:1", { token: "" }],
    ["a:1", { timeoutMs: 0 }],
    ["a:1", { maxInFlight: 0 }],
    ["a:1", { exactly_once: true }],
  ]) {
    assert.throws(() => new Client(nodes, options), invalid, inspect([nodes, options]));
  }
});

test("addresses may be one text, and may have a path", async (t) => {
  const [a, b] = [await mockNode(t), await mockNode(t)];
  const client = new Client(`${a.address}, http://${b.address}/limiter/`, patient);
  for (const key of ["ann", "bob"]) await client.acquire("api", key);
  assert.deepEqual([a.calls[0].line, b.calls[0].line], ["POST /v1/acquire", "POST /limiter/v1/acquire"]);
});

test("keys are percent-encoded, and so is an id if a header field would change it", async (t) => {
  const node = await mockNode(t, () => ({ body: { changed: 1 } }));
  const client = new Client(node.address, patient);
  for (const [text, key, id] of [
    ["a/../b?#", "a%2F..%2Fb%3F%23", "a/../b?#"],
    ['"a"', "%22a%22", '"";text=%"%22%61%22"'],
    ["é", "%C3%A9", '"";text=%"%c3%a9"'],
  ]) {
    await client.setKey("api", text, { plan: null }, { plan: "pro", idempotencyKey: text });
    const call = node.calls.at(-1);
    assert.deepEqual([call.line, call.id, call.body], ["PUT /v1/key?plan=pro&rule=api", id, { plan: null }]);
    assert.equal(call.headers["millrace-key"], key);
  }
});

test("a key is in no URL", async (t) => {
  const node = await mockNode(t, () => ({ body: { limits: [], deleted: true } }));
  const client = new Client(node.address, patient);
  const key = "Bearer sk_1+";
  await client.keyState("api", key);
  await client.grant("api", key, 5);
  await client.reset("api", key);
  await client.deleteKey("api", key);
  assert.deepEqual(
    node.calls.map((call) => [call.line, call.headers["millrace-key"]]),
    ["GET /v1/key", "POST /v1/key/grant", "POST /v1/key/reset", "DELETE /v1/key"].map((line) => [
      `${line}?rule=api`,
      "Bearer%20sk_1%2B",
    ]),
  );
});

test("the token is sent, and shows nowhere", async (t) => {
  const token = "millrace-token-secret";
  const node = await mockNode(t, inTurn(allowed({ id: "1" }), allowed({ leaseMs: 1e6 }), problem(401, "no"), hangUp));
  const client = new Client(node.address, { ...patient, token: `${token}\n` });
  const things = [client, await client.reserve("api", "ann", 1), await client.takeSlot("api", "ann")];
  for (const fail of [
    () => client.acquire("api", "ann"),
    () => client.acquire("api", "ann", { timeoutMs: 100 }),
    () => client.keyState("api", ".", { timeoutMs: 100 }),
    () => new Client(node.address, { token: `${token}\n${token}` }),
    () => new Client(`http://me:${token}@${node.address}`),
  ]) {
    await assert.rejects(
      async () => fail(),
      (error) => things.push(error) && error instanceof MillraceError,
    );
  }
  assert.equal(node.calls[0].headers.authorization, `Bearer ${token}`);
  const shown = inspect(things, { depth: null, showHidden: true, getters: true }) + JSON.stringify(things);
  assert.doesNotMatch(shown, /secret/);
});

test("a token's file is read again after a second, and its last token stays while it is broken", async (t) => {
  const [clock, warn] = [stopTheClock(t), t.mock.method(console, "warn", () => {})];
  const [node, token] = [await mockNode(t), pathToFileURL(join(temporaryFolder(), "token"))];
  writeFileSync(token, "first\n");
  const client = new Client(node.address, { ...patient, token });
  for (const [content, laterMs, sent] of [
    ["\ufeffsecond\r\n", 990, "first"],
    ["\ufeffsecond\r\n", 20, "second"],
    ["", 1_010, "second"],
    [undefined, 1_010, "second"],
    [Buffer.from("\ufeffthird\r\n", "utf16le"), 1_010, "third"],
  ]) {
    if (content === undefined) rmSync(token);
    else writeFileSync(token, content);
    clock.now += laterMs;
    await client.acquire("api", "ann");
    assert.equal(node.calls.at(-1).headers.authorization, `Bearer ${sent}`);
  }
  assert.equal(warn.mock.callCount(), 1);
});

test("a list goes on after an empty page, and warns that keys are missing", async (t) => {
  const pages = [
    { usage: [], next: "x+y", incomplete: true },
    { usage: [{ key: "a\\x5cx41%" }, { key: "\\xff" }, { key: "\\X41" }], next: null },
  ];
  const node = await mockNode(t, inTurn(...pages.map((body) => ({ body }))));
  const warn = t.mock.method(console, "warn", () => {});
  const keys = (await all(new Client(node.address, patient).usage("api", { window: "previous" }))).map(
    (row) => row.key,
  );
  assert.match(warn.mock.calls[0].arguments[0], /the list of 'api' lacks keys/);
  assert.deepEqual(keys, ["a\\x41%", "\\xff", "\\X41"]);
  assert.equal(node.calls[1].line, "GET /v1/rules/api/usage?window=previous&after=x%2By");
});

test("an export warns once of the calls that a restore has lost", async (t) => {
  const restored = { backupAt: "2027-01-30T12:00:00Z", at: "2027-02-02T09:00:00Z" };
  const node = await mockNode(
    t,
    inTurn(...["x", null].map((next) => ({ body: { usage: [{ key: "a" }], next, restored } }))),
  );
  const warn = t.mock.method(console, "warn", () => {});
  assert.equal((await all(new Client(node.address, patient).usage("api"))).length, 2);
  assert.equal(warn.mock.callCount(), 1);
  assert.match(warn.mock.calls[0].arguments[0], /lacks the calls from 2027-01-30T12:00:00Z to 2027-02-02T09:00:00Z/);
});

test("a change whose new state could not be read returns null", async (t) => {
  const node = await mockNode(t, () => ({ body: { changed: 1 } }));
  assert.equal(await new Client(node.address, patient).grant("api", "ann", 5), null);
});

test("a flag must be a boolean", async (t) => {
  const node = await mockNode(t, () => problem(404, "unknown-rule"));
  const client = new Client(node.address, patient);
  for (const [names, call] of [
    ["exactlyOnce", (flag) => new Client(node.address, flag)],
    ["failOpen", (flag) => rateLimit(client, { rule: "api", proxies: 1, ...flag })],
    ["failOpen", (flag) => rateLimitFetch(client, { rule: "api", proxies: 1, ...flag })],
    ["details exactlyOnce failFast", (flag) => client.acquire("api", "ann", flag)],
    ["details failFast", (flag) => client.reserve("api", "ann", 1, flag)],
    ["details", (flag) => client.charge("api", "ann", 1, flag)],
    ["lasting", (flag) => client.grant("api", "ann", 1, flag)],
    ["blocked", (flag) => all(client.keys("api", flag))],
    ["follow", (flag) => all(client.notices(flag))],
  ]) {
    for (const name of names.split(" ")) {
      const error = { ...invalid, message: new RegExp(`'${name}' must be true or false`) };
      for (const value of ["false", 0]) await assert.rejects(async () => call({ [name]: value }), error);
    }
  }
  assert.deepEqual(node.calls, []);
});

test("a function 'cost' that returns nothing bills nothing, and fails", async (t) => {
  const node = await mockNode(t);
  const limit = rateLimitFetch(new Client(node.address, patient), { rule: "api", key: () => "ann", cost: () => {} });
  await assert.rejects(
    limit(new Request("http://localhost/"), () => new Response()),
    invalid,
  );
  assert.deepEqual(node.calls, []);
});

test("a key's state has its key", async (t) => {
  const client = new Client((await mockNode(t, () => ({ body: { limits: [] } }))).address, patient);
  for (const call of ["keyState", "reset"])
    assert.deepEqual(await client[call]("api", "a/b"), { key: "a/b", limits: [] });
});

test("a request that is too large for a proxy is not repeated", async (t) => {
  for (const status of [413, 414, 431]) {
    const node = await mockNode(t, inTurn({ status, body: "<html>Too large</html>" }, problem(404, "unknown-rule")));
    const error = { name: "InvalidCall", code: "request-too-large" };
    await assert.rejects(new Client(node.address, patient).keyState("api", "ann"), error);
    assert.equal(node.calls.length, 1);
  }
});
