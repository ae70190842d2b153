// What all middleware has in common: it decides what happens to a request, and knows no kind of response.
/** @import * as API from "millrace-client" */
import { addressKey, isKeyOfProxy, PROXIES_ADVICE } from "./address.js";
import { checkCount, checkNoOthers, checkOptions } from "./encoding.js";
import { InvalidCall, Overloaded, Unavailable, warnOnce } from "./errors.js";
import { receipts } from "./receipt.js";

const REGISTERED = "https://iana.org/assignments/http-problem-types#";

/** What visitors are told (RFC 9457). It says nothing about the cluster. */
const PROBLEMS = {
  400: { type: "about:blank", title: "Bad Request", detail: "the key is empty, too long or not valid text" },
  429: { type: `${REGISTERED}quota-exceeded`, title: "Too many requests" },
  503: { type: `${REGISTERED}temporary-reduced-capacity`, title: "The limit cannot be checked now" },
};

/**
 * @typedef {object} Visit
 * @property {[request: any, context?: any]} given What the application's functions get.
 * @property {string} method
 * @property {(name: string) => unknown} field The value of a header field, by its name in lower case.
 * @property {() => AbortSignal} whenGone Aborts when the visitor has hung up.
 *
 * @typedef {object} Outcome
 * @property {API.Decision} [decision]
 * @property {(status: number) => void} [judge] Must be told the status of the response, if the request counts by that.
 * @property {Record<string, string>} fields For the response.
 * @property {{ status: number, body: string }} [rejection] Without it, the request passes.
 */

/**
 * Returns a function that takes a request's tokens. It throws the reason of `whenGone` if nobody awaits a response.
 *
 * Only the key, the cost, the plan and the labels reach the cluster. With a visitor's `Idempotency-Key`, one id would
 * buy endless requests.
 * @param {API.Acquirer} client
 * @param {API.FetchLimitOptions<any, any>} options
 * @returns {(visit: Visit) => Promise<Outcome>}
 */
export function gate(client, options) {
  const { rule, key, proxies, cost, plan, labels, countIf, ...sending } = checkOptions(options);
  const { priority, waitMs, timeoutMs, failOpen, onUnavailable, ...others } = sending;
  checkNoOthers(others);
  if (typeof rule !== "string" || ("key" in options && typeof key !== "function")) {
    throw new InvalidCall(`the middleware needs a rule, such as { rule: "api" }, and its 'key' must be a function`);
  }
  if (checkCount("proxies", proxies ?? 0) > 0 && key) {
    throw new InvalidCall(
      "'proxies' has no effect beside 'key'; in that function, use addressKey(request, { proxies })",
    );
  }
  if (countIf !== undefined && typeof countIf !== "function") {
    throw new InvalidCall("'countIf' must be a function, such as (status) => status < 500");
  }
  const [warn, warnOfOutage, warnOfCount, warnOfVerdict] = [warnOnce(), warnOnce(), warnOnce(), warnOnce()];

  /** @type {(decision: API.Decision, status: number) => Promise<void>} */
  async function undoUnlessCounted(decision, status) {
    try {
      const verdict = countIf?.(status);
      // Without a promise, the undo is queued before the response leaves, so that a following `close` waits for it.
      const counts = typeof verdict === "boolean" ? verdict : await verdict;
      if (typeof counts !== "boolean") {
        const type = counts === null ? "null" : typeof counts;
        warnOfVerdict(
          `a request stays counted under '${rule}', since 'countIf' has returned ${type}: return a boolean`,
        );
      }
      if (counts !== false) return;
      const receipt = receipts.get(decision);
      if (receipt) receipt.undoLater();
      else await /** @type {API.UndoableDecision} */ (decision).undo();
    } catch (error) {
      warnOfCount(`a request stays counted under '${rule}', since 'countIf' or its undo has failed: ${error}`);
    }
  }

  /** @type {(visit: Visit) => Promise<string | null>} */
  async function keyOf({ given: [request, context], whenGone }) {
    if (key) {
      const found = await key(request, context);
      if (found !== undefined) return found;
      warn(
        `a request is not limited by '${rule}', since 'key' has returned undefined. Return null to exempt a ` +
          `request. To count by address, omit 'key'; ${PROXIES_ADVICE}`,
      );
      return null;
    }
    try {
      const found = addressKey(request, { proxies });
      if (proxies === undefined && isKeyOfProxy(request, found)) {
        warn(`all visitors seem to count as ${found} under '${rule}': ${PROXIES_ADVICE}`);
      }
      return found;
    } catch (error) {
      // A closed connection has no address.
      whenGone().throwIfAborted();
      throw error;
    }
  }

  return async (visit) => {
    const found = isPreflight(visit) ? null : await keyOf(visit);
    if (found === null) return { fields: {} };
    const [request, context] = visit.given;
    const asked = {
      cost: typeof cost === "function" ? await cost(request, context) : cost,
      plan: (typeof plan === "function" ? await plan(request, context) : plan) || undefined,
      ...(labels && { labels: (typeof labels === "function" ? await labels(request, context) : labels) ?? undefined }),
      ...(countIf && { exactlyOnce: true }),
    };
    // A visitor who leaves the queue gives the turn back. Other calls finish, so that what is counted is also served.
    const signal = waitMs ? visit.whenGone() : undefined;
    try {
      const settings = { priority, waitMs, timeoutMs, signal, failFast: true };
      const decision = await client.acquire(rule, found, { ...asked, ...settings });
      const outcome = outcomeOf(decision, rule);
      if (countIf && decision.allowed) outcome.judge = (status) => undoUnlessCounted(decision, status);
      return outcome;
    } catch (error) {
      signal?.throwIfAborted();
      // A visitor can cause a wrong text. A key of another type is the application's mistake.
      const isWrongKey = error instanceof InvalidCall && error.code === "invalid-key";
      if (isWrongKey && typeof found === "string") return { fields: {}, rejection: problem(400) };
      if (!(error instanceof Unavailable)) throw error;
      if (onUnavailable) await onUnavailable(error, request);
      else
        warnOfOutage(`'${rule}' could not be asked: ${error.message}. To hear of each such call, pass 'onUnavailable'`);
      // A flood must not open the limit.
      if (failOpen && !(error instanceof Overloaded)) return { fields: {} };
      return { fields: { "Retry-After": "1" }, rejection: problem(503) };
    }
  };
}

/**
 * A browser asks with such a request whether a script of another origin may call. It never has a body.
 * @type {(visit: Visit) => boolean}
 */
function isPreflight({ method, field }) {
  if (method !== "OPTIONS" || !field("origin") || !field("access-control-request-method")) return false;
  return Number(field("content-length") ?? 0) === 0 && !field("transfer-encoding");
}

/** @type {(decision: API.Decision, rule: string) => Outcome} */
function outcomeOf(decision, rule) {
  if (decision.allowed) return { decision, fields: decision.headers };
  const { refusedBy, per, needsCredits, violatedPolicies = [rule] } = decision;
  const whyNever = needsCredits ? "the request needs more credits" : "the request costs more than the limit";
  const detail = decision.retryAfterMs === null ? whyNever : "try again later";
  const rejection = problem(429, { detail, "violated-policies": violatedPolicies, refusedBy, per, needsCredits });
  return { decision, fields: decision.headers, rejection };
}

/** @type {(status: keyof typeof PROBLEMS, members?: object) => { status: number, body: string }} */
const problem = (status, members) => ({ status, body: JSON.stringify({ ...PROBLEMS[status], status, ...members }) });

/**
 * Adds an outcome's fields to a response, which may have those of another limit. A second call changes nothing.
 * @param {{ get(name: string): unknown, set(name: string, value: string): unknown,
 *   append(name: string, value: string): unknown }} target
 * @param {number} status The response's.
 * @param {Outcome} outcome
 */
export function addFields(target, status, { fields, rejection }) {
  const theirs = Number.parseFloat(String(target.get("X-RateLimit-Remaining")));
  const isNearer = status !== 429 && Number(fields["X-RateLimit-Remaining"]) < theirs;
  for (const [name, value] of Object.entries(fields)) {
    if (name.startsWith("RateLimit")) {
      // These two are lists, with an item for each limit that the request has met.
      if (!String(target.get(name)).includes(value)) target.append(name, value);
    } else if (rejection || isNearer || Number.isNaN(theirs)) {
      target.set(name, value);
    }
  }
  if (rejection) target.set("Content-Type", "application/problem+json");
}
