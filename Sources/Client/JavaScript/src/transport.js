import { Connections } from "./connections.js";
import { authorityFrom, tokenFrom } from "./credentials.js";
import { afterAttentiveMs, onAbort, unlessAborted } from "./signals.js";

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path With its query, and percent-encoded.
 * @property {Record<string, string>} [headers]
 * @property {Uint8Array<ArrayBuffer>} [body]
 * @property {number} [waitMs] How long the node may hold it on purpose.
 * @property {(status: number, text: string) => boolean} [hasFailed] Says whether the response shows a failure of
 *   the node. By default, a status from 500 on does, unless the node is only overloaded.
 *
 * @typedef {{ status: number, headers: Pick<Headers, "get">, text: string }} Response
 */

const VERSION = "0.7.0";

/**
 * A browser ignores this field, or asks the server's permission to send it.
 * @type {Record<string, string>}
 */
const IDENTITY = globalThis.navigator?.userAgent?.startsWith("Mozilla/")
  ? {}
  : { "User-Agent": `millrace-javascript/${VERSION}` };

/** @type {Record<string, string>} */
const COMMON_FIELDS = { Accept: "application/json, application/problem+json", ...IDENTITY };

/** Other runtimes only imitate Node's modules. Node.js 20 has no `navigator`. */
const isNode =
  Boolean(Reflect.get(globalThis, "process")?.getBuiltinModule) &&
  /^Node/.test(globalThis.navigator?.userAgent ?? "Node");

/**
 * Sends one request to one node. Only this class keeps the token, in a field that `console.log` cannot see.
 *
 * It uses Node's own HTTP modules, and `fetch` in other runtimes. `fetch` cannot trust a certificate authority for one
 * client only, or leave an address that has failed for another of the same name.
 */
export class Transport {
  #token;
  /** @type {Connections | undefined} */
  #connections;

  /**
   * @param {string | URL | undefined} token
   * @param {string | Uint8Array | URL | undefined} ca
   */
  constructor(token, ca) {
    this.#token = token === undefined ? undefined : tokenFrom(token);
    const authority = ca === undefined ? undefined : authorityFrom(ca);
    if (isNode || authority) this.#connections = new Connections(authority);
  }

  /**
   * @param {URL} node
   * @param {Request} request
   * @param {number} timeoutMs Beyond the request's `waitMs`.
   * @param {AbortSignal} [signal]
   * @returns {Promise<Response>}
   */
  async send(node, { waitMs = 0, ...request }, timeoutMs, signal) {
    const path = node.pathname.replace(/\/$/, "") + request.path;
    const attempt = new AbortController();
    const forget = onAbort(signal, () => attempt.abort());
    const giveUp = () => attempt.abort(new Error(`no answer within ${Math.round(waitMs + timeoutMs)} ms`));
    const stopClock = afterAttentiveMs(waitMs, timeoutMs, giveUp);
    const headers = { ...COMMON_FIELDS, ...request.headers };
    if (this.#token) headers.Authorization = `Bearer ${this.#token()}`;
    const whole = { ...request, path, headers };
    try {
      const response = this.#connections?.send(node, whole, attempt.signal) ?? fetched(node, whole, attempt.signal);
      // Bun's `fetch` ignores the signal while it waits for others.
      return await unlessAborted(response, attempt.signal);
    } catch (error) {
      throw attempt.signal.reason ?? error;
    } finally {
      stopClock();
      forget();
    }
  }
}

/** @type {(node: URL, request: Request, signal: AbortSignal) => Promise<Response>} */
async function fetched(node, { path, ...request }, signal) {
  // Nodes never redirect, and the token must go nowhere else. Next.js may cache what lacks "no-store".
  const response = await fetch(node.origin + path, { ...request, signal, redirect: "manual", cache: "no-store" });
  return { status: response.status, headers: response.headers, text: await response.text() };
}
