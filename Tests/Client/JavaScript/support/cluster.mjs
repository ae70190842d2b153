import { spawn } from "node:child_process";
import { once } from "node:events";
import { appendFileSync, existsSync, openSync, readFileSync, writeFileSync } from "node:fs";
import http from "node:http";
import https from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { eventually, freePort, run, temporaryFolder } from "./helpers.mjs";
import { root } from "./package.mjs";

export const binary = process.env.MILLRACE_BINARY ?? join(root, ".build/debug/millrace");

/** A node refuses variables that it does not know, and the others could point a command at somebody's own cluster. */
export const environment = Object.fromEntries(
  Object.entries(process.env).filter(([name]) => !name.startsWith("MILLRACE_")),
);

/** Three processes of `millrace serve`. */
export class Cluster {
  folder = temporaryFolder();
  addresses = [];
  #peers = [];
  #flags = [];
  #processes = [];

  static async start({ rules, secure } = {}) {
    if (!existsSync(binary)) throw new Error(`there is no ${binary}: build it, or set MILLRACE_BINARY`);
    const cluster = new Cluster();
    process.prependOnceListener("exit", () => cluster.stop());
    for (const n of [1, 2, 3]) {
      cluster.addresses.push(`127.0.0.1:${await freePort()}`);
      cluster.#peers.push(`${n}=127.0.0.1:${await freePort()}`);
    }
    if (secure) await cluster.#secure();
    await cluster.restart(0, 1, 2);
    if (rules) {
      writeFileSync(join(cluster.folder, "rules.yaml"), rules);
      await cluster.command("rules", "apply", "-f", "rules.yaml");
      // A follower learns of the rules a moment later.
      await cluster.#allAnswer(`/v1/rules/${/name: (\w+)/.exec(rules)[1]}`);
    }
    return cluster;
  }

  /** Starts these nodes, and waits until all are ready. */
  async restart(...indices) {
    for (const i of indices) {
      const log = openSync(join(this.folder, `log-${i}`), "a");
      const own = ["--node", `${i + 1}`, "--data", `data-${i}`, "--http", this.addresses[i]];
      this.#processes[i] = spawn(binary, ["serve", "--cluster", this.#peers.join(), ...own, ...this.#flags], {
        cwd: this.folder,
        env: environment,
        stdio: ["ignore", log, log],
      });
    }
    await this.ready();
  }

  ready() {
    return this.#allAnswer("/readyz");
  }

  async #allAnswer(path) {
    for (const [i, address] of this.addresses.entries()) {
      await eventually(() => {
        if (this.#processes[i].exitCode !== null) throw new Error(readFileSync(join(this.folder, `log-${i}`), "utf8"));
        return this.#get(address, path);
      }, `${address} answers ${path}`);
    }
  }

  /** The body of a success. */
  async #get(address, path) {
    const headers = this.tokens ? { Authorization: `Bearer ${this.tokens.admin}` } : {};
    const [scheme, { get }] = this.ca ? ["https", https] : ["http", http];
    const options = { ca: this.ca, headers, agent: false, signal: AbortSignal.timeout(5_000) };
    return once(get(`${scheme}://${address}${path}`, options), "response")
      .then(([response]) => text(response).then((body) => (response.statusCode === 200 ? body : undefined)))
      .catch(() => undefined);
  }

  /** The index of the node that leads. */
  async leader() {
    let leader;
    await eventually(async () => {
      leader = JSON.parse((await this.#get(this.addresses[0], "/v1/members")) ?? "{}").leader;
      return leader;
    }, "a node leads");
    return leader - 1;
  }

  signal(index, name) {
    this.#processes[index].kill(name);
  }

  kill(...indices) {
    return Promise.all(indices.map((i) => this.#processes[i].kill("SIGKILL") && once(this.#processes[i], "exit")));
  }

  stop() {
    for (const child of this.#processes) child.kill("SIGKILL");
  }

  /** Runs a command of `millrace` against the cluster. */
  async command(...words) {
    const env = { ...environment, MILLRACE_URL: `${this.ca ? "https" : "http"}://${this.addresses[0]}` };
    if (this.ca) Object.assign(env, { MILLRACE_TLS_CA: "ca.pem", MILLRACE_TOKEN: this.tokens.admin });
    return (await run(binary, words, { cwd: this.folder, env })).stdout;
  }

  async #secure() {
    const inFolder = { cwd: this.folder, env: environment };
    const start = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -noenc -days 2";
    const openssl = (words) => run("openssl", `${start} ${words}`.split(" "), inFolder);
    await openssl("-subj /CN=authority -keyout ca.key -out ca.pem");
    await openssl("-subj /CN=other -keyout other.key -out other.pem");
    await openssl(
      "-subj /CN=node -keyout node.key -out node.pem -CA ca.pem -CAkey ca.key " +
        "-addext basicConstraints=CA:FALSE -addext subjectAltName=IP:127.0.0.1",
    );
    this.ca = readFileSync(join(this.folder, "ca.pem"));
    this.otherCA = readFileSync(join(this.folder, "other.pem"));
    this.tokens = {};
    for (const scope of ["admin", "decide"]) {
      const { stdout, stderr } = await run(binary, ["token", "new", scope, "--scope", scope], inFolder);
      appendFileSync(join(this.folder, "tokens"), stdout);
      this.tokens[scope] = stderr.match(/millrace-token-[\w-]+/)[0];
    }
    this.#flags = ["--tokens", "tokens", "--tls-cert", "node.pem", "--tls-key", "node.key"];
  }
}
