import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { all, eventually, freePort, run, serve, temporaryFolder } from "../support/helpers.mjs";
import { addressKey, express, rateLimit, testCluster } from "../support/package.mjs";

const rules = [
  { name: "spelt", quota: "100/1000d" },
  { name: "proxied", quota: "2/1000d" },
  { name: "browsed", quota: "4/1000d" },
  { name: "delayed", rate: "1/2s", burst: 1, onLimit: { delay: "60s" } },
  { name: "both", rate: "100/s", quota: "1/day" },
];
let cluster;
let client;
before(async () => {
  cluster = await testCluster({ rules: { rules }, date: "2027-01-10" });
  client = cluster.client({ timeoutMs: 60_000, exactlyOnce: true });
});
after(() => cluster?.close());

const billOf = async (rule) => Object.fromEntries((await all(client.usage(rule))).map((row) => [row.key, row.used]));

/** Runs a program and its children until the test ends. */
async function start(t, program, words, options) {
  const child = spawn(program, words, { stdio: "ignore", detached: true, ...options });
  await once(child, "spawn");
  t.after(() => child.exitCode === null && process.kill(-child.pid, "SIGKILL") && once(child, "exit"));
}

test("an address has the key that /v1/check gives it", async () => {
  const addresses = [
    ["192.0.2.7", "192.0.2.7:80", "::ffff:192.0.2.7", "::FFFF:c000:207", "64:ff9b::192.0.2.7"],
    ["2001:db8:0:1::1", "2001:0DB8:0:1:ffff::2", "[2001:db8:0:1::3]:443", "2001:db8:0:1:1:2:3:4:443"],
    ["2001:db8::1"],
    ["fe80::1%eth0"],
    ["::2"],
    ["64:ff9b:1::c000:207"],
  ];
  for (const address of addresses.flat()) {
    const headers = { "X-Forwarded-For": address };
    await eventually(async () => (await fetch(`http://${cluster.addresses[0]}/v1/check/spelt`, { headers })).ok);
  }
  for (const same of addresses) assert.equal(new Set(same.map((address) => addressKey(address))).size, 1);
  assert.deepEqual(Object.keys(await billOf("spelt")).sort(), addresses.map(([first]) => addressKey(first)).sort());
});

test("a refusal names the policy that the node names", async (t) => {
  const { violatedPolicies, ...others } = await client.acquire("both", "ann").then(() => client.acquire("both", "ann"));
  assert.deepEqual([violatedPolicies, others.type, others.status], [["both/day"], undefined, undefined]);
  const address = await serve(t, express().use(rateLimit(client, { rule: "both", key: () => "ann" })));
  assert.deepEqual((await (await fetch(`http://${address}`)).json())["violated-policies"], ["both/day"]);
});

test("a request waits for the turn that its rule gives it", async (t) => {
  const limit = rateLimit(client, { rule: "delayed", key: (request) => request.path });
  const address = await serve(
    t,
    express().use(limit, (_, response) => response.end()),
  );
  for (const path of ["ann", "ann", "bob"]) assert.equal((await fetch(`http://${address}/${path}`)).status, 200);
});

test("behind nginx on a Unix socket, each visitor has a limit, and an error names a wrong setting", async (t) => {
  const [folder, port] = [temporaryFolder(), await freePort()];
  const app = express();
  app.get("/right", rateLimit(client, { rule: "proxied", proxies: 1 }), (_, response) => response.send("served"));
  app.get("/plain", rateLimit(client, { rule: "proxied", proxies: 1, failOpen: true }));
  app.get("/wrong", rateLimit(client, { rule: "proxied", proxies: 2, failOpen: true }));
  app.use((error, _request, response, _next) => response.status(500).send(error.message));
  const server = app.listen(join(folder, "socket"));
  t.after(() => server.close().closeAllConnections());
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map((name) => `${name}_temp_path ${name};`);
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid pid; events {}
    http {
      access_log off; ${paths.join(" ")}
      server {
        listen 127.0.0.1:${port};
        location /plain { proxy_pass http://unix:${folder}/socket; }
        location / {
          proxy_pass http://unix:${folder}/socket;
          proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;
        }
      }
    }`,
  );
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  await start(t, "nginx", ["-p", folder, "-c", "nginx.conf", "-e", "stderr"], { env });
  await eventually(() => fetch(`http://127.0.0.1:${port}`).catch(() => false));

  async function visit(path, from, claimed = "") {
    const words = ["-s", "--noproxy", "*", "--interface", from, "-H", `X-Forwarded-For: ${claimed}`];
    return (await run("curl", [...words, "-w", " %{http_code}", `127.0.0.1:${port}${path}`])).stdout;
  }
  for (const path of ["/wrong", "/plain"]) assert.match(await visit(path, "127.0.0.2"), /^'proxies' is .* 500$/);
  for (const claimed of ["", "192.0.2.1"]) assert.equal(await visit("/right", "127.0.0.2", claimed), "served 200");
  assert.match(await visit("/right", "127.0.0.2", "192.0.2.2"), / 429$/);
  assert.equal(await visit("/right", "127.0.0.3"), "served 200");
  assert.deepEqual(await billOf("proxied"), { "127.0.0.2": 2, "127.0.0.3": 1 });
});

test("in Chromium, a script of another origin gets its whole quota, and can read the refusal", async (t) => {
  let preflights = 0;
  const app = express().use((_, response, next) => {
    response.set({ "Access-Control-Allow-Origin": "*", "Access-Control-Allow-Headers": "X-Api-Key" });
    next();
  });
  app.options("/:n", (_, response) => response.json(++preflights));
  app.use(rateLimit(client, { rule: "browsed", proxies: 0 }));
  const api = await serve(
    t,
    app.get("/:n", (_, response) => response.end()),
  );

  const page = `<script type="module">
    const statuses = [];
    for (let n = 0; n < 6; n++) {
      statuses.push(await fetch("http://${api}/" + n, { headers: { "X-Api-Key": "a" } }).then((r) => r.status, String));
    }
    fetch("/", { method: "POST", body: statuses.join() });
  </script>`;
  let statuses;
  const origin = await serve(t, async (request, response) => {
    if (request.method === "POST") statuses = await text(request);
    response.setHeader("Content-Type", "text/html").end(page);
  });
  const folder = temporaryFolder();
  const flags = "--headless=new --no-sandbox --disable-gpu --disable-dev-shm-usage --disable-background-networking";
  const words = [...flags.split(" "), "--no-proxy-server", `--user-data-dir=${folder}`, `http://${origin}`];
  await start(t, "chromium", words, { env: { ...process.env, HOME: folder, TMPDIR: folder } });
  await eventually(() => statuses);
  assert.deepEqual([statuses, preflights], ["200,200,200,200,429,429", 6]);
  assert.deepEqual(await billOf("browsed"), { "127.0.0.1": 4 });
});
