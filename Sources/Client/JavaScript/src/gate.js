// What all middleware has in common: it decides what happens to a request, and knows no kind of response.
/** @import * as API from "millrace-client" */
import { Admission, admissionsOf } from "./admission.js";
import { Client, DEFAULT_TIMEOUT_MS } from "./client.js";
import { checkNoOthers, checkOptions } from "./encoding.js";
import { ClusterFull, InvalidCall, Overloaded, Unavailable, warnOnce } from "./errors.js";
import { fitted } from "./labels.js";
import { permitFinder, resolve } from "./permits.js";
import { problem, refusal } from "./responses.js";
import { Stacking } from "./stacking.js";

/** It outlasts a failover. A visitor who passes in any case should wait no longer. */
const FAIL_OPEN_TIMEOUT_MS = 2_000;

/**
 * @typedef {object} Visit
 * @property {[request: any, context?: any]} given What the application's functions get.
 * @property {object} original The request as the first limiter has got it. The given one may be a copy.
 * @property {() => string | undefined} peer The address of the connection.
 * @property {() => AbortSignal} whenGone Aborts when the visitor has hung up.
 *
 * @typedef {object} Outcome
 * @property {API.Decision | undefined} [decision]
 * @property {Admission} [admission] Must be told the status of the response.
 * @property {Record<string, string>} fields For the response.
 * @property {{ status: number, body: string }} [rejection] Without it, the request passes.
 */

/**
 * Returns a function that takes a request's tokens. It throws the reason of `whenGone` if nobody awaits a response.
 *
 * Only the permits and the labels reach the cluster. With a visitor's `Idempotency-Key`, one id would buy endless
 * requests.
 * @param {API.Acquirer} client
 * @param {Omit<API.FetchLimitOptions<any, any>, "address">} options
 * @returns {(visit: Visit) => Promise<Outcome>}
 */
export function gate(client, options) {
  const { rule, key, permits, proxies, cost, plan, labels, countIf, ...sending } = checkOptions(options);
  const { priority, waitMs, timeoutMs, failOpen, onUnavailable, ...others } = sending;
  checkNoOthers(others);
  for (const [name, option] of Object.entries({ key, permits, countIf })) {
    if (option !== undefined && typeof option !== "function") throw new InvalidCall(`'${name}' must be a function`);
  }
  const permitsOf = permitFinder(options);
  const counts = countIf && forgiving(countIf);
  const stacking = new Stacking(client);
  const warnOfOutage = warnOnce();
  const haste = failOpen && { [DEFAULT_TIMEOUT_MS]: FAIL_OPEN_TIMEOUT_MS };

  /** @type {(visit: Visit) => Promise<Outcome>} */
  async function decide(visit) {
    const [request] = visit.given;
    const wanted = await permitsOf(visit);
    const earlier = admissionsOf(visit.original);
    const [first, ...more] = wanted.filter((permit) => !earlier.some((admission) => admission.covers(permit)));
    if (!first) {
      const covering = wanted.length > 0 ? earlier.at(-1) : undefined;
      covering?.handOut();
      return { decision: covering?.decision, fields: {} };
    }
    const noted = fitted(await resolve(labels, visit));
    // A visitor who leaves the queue gives the turn back. Other calls finish, so that what is counted is also served.
    const signal = waitMs ? visit.whenGone() : undefined;
    let decision;
    try {
      decision = await acquire(first, more, noted, signal);
    } catch (error) {
      signal?.throwIfAborted();
      return withoutVerdict(error, first.rule, request);
    }
    const fields = decision.headers;
    const outcome = decision.allowed
      ? { decision, fields, admission: new Admission(visit.original, [first, ...more], decision, counts) }
      : { decision, fields, rejection: refusal(decision, first.rule) };
    if (!isPlain(client)) outcome.admission?.handOut();
    if (counts && hasOnlyRates(decision) && !(await counts(200))) {
      throw new InvalidCall(
        `'countIf' leaves successes uncounted, but '${first.rule}' has only a rate, which gets no tokens back: give ` +
          "the rule a quota in its place, such as 'quota: 5/15m'",
      );
    }
    return outcome;
  }

  /**
   * @param {API.Permit} first
   * @param {API.Permit[]} more
   * @param {API.Labels | undefined} labels
   * @param {AbortSignal | undefined} signal
   */
  async function acquire(first, more, labels, signal) {
    // A guard's short quota can be undone only with `exactlyOnce`. Under a meter, that option changes nothing.
    if (counts) return call(first, more, { labels, exactlyOnce: true, details: true }, signal);
    if (labels || !stacking.isPossible) return call(first, more, { labels }, signal);
    const look = () => call({ ...first, cost: 0 }, [], { details: true }, signal);
    if (await stacking.needsId(first, more, look)) return call(first, more, { exactlyOnce: true }, signal);
    const decision = await call(first, more, { details: true }, signal);
    stacking.learn(first.rule, decision);
    return decision;
  }

  /**
   * @param {API.Permit} first
   * @param {API.Permit[]} more
   * @param {API.AcquireAllOptions} options
   * @param {AbortSignal | undefined} signal
   */
  function call(first, more, options, signal) {
    const settings = { priority, timeoutMs, failFast: true, ...haste, ...options };
    const { rule, key, ...terms } = first;
    if (more.length === 0) return client.acquire(rule, key, { ...terms, ...settings, waitMs, signal });
    return /** @type {Required<API.Acquirer>} */ (client).acquireAll([first, ...more], settings);
  }

  /** @type {(error: unknown, rule: string, request: unknown) => Promise<Outcome>} */
  async function withoutVerdict(error, rule, request) {
    // A visitor can cause this, so it must not open the limit.
    if (error instanceof InvalidCall && error.code === "invalid-key") return { fields: {}, rejection: problem(400) };
    if (!(error instanceof Unavailable)) throw error;
    if (onUnavailable) await onUnavailable(error, request);
    else
      warnOfOutage(`'${rule}' could not be asked: ${error.message}. To hear of each such call, pass 'onUnavailable'`);
    // Nor must a flood, which can also fill the cluster.
    if (failOpen && !(error instanceof Overloaded || error instanceof ClusterFull)) return { fields: {} };
    return { fields: { "Retry-After": "1" }, rejection: problem(503) };
  }

  return async (visit) => {
    let passes = false;
    try {
      const outcome = await decide(visit);
      passes = !outcome.rejection;
      return outcome;
    } finally {
      // A request that one limiter stops is billed by none.
      if (!passes) for (const admission of admissionsOf(visit.original)) admission.undo();
    }
  };
}

/**
 * A mistake in `countIf`, such as a forgotten `return`, must not take every call off the bill.
 * @type {(countIf: (status: number) => unknown) => (status: number) => boolean | Promise<boolean>}
 */
function forgiving(countIf) {
  const warn = warnOnce();
  /** @type {(mistake: string) => true} */
  const stays = (mistake) => {
    warn(`a request stays counted, since 'countIf' has ${mistake}`);
    return true;
  };
  const failed = (/** @type {unknown} */ error) => stays(`failed: ${error}`);
  const checked = (/** @type {unknown} */ verdict) =>
    typeof verdict === "boolean"
      ? verdict
      : stays(`returned ${verdict === null ? null : typeof verdict}, and no boolean`);
  return (status) => {
    try {
      const verdict = countIf(status);
      return typeof verdict === "boolean" ? verdict : Promise.resolve(verdict).then(checked, failed);
    } catch (error) {
      return failed(error);
    }
  };
}

/**
 * Whether no code of the application sees the client's decisions on their way to the middleware.
 * @type {(client: API.Acquirer) => boolean}
 */
const isPlain = ({ acquire, acquireAll }) =>
  acquire === Client.prototype.acquire && acquireAll === Client.prototype.acquireAll;

/** @type {(decision: API.Decision) => boolean} */
function hasOnlyRates(decision) {
  const limits = [decision, ...(decision.permits ?? [])].flatMap((each) => each.limits ?? []);
  return limits.length > 0 && limits.every((limit) => limit.kind === "rate");
}
