import { InvalidCall } from "./errors.js";
import { afterAttentiveMs, onAbort } from "./signals.js";

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path With its query, and percent-encoded.
 * @property {Record<string, string>} [headers]
 * @property {Uint8Array<ArrayBuffer>} [body]
 * @property {number} [waitMs] How long the node may hold it on purpose.
 *
 * @typedef {{ status: number, headers: Headers, text: string }} Response
 */

/** Node's `fetch` ends a request whose answer has not begun after 300 s. */
const LONGEST_FETCH_MS = 290_000;

const VERSION = "0.5.0";

/**
 * A browser ignores this field, or asks the server's permission to send it.
 * @type {Record<string, string>}
 */
const IDENTITY = globalThis.navigator?.userAgent?.startsWith("Mozilla/")
  ? {}
  : { "User-Agent": `millrace-javascript/${VERSION}` };

const process = Reflect.get(globalThis, "process");

/**
 * Node's own HTTP module. An import would keep the package from loading where there is only `fetch`.
 * @type {(protocol: string) => any}
 */
function nodeModule(protocol) {
  const module = process?.getBuiltinModule?.(`node:${protocol.slice(0, -1)}`);
  if (!module) throw new InvalidCall("the option 'ca' needs Node.js");
  return module;
}

/** Bun imitates Node's modules, but builds them on URLs. Deno's are known to send a path unchanged from 2.9 on. */
const hasNodeModules =
  Boolean(process?.getBuiltinModule) && !process.versions?.bun && !/^(1|2\.[0-8])\./.test(process.versions?.deno);

/**
 * Sends one request to one node. Only this class keeps the token, in a field that `console.log` cannot see.
 *
 * It uses `fetch`, except for three things that `fetch` cannot do: to trust a certificate authority for one client
 * only, to wait for over five minutes, and to send the keys `.` and `..`. A URL drops those, so that a change of the
 * key would change its rule.
 */
export class Transport {
  /** @type {Record<string, string>} */
  #headers = { Accept: "application/json, application/problem+json", ...IDENTITY };
  /** @type {object | undefined} */
  #agent;

  /**
   * @param {string | undefined} token
   * @param {string | Uint8Array | undefined} ca
   */
  constructor(token, ca) {
    if (token !== undefined) {
      // The error of `fetch` would quote the token.
      if (typeof token !== "string" || !/^[ -~]+$/.test(token.trim())) {
        throw new InvalidCall("'token' must be one line of ASCII text; omit it if the nodes ask for none");
      }
      this.#headers.Authorization = `Bearer ${token.trim()}`;
    }
    if (ca !== undefined) {
      const pem = ca instanceof Uint8Array ? new TextDecoder().decode(ca) : String(ca);
      if (!pem.includes("-----BEGIN ")) throw new InvalidCall("'ca' must be the content of a PEM file, not its name");
      // A node closes idle connections after 75 s. The client closes them first, so that no request meets that.
      this.#agent = new (nodeModule("https:").Agent)({ ca: pem, keepAlive: true, timeout: 60_000 });
    }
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
    const hasDots = /\/\.\.?([/?]|$)/.test(path);
    if (hasDots && !hasNodeModules)
      throw new InvalidCall("this runtime cannot send '.' or '..' in a path; use Node.js", "invalid-key");
    const needsNode = this.#agent !== undefined || hasDots || (hasNodeModules && waitMs + timeoutMs > LONGEST_FETCH_MS);
    const attempt = new AbortController();
    const forget = onAbort(signal, () => attempt.abort());
    const giveUp = () => attempt.abort(new Error(`no answer within ${Math.round(waitMs + timeoutMs)} ms`));
    const stopClock = afterAttentiveMs(waitMs, timeoutMs, giveUp);
    const whole = { ...request, path, headers: { ...this.#headers, ...request.headers } };
    try {
      return await (needsNode ? this.#request(node, whole, attempt.signal) : this.#fetch(node, whole, attempt.signal));
    } catch (error) {
      throw attempt.signal.reason ?? error;
    } finally {
      stopClock();
      forget();
    }
  }

  /** @type {(node: URL, request: Request, signal: AbortSignal) => Promise<Response>} */
  async #fetch(node, { path, ...request }, signal) {
    // Nodes never redirect, and the token must go nowhere else. Next.js may cache what lacks "no-store".
    const response = await fetch(node.origin + path, { ...request, signal, redirect: "manual", cache: "no-store" });
    return { status: response.status, headers: response.headers, text: await response.text() };
  }

  /** @type {(node: URL, request: Request, signal: AbortSignal) => Promise<Response>} */
  async #request(node, { body, ...request }, signal) {
    const response = await new Promise((resolve, reject) => {
      nodeModule(node.protocol)
        .request(node, { ...request, signal, agent: this.#agent }, resolve)
        .on("error", reject)
        .end(body);
    });
    let text = "";
    for await (const part of response.setEncoding("utf8")) text += part;
    return { status: response.statusCode, headers: new Headers(response.headers), text };
  }
}
