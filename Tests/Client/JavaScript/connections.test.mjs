import assert from "node:assert/strict";
import dns from "node:dns";
import { createServer } from "node:http";
import { test } from "node:test";
import { sleep } from "./support/helpers.mjs";
import { allowed, busy, mockNode, patient, problem } from "./support/mock.mjs";
import { Client } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const failures = {
  "is frozen": () => {},
  "answers 503": (response) => response.writeHead(503).end(JSON.stringify(busy.body)),
};

for (const [name, fail] of Object.entries(failures)) {
  test(`if the first address of a name ${name}, calls go to the next one`, async (t) => {
    const port = (await mockNode(t)).address.split(":")[1];
    let asked = 0;
    const first = createServer((_, response) => ++asked && fail(response)).listen(port, "127.0.0.2");
    t.after(() => first.close().closeAllConnections());
    const addresses = () => ["127.0.0.2", "127.0.0.1"].map((address) => ({ address, family: 4 }));
    t.mock.method(dns, "lookup", (_name, _options, done) => setImmediate(done, null, addresses()));
    const client = new Client(`node.test:${port}`, { ...patient, attemptTimeoutMs: 300 });
    for (const _ of [1, 2, 3]) assert.ok((await client.acquire("api", "ann")).allowed);
    assert.ok(asked > 0);
  });
}

test("a rule's delay may be longer than the call's timeout", async (t) => {
  inVirtualTime(t);
  const { status, body: needsWait } = problem(422, "needs-wait");
  const node = await mockNode(t, ({ body }) =>
    body.waitMs ? sleep(4_000, allowed()) : { status, body: { ...needsWait, delayMs: 4_000 } },
  );
  assert.ok((await new Client(node.address).acquire("api", "ann", { timeoutMs: 3_000 })).allowed);
});

test("a call that its rule delays is repeated with that wait, and gives its place up", async (t) => {
  const needsWait = problem(422, "needs-wait");
  const node = await mockNode(t, ({ body }) => {
    if (body.key === "bob") return allowed();
    return body.waitMs
      ? client.acquire("api", "bob").then(() => allowed())
      : { ...needsWait, body: { ...needsWait.body, delayMs: 30_000 } };
  });
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  assert.ok((await client.acquire("api", "ann")).allowed);
  assert.deepEqual(
    node.calls.map(({ body, headers }) => [body.waitMs, headers["millrace-patience"]]),
    [
      [undefined, "10000"],
      [30_000, undefined],
      [undefined, "10000"],
    ],
  );
});
