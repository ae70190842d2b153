/** @import { CallOptions, ClientOptions } from "millrace-client" */
/** @import { Node } from "./nodes.js" */
/** @import { Request } from "./transport.js" */
import { checkCount, checkNoOthers, checkTimeout, idempotencyField, json } from "./encoding.js";
import { InvalidCall, Unavailable } from "./errors.js";
import { Health, Nodes } from "./nodes.js";
import { pause } from "./signals.js";
import { Transport } from "./transport.js";

const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 1_000;
/** Nodes let no call wait longer than this. */
const HOUR_MS = 3_600_000;

/**
 * @typedef {object} Call
 * @property {string} method
 * @property {string} path
 * @property {string[]} expects A success has one of these fields. That tells it from the answer of some other server.
 * @property {object} [body]
 * @property {number} [waitMs] Goes into the body, or else the query. A repeat waits only for the rest of this time.
 * @property {string} [idempotencyKey]
 * @property {Node} [node] The only node that can answer.
 * @property {boolean} [large] A healthy node may need longer for it than `attemptTimeoutMs`.
 * @property {boolean} [background] The pauses between attempts do not keep the process alive.
 *
 * @typedef {object} Answer A node's verdict: a success, a refusal or a problem with the call.
 * @property {number} status
 * @property {Headers} headers
 * @property {any} body
 * @property {string} [problem] The last part of a problem's type.
 * @property {Node} node
 * @property {Instant} sentAt When the attempt began that got this answer.
 *
 * @typedef {{ steady: number, wall: number }} Instant
 */

/** Repeats a call, at one node after the other, until it has a verdict. */
export class Cluster {
  #nodes;
  #transport;
  #timeoutMs;
  #attemptTimeoutMs;
  /** Processes that make only one call do not all ask the same node. */
  #turn = Math.floor(Math.random() * 1_000);

  /**
   * @param {string | readonly string[]} addresses
   * @param {Omit<ClientOptions, "exactlyOnce">} options
   */
  constructor(addresses, { token, ca, timeoutMs = 10_000, attemptTimeoutMs = 2_000, ...others }) {
    checkNoOthers(others);
    this.#timeoutMs = checkTimeout("timeoutMs", timeoutMs);
    this.#attemptTimeoutMs = Math.min(checkTimeout("attemptTimeoutMs", attemptTimeoutMs), HOUR_MS);
    this.#transport = new Transport(token, ca);
    this.#nodes = new Nodes(addresses, ca !== undefined, (url) => this.#health(url));
  }

  /**
   * Throws `Unavailable` if there is no verdict in time.
   * @type {(call: Call & CallOptions) => Promise<Answer>}
   */
  async ask(call) {
    const { signal, timeoutMs = this.#timeoutMs } = call;
    let now = performance.now();
    const waitEnd = now + Math.min(checkCount("waitMs", call.waitMs ?? 0), HOUR_MS);
    const deadline = waitEnd + checkTimeout("timeoutMs", timeoutMs);
    // A silent node must leave time for the others.
    const attemptTimeoutMs = Math.min(call.large ? HOUR_MS : this.#attemptTimeoutMs, timeoutMs / 3);
    const turn = this.#turn++;
    /** @type {Map<string, string>} */
    const failures = new Map();

    for (let attempt = 0; now < deadline; attempt++, now = performance.now()) {
      signal?.throwIfAborted();
      const node = call.node ?? this.#nodes.choose(turn + attempt);
      const waitMs = Math.max(0, Math.round(waitEnd - now));
      const request = encode(call, waitMs);
      const sentAt = { steady: now, wall: Date.now() };
      const patienceMs = Math.min(waitMs + attemptTimeoutMs, deadline - now);
      try {
        const response = await this.#transport.send(node.url, request, patienceMs, signal);
        const body = parseObject(response.text);
        const isVerdict = hasVerdict(call, response.status, body);
        this.#nodes.note(node, isVerdict ? Health.ready : Health.notReady);
        if (isVerdict) return { ...response, body, problem: problemIn(body), node, sentAt };
        failures.set(node.url.host, `status ${response.status}, ${body.detail ?? "not an answer of Millrace"}`);
      } catch (error) {
        if (signal?.aborted) {
          // Callers that always give up before the attempt does would never find a silent node.
          this.#nodes.check(node);
          throw signal.reason;
        }
        if (error instanceof InvalidCall) throw error;
        this.#nodes.note(node, Health.silent);
        failures.set(node.url.host, reasonOf(error));
      }
      // Each node gets one attempt at once. After that, the pauses grow.
      const repeats = attempt + 1 - (call.node ? 1 : this.#nodes.count);
      if (repeats < 0) continue;
      const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** repeats, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);
      const leftMs = deadline - performance.now();
      await pause(Math.max(0, Math.min(pauseMs, leftMs)), signal, call.background);
      if (pauseMs >= leftMs) break;
    }
    const reasons = Array.from(failures, ([host, reason]) => `${host}: ${reason}`).join("; ");
    throw new Unavailable(
      `no node gave a verdict within ${Math.round(timeoutMs)} ms (${reasons})`,
      call.idempotencyKey,
    );
  }

  /** @type {(url: URL) => Promise<number>} */
  #health(url) {
    return this.#transport.send(url, { method: "GET", path: "/readyz" }, this.#attemptTimeoutMs).then(
      ({ status }) => (status === 200 ? Health.ready : Health.notReady),
      () => Health.silent,
    );
  }
}

/** @type {(call: Call, waitMs: number) => Request} */
function encode(call, waitMs) {
  /** @type {Record<string, string>} */
  const headers = {};
  if (call.idempotencyKey !== undefined) headers["Idempotency-Key"] = idempotencyField(call.idempotencyKey);
  if (call.body) headers["Content-Type"] = "application/json";
  const body = call.body && json(call.waitMs === undefined ? call.body : { ...call.body, waitMs });
  const wait = call.body || call.waitMs === undefined ? "" : `${call.path.includes("?") ? "&" : "?"}waitMs=${waitMs}`;
  return { method: call.method, path: call.path + wait, headers, body };
}

/** @type {(text: string) => any} */
function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : {};
  } catch {
    return {};
  }
}

/** @type {(body: any) => string | undefined} */
const problemIn = (body) => /^urn:millrace:problem:(.+)/.exec(body.type)?.[1];

/**
 * Whether a node has decided. A proxy's own page is no verdict, whatever its status.
 * @type {(call: Call, status: number, body: any) => boolean}
 */
function hasVerdict(call, status, body) {
  if (problemIn(body) !== undefined) return status < 500;
  return status === 200 ? call.expects.some((name) => name in body) : status === 429 && body.allowed === false;
}

/**
 * `fetch` keeps the real reason in `cause`, and the error for a name with several addresses has only a code.
 * @type {(error: any) => string}
 */
function reasonOf(error) {
  const cause = error.cause ?? error;
  return String(cause.message || cause.code).trim();
}
