// What the middleware tells visitors.
/** @import * as API from "millrace-client" */
/** @import { Outcome } from "./gate.js" */

const REGISTERED = "https://iana.org/assignments/http-problem-types#";

/** What visitors are told (RFC 9457). It says nothing about the cluster. */
const PROBLEMS = {
  400: { type: "about:blank", title: "Bad Request", detail: "the request's key is too long, or is not valid text" },
  429: { type: `${REGISTERED}quota-exceeded`, title: "Too many requests" },
  503: { type: `${REGISTERED}temporary-reduced-capacity`, title: "The limit cannot be checked now" },
};

/** @type {(status: keyof typeof PROBLEMS, members?: object) => { status: number, body: string }} */
export function problem(status, members) {
  return { status, body: JSON.stringify({ ...PROBLEMS[status], status, ...members }) };
}

/** @type {(decision: API.Decision, rule: string) => { status: number, body: string }} */
export function refusal(decision, rule) {
  const { refusedBy, per, capped, needsCredits, violatedPolicies = [decision.rule ?? rule] } = decision;
  const whyNever = needsCredits ? "the request needs more credits" : "the request costs more than the limit";
  const detail = decision.retryAfterMs === null ? whyNever : "try again later";
  return problem(429, { detail, "violated-policies": violatedPolicies, refusedBy, per, capped, needsCredits });
}

/**
 * Adds an outcome's fields to a response, which may have those of another limit. A second call changes nothing.
 * @param {{ get(name: string): unknown, set(name: string, value: string): unknown }} target
 * @param {number} status The response's.
 * @param {Outcome} outcome
 */
export function addFields(target, status, { fields, rejection }) {
  const theirs = Number.parseFloat(String(target.get("X-RateLimit-Remaining")));
  const isNearer = status !== 429 && Number(fields["X-RateLimit-Remaining"]) < theirs;
  const [theirStates, ourStates] = [target.get("RateLimit"), fields.RateLimit];
  /** @type {(limit: string) => boolean} */
  const replaces = (limit) =>
    Boolean(rejection) || (status !== 429 && remainingIn(ourStates, limit) < remainingIn(theirStates, limit));
  for (const [name, value] of Object.entries(fields)) {
    if (name.startsWith("RateLimit")) {
      const list = target.get(name);
      if (list !== value) target.set(name, list ? joined(list, value, replaces) : value);
    } else if (rejection || isNearer || Number.isNaN(theirs)) {
      target.set(name, value);
    }
  }
  if (rejection) target.set("Content-Type", "application/problem+json");
}

/**
 * `RateLimit` and `RateLimit-Policy` are lists, with an item for each limit that the request has met. No name may
 * repeat in them.
 * @type {(theirs: unknown, ours: string, replaces: (limit: string) => boolean) => string}
 */
function joined(theirs, ours, replaces) {
  const items = itemsOf(theirs);
  for (const [limit, item] of itemsOf(ours)) if (!items.has(limit) || replaces(limit)) items.set(limit, item);
  return [...items.values()].join(", ");
}

/**
 * The items of a list, by their names.
 * @type {(list: unknown) => Map<string, string>}
 */
function itemsOf(list) {
  const items = String(list ?? "").match(/(?:"(?:[^"\\]|\\.)*"|[^,"])+/g) ?? [];
  return new Map(items.map((item) => [item.replace(/;.*/, "").trim(), item.trim()]));
}

/** @type {(states: unknown, limit: string) => number} */
const remainingIn = (states, limit) => Number(/; *r=(\d+)/.exec(itemsOf(states).get(limit) ?? "")?.[1] ?? Infinity);
