// Turns arguments into the parts of a request. It refuses every value that JavaScript would change on the way.
/** @import { Change, Permit } from "millrace-client" */
import { InvalidCall } from "./errors.js";

const MAXIMUM_KEY_BYTES = 4_096;
const FLAGS = ["blocked", "details", "exactlyOnce", "failFast", "failOpen", "follow", "lasting", "partial"];

const encoder = new TextEncoder();

/** @type {(text: string) => Uint8Array<ArrayBuffer>} */
export const utf8 = (text) => encoder.encode(text);

/**
 * UTF-8 has no lone surrogates. They would all become U+FFFD, so that different keys would share one limit.
 * @type {(name: string, value: unknown) => string}
 */
export function checkText(name, value) {
  if (typeof value !== "string" || value === "") throw new InvalidCall(`'${name}' must be a string, and not empty`);
  if (!value.isWellFormed()) throw new InvalidCall(`'${name}' has a lone surrogate: mend it with toWellFormed()`);
  return value;
}

/** @type {(key: unknown) => string} */
export function checkKey(key) {
  // A character has at most three bytes, and encoding takes long.
  const fits =
    typeof key === "string" && (key.length * 3 <= MAXIMUM_KEY_BYTES || utf8(key).length <= MAXIMUM_KEY_BYTES);
  if (fits && key !== "" && key.isWellFormed()) return key;
  const message = `a key must be a string of 1 to ${MAXIMUM_KEY_BYTES} bytes in UTF-8, without lone surrogates`;
  throw new InvalidCall(message, "invalid-key");
}

/** @type {(permits: readonly Permit[]) => readonly Permit[]} */
export function checkPermits(permits) {
  if (!Array.isArray(permits)) throw new InvalidCall("'permits' must be an array of { rule, key, cost }");
  for (const permit of permits) checkKey(permit?.key);
  return permits;
}

/** @type {(changes: readonly Change[]) => readonly Change[]} */
export function checkChanges(changes) {
  if (!Array.isArray(changes)) throw new InvalidCall("'changes' must be an array of { rule, key, plan } or the like");
  for (const change of changes) checkKey(change?.key);
  return changes;
}

/**
 * JSON would turn an invalid date into null, which cancels a plan's end.
 * @type {(name: string, date: Date) => string}
 */
export function timeText(name, date) {
  if (Number.isNaN(date.getTime())) throw new InvalidCall(`'${name}' is an invalid Date`);
  return date.toISOString();
}

/**
 * Larger numbers are rounded. JSON would turn NaN into null, which removes a key's term.
 * @type {(name: string, value: unknown) => number}
 */
export function checkCount(name, value) {
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new InvalidCall(`'${name}' must be a whole number from 0 to 2^53 - 1, and not ${describe(value)}`);
}

/** @type {(value: unknown) => string} */
function describe(value) {
  if (typeof value === "string") return `the string ${JSON.stringify(value)}`;
  if (typeof value === "bigint") return `the bigint ${value}n`;
  return typeof value === "object" && value !== null ? "an object" : String(value);
}

/** @type {(name: string, value: unknown) => number} */
export function checkTimeout(name, value) {
  if (typeof value === "number" && value > 0) return value;
  throw new InvalidCall(`'${name}' must be a number of milliseconds above 0`);
}

/**
 * Otherwise `acquire("api", "ann", 5)` would cost 1, and `{ failOpen: "false" }` would let everybody pass.
 * @type {<T>(options: T) => T}
 */
export function checkOptions(options) {
  if (typeof options !== "object" || options === null)
    throw new InvalidCall("the options must be an object, such as { cost: 5 }");
  for (const name of FLAGS) {
    const flag = Reflect.get(options, name);
    if (flag !== undefined && typeof flag !== "boolean")
      throw new InvalidCall(`'${name}' must be true or false, and not ${describe(flag)}`);
  }
  return options;
}

/**
 * For options that no node gets to see. The nodes refuse unknown fields themselves.
 * @type {(others: object) => void}
 */
export function checkNoOthers(others) {
  const [name] = Object.keys(others);
  if (name !== undefined) throw new InvalidCall(`there is no option '${name}' here`);
}

/** @type {(value: unknown) => boolean} */
const needsNoCheck = (value) =>
  typeof value === "string" ? value.isWellFormed() : value === undefined || Number.isSafeInteger(value);

/** @type {(body: object) => string} */
export function json(body) {
  // In a batch, these would not be refused as unknown, and would turn the call into another.
  for (const name of ["do", "id", "attempt"])
    if (Reflect.get(body, name) !== undefined) checkNoOthers({ [name]: true });
  if (Object.values(body).every(needsNoCheck)) return JSON.stringify(body);
  return JSON.stringify(body, function (name, value) {
    // `value` is what the date's own `toJSON` has returned.
    if (this[name] instanceof Date) return timeText(name, this[name]);
    // The node decides where a number may be negative.
    if (Number.isSafeInteger(value)) return value;
    if (typeof value === "string" && value !== "") checkText(name, value);
    if (typeof value === "number" || typeof value === "bigint") checkCount(name, value);
    // JSON would turn these into `{}`.
    if (value instanceof Map || value instanceof Set)
      throw new InvalidCall("use an object or an array, not a Map or a Set");
    return value;
  });
}

/**
 * A proxy would turn the path of the rule "api/../llm" into that of "llm".
 * @type {(rule: string) => string}
 */
export function rulePath(rule) {
  if (/^(?!\.\.?$)[\w.-]+$/.test(checkText("rule", rule))) return `/v1/rules/${rule}`;
  const problem = `${JSON.stringify(rule)} cannot be the name of a rule in a path`;
  throw new InvalidCall(`${problem}: use a-z, 0-9, '.', '_' and '-'`, "unknown-rule");
}

/**
 * The parts of a call that name one key. `fields` are further parameters.
 * @type {(path: string, rule: string, key: string, fields: object) => { path: string, key: string }}
 */
export const aboutKey = (path, rule, key, fields) => ({
  path: path + query({ ...fields, rule: checkText("rule", rule) }),
  key: checkKey(key),
});

/** @type {(parameters: object) => string} */
export function query(parameters) {
  const pairs = Object.entries(parameters)
    .filter(([, value]) => value !== undefined && value !== null && value !== "")
    .map(([name, value]) => [name, value instanceof Date ? timeText(name, value) : checkText(name, String(value))]);
  return pairs.length > 0 ? `?${new URLSearchParams(pairs)}` : "";
}

/**
 * The idempotency key itself if a header field keeps it as it is, or else its percent-encoded form.
 * @type {(id: string) => string}
 */
export function idempotencyField(id) {
  if (/^(?![ "])[ -~]*[!-~]$/.test(id)) return id;
  return `"";text=%"${Array.from(utf8(id), (byte) => `%${byte.toString(16).padStart(2, "0")}`).join("")}"`;
}

/**
 * In lists and their filters, `\xff` stands for one byte of a key.
 * @type {(prefix: string) => string}
 */
export const listedPrefix = (prefix) => String(prefix).replaceAll("\\", "\\x5c");

/**
 * The key as a caller has sent it. Keys that are not UTF-8, as Redis clients can send them, keep their escapes.
 * @type {(listed: string) => string}
 */
export function keyFromList(listed) {
  try {
    return decodeURIComponent(listed.replaceAll("%", "%25").replace(/\\x([0-9a-fA-F]{2})/g, "%$1"));
  } catch {
    return listed;
  }
}
