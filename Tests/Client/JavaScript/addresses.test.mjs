import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "node:test";
import { eventually, serve } from "./support/helpers.mjs";
import { mockNode, patient } from "./support/mock.mjs";
import { addressKey, Client, express, rateLimit } from "./support/package.mjs";

test("what is no address gives no key", () => {
  for (const text of ["", "unknown", "1.2.3", "1.2.3.256", "01.2.3.4", "1::2::3", "::1]/", "a.test:80", undefined]) {
    assert.throws(() => addressKey(text), { code: "no-address" }, text);
  }
});

test("only the entries that the proxies have written are believed", () => {
  const socket = { remoteAddress: "::ffff:10.0.0.1" };
  const request = { headers: { "x-forwarded-for": "made up, 192.0.2.1, 192.0.2.2" }, socket };
  const keys = [0, 1, 2].map((proxies) => addressKey(request, { proxies }));
  assert.deepEqual(keys, ["10.0.0.1", "192.0.2.2", "192.0.2.1"]);
  for (const proxies of [3, 4, undefined]) {
    assert.throws(() => addressKey(request, { proxies }), { code: "no-address", message: /'proxies'/ });
  }
});

test("without proxies, what Express trusts never counts, and a forwarded request gets one warning", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const node = await mockNode(t);
  const limit = rateLimit(new Client(node.address, patient), { rule: "api", proxies: 0 });
  const address = await serve(t, express().set("trust proxy", true).use(limit));
  for (const _ of [1, 2]) await fetch(`http://${address}`, { headers: { "X-Forwarded-For": "192.0.2.7" } });
  assert.deepEqual([node.calls[1].body.key, warn.mock.callCount()], ["127.0.0.1", 1]);
  assert.match(warn.mock.calls[0].arguments[0], /X-Forwarded-For is ignored/);
});

test("a visitor who hangs up during an earlier middleware gets no free pass", async (t) => {
  const limit = rateLimit(new Client((await mockNode(t)).address, patient), {
    rule: "api",
    key: (request) => request.ip,
    proxies: 0,
    failOpen: true,
  });
  const passed = [];
  let isDone = false;
  const app = express().use(async (request, response) => {
    visitor.resetAndDestroy();
    await once(response, "close");
    await limit(request, response, (error) => passed.push(error));
    isDone = true;
  });
  const [host, port] = (await serve(t, app)).split(":");
  const visitor = connect(port, host);
  visitor.write("GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  await eventually(() => isDone);
  assert.deepEqual(passed, []);
});
