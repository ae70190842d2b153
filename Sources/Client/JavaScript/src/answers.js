// Turns a node's answers into results and errors.
/** @import { Charge, Decision, KeyState, Refund, Refusal } from "millrace-client" */
/** @import { Answer } from "./cluster.js" */
import { InvalidCall } from "./errors.js";

/**
 * The problems that are refusals without a retry time. A cost above the key's limits is one of them, since a correct
 * program meets it whenever a customer asks for more than the plan has.
 */
const REFUSALS = ["cost-above-burst", "cost-above-quota", "charge-too-large", "no-free-slot"];

const FIELDS = [
  "RateLimit",
  "RateLimit-Policy",
  "X-RateLimit-Limit",
  "X-RateLimit-Remaining",
  "X-RateLimit-Reset",
  "Retry-After",
];

/**
 * The body of a success or of a refusal. A problem throws `InvalidCall`.
 * @type {(answer: Answer) => any}
 */
export function bodyOf({ body, problem }) {
  if (problem !== undefined) throw new InvalidCall(`${body.detail}; ${body.remedy}`, problem, body.reason);
  return body;
}

/** @type {(answer: Answer) => boolean} */
const isReplayed = (answer) => answer.headers.get("Idempotent-Replayed") === "true";

/** @type {(answer: Answer) => Decision} */
export function decisionOf(answer) {
  if (REFUSALS.includes(answer.problem ?? "")) {
    const numbers = { limit: 0, remaining: 0, retryAfterMs: null, resetAfterMs: 0 };
    const { detail, rule, permit } = answer.body;
    const cause = permit === undefined ? {} : { rule, permit };
    return { allowed: false, ...numbers, ...cause, detail, replayed: false, headers: {} };
  }
  // A refusal is a problem document, since only that names the violated policies.
  const { id, type, title, status, remembered, "violated-policies": violatedPolicies, ...decision } = bodyOf(answer);
  if (violatedPolicies) decision.violatedPolicies = violatedPolicies;
  if (decision.needsCredits) decision.detail = "the key needs credits";
  for (const each of [decision, ...(decision.permits ?? [])]) if (each.needsCredits) each.retryAfterMs = null;
  decision.replayed = isReplayed(answer);
  decision.headers = {};
  for (const name of FIELDS) {
    const value = answer.headers.get(name);
    if (value !== null) decision.headers[name] = value;
  }
  return decision;
}

/** @type {(answer: Answer) => Refusal} */
export const refusalOf = (answer) => ({ ...decisionOf(answer), allowed: false });

/** @type {(answer: Answer) => Charge<any> | Refusal} */
export function chargeOf(answer) {
  return answer.status === 200 ? { allowed: true, ...answer.body, replayed: isReplayed(answer) } : refusalOf(answer);
}

/** @type {(answer: Answer) => Refund} */
export const refundOf = (answer) => ({ ...bodyOf(answer), replayed: isReplayed(answer) });

/** @type {(answer: Answer, key: string) => KeyState} */
export const keyStateOf = (answer, key) => ({ ...bodyOf(answer), key });

/** @type {(answer: Answer, key: string) => KeyState | null} */
export const changedKeyOf = (answer, key) => ("limits" in bodyOf(answer) ? keyStateOf(answer, key) : null);

/** @type {(refusal: Refusal) => string} */
export const reasonFor = (refusal) => refusal.detail ?? `try again in ${refusal.retryAfterMs} ms`;
