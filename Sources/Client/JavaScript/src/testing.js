// A real cluster for the tests of an application. testing.d.ts describes it.
/** @import * as API from "millrace-client/testing" */
import { Client } from "./client.js";
import { checkCount, checkNoOthers, checkOptions, checkTimeout, timeText } from "./encoding.js";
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
  const { rules, date = new Date(), nodes = 1, zones = {}, program: given, ...others } = checkOptions(options);
  checkNoOthers(others);
  const program = given ?? (process.env.MILLRACE_BINARY || "millrace");
  const words = [
    "dev",
    "--free-ports",
    "--faults-from-input",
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

  /** @type {(...words: string[]) => Promise<string>} */
  async function clock(...words) {
    // A frozen node would keep the command waiting. Only a majority can answer it.
    const hit = running.nodesUnderFaults();
    const spared = addresses.filter((_, i) => !hit.has(i + 1));
    const http = `--http=${(spared.length > hit.size ? spared : addresses).join(",")}`;
    try {
      return (await util.promisify(childProcess.execFile)(program, ["clock", ...words, http], { env })).stdout;
    } catch (error) {
      throw new InvalidCall(/** @type {{ stderr?: string }} */ (error).stderr?.trim() || String(error));
    }
  }

  /** @type {API.TestCluster["skipTo"]} */
  async function skipTo(time) {
    await clock("skip", `--to=${textOf("time", time)}`);
  }

  return {
    addresses,
    client: (settings) => new Client(addresses, settings),
    async skip(duration) {
      const ms = millisecondsOf(duration);
      const { timeMs } = JSON.parse(await clock("show", "--json"));
      await skipTo(new Date(timeMs + ms));
    },
    skipTo,
    fault: (options) => beginFault(running, zones, options),
    close: () => running.close(),
    [Symbol.asyncDispose]: () => running.close(),
  };
}

/** @type {(running: Program, zones: object, options: API.TestFaultOptions) => Promise<API.TestFault>} */
async function beginFault(running, zones, options) {
  const { crash, pause, partition, delay, slowDisk, on, seconds, ...others } = checkOptions(options);
  checkNoOthers(others);
  const kinds = {
    crash,
    pause,
    partition,
    delay: delayText("delay", delay),
    slowDisk: delayText("slowDisk", slowDisk),
  };
  if (Object.values(kinds).filter((value) => value !== undefined).length !== 1)
    throw new InvalidCall("name exactly one of 'crash', 'pause', 'partition', 'delay' and 'slowDisk'");
  const duration = seconds === undefined ? undefined : `${Math.ceil(checkTimeout("seconds", seconds) * 1_000)}ms`;
  const number = running.begin({ zones, faults: [{ at: "0s", for: duration, ...kinds, on }] });
  const { event, nodes = [], why = "" } = await running.event(number, ["began", "failed"]);
  if (event === "failed") throw new InvalidCall(why);

  async function end() {
    running.send(`end ${number}`);
    await running.event(number, ["ended"]);
  }

  async function wait() {
    if (seconds === undefined)
      throw new InvalidCall("this fault has no 'seconds', so it would never be over: call end()");
    await running.event(number, ["ended"]);
  }

  return { nodes, wait, end, [Symbol.asyncDispose]: end };
}

/** @type {(name: string, delay: string | number | undefined) => string | undefined} */
const delayText = (name, delay) => (typeof delay === "number" ? `${checkCount(name, delay)}ms` : delay);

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

/** @typedef {{ event: string, fault: number, nodes?: number[], why?: string }} FaultEvent */

/** A process of `millrace dev`, and its folder. It takes one fault on each line of its input. */
class Program {
  #name;
  #child;
  #log = "";
  /** @type {Promise<any>} */
  #ended;
  #end;
  #output;
  /**
   * The lines of JSON that it has printed: first the addresses, and then the events of faults.
   * @type {any[]}
   */
  #lines = [];
  #faults = 0;
  /** How many calls wait for it. */
  #waiting = 0;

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
    // Whoever waits for an answer learns that the program has ended.
    this.#child.stdin.on("error", () => {});
    this.#output = readline.createInterface(this.#child.stdout).setMaxListeners(0);
    this.#output.on("line", (/** @type {string} */ line) => line.startsWith("{") && this.#lines.push(JSON.parse(line)));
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
    const first = await this.#line(() => true, "did not start").finally(() => clearTimeout(timer));
    return first.nodes.map((/** @type {{ http: string }} */ node) => node.http);
  }

  /**
   * Asks for the one fault of a scenario, and returns its number.
   * @type {(scenario: object) => number}
   */
  begin(scenario) {
    this.send(JSON.stringify(scenario));
    return ++this.#faults;
  }

  /** @type {(line: string) => void} */
  send(line) {
    this.#child.stdin.write(`${line}\n`);
  }

  /**
   * Waits for one of these events of a fault.
   * @type {(fault: number, names: string[]) => Promise<FaultEvent>}
   */
  event(fault, names) {
    return this.#line((line) => line.fault === fault && names.includes(line.event), "has ended");
  }

  /** @type {() => Set<number>} */
  nodesUnderFaults() {
    const latest = new Map(this.#lines.map((line) => [line.fault, line]));
    return new Set([...latest.values()].flatMap((line) => (line.event === "began" ? line.nodes : [])));
  }

  async close() {
    // The nodes write to the same pipe, so it closes only when they have ended, too.
    this.#child.kill("SIGKILL");
    await this.#waitFor(this.#ended);
    this.#end();
    leftovers.delete(this.#end);
  }

  /** @type {(isWanted: (line: any) => boolean, problem: string) => Promise<any>} */
  async #line(isWanted, problem) {
    while (!this.#lines.some(isWanted)) {
      const printed = new Promise((resolve) => this.#output.once("line", resolve));
      const next = await this.#waitFor(Promise.race([printed, this.#ended]));
      if (typeof next !== "string") throw this.#failure(next, problem);
    }
    return this.#lines.find(isWanted);
  }

  /**
   * A cluster keeps the process alive only while a call waits for it, since a test may forget to close it.
   * @type {(promise: Promise<any>) => Promise<any>}
   */
  async #waitFor(promise) {
    const handles = [this.#child, ...this.#child.stdio];
    if (this.#waiting++ === 0) for (const handle of handles) handle.ref?.();
    const result = await promise;
    if (--this.#waiting === 0) for (const handle of handles) handle.unref?.();
    return result;
  }

  /** @type {(cause: any, problem: string) => MillraceError} */
  #failure(cause, problem) {
    const advice =
      "build it with `.ci/build` in a clone of Millrace, or install its package; then put it on the PATH, or name " +
      "it in MILLRACE_BINARY or in the option 'program'";
    if (cause?.code) return new MillraceError(`cannot run the program '${this.#name}' (${cause.code}): ${advice}`);
    return new MillraceError(`'${this.#name} dev' ${problem}: ${this.#log.trim()}`);
  }
}
