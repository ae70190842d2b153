// The form of `POST /v1/batch`.
/** @import { Invocation, Reply } from "./requests.js" */
import { subjectOf } from "./requests.js";
import { isFull, isOverload, problemIn } from "./verdicts.js";

const VERBS = new Map(["acquire", "reserve", "charge", "undo"].map((verb) => [`/v1/${verb}`, `{"do":"${verb}"`]));
const OF_A_RESERVATION = /^\/v1\/reserve\/([^/]+)\/(commit|cancel|progress|renew)$/;

/**
 * The call as an item of a batch, unless a batch takes no such call.
 * @type {(call: Invocation) => string | undefined}
 */
export function entryOf({ path, text, idempotencyKey: key, automaticId, receipt, waitMs }) {
  let entry = VERBS.get(path);
  if (entry === undefined) {
    const [, id, verb] = OF_A_RESERVATION.exec(path) ?? [];
    if (id === undefined) return undefined;
    entry = `{"do":"${verb}","id":${JSON.stringify(decodeURIComponent(id))}`;
  }
  // A node drops one pair of quotes around it.
  if (key !== undefined) entry += `,"idempotencyKey":${JSON.stringify(key[0] === '"' ? `"${key}"` : key)}`;
  if (automaticId !== undefined) entry += `,"automaticId":"${automaticId}"`;
  if (receipt?.attempt) entry += `,"attempt":"${receipt.attempt}"`;
  if (waitMs !== undefined) entry += ',"waitMs":0';
  return text ? `${entry},${text.slice(1)}` : `${entry}}`;
}

/** @type {(entries: string[], released: string[]) => string} */
export const batchOf = (entries, released) =>
  `{"calls":[${entries.join()}]${released.length > 0 ? `,"release":${JSON.stringify(released)}` : ""}}`;

/**
 * A reply for each call. There is none if nothing has counted, and each call needs a request of its own.
 * @type {(status: number, body: any, calls: Invocation[]) => Reply[]}
 */
export function repliesIn(status, body, calls) {
  if (isOverload(body)) {
    // A node judges a batch by its first call.
    const [subjects, headers] = [calls.map(subjectOf), new Fields()];
    return subjects.map((subject) => ({ status, headers, body, isCollateral: !subject || subject !== subjects[0] }));
  }
  const [{ answers, detail }, count] = [body, calls.length];
  if (status === 200 && Array.isArray(answers) && answers.length === count && answers.every(hasStatus)) {
    return answers.map(({ status, headers, ...body }) => ({ status, headers: new Fields(headers), body }));
  }
  // One call may have spoilt the body, or a proxy may refuse its size or its path.
  if (status >= 400 && status < 500 && status !== 408 && status !== 429) return [];
  return Array(count).fill({ status, headers: new Fields(), body: { detail } });
}

/** @type {(reply: Reply) => boolean} */
export const isFailure = ({ status, body }) => status >= 500 && !isFull(problemIn(body)) && !isOverload(body);

/** @type {(answer: any) => boolean} */
const hasStatus = (answer) => typeof answer?.status === "number";

/** An answer's header fields, under their usual spelling. */
class Fields {
  #values;

  /** @param {Record<string, string>} [values] */
  constructor(values) {
    this.#values = values;
  }

  /** @param {string} name */
  get(name) {
    return this.#values?.[name] ?? null;
  }
}
