// The cases that the middlewares for Python and Swift pass too, in Express and with `Request`, against a real node.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer, request as send } from "node:http";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { all, temporaryFolder } from "../support/helpers.mjs";
import { busy, mockNode, patient } from "../support/mock.mjs";
import {
  Client,
  EXEMPT,
  express,
  InvalidCall,
  rateLimit,
  rateLimitFetch,
  root,
  testCluster,
} from "../support/package.mjs";

const table = JSON.parse(readFileSync(join(root, "Tests/Client/middleware-cases.json"), "utf8"));
const socketPath = join(temporaryFolder(), "socket");
const judges = { below500: (status) => status < 500, only401: (status) => status === 401 };

const expanded = (value) => value?.replace(/^(.)\*(\d+)$/, (_, character, count) => character.repeat(count));
const allExpanded = (texts = {}) => Object.fromEntries(Object.entries(texts).map(([k, v]) => [k, expanded(v)]));

function rulesOf({ limiters }) {
  const named = limiters.flatMap((limiter) => limiter.permits ?? limiter).map((each) => each.rule);
  return Object.entries(table.rules).filter(([name]) => named.includes(name));
}

function optionsOf({ rule, hasKey, permits, countIf, labels, ...others }, prefix, keyOf) {
  const key = (request) => (keyOf(request) === "staff" ? EXEMPT : keyOf(request));
  const permitsOf = (found) => permits.map((each) => ({ ...each, rule: prefix + each.rule, key: found }));
  return {
    ...others,
    ...(rule && { rule: prefix + rule }),
    ...(hasKey && { key }),
    ...(permits && { permits: (request) => (key(request) === EXEMPT ? EXEMPT : permitsOf(key(request))) }),
    countIf: judges[countIf],
    labels: labels && (() => allExpanded(labels)),
  };
}

async function* chunks(handler) {
  if (handler !== "failsBeforeFirstChunk") yield Buffer.from("chunk");
  if (handler !== "streams") throw new Error("the stream fails");
}

/** Each kind makes its middleware, and starts an application whose result sends a request. */
const kinds = {
  express: {
    make: (client, limiter, prefix) =>
      rateLimit(
        client,
        optionsOf(limiter, prefix, (r) => r.get("x-api-key")),
      ),
    async start(t, limits, handle) {
      const app = express().set("env", "test");
      let [error, closed] = [];
      app.use((_, response, next) => {
        closed = once(response, "close");
        next();
      });
      app.use(limits, (_, response) => {
        const { handler, answers = 200 } = handle();
        if (handler === "throws") throw new Error("the handler fails");
        if (handler === "throws404") throw Object.assign(new Error("not found"), { status: 404 });
        // A timeout of Express answers on the same response.
        if (handler === "outlastsTimeout") response.sendStatus(504);
        else if (handler) pipeline(chunks(handler), response, () => {});
        else response.status(answers).end();
      });
      app.use((found, _request, _response, next) => {
        error = found;
        next(found);
      });
      const servers = [createServer(app).listen(0, "127.0.0.1"), createServer(app).listen(socketPath)];
      await Promise.all(servers.map((server) => once(server, "listening")));
      for (const server of servers) t.after(() => server.close().closeAllConnections());
      return async (from, init) => {
        error = undefined;
        const tcp = { host: "127.0.0.1", port: servers[0].address().port, localAddress: from };
        const request = send({ ...(from === "unix" ? { socketPath } : tcp), ...init, agent: false }).end();
        const [response] = await once(request, "response").catch(() => []);
        const body = response && (await text(response).catch(() => ""));
        await closed;
        return { status: response?.statusCode, headers: new Headers(response?.headers), body, error };
      };
    },
  },
  fetch: {
    make(client, limiter, prefix) {
      const options = optionsOf(limiter, prefix, (request) => request.headers.get("x-api-key"));
      return rateLimitFetch(client, { ...options, address: (_, from) => (from === "unix" ? undefined : from) });
    },
    start: (_, limits, handle) => async (from, init) => {
      const timeout = new AbortController();
      const request = new Request("http://a.test", { ...init, signal: timeout.signal });
      function respond() {
        const { handler, answers = 200 } = handle();
        if (handler === "throws") throw new Error("the handler fails");
        if (handler === "throws404") throw new Response(null, { status: 404 });
        if (handler === "outlastsTimeout") timeout.abort(new DOMException("too slow", "TimeoutError"));
        else if (handler) return new Response(ReadableStream.from(chunks(handler)));
        return new Response("served", { status: answers });
      }
      const app = limits.reduceRight((next, limit) => () => limit(request, next, from), respond);
      const result = await app().catch((thrown) => thrown);
      if (!(result instanceof Response)) return { status: 500, error: result };
      const body = await result.text().catch(() => "");
      return { status: timeout.signal.aborted ? 504 : result.status, headers: result.headers, body };
    },
  },
};

function check(visit, { status, headers, body, error }, prefix) {
  assert.equal(status, visit.status ?? status, error);
  if (visit.error) assert.ok(error.message.includes(visit.error), error);
  else assert.ok(!(error instanceof InvalidCall), error);
  for (const [name, value] of Object.entries(visit.fields ?? {})) assert.equal(headers.get(name), value);
  if ("retryAfter" in visit) assert.equal(headers.has("Retry-After"), visit.retryAfter);
  if (visit.policies) {
    const names = Array.from((headers.get("RateLimit") ?? "").matchAll(/"\w+-(\w+)"/g), (match) => match[1]);
    assert.deepEqual(names.sort(), visit.policies);
  }
  for (const [name, value] of Object.entries(visit.problem ?? {})) {
    assert.deepEqual(JSON.parse(body.replaceAll(prefix, ""))[name], value);
  }
}

let cluster;
before(async () => {
  const rules = table.cases.flatMap((shared, number) =>
    rulesOf(shared).flatMap(([name, { quota, rate }]) =>
      Object.keys(kinds).map((kind) => ({
        name: `${kind}${number}-${name}`,
        ...(quota ? { quota: `${quota}/720h` } : { rate: `${rate}/720h` }),
        ...(shared.labels && { journal: "720h" }),
      })),
    ),
  );
  cluster = await testCluster({ rules: { rules }, date: "2027-01-10" });
});
after(() => cluster?.close());

async function billOf(reader, shared, prefix) {
  const bill = {};
  for (const [name] of rulesOf(shared).filter(([, { quota }]) => quota)) {
    const rows = (await all(reader.usage(prefix + name))).filter((row) => row.used > 0);
    if (rows.length > 0) bill[name] = Object.fromEntries(rows.map((row) => [row.key, row.used]));
  }
  return bill;
}

for (const [number, shared] of table.cases.entries()) {
  for (const [name, kind] of Object.entries(kinds)) {
    test(`${name}: ${shared.name}`, async (t) => {
      t.mock.method(console, "warn", () => {});
      const [prefix, reader] = [`${name}${number}-`, new Client(cluster.addresses, patient)];
      const away = shared.isClusterAway && (await mockNode(t, () => busy));
      const client = away ? new Client(away.address, { timeoutMs: 100 }) : reader;
      const make = () => shared.limiters.map((limiter) => kind.make(client, limiter, prefix));
      if (shared.startError) return assert.throws(make, new RegExp(shared.startError));

      let [current, served] = [undefined, 0];
      const limits = make().flatMap((limit) => Array(shared.mounts ?? 1).fill(limit));
      const request = await kind.start(t, limits, () => ++served && current);
      for (current of shared.requests.flatMap((visit) => Array(visit.times ?? 1).fill(visit))) {
        const { from = "127.0.0.2", method = "GET", headers } = current;
        check(current, await request(from, { method, headers: allExpanded(headers) }), prefix);
      }
      await client.close({ timeoutMs: 60_000 });
      assert.deepEqual([served, await billOf(reader, shared, prefix)], [shared.served, shared.billed]);
      if (shared.labels) {
        const line = (await reader.journal()).lines.find((line) => line.tokens && line.rule.startsWith(prefix));
        assert.deepEqual(line.labels, allExpanded(shared.labels));
      }
    });
  }
}
