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

test("a crash keeps the bill and the skipped time", async (t) => {
  const nodes = await cluster({ rules: rulesWith("9/month"), date: "2030-01-31" });
  t.after(nodes.close);
  const limiter = nodes.client({ exactlyOnce: true, timeoutMs: 60_000 });
  await nodes.skip("2d");
  await limiter.acquire("api", "ann", { cost: 7 });
  const fault = await nodes.fault({ crash: [1] });
  assert.ok(await isGone(nodes));
  await assert.rejects(fault.wait(), /never be over/);
  await fault[Symbol.asyncDispose]();
  assert.ok(!(await isGone(nodes)));
  assert.equal((await limiter.acquire("api", "ann")).remaining, 1);
  await (await nodes.fault({ crash: "leader", seconds: 0.1 })).wait();
  await nodes.skipTo("2030-03-01");
  assert.equal((await limiter.acquire("api", "ann")).remaining, 8);
});

test("calls and skips go on while a zone is frozen, cut off or slow", async (t) => {
  const nodes = await cluster({ rules: rulesWith("9/day"), date: "2030-01-01", nodes: 3, zones: { a: [1] } });
  t.after(nodes.close);
  const limiter = nodes.client({ exactlyOnce: true, timeoutMs: 60_000 });
  for (const options of [{ pause: "a" }, { partition: 1 }, { slowDisk: 20, on: "a" }, { delay: "5ms", on: [1] }]) {
    const fault = await nodes.fault(options);
    assert.deepEqual(fault.nodes, [1]);
    if (options.pause)
      await assert.rejects(fetch(`http://${nodes.addresses[0]}/`, { signal: AbortSignal.timeout(300) }));
    assert.equal((await limiter.acquire("api", "ann")).remaining, 8);
    await nodes.skip("1d");
    await fault.end();
  }
});

test("a wrong fault is explained, and closing ends a frozen node", async (t) => {
  const nodes = await cluster();
  t.after(nodes.close);
  for (const [wrong, message] of [
    [{}, /exactly one/],
    [{ crash: 1, pause: 1 }, /exactly one/],
    [{ loss: "20%" }, /no option 'loss'/],
    [{ crash: [2] }, /'crash'.*2/],
    [{ crash: 1, seconds: 0 }, /'seconds'/],
  ])
    await assert.rejects(nodes.fault(wrong), { name: "InvalidCall", message });
  const fault = await nodes.fault({ pause: 1, seconds: 3_600 });
  const waiting = assert.rejects(fault.wait(), /has ended/);
  await nodes.close();
  await waiting;
  assert.ok(await isGone(nodes));
});

test("a cluster that cannot start says why", async () => {
  await assert.rejects(cluster({ program: "no-such-millrace" }), /cannot run .*\.ci\/build.*MILLRACE_BINARY/);
  await assert.rejects(cluster({ rules: rulesWith("many") }), /did not start.*many/s);
  await assert.rejects(cluster({ rules: "missing.yaml" }), /did not start.*missing\.yaml/s);
});

test("a cluster that is not closed ends with the process, and leaves no file", async () => {
  const script = `
    import { cluster } from "${new URL("testing.js", entry)}";
    const nodes = await cluster();
    await nodes.fault({ pause: 1, seconds: 3_600 });
    console.log(nodes.addresses[0]);`;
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
