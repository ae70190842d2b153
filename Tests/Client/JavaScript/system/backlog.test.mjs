// On a healthy cluster, no undo is lost, however many there are.
import assert from "node:assert/strict";
import { test } from "node:test";
import { rateLimitFetch, testCluster } from "../support/package.mjs";

test("requests that fail do not outrun their undos", async (t) => {
  const nodes = await testCluster({ rules: { rules: [{ name: "api", quota: "100000/720h" }] } });
  t.after(() => nodes.close());
  const client = nodes.client({ timeoutMs: 120_000, attemptTimeoutMs: 60_000 });
  const limit = rateLimitFetch(client, { rule: "api", key: () => "ann", countIf: (status) => status < 500 });
  const fail = async () => {
    for (let i = 0; i < 14; i++) {
      const response = await limit(new Request("http://localhost/"), () => new Response(null, { status: 500 }));
      assert.equal(response.status, 500);
    }
  };
  await Promise.all(Array.from({ length: 1_000 }, fail));
  await client.close({ timeoutMs: 120_000 });
  assert.equal((await nodes.client().keyState("api", "ann")).limits[0].used, 0);
});
