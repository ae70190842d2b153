// Turns a call into requests.
/** @import { CallOptions } from "millrace-client" */
/** @import { Answer, Call, Instant } from "./cluster.js" */
/** @import { Node } from "./nodes.js" */
/** @import { Request, Transport } from "./transport.js" */
import { checkText, idempotencyField, json, utf8 } from "./encoding.js";
import { Health, needsLog } from "./nodes.js";
import { bodyIn } from "./verdicts.js";

/**
 * @typedef {object} History
 * @property {number} [attempts] Those that a node has refused for overload do not count.
 * @property {boolean} [hadSlowAnswer] A verdict or a refusal for overload was not prompt.
 * @property {boolean} [hasMetOverload] A node has refused the call for overload, or its rule is known to be overloaded.
 * @property {boolean} [goesApart] It shares requests only with calls of the same subject.
 * @property {boolean} [backsOff] Its rule is overloaded, so it uses neither the places nor the requests of other rules.
 *
 * @typedef {Call & CallOptions & History & { text?: string }} Invocation
 * @typedef {Pick<Answer, "status" | "headers" | "body" | "isCollateral"> & { isFromLeader?: boolean }} Reply A node
 *   names the leader only if it has used the request's id. Other replies lack `isFromLeader`.
 *
 * @typedef {object} Attempt
 * @property {Invocation} call
 * @property {number} turn Successive turns go round the nodes.
 * @property {number} waitMs
 * @property {number} timeoutMs It begins when the request leaves.
 * @property {Node} [node] It is set when the request leaves, and so is `sentAt`.
 * @property {Instant} [sentAt]
 */

/** @type {() => Instant} */
export const instant = () => ({ steady: performance.now(), wall: Date.now() });

/**
 * Checks the call and adds its body as a text, since the application may change its objects while the call waits.
 * @type {(call: Invocation) => Invocation}
 */
export function prepare(call) {
  if (call.idempotencyKey !== undefined) checkText("idempotencyKey", call.idempotencyKey);
  call.text = call.receipt?.text ?? (call.body && json(call.body));
  call.attempts = 0;
  return call;
}

/**
 * A node names a longer delay of the rule instead of waiting, which would look like its failure.
 * @type {(timeoutMs: number) => number}
 */
export const patienceMs = (timeoutMs) => Math.floor(timeoutMs / 2);

/** @type {(transport: Transport, node: Node, attempt: Attempt) => Promise<Reply>} */
export async function sendAlone(transport, node, attempt) {
  const { call, waitMs, timeoutMs } = attempt;
  let { path, text } = call;
  if (call.waitMs !== undefined) {
    if (text) text = `${text.slice(0, -1)},"waitMs":${waitMs}}`;
    else path += `${path.includes("?") ? "&" : "?"}waitMs=${waitMs}`;
  }
  const request = requestTo(node, call.method, path, text);
  const { headers } = request;
  if (call.key !== undefined) headers["Millrace-Key"] = encodeURIComponent(call.key);
  if (call.idempotencyKey !== undefined) headers["Idempotency-Key"] = idempotencyField(call.idempotencyKey);
  if (call.automaticId !== undefined) headers["Millrace-Call"] = call.automaticId;
  if (call.receipt?.attempt) headers["Millrace-Attempt"] = call.receipt.attempt;
  if (call.delayingRule !== undefined && call.waitMs === undefined) {
    headers["Millrace-Patience"] = String(patienceMs(timeoutMs));
  }
  request.waitMs = waitMs;
  attempt.node = node;
  attempt.sentAt = instant();
  const response = await transport.send(node.url, request, timeoutMs, call.signal);
  node.hasProxy = isFromProxy(response.headers);
  const isFromLeader = needsLog(call) ? saysHere(response.headers.get("Millrace-Leader")) : undefined;
  return { status: response.status, headers: response.headers, body: bodyIn(response, node), isFromLeader };
}

/**
 * A node sends neither of these fields. Nor do some proxies.
 * @type {(headers: Reply["headers"]) => boolean}
 */
export const isFromProxy = (headers) => Boolean(headers.get("Server") ?? headers.get("Via"));

/** @type {(field: string | null) => boolean} */
const saysHere = (field) => (field ?? "").split(";").includes("here");

/** @type {(node: Node, method: string, path: string, text?: string) => Request & { headers: Record<string, string> }} */
export function requestTo(node, method, path, text) {
  /** @type {Record<string, string>} */
  const headers = text ? { "Content-Type": "application/json" } : {};
  // One address may stand for several nodes. `fetch` cannot close the connection that has brought a 503, and would go
  // on using it. So the next request does that.
  if (node.health === Health.notReady) headers.Connection = "close";
  return { method, path, headers, body: text ? utf8(text) : undefined };
}

/**
 * The rules whose overload concerns a call. There are none for calls that nodes always take, such as commits.
 * @type {(call: Call) => string | undefined}
 */
export const subjectOf = ({ permits, path, body }) =>
  path === "/v1/slots" ? Reflect.get(body ?? {}, "rule") : permits?.map((permit) => permit.rule).join();
