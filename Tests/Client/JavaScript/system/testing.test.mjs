import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { binary } from "../support/cluster.mjs";
import { all, eventually, run, temporaryFolder } from "../support/helpers.mjs";
import { testCluster as cluster, entry } from "../support/package.mjs";

process.env.MILLRACE_BINARY = binary;
// A user's own settings must not reach the test's cluster.
process.env.MILLRACE_TOKEN_FILE = "/nowhere";
const rulesWith = (quota) => ({ rules: [{ name: "api", quota }] });
const isGone = (nodes) =>
  fetch(`http://${nodes.addresses[0]}/readyz`).then(
    () => false,
    () => true,
  );

test("five tests at once each have their own cluster and month's end", async (t) => {
  async function useMonthsEnd(_, i) {
    const nodes = await cluster({ rules: rulesWith(`${i + 1}/month`), date: "2027-01-31" });
    t.after(nodes.close);
    const limiter = nodes.client({ exactlyOnce: true, timeoutMs: 60_000 });
    const isAllowed = async (cost) => (await limiter.acquire("api", "ann", { cost })).allowed;
    assert.deepEqual([await isAllowed(i + 1), await isAllowed(1)], [true, false]);
    await nodes.skip("2d");
    assert.ok(await isAllowed(1));
    const [row] = await all(limiter.usage("api", { window: "previous" }));
    assert.deepEqual([row.used, row.end.slice(0, 10)], [i + 1, "2027-02-01"]);
    await nodes[Symbol.asyncDispose]();
    return isGone(nodes);
  }
  assert.ok((await Promise.all(Array.from({ length: 5 }, useMonthsEnd))).every(Boolean));
});

test("three nodes read a file, begin now, and skip only forward", async (t) => {
  const rules = join(temporaryFolder(), "rules.yaml");
  writeFileSync(rules, "rules: [{name: api, quota: 1/day}]");
  const nodes = await cluster({ rules, nodes: 3 });
  t.after(nodes.close);
  assert.equal(new Set(nodes.addresses).size, 3);
  const hoursAhead = async () => {
    const { timeMs } = await (await fetch(`http://${nodes.addresses[0]}/v1/clock`)).json();
    return Math.round(Math.abs(timeMs - Date.now()) / 3_600_000);
  };
  await nodes.skip("1d12h");
  assert.equal(await hoursAhead(), 36);
  await nodes.skip(3_600_000);
  assert.equal(await hoursAhead(), 37);
  await nodes.skipTo(new Date(Date.now() + 50 * 3_600_000));
  assert.equal(await hoursAhead(), 50);
  await assert.rejects(nodes.skipTo(new Date()), { name: "InvalidCall", message: /cannot go back/ });
  for (const wrong of ["", "2", "2 days", "2x", "2027-02-01", -1]) await assert.rejects(nodes.skip(wrong), /duration/);
});

test("a cluster that cannot start says why", async () => {
  await assert.rejects(cluster({ program: "no-such-millrace" }), /cannot run .*\.ci\/build.*MILLRACE_BINARY/);
  await assert.rejects(cluster({ rules: rulesWith("many") }), /did not start.*many/s);
  await assert.rejects(cluster({ rules: "missing.yaml" }), /did not start.*missing\.yaml/s);
});

test("a cluster that is not closed ends with the process, and leaves no file", async () => {
  const script = `
    import { cluster } from "${new URL("testing.js", entry)}";
    console.log((await cluster()).addresses[0]);`;
  const env = { ...process.env, TMPDIR: temporaryFolder() };
  const { stdout } = await run(process.execPath, ["--input-type=module", "-e", script], { env });
  await eventually(() => isGone({ addresses: [stdout.trim()] }));
  assert.deepEqual(readdirSync(env.TMPDIR), []);
});

test("a cluster ends if its test is killed", async () => {
  const script = `
    import { cluster } from "${new URL("testing.js", entry)}";
    process.stdout.write((await cluster()).addresses[0], () => process.kill(process.pid, "SIGKILL"));`;
  const env = { ...process.env, TMPDIR: temporaryFolder() };
  const { message } = await run(process.execPath, ["--input-type=module", "-e", script], { env }).catch((end) => end);
  const [address] = message.match(/127\.0\.0\.1:\d+$/);
  await eventually(() => isGone({ addresses: [address] }));
});
