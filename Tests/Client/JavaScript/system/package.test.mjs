import assert from "node:assert/strict";
import { copyFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { before, test } from "node:test";
import { run, temporaryFolder } from "../support/helpers.mjs";
import { mockNode } from "../support/mock.mjs";
import { Client, root } from "../support/package.mjs";

const cwd = temporaryFolder();
const installed = join(cwd, "node_modules/millrace-client");

before(async () => {
  const { stdout } = await run(join(root, ".ci/javascript"), ["package", "dist"], { cwd });
  writeFileSync(join(cwd, "package.json"), "{}");
  await run("npm", ["install", "--offline", "--no-audit", "--cache", "cache", stdout.trim()], { cwd });
});

test("the tarball has only what users need, and the program's version", () => {
  assert.deepEqual(readdirSync(installed).sort(), [
    "LICENSE",
    "README.md",
    "index.d.cts",
    "index.d.ts",
    "package.json",
    "src",
    "testing.d.cts",
    "testing.d.ts",
  ]);
  const { version } = JSON.parse(readFileSync(join(installed, "package.json")));
  const source = readFileSync(join(root, "Sources/Server/MillraceServer/Node+Version.swift"), "utf8");
  assert.equal(version, source.match(/let version: String = "(.+)"/)[1]);
});

test("the client tells the nodes its version", async (t) => {
  const node = await mockNode(t);
  await new Client(node.address).acquire("api", "ann");
  const { version } = JSON.parse(readFileSync(join(installed, "package.json")));
  assert.equal(node.calls[0].headers["user-agent"], `millrace-javascript/${version}`);
});

test("require and import give the same classes, without a warning", async (t) => {
  const script = `
    const { Client } = require("millrace-client");
    require("millrace-client/testing").cluster.call;
    import("millrace-client").then(async (imported) => {
      const decision = await new Client("${(await mockNode(t)).address}").acquire("api", "ann");
      console.log(imported.Client === Client, decision.allowed);
    });`;
  writeFileSync(join(cwd, "common.cjs"), script);
  assert.deepEqual(
    { ...(await run(process.execPath, ["common.cjs"], { cwd })) },
    { stdout: "true true\n", stderr: "" },
  );
});

test("a TypeScript program type-checks, as a module and as CommonJS", async () => {
  const files = ["consumer.mts", "consumer.cts"];
  for (const file of files) copyFileSync(new URL("consumer.ts", import.meta.url), join(cwd, file));
  const checks = "--noEmit --skipDefaultLibCheck --strict --exactOptionalPropertyTypes";
  for (const module of ["nodenext", "node16"]) {
    await run("tsc", [...`${checks} --module ${module} --target es2022 --lib es2022,dom`.split(" "), ...files], {
      cwd,
    });
  }
});
