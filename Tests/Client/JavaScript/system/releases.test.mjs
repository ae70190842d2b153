// Each folder in ../releases has a release's index.d.ts without its comments, and a program that was written for it.
// They change only by a step that the changelog asks of users.
import assert from "node:assert/strict";
import { cpSync, mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { binary } from "../support/cluster.mjs";
import { freePort, run, temporaryFolder } from "../support/helpers.mjs";
import { root } from "../support/package.mjs";

const releases = join(root, "Tests/Client/JavaScript/releases");

/** A release's declarations after the changelog's steps. There is one: a past refusal can be for lack of slots. */
function upgraded(declarations) {
  const causes = 'refusedBy: "rate" | "quota" | "block" | "room"';
  assert.equal(declarations.split(`${causes};`).length, 2);
  return declarations.replace(`${causes};`, `${causes} | "slots";`);
}

/** A program that compiles only while each name, member and option of a release exists, and has a type that fits. */
function comparisonWith(declarations) {
  const types = Array.from(
    declarations.matchAll(/^export (?:class|interface|type) (\w+)(?:<([^>]*)>)?/gm),
    ([, name, generic]) => (generic ? `${name}<${generic.split(",").fill("any")}>` : name),
  );
  assert.ok(types.length > 30);
  return `
    import type * as Then from "./declarations.mjs";
    import type * as Now from "millrace-client";
    export const values = (now: typeof Now): typeof Then => now;
    ${types.map((type, i) => `export const names${i} = (name: keyof Then.${type}): keyof Now.${type} => name;`).join("\n")}`;
}

for (const release of readdirSync(releases)) {
  test(`the names of release ${release} are there, and its program compiles and runs`, async () => {
    const cwd = temporaryFolder();
    cpSync(join(releases, release), cwd, { recursive: true });
    mkdirSync(join(cwd, "node_modules"));
    symlinkSync(join(root, "Sources/Client/JavaScript"), join(cwd, "node_modules/millrace-client"));
    const declarations = upgraded(readFileSync(join(cwd, "declarations.d.mts"), "utf8"));
    writeFileSync(join(cwd, "declarations.d.mts"), declarations);
    writeFileSync(join(cwd, "comparison.mts"), comparisonWith(declarations));
    const flags = "--skipDefaultLibCheck --strict --module nodenext --target es2022 --lib es2022,dom";
    await run("tsc", [...flags.split(" "), "comparison.mts", "program.mts"], { cwd });

    const { expected, main } = await import(join(cwd, "program.mjs"));
    assert.deepEqual(await main(binary, `127.0.0.1:${await freePort()}`), expected);
  });
}
