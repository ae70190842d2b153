// Tells a node's verdict from other responses.
/** @import { Answer, Call } from "./cluster.js" */
/** @import { Node } from "./nodes.js" */
import { ClusterFull } from "./errors.js";

/** With these statuses, a proxy says that the body, the URL or the head is too large. A repeat would be too. */
const TOO_LARGE = [413, 414, 431];

/** @type {(response: { status: number, text: string }, node: Node) => any} */
export function bodyIn({ status, text }, node) {
  const body = parseObject(text);
  if (!TOO_LARGE.includes(status) || problemIn(body) !== undefined) return body;
  return {
    type: "urn:millrace:problem:request-too-large",
    detail: `${node.url.host} has refused the request as too large, with status ${status}`,
    remedy: "use a shorter key or a smaller call, or raise the limit of the proxy",
  };
}

/** @type {(text: string) => any} */
export function parseObject(text) {
  try {
    const value = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : {};
  } catch {
    return {};
  }
}

/** @type {(body: any) => string | undefined} */
export const problemIn = ({ type }) => (type === undefined ? undefined : /^urn:millrace:problem:(.+)/.exec(type)?.[1]);

/**
 * These problems have the status 503, but are the whole cluster's verdict. Another node would say the same.
 * @param {string | undefined} problem
 */
export const isFull = (problem) => problem === "journal-full" || problem === "ids-full";

/**
 * With this problem and the status 503, a healthy node says that the attempt has counted nothing.
 * @type {(body: any) => boolean}
 */
export const isOverload = (body) => problemIn(body) === "overloaded";

/**
 * Even a node that is cut off can tell that a call is wrong, so most problems do not show that it decides.
 * @type {(answer: Answer) => boolean}
 */
export const showsDecision = ({ problem }) => problem === undefined || problem === "no-free-slot" || isFull(problem);

/** @type {(answer: Answer, call: Call) => Answer} */
export function unlessFull(answer, { idempotencyKey }) {
  const { problem, body } = answer;
  if (isFull(problem)) throw new ClusterFull(`${body.detail}; ${body.remedy}`, problem, idempotencyKey);
  return answer;
}

/**
 * Whether a node has decided. A proxy's own page is no verdict, unless `bodyIn` has made a problem of it.
 * @type {(call: Call, status: number, body: any) => boolean}
 */
export function hasVerdict(call, status, body) {
  if (problemIn(body) !== undefined) return status < 500 || isFull(problemIn(body));
  return status === 200 ? call.expects.some((name) => name in body) : status === 429 && body.allowed === false;
}
