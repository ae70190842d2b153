/** @import { Request, Response } from "./transport.js" */
import { InvalidCall } from "./errors.js";
import { isOverload, parseObject } from "./verdicts.js";

/** By default, a node closes idle connections after 620 s. The client does so first, so that no request meets that. */
const IDLE_MS = 60_000;
/** For how long an address that has failed comes after the others of its name. */
const AVOIDED_MS = 600_000;

/**
 * An import would keep the package from loading where there is only `fetch`.
 * @type {(name: string) => any}
 */
export const nodeModule = (name) => Reflect.get(globalThis, "process")?.getBuiltinModule?.(`node:${name}`);

/** Sends requests with Node's own HTTP modules, and keeps their connections open. */
export class Connections {
  #ca;
  /** @type {Map<URL, Pool>} */
  #pools = new Map();

  /** @param {(() => string) | undefined} ca Gives the authority to trust now. */
  constructor(ca) {
    if (!nodeModule("https")) throw new InvalidCall("the option 'ca' needs Node.js");
    this.#ca = ca;
  }

  /** @type {(node: URL, request: Request, signal: AbortSignal) => Promise<Response>} */
  send(node, request, signal) {
    const pool = this.#pools.get(node) ?? new Pool(node);
    this.#pools.set(node, pool);
    return pool.send(request, this.#ca?.(), signal);
  }
}

/** The connections to one name. It may stand for several nodes, and a frozen one still accepts connections. */
class Pool {
  #url;
  #module;
  #agent;
  /** @type {Map<string, number>} */
  #failedAt = new Map();

  /** @param {URL} url */
  constructor(url) {
    this.#url = url;
    this.#module = nodeModule(url.protocol.slice(0, -1));
    const lookup = this.#lookUp.bind(this);
    this.#agent = new this.#module.Agent({ keepAlive: true, timeout: IDLE_MS, autoSelectFamily: true, lookup });
  }

  /**
   * The agent reuses a connection only for the authority that has checked it.
   * @type {(request: Request, ca: string | undefined, signal: AbortSignal) => Promise<Response>}
   */
  send({ body, hasFailed, ...request }, ca, signal) {
    return new Promise((resolve, reject) => {
      /** @type {string | undefined} */
      let address;
      /** @type {(error: unknown) => void} */
      const fail = (error) => {
        this.#leave(address);
        reject(error);
      };
      const sent = this.#module.request(this.#url, { ...request, ca, agent: this.#agent });
      // This runs before the caller's next attempt, and the request's own error does not.
      signal.addEventListener("abort", () => {
        if (signal.reason.name !== "AbortError") this.#leave(address);
        sent.off("error", fail).on("error", reject).destroy();
      });
      sent.on("error", fail).on("socket", (/** @type {any} */ socket) => {
        if (socket.connecting) socket.once("connect", () => (address = socket.remoteAddress));
        else address = socket.remoteAddress;
      });
      sent.on("response", (/** @type {any} */ response) => {
        const { statusCode: status, headers } = response;
        let text = "";
        response.setEncoding("utf8").on("error", fail);
        response.on("data", (/** @type {string} */ part) => (text += part));
        response.on("end", () => {
          if (hasFailed?.(status, text) ?? (status >= 500 && !isOverload(parseObject(text)))) {
            sent.socket.destroy();
            this.#leave(address);
          }
          resolve({ status, headers: { get: (name) => headers[name.toLowerCase()] ?? null }, text });
        });
      });
      sent.end(body);
    });
  }

  /** @type {(address: string | undefined) => void} */
  #leave(address) {
    // They have probably failed too.
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket.destroy();
    const now = performance.now();
    for (const [other, at] of this.#failedAt) if (now - at > AVOIDED_MS) this.#failedAt.delete(other);
    if (address) this.#failedAt.set(address, now);
  }

  /**
   * The address that has failed last comes last.
   * @type {(name: string, options: object, done: (error: unknown, found?: object[]) => void) => void}
   */
  #lookUp(name, options, done) {
    /** @type {(found: { address: string }) => number} */
    const rank = ({ address }) => this.#failedAt.get(address) ?? 0;
    /** @type {(error: unknown, found?: { address: string }[]) => void} */
    const sort = (error, found) =>
      done(
        error,
        found?.sort((a, b) => rank(a) - rank(b)),
      );
    nodeModule("dns").lookup(name, options, sort);
  }
}
