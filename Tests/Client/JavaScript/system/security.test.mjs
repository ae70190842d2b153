import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Cluster } from "../support/cluster.mjs";
import { all } from "../support/helpers.mjs";
import { Client } from "../support/package.mjs";

let cluster;
before(async () => {
  cluster = await Cluster.start({ secure: true, rules: "rules: [{name: api, quota: 100/1000d}]" });
});
after(() => cluster?.stop());

const clientWith = (token) => new Client(cluster.addresses, { token, ca: cluster.ca, timeoutMs: 60_000 });

test("a token allows what its scope allows", async () => {
  const client = clientWith(cluster.tokens.decide);
  await client.withReservation("api", "zoë", 10, (reservation) => reservation.commit(4));
  assert.match((await client.acquire("api", "ann")).headers.RateLimit, /^"api";r=/);
  await assert.rejects(client.reset("api", "zoë"), { name: "InvalidCall", message: /keys:/ });
  const [row] = await all(clientWith(cluster.tokens.admin).usage("api", { prefix: "z" }));
  assert.deepEqual([row.key, row.used], ["zoë", 4]);
});

test("a missing or unknown token is a wrong call", async () => {
  for (const token of [undefined, "millrace-token-unknown"]) {
    await assert.rejects(clientWith(token).acquire("api", "ann"), { name: "InvalidCall", message: /token/ });
  }
});

test("only the client that was given the authority trusts it", async () => {
  await clientWith(cluster.tokens.decide).acquire("api", "ann");
  const urls = cluster.addresses.map((address) => `https://${address}`);
  const ask = (ca) => new Client(urls, { token: cluster.tokens.decide, ca, timeoutMs: 2_000 }).acquire("api", "ann");
  const untrusted = { name: "Unavailable", message: /certificate/ };
  await Promise.all([undefined, cluster.otherCA].map((ca) => assert.rejects(ask(ca), untrusted)));
});

test("a client without the authority is told that the nodes may speak TLS", async () => {
  const asking = new Client(cluster.addresses, { timeoutMs: 2_000 }).acquire("api", "ann");
  await assert.rejects(asking, { name: "Unavailable", message: /speaks TLS, set 'ca'/ });
});

test("calls go on when a node dies", async () => {
  const client = clientWith(cluster.tokens.decide);
  for (let i = 0; i < 12; i++) {
    if (i === 6) await cluster.kill(1);
    await client.charge("api", "bob", 1);
  }
  assert.equal((await client.keyState("api", "bob")).limits[0].used, 12);
});
