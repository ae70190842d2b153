// A real cluster for the tests of an application. testing.d.ts describes it.
/** @import * as API from "millrace-client/testing" */
import { Client } from "./client.js";
import { checkCount, checkNoOthers, checkOptions, timeText } from "./encoding.js";
import { InvalidCall, MillraceError } from "./errors.js";

// The package has no dependency, and so lacks the types of Node's modules.
const process = Reflect.get(globalThis, "process");
const [childProcess, fs, os, readline, url, util] = ["child_process", "fs", "os", "readline", "url", "util"].map(
  (name) => process.getBuiltinModule(`node:${name}`),
);

const START_TIMEOUT_MS = 120_000;
/** How much of the program's log an error quotes. */
const LOG_CHARACTERS = 4_000;
/** @type {Record<string, number>} */
const UNIT_MS = { ms: 1, s: 1_000, m: 60_000, min: 60_000, h: 3_600_000, d: 86_400_000, w: 604_800_000 };

/**
 * Ends each cluster that a test has left open.
 * @type {Set<() => void>}
 */
const leftovers = new Set();
process.once("exit", () => {
  for (const end of leftovers) end();
});

/** @type {typeof API.cluster} */
export async function cluster(options = {}) {
  const { rules, date = new Date(), nodes = 1, program: given, ...others } = checkOptions(options);
  checkNoOthers(others);
  const program = given ?? (process.env.MILLRACE_BINARY || "millrace");
  const words = [
    "dev",
    "--free-ports",
    "--end-with-input",
    `--nodes=${checkCount("nodes", nodes)}`,
    `--date=${textOf("date", date)}`,
  ];
  const document = typeof rules === "object" && !(rules instanceof URL) ? JSON.stringify(rules) : undefined;
  const path = rules instanceof URL ? url.fileURLToPath(rules) : rules;

  const folder = fs.mkdtempSync(`${os.tmpdir()}/millrace-test-`);
  if (document) fs.writeFileSync(`${folder}/rules.yaml`, document);
  if (rules !== undefined) words.push(`--rules=${document ? `${folder}/rules.yaml` : path}`);
  // These variables could point a command at somebody's own cluster. The nodes' data goes into the folder.
  const kept = Object.entries(process.env).filter(([name]) => !name.startsWith("MILLRACE_"));
  const env = { ...Object.fromEntries(kept), TMPDIR: folder };
  const running = new Program(program, words, env, folder);
  const addresses = await running.addresses().catch(async (error) => {
    await running.close();
    throw error;
  });

  /** @type {API.TestCluster["skipTo"]} */
  async function skipTo(time) {
    const words = ["clock", "skip", `--to=${textOf("time", time)}`, `--http=${addresses[0]}`];
    try {
      await util.promisify(childProcess.execFile)(program, words, { env });
    } catch (error) {
      throw new InvalidCall(/** @type {{ stderr?: string }} */ (error).stderr?.trim() || String(error));
    }
  }

  return {
    addresses,
    client: (settings) => new Client(addresses, settings),
    async skip(duration) {
      const ms = millisecondsOf(duration);
      const { timeMs } = await (await fetch(`http://${addresses[0]}/v1/clock`)).json();
      await skipTo(new Date(timeMs + ms));
    },
    skipTo,
    close: () => running.close(),
    [Symbol.asyncDispose]: () => running.close(),
  };
}

/** @type {(name: string, time: string | Date) => string} */
const textOf = (name, time) => (time instanceof Date ? timeText(name, time) : time);

/** @type {(duration: string | number) => number} */
function millisecondsOf(duration) {
  if (typeof duration !== "string") return checkCount("duration", duration);
  const parts = Array.from(duration.matchAll(/(\d+)([a-z]+)/gy));
  const ms = parts.reduce((sum, [, count, unit = ""]) => sum + Number(count) * Number(UNIT_MS[unit]), 0);
  if (duration !== "" && parts.map(([part]) => part).join("") === duration && Number.isSafeInteger(ms)) return ms;
  throw new InvalidCall(`'${duration}' is not a duration such as "90s", "15m", "36h" or "2d"; for a date, use skipTo`);
}

/** A process of `millrace dev`, and its folder. */
class Program {
  #name;
  #child;
  #log = "";
  /** @type {Promise<any>} */
  #ended;
  #end;

  /**
   * @param {string} name
   * @param {string[]} words
   * @param {object} env
   * @param {string} folder
   */
  constructor(name, words, env, folder) {
    this.#name = name;
    // The pipe of its input closes even if this process is killed, and then the program ends.
    this.#child = childProcess.spawn(name, words, { env });
    this.#child.stderr.setEncoding("utf8").on("data", (/** @type {string} */ text) => {
      this.#log = (this.#log + text).slice(-LOG_CHARACTERS);
    });
    this.#ended = new Promise((resolve) => this.#child.on("error", resolve).on("close", () => resolve(undefined)));
    this.#end = () => {
      this.#child.kill("SIGKILL");
      fs.rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
    };
    leftovers.add(this.#end);
  }

  /**
   * Waits until the rules are in force.
   * @type {() => Promise<string[]>}
   */
  async addresses() {
    const child = this.#child;
    const timer = setTimeout(() => {
      this.#log += `\nit was not ready after ${START_TIMEOUT_MS} ms`;
      child.kill("SIGKILL");
    }, START_TIMEOUT_MS);
    /** @type {Promise<string>} */
    const printed = new Promise((resolve) => readline.createInterface(child.stdout).once("line", resolve));
    const first = await Promise.race([printed, this.#ended]).finally(() => clearTimeout(timer));
    if (typeof first !== "string" || !first.startsWith("{")) throw this.#failure(first);
    // A cluster that a test forgets must not keep the process alive.
    for (const handle of [child, ...child.stdio]) handle.unref?.();
    return JSON.parse(first).nodes.map((/** @type {{ http: string }} */ node) => node.http);
  }

  async close() {
    for (const handle of [this.#child, ...this.#child.stdio]) handle.ref?.();
    this.#child.kill("SIGKILL");
    await this.#ended;
    this.#end();
    leftovers.delete(this.#end);
  }

  /** @type {(cause: any) => MillraceError} */
  #failure(cause) {
    const advice =
      "build it with `.ci/build` in a clone of Millrace, or install its package; then put it on the PATH, or name " +
      "it in MILLRACE_BINARY or in the option 'program'";
    if (cause?.code) return new MillraceError(`cannot run the program '${this.#name}' (${cause.code}): ${advice}`);
    return new MillraceError(`'${this.#name} dev' did not start: ${this.#log.trim()}`);
  }
}
