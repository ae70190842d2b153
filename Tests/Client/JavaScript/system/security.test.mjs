import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { Cluster } from "../support/cluster.mjs";
import { all, stopTheClock } from "../support/helpers.mjs";
import { patient } from "../support/mock.mjs";
import { Client, Transport } from "../support/package.mjs";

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
  await assert.rejects(client.reset("api", "zoë"), { name: "InvalidCall", message: /reset:api/ });
  const [row] = await all(clientWith(cluster.tokens.admin).usage("api", { prefix: "z" }));
  assert.deepEqual([row.key, row.used], ["zoë", 4]);
});

test("a missing or unknown token is a wrong call", async () => {
  for (const token of [undefined, "millrace-token-unknown"]) {
    await assert.rejects(clientWith(token).acquire("api", "ann"), { name: "InvalidCall", message: /token/ });
  }
});

/** Lets a call's time run out as soon as one of its attempts has failed. */
function giveUpAtAFailure(t) {
  const clock = stopTheClock(t);
  const { send } = Transport.prototype;
  t.mock.method(Transport.prototype, "send", function (...request) {
    const response = send.apply(this, request);
    response.catch(() => (clock.now += patient.timeoutMs));
    return response;
  });
  return clock;
}

test("only the client that was given the authority trusts it", async (t) => {
  await clientWith(cluster.tokens.decide).acquire("api", "ann");
  giveUpAtAFailure(t);
  const urls = cluster.addresses.map((address) => `https://${address}`);
  for (const ca of [undefined, cluster.otherCA]) {
    const asking = new Client(urls, { ...patient, token: cluster.tokens.decide, ca }).keyState("api", "ann");
    await assert.rejects(asking, { name: "Unavailable", message: /certificate/ });
  }
});

test("a client follows the file of its authority, and then uses no connection of the former one", async (t) => {
  const [clock, ca] = [giveUpAtAFailure(t), pathToFileURL(join(cluster.folder, "trusted.pem"))];
  writeFileSync(ca, cluster.otherCA);
  const client = new Client(cluster.addresses[0], { ...patient, token: cluster.tokens.admin, ca });
  function askWith(authority) {
    writeFileSync(ca, authority);
    clock.now += 1_010;
    return client.keyState("api", "ann");
  }
  await assert.rejects(askWith(cluster.otherCA), /certificate/);
  assert.equal((await askWith(cluster.ca)).key, "ann");
  await assert.rejects(askWith(cluster.otherCA), /certificate/);
});

test("a client without the authority is told that the nodes may speak TLS", async (t) => {
  giveUpAtAFailure(t);
  const asking = new Client(cluster.addresses, patient).keyState("api", "ann");
  await assert.rejects(asking, { name: "Unavailable", message: /speaks TLS, set 'ca'/ });
});

test("calls go on when a node dies", async () => {
  const client = clientWith(cluster.tokens.decide);
  for (let i = 0; i < 12; i++) {
    // These calls go to the leader.
    if (i === 6) await cluster.kill(await cluster.leader());
    await client.charge("api", "bob", 1);
  }
  assert.equal((await client.keyState("api", "bob")).limits[0].used, 12);
});
