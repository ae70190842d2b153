import assert from "node:assert/strict";
import { test } from "node:test";
import { all, eventually } from "./support/helpers.mjs";
import { busy, hangUp, inTurn, mockNode, patient, problem, silence } from "./support/mock.mjs";
import { Client, NoticesMissed, Unavailable } from "./support/package.mjs";

const [january, february] = ["2027-01-01T00:00:00Z", "2027-02-01T00:00:00Z"];
const usage = (key, next, missingUntil) => ({ body: { usage: [{ key }], next, missingUntil } });
const notices = (cursors, next, missed) => ({
  body: { notices: cursors.map((cursor) => ({ key: "a\\x5cb", percent: 80, cursor })), next, missed },
});

/** A client, and what it has asked a node that gives these answers. */
async function setUp(t, ...answers) {
  const node = await mockNode(t, inTurn(...answers));
  const queries = () => node.calls.map(({ line }) => Object.fromEntries(new URLSearchParams(line.split("?")[1])));
  return { client: new Client(node.address, patient), node, queries };
}

test("an export that cannot be complete fails, unless a partial one will do", async (t) => {
  const { status, body } = problem(410, "usage-incomplete");
  const pages = [usage("a", "1", february), usage("b", "2", january), usage("c", null)];
  const { client, queries } = await setUp(t, { status, body: { ...body, missingUntil: february } }, ...pages);
  const options = { since: new Date("2026-01-01"), per: "month" };
  await assert.rejects(client.usage("api", options).next(), {
    name: "UsageMissing",
    until: february,
    message: /partial: true/,
  });
  const warn = t.mock.method(console, "warn", () => {});
  assert.equal((await all(client.usage("api", { ...options, partial: true }))).length, 3);
  assert.match(warn.mock.calls[0].arguments[0], /ended up to 2027-02-01/);
  assert.deepEqual(queries()[3], { since: "2026-01-01T00:00:00.000Z", per: "month", partial: "true", after: "2" });
});

test("nothing is missing from all that is kept", async (t) => {
  const { client, node } = await setUp(t, usage("a/b", null, january));
  assert.deepEqual(await all(client.keyUsage("api", "a/b")), [{ key: "a/b" }]);
  assert.deepEqual(
    [node.calls[0].line, node.calls[0].headers["millrace-key"]],
    ["GET /v1/key/usage?rule=api", "a%2Fb"],
  );
});

test("a reader fixes its place before it waits, and keeps it when a node fails", async (t) => {
  const pages = [notices([], "7"), hangUp, busy, notices(["8", "9"], "12"), notices([], "15"), notices(["16"], "16")];
  const { client, queries } = await setUp(t, ...pages);
  const reader = client.notices({ rule: "api", after: "now" });
  for (const cursor of ["8", "9", "16"]) {
    assert.deepEqual((await reader.next()).value, { key: "a\\b", percent: 80, cursor });
  }
  assert.deepEqual(
    queries().map(({ rule, after, waitMs }) => `${rule} ${after} ${waitMs > 0}`),
    ["api now false", "api 7 true", "api 7 true", "api 7 true", "api 12 true", "api 15 true"],
  );
});

test("a reader that does not follow never waits", async (t) => {
  const { client, queries } = await setUp(t, notices(["1"], "1"), notices(["2"], "2"), notices([], "2"));
  assert.equal((await all(client.notices({ follow: false }))).length, 2);
  assert.deepEqual(queries(), [{ waitMs: "0" }, { after: "1", waitMs: "0" }, { after: "2", waitMs: "0" }]);
});

test("a notice of credits still has a number in 'percent'", async (t) => {
  const { client } = await setUp(t, { body: { notices: [{ key: "ann", credits: 1_000 }], next: "1" } });
  assert.deepEqual((await client.notices().next()).value, { key: "ann", percent: 0, credits: 1_000 });
});

test("a page of the journal has the texts that the caller sent, and tells of a gap", async (t) => {
  const lines = [{ key: "a\\x00", id: "b\\x5cx41", labels: { "c\\x00": "\\xff", empty: "" } }, { kind: "break" }];
  const { client, node, queries } = await setUp(
    t,
    { body: { lines, next: "2", missed: true } },
    { body: { waiting: 3 } },
  );
  assert.deepEqual(await client.journal({ reader: "ours", after: "1", pageSize: 2, waitMs: 500 }), {
    lines: [{ key: "a\0", id: "b\\x41", labels: { "c\0": "\\xff", empty: "" } }, { kind: "break" }],
    next: "2",
    missed: true,
  });
  assert.deepEqual(queries(), [{ reader: "ours", after: "1", top: "2", waitMs: "500" }]);
  await assert.rejects(client.acknowledgeJournal(undefined), /'cursor' must be a string/);
  assert.deepEqual([await client.acknowledgeJournal("2"), node.calls[1].body], [3, { through: "2" }]);
  await client.acknowledgeJournal("2", { reader: "ours" });
  assert.deepEqual(node.calls[2].body, { through: "2", reader: "ours" });
});

test("missed notices are reported before any later one", async (t) => {
  for (const later of [["70000"], []]) {
    const { client } = await setUp(t, notices(["1"], "1"), notices(later, "70000", true));
    const reader = client.notices();
    assert.equal((await reader.next()).value.cursor, "1");
    await assert.rejects(reader.next(), NoticesMissed);
  }
});

test("a signal ends a reader's wait, and so does a cluster that does not answer", async (t) => {
  const { client, node } = await setUp(t, notices([], "1"), silence, busy);
  const stop = new AbortController();
  const waiting = client.notices({ signal: stop.signal }).next();
  await eventually(() => node.calls.length === 2);
  stop.abort(new Error("enough"));
  await assert.rejects(waiting, /enough/);
  await eventually(() => node.calls[1].isClosed);
  await assert.rejects(client.notices({ timeoutMs: 100 }).next(), Unavailable);
});
