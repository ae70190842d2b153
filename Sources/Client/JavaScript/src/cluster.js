/** @import { CallOptions, ClientOptions, Permit } from "millrace-client" */
/** @import { Node } from "./nodes.js" */
/** @import { Receipt } from "./receipt.js" */
/** @import { Request } from "./transport.js" */
import { Backlog } from "./backlog.js";
import { checkCount, checkNoOthers, checkTimeout, idempotencyField, json, utf8 } from "./encoding.js";
import { ClusterFull, InvalidCall, Overloaded, Unavailable } from "./errors.js";
import { Health, Nodes } from "./nodes.js";
import { Outage } from "./outage.js";
import { Places } from "./places.js";
import { pause } from "./signals.js";
import { Transport } from "./transport.js";

const TIMEOUT_MS = 10_000;
/** How many timeouts a call may wait for a place, if nobody has asked for haste and the nodes keep deciding. */
const PATIENT_WAITS = 12;
const FIRST_PAUSE_MS = 50;
const LONGEST_PAUSE_MS = 1_000;
/** Nodes let no call wait longer than this. */
const HOUR_MS = 3_600_000;
/** With these statuses, a proxy says that the body, the URL or the head is too large. A repeat would be too. */
const TOO_LARGE = [413, 414, 431];

/**
 * @typedef {object} Call
 * @property {string} method
 * @property {string} path
 * @property {string[]} expects A success has one of these fields. That tells it from the answer of some other server.
 * @property {object} [body]
 * @property {number} [waitMs] Goes into the body, or else the query. A repeat waits only for the rest of this time.
 * @property {boolean} [mayBeDelayed] Without `waitMs`, the rule's `onLimit` may still let it wait for its turn.
 * @property {string} [idempotencyKey]
 * @property {Receipt | undefined} [receipt] It has the body, and learns of the attempts that get no verdict.
 * @property {boolean} [once] It gets one attempt, and needs no place. `Backlog` repeats it.
 * @property {Node} [node] The only node that can answer.
 * @property {boolean} [large] A healthy node may need longer for it than `attemptTimeoutMs`.
 * @property {boolean} [background] The pauses between attempts do not keep the process alive.
 * @property {"first" | "free"} [lane] It gets the next place before other calls, or it needs no place.
 * @property {Permit | false} [failFast] It fails at once in a known outage. The probes may ask about this permit.
 *
 * @typedef {CallOptions & { once?: boolean }} Sending
 * @typedef {Call & CallOptions & { headers: Record<string, string>, text?: string }} Invocation
 *
 * @typedef {object} Answer A node's verdict: a success, a refusal or a problem with the call.
 * @property {number} status
 * @property {Pick<Headers, "get">} headers
 * @property {any} body
 * @property {string} [problem] The last part of a problem's type.
 * @property {Node} node
 * @property {Instant} sentAt When the attempt began that got this answer.
 *
 * @typedef {{ steady: number, wall: number }} Instant
 */

/** Repeats a call, at one node after the other, until it has a verdict. */
export class Cluster {
  backlog = new Backlog();
  #nodes;
  #transport;
  #places;
  #outage = new Outage((permit) => this.#probe(permit));
  #timeoutMs;
  #attemptTimeoutMs;
  /** Processes that make only one call do not all ask the same node. */
  #turn = Math.floor(Math.random() * 1_000);

  /**
   * @param {string | readonly string[]} addresses
   * @param {Omit<ClientOptions, "exactlyOnce">} options
   */
  constructor(addresses, { token, ca, timeoutMs, attemptTimeoutMs = 2_000, maxInFlight = 64, ...others }) {
    checkNoOthers(others);
    if (checkCount("maxInFlight", maxInFlight) === 0) throw new InvalidCall("'maxInFlight' must be at least 1");
    this.#places = new Places(maxInFlight);
    this.#timeoutMs = timeoutMs === undefined ? undefined : checkTimeout("timeoutMs", timeoutMs);
    this.#attemptTimeoutMs = Math.min(checkTimeout("attemptTimeoutMs", attemptTimeoutMs), HOUR_MS);
    this.#transport = new Transport(token, ca);
    this.#nodes = new Nodes(addresses, ca !== undefined, (url) => this.#health(url));
  }

  /**
   * Throws `Unavailable` if there is no verdict in time.
   * @type {(call: Call & CallOptions) => Promise<Answer>}
   */
  async ask(asked) {
    const call = prepare(asked);
    if (call.once) return this.#askOnce(call);
    const { signal, timeoutMs = this.#timeoutMs ?? TIMEOUT_MS } = call;
    checkTimeout("timeoutMs", timeoutMs);
    signal?.throwIfAborted();
    this.#failIfAway(call);
    // A call that waits at the node would hold its place for all that time.
    if (checkCount("waitMs", call.waitMs ?? 0) > 0 || call.lane === "free") return this.#repeat(call, timeoutMs);

    await this.#takePlace(call, timeoutMs);
    let answer;
    try {
      // The call keeps its place through its repeats, so that they add no load.
      answer = await this.#repeat(call, timeoutMs);
    } finally {
      this.#places.giveBack();
    }
    return answer.problem === "needs-wait" ? this.#repeat({ ...call, waitMs: answer.body.delayMs }, timeoutMs) : answer;
  }

  /** @type {(call: Invocation) => Promise<Answer>} */
  async #askOnce(call) {
    const node = call.node ?? this.#nodes.chooseWithoutChecks(this.#turn++);
    const outcome = await this.#attempt(call, node, 0, Math.min(this.#attemptTimeoutMs, TIMEOUT_MS / 3));
    if (typeof outcome === "string") throw new Unavailable(outcome);
    return unlessFull(outcome, call);
  }

  /** @type {(call: Invocation, timeoutMs: number) => Promise<void>} */
  async #takePlace(call, timeoutMs) {
    const isPatient = !call.failFast && (call.timeoutMs ?? this.#timeoutMs) === undefined;
    let { verdicts } = this.#outage;
    let waits = 0;
    const waitsAgain = () => {
      if (++waits === PATIENT_WAITS || !isPatient || verdicts === this.#outage.verdicts) return false;
      verdicts = this.#outage.verdicts;
      return true;
    };
    if (await this.#places.take(call.lane === "first", timeoutMs, waitsAgain, call.signal)) return;
    const problem = `the call was not sent: others took all places for ${Math.round(waits * timeoutMs)} ms`;
    if (!this.#nodes.hasReady) throw this.#unavailable(call, verdicts, `${problem}, and no node is ready`);
    const remedy = "make fewer calls at once, or raise 'timeoutMs' or 'maxInFlight'";
    throw new Overloaded(`${problem}; ${remedy}`, call.idempotencyKey);
  }

  /** @type {(call: Invocation, timeoutMs: number) => Promise<Answer>} */
  async #repeat(call, timeoutMs) {
    const { signal } = call;
    const { verdicts } = this.#outage;
    let now = performance.now();
    const waitEnd = now + Math.min(call.waitMs ?? 0, HOUR_MS);
    const deadline = waitEnd + timeoutMs;
    // A silent node must leave time for the others.
    const attemptTimeoutMs = Math.min(call.large ? HOUR_MS : this.#attemptTimeoutMs, timeoutMs / 3);
    const turn = this.#turn++;
    /** @type {Map<string, string>} */
    const failures = new Map();

    for (let attempt = 0; now < deadline; attempt++, now = performance.now()) {
      signal?.throwIfAborted();
      this.#failIfAway(call);
      const node = call.node ?? this.#nodes.choose(turn + attempt);
      const waitMs = Math.max(0, Math.round(waitEnd - now));
      const outcome = await this.#attempt(call, node, waitMs, Math.min(attemptTimeoutMs, deadline - now));
      if (typeof outcome !== "string") return unlessFull(outcome, call);
      failures.set(node.url.host, outcome);
      // Each node gets one attempt at once. After that, the pauses grow.
      const repeats = attempt + 1 - (call.node ? 1 : this.#nodes.count);
      if (repeats < 0) continue;
      const pauseMs = Math.min(FIRST_PAUSE_MS * 2 ** repeats, LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);
      const leftMs = deadline - performance.now();
      await pause(Math.max(0, Math.min(pauseMs, leftMs)), signal, call.background);
      if (pauseMs >= leftMs) break;
    }
    const reasons = Array.from(failures, ([host, reason]) => `${host}: ${reason}`).join("; ");
    throw this.#unavailable(call, verdicts, `no node gave a verdict within ${Math.round(timeoutMs)} ms (${reasons})`);
  }

  /**
   * The node's verdict, or the reason why it gave none.
   * @type {(call: Invocation, node: Node, waitMs: number, timeoutMs: number) => Promise<Answer | string>}
   */
  async #attempt(call, node, waitMs, timeoutMs) {
    const { signal, receipt = { unanswered: 0 } } = call;
    const request = encode(call, waitMs, timeoutMs, node);
    const sentAt = { steady: performance.now(), wall: Date.now() };
    receipt.unanswered++;
    try {
      const response = await this.#transport.send(node.url, request, timeoutMs, signal);
      const body = bodyIn(response, node);
      if (!hasVerdict(call, response.status, body)) {
        this.#nodes.note(node, Health.notReady);
        return `status ${response.status}, ${body.detail ?? "not an answer of Millrace"}`;
      }
      receipt.unanswered--;
      // Even a node that is cut off can tell that a call is wrong.
      if (problemIn(body) === undefined || isFull(problemIn(body))) this.#outage.noteVerdict();
      this.#nodes.note(node, Health.ready);
      return { ...response, body, problem: problemIn(body), node, sentAt };
    } catch (error) {
      if (wasNeverSent(error)) receipt.unanswered--;
      if (signal?.aborted) {
        // Callers that always give up before the attempt does would never find a silent node.
        this.#nodes.check(node);
        throw signal.reason;
      }
      this.#nodes.note(node, Health.silent);
      return reasonOf(error, node.url);
    }
  }

  /** @type {(call: Call) => void} */
  #failIfAway({ failFast, idempotencyKey }) {
    const reasons = failFast && this.#outage.reasonsFor(failFast);
    if (reasons) throw new Unavailable(`the cluster is still away; for an earlier call, ${reasons}`, idempotencyKey);
  }

  /** @type {(call: Call, verdictsAtStart: number, message: string) => Unavailable} */
  #unavailable({ failFast, idempotencyKey }, verdictsAtStart, message) {
    if (failFast) this.#outage.noteTimeout(failFast, verdictsAtStart, message);
    return new Unavailable(message, idempotencyKey);
  }

  /**
   * Looks at a key, which counts nothing. `/readyz` would not do: a node that is cut off may decide by `onIsolation`.
   * @type {(permit: Permit) => Promise<unknown>}
   */
  #probe({ rule, key }) {
    const call = { method: "POST", path: "/v1/acquire", expects: ["allowed"], body: { rule, key, cost: 0 } };
    return this.#attempt(prepare(call), this.#nodes.choose(this.#turn++), 0, this.#attemptTimeoutMs).catch(() => {});
  }

  /** @type {(url: URL) => Promise<number>} */
  #health(url) {
    return this.#transport.send(url, { method: "GET", path: "/readyz" }, this.#attemptTimeoutMs).then(
      ({ status }) => (status === 200 ? Health.ready : Health.notReady),
      () => Health.silent,
    );
  }
}

/**
 * Checks and copies what all attempts share, since the caller may change its objects while the call waits.
 * @type {(call: Call & CallOptions) => Invocation}
 */
function prepare(call) {
  /** @type {Record<string, string>} */
  const headers = {};
  if (call.idempotencyKey !== undefined) headers["Idempotency-Key"] = idempotencyField(call.idempotencyKey);
  if (call.receipt) headers["Millrace-Attempt"] = call.receipt.attempt;
  const text = call.receipt?.text ?? (call.body && json(call.body));
  if (text) headers["Content-Type"] = "application/json";
  return { ...call, headers, text };
}

/** @type {(call: Invocation, waitMs: number, timeoutMs: number, node: Node) => Request} */
function encode(call, waitMs, timeoutMs, node) {
  let { path, text, headers } = call;
  if (call.waitMs !== undefined) {
    if (text) text = `${text.slice(0, -1)},"waitMs":${waitMs}}`;
    else path += `${path.includes("?") ? "&" : "?"}waitMs=${waitMs}`;
  } else if (call.mayBeDelayed) {
    // A node names a longer delay of the rule instead of waiting, which would look like its failure.
    headers = { ...headers, "Millrace-Patience": String(Math.floor(timeoutMs / 2)) };
  }
  // One address may stand for several nodes. `fetch` cannot close the connection that has brought a 503, and would go
  // on using it. So the next request does that.
  if (node.health === Health.notReady) headers = { ...headers, Connection: "close" };
  return { method: call.method, path, headers, body: text ? utf8(text) : undefined, waitMs };
}

/** @type {(response: { status: number, text: string }, node: Node) => any} */
function bodyIn({ status, text }, node) {
  const body = parseObject(text);
  if (!TOO_LARGE.includes(status) || problemIn(body) !== undefined) return body;
  return {
    type: "urn:millrace:problem:request-too-large",
    detail: `${node.url.host} has refused the request as too large, with status ${status}`,
    remedy: "use a shorter key or a smaller call, or raise the limit of the proxy",
  };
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
 * These problems have the status 503, but are the whole cluster's verdict. Another node would say the same.
 * @param {string | undefined} problem
 */
const isFull = (problem) => problem === "journal-full" || problem === "ids-full";

/** @type {(answer: Answer, call: Call) => Answer} */
function unlessFull(answer, { idempotencyKey }) {
  const { problem, body } = answer;
  if (isFull(problem)) throw new ClusterFull(`${body.detail}; ${body.remedy}`, problem, idempotencyKey);
  return answer;
}

/**
 * Whether a node has decided. A proxy's own page is no verdict, unless `bodyIn` has made a problem of it.
 * @type {(call: Call, status: number, body: any) => boolean}
 */
function hasVerdict(call, status, body) {
  if (problemIn(body) !== undefined) return status < 500 || isFull(problemIn(body));
  return status === 200 ? call.expects.some((name) => name in body) : status === 429 && body.allowed === false;
}

/** @type {(error: any) => boolean} */
const wasNeverSent = (error) => /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/.test((error?.cause ?? error)?.code);

/**
 * `fetch` keeps the real reason in `cause`, and the error for a name with several addresses has only a code.
 * @type {(error: any, node: URL) => string}
 */
function reasonOf(error, node) {
  const cause = error.cause ?? error;
  const reason = String(cause.message || cause.code).trim();
  const maySpeakTLS = node.protocol === "http:" && /^(ECONNRESET|HPE_)/.test(cause.code);
  return maySpeakTLS ? `${reason}; if the node speaks TLS, set 'ca' or write https:// before its address` : reason;
}
