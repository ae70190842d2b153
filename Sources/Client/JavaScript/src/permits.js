// Finds the permits that a request needs.
/** @import * as API from "millrace-client" */
/** @import { Visit } from "./gate.js" */
import { forwardedFor, noAddress, visitorOf } from "./address.js";
import { checkCount } from "./encoding.js";
import { InvalidCall, warnOnce } from "./errors.js";

export const EXEMPT = /** @type {API.Exempt} */ (Symbol.for("millrace-client.EXEMPT"));

const ADDRESS_PREFIX = "address:";
/** The key of an address, or a customer's fingerprint, which a visitor may have seen in a bill. */
const ANOTHERS_KEY = new RegExp(`^(${ADDRESS_PREFIX}|sha256:[0-9a-f]{32}$)`);

/**
 * Checks the options, and returns a function that finds a request's permits. An exempt request has none.
 * @param {API.FetchLimitOptions<any, any>} options
 * @returns {(visit: Visit) => Promise<API.Permit[]>}
 */
export function permitFinder(options) {
  const { rule, key, permits, proxies, cost, plan, waitMs } = options;
  if (proxies !== undefined) checkCount("proxies", proxies);
  if (permits) {
    if ([rule, key, cost, plan].some((option) => option !== undefined)) {
      throw new InvalidCall("each of the 'permits' has its own rule, key, cost and plan: omit those options");
    }
    if (waitMs) throw new InvalidCall("a call with 'permits' never waits for a turn: omit 'waitMs'");
  } else if (typeof rule !== "string") {
    throw new InvalidCall(`the middleware needs a 'rule', such as { rule: "api" }, or a function 'permits'`);
  } else if (!key && proxies === undefined) {
    throw noAddress("to count visitors by address, the middleware needs 'proxies'");
  }
  const warn = warnOnce();

  /** @type {(visit: Visit) => string} */
  function addressOf({ given: [request], peer, whenGone }) {
    // A proxy need not reveal itself, so no guess is safe.
    if (proxies === undefined)
      throw noAddress("a request without a key counts by its address, but 'proxies' is not set");
    if (proxies === 0 && forwardedFor(request).length > 0) {
      warn("'proxies' is 0, so X-Forwarded-For is ignored. If a proxy has sent it, its visitors share one limit");
    }
    try {
      return visitorOf(request, proxies, proxies ? undefined : peer());
    } catch (error) {
      // A closed connection has no address.
      whenGone().throwIfAborted();
      throw error;
    }
  }

  /**
   * The prefixes are those of /v1/check. With them, no visitor can use up another's tokens.
   * @type {(found: unknown, visit: Visit) => string}
   */
  function keyOf(found, visit) {
    if ((found ?? "") === "") return ADDRESS_PREFIX + addressOf(visit);
    if (typeof found === "string") return ANOTHERS_KEY.test(found) ? `header:${found}` : found;
    throw new InvalidCall(`a request's key must be a string or null, and not of type ${typeof found}`, "invalid-key");
  }

  /** @type {(visit: Visit) => Promise<API.Permit[]>} */
  async function wanted(visit) {
    const found = await resolve(permits ?? key, visit);
    if (found === EXEMPT) return [];
    if (rule !== undefined) {
      const subject = { rule, key: key ? keyOf(found, visit) : addressOf(visit) };
      const tokens = cost === undefined ? undefined : checkCount("cost", await resolve(cost, visit));
      return [{ ...subject, cost: tokens, plan: await resolve(plan, visit) }];
    }
    if (Array.isArray(found) && found.length > 0)
      return found.map((each) => ({ ...each, key: keyOf(each.key, visit) }));
    throw new InvalidCall("the function 'permits' must return an array with at least one permit, or EXEMPT");
  }

  return async (visit) => (await wanted(visit)).map((permit) => ({ ...permit, plan: permit.plan || undefined }));
}

/**
 * An option is a value, or a function that may be async.
 * @type {(option: unknown, visit: Visit) => any}
 */
export const resolve = (option, { given }) => (typeof option === "function" ? option(...given) : option);
