// Bun and Deno send their calls with `fetch`.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { binary } from "../support/cluster.mjs";
import { freePort, run, temporaryFolder } from "../support/helpers.mjs";
import { mockNode, patient, remembered, silence } from "../support/mock.mjs";
import { entry, testCluster } from "../support/package.mjs";

const runtimes = { bun: ["run"], deno: ["run", "--no-config", "--v8-flags=--expose-gc", "--allow-net=127.0.0.1"] };

async function printedBy(runtime, program) {
  const cwd = temporaryFolder();
  writeFileSync(
    join(cwd, "main.mjs"),
    `import { Client, rateLimitFetch } from "${entry}";\n${program}\nprocess.exit();`,
  );
  const env = { PATH: process.env.PATH, HOME: cwd, NO_COLOR: "1", DO_NOT_TRACK: "1", DENO_NO_UPDATE_CHECK: "1" };
  return (await run(runtime, [...runtimes[runtime], "main.mjs"], { cwd, env })).stdout;
}

for (const runtime of Object.keys(runtimes)) {
  test(`${runtime} sends the ids and keys that Node.js sends`, async (t) => {
    const nodes = await testCluster({ rules: { rules: [{ name: "api", quota: "9/1000d" }] }, program: binary });
    t.after(nodes.close);
    await nodes.client(patient).acquire("api", "..", { idempotencyKey: "für" });
    const program = `
      const client = new Client("${nodes.addresses[0]}", ${JSON.stringify(patient)});
      const { replayed } = await client.acquire("api", "..", { idempotencyKey: "für" });
      console.log(replayed, (await client.keyState("api", "..")).remaining);`;
    assert.equal(await printedBy(runtime, program), "true 8\n");
  });

  test(`${runtime} releases the ids of dropped decisions`, async (t) => {
    const node = await mockNode(t, () => remembered());
    const program = `
      const client = new Client("${node.address}", ${JSON.stringify(patient)});
      performance.now = () => 1; // Only the id of a prompt answer is released.
      for (let i = 0; i < 20; i++) await client.acquire("api", "ann");
      globalThis.Bun ? Bun.gc(true) : gc();
      await new Promise((resolve) => setTimeout(resolve, 100));
      await client.close({ timeoutMs: 60_000 });`;
    await printedBy(runtime, program);
    assert.ok(node.released.length > 0);
  });

  test(`${runtime} ends a call at its timeout, beside 300 other fetches that hang`, async (t) => {
    const { address } = await mockNode(t, () => silence);
    const program = `
      for (let i = 0; i < 300; i++) fetch("http://${address}/other").catch(() => {});
      await new Client("${address}").acquire("api", "ann", { timeoutMs: 300 }).catch((error) => console.log(error.name));`;
    assert.equal(await printedBy(runtime, program), "Unavailable\n");
  });
}

test("in Bun, countIf keeps a text's type, bills a WebSocket, and undoes a stream that fails at once", async (t) => {
  const node = await mockNode(t, () => remembered({ outcome: "undone" }));
  const program = `
    const client = new Client("${node.address}", ${JSON.stringify(patient)});
    const key = (request) => new URL(request.url).pathname;
    const limit = rateLimitFetch(client, { rule: "api", key, countIf: (status) => status < 500 });
    const server = Bun.serve({
      hostname: "127.0.0.1",
      port: ${await freePort()},
      fetch: (request) => limit(request, () => (server.upgrade(request) ? undefined : new Response("text"))),
      websocket: { open: (socket) => socket.send("hello"), message() {} },
    });
    const type = (await fetch(server.url + "text")).headers.get("Content-Type");
    const socket = new WebSocket("ws://" + server.url.host + "/socket");
    console.log(type, await new Promise((resolve) => (socket.onmessage = ({ data }) => resolve(data))));
    const failing = () => new Response(new ReadableStream({ pull: (controller) => controller.error("failed") }));
    await (await limit(new Request("http://a.test/stream"), failing)).text().catch(() => {});
    await client.close({ timeoutMs: 60_000 });`;
  assert.equal(await printedBy("bun", program), "text/plain;charset=utf-8 hello\n");
  assert.deepEqual(
    node.calls.map(({ line, body }) => `${line.split("/").at(-1)} ${body.key}`),
    ["acquire /text", "acquire /socket", "acquire /stream", "undo /stream"],
  );
});
