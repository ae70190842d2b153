import assert from "node:assert/strict";
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { binary, Cluster, environment } from "../support/cluster.mjs";
import { freePort, run, temporaryFolder } from "../support/helpers.mjs";
import { root } from "../support/package.mjs";

/** The commands of a page, each with its output. They begin with `$ `, and may have a document that ends with `END`. */
function stepsOf(page) {
  const blocks = Array.from(page.matchAll(/^```console\n(.*?)^```$/gms), (match) => match[1]);
  const steps = blocks.join("").matchAll(/^\$ (.*<<'END'\n(?:.*\n)*?END\n|.*\n)((?:(?!\$ ).*\n)*)/gm);
  return Array.from(steps, ([, command, output]) => ({ command, output }));
}

/** In the output on a page, `…` stands for anything. */
const patternOf = (output) => new RegExp(`^${output.replace(/[^\w\s…]/g, "\\$&").replaceAll("…", ".*")}$`);

/** A home with the clone, and with a project that finds Express. */
function makeHome() {
  const home = temporaryFolder();
  for (const folder of ["project", "node_modules"]) mkdirSync(join(home, folder));
  symlinkSync(root, join(home, "millrace"));
  symlinkSync("/usr/share/nodejs/express", join(home, "node_modules/express"));
  writeFileSync(join(home, "project/package.json"), "{}");
  return home;
}

test("the guide does what it says", async (t) => {
  const [first, ...steps] = stepsOf(readFileSync(join(root, "docs/guides/javascript.md"), "utf8"));
  assert.match(first.command, /^millrace dev /);
  assert.ok(steps.filter((step) => step.output).length >= 6);
  const cluster = await Cluster.start();
  t.after(() => cluster.stop());

  // The ports are moved, since others may use them. A minute lasts a day, so that a slow machine gets the same answers.
  const port = await freePort();
  const script = steps
    .map((step) => `echo '== step'\n${step.command}`)
    .join("")
    .replace(/127\.0\.0\.1:808([123])/g, (_, n) => cluster.addresses[n - 1])
    .replace(/\b8000\b/g, port)
    .replaceAll("per: 1m", "per: 1d");
  const home = makeHome();
  const env = {
    ...environment,
    // With this, the guide's own `node --test` would run nothing.
    NODE_TEST_CONTEXT: undefined,
    HOME: home,
    PATH: `${dirname(binary)}:${process.env.PATH}`,
    MILLRACE_URL: cluster.addresses[0],
    npm_config_offline: "true",
    npm_config_audit: "false",
  };
  const start = "set -e; trap 'kill $(jobs -p) 2>/dev/null || true' EXIT\n";
  const { stdout } = await run("bash", ["-c", start + script], { cwd: join(home, "project"), env });
  const printed = stdout.split("== step\n").slice(1);
  for (const [i, step] of steps.entries()) if (step.output) assert.match(printed[i], patternOf(step.output));
  assert.match(stdout, /^429, retry after \d+ s$/m);
});
