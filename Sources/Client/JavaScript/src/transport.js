import { InvalidCall } from "./errors.js";
import { onAbort } from "./signals.js";

/**
 * @typedef {object} Request
 * @property {string} method
 * @property {string} path With its query, and percent-encoded.
 * @property {Record<string, string>} [headers]
 * @property {Uint8Array<ArrayBuffer>} [body]
 *
 * @typedef {{ status: number, headers: Headers, text: string }} Response
 */

/**
 * Node's own HTTP module. An import would keep the package from loading where there is only `fetch`.
 * @type {(protocol: string) => any}
 */
function nodeModule(protocol) {
  const module = Reflect.get(globalThis, "process")?.getBuiltinModule?.(`node:${protocol.slice(0, -1)}`);
  if (!module) throw new InvalidCall("the option 'ca' and the keys '.' and '..' need Node.js");
  return module;
}

/**
 * Sends one request to one node. Only this class keeps the token, in a field that `console.log` cannot see.
 *
 * It uses `fetch`, except for two things that `fetch` cannot do: to trust a certificate authority for one client
 * only, and to send the keys `.` and `..`. A URL drops those, so that a change of the key would change its rule.
 */
export class Transport {
  /** @type {Record<string, string>} */
  #headers = {};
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
   * @param {number} timeoutMs
   * @param {AbortSignal} [signal]
   * @returns {Promise<Response>}
   */
  async send(node, request, timeoutMs, signal) {
    const attempt = new AbortController();
    const forget = onAbort(signal, () => attempt.abort());
    const timer = setTimeout(() => attempt.abort(new Error(`no answer within ${Math.round(timeoutMs)} ms`)), timeoutMs);
    const path = node.pathname.replace(/\/$/, "") + request.path;
    const whole = { ...request, path, headers: { ...this.#headers, ...request.headers } };
    try {
      const needsNode = this.#agent !== undefined || /\/\.\.?([/?]|$)/.test(path);
      return await (needsNode ? this.#request(node, whole, attempt.signal) : this.#fetch(node, whole, attempt.signal));
    } catch (error) {
      throw attempt.signal.reason ?? error;
    } finally {
      clearTimeout(timer);
      forget();
    }
  }

  /** @type {(node: URL, request: Request, signal: AbortSignal) => Promise<Response>} */
  async #fetch(node, { path, ...request }, signal) {
    // Nodes never redirect, and the token must go nowhere else.
    const response = await fetch(node.origin + path, { ...request, signal, redirect: "manual" });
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
