/** @import * as API from "millrace-client" */
import { checkNoOthers, checkOptions } from "./encoding.js";
import { InvalidCall, Unavailable } from "./errors.js";

const REGISTERED = "https://iana.org/assignments/http-problem-types#";

/** What visitors are told (RFC 9457). It says nothing about the cluster. */
const PROBLEMS = {
  400: { type: "about:blank", title: "Bad Request", detail: "the key is empty, too long or not valid text" },
  429: { type: `${REGISTERED}quota-exceeded`, title: "Too many requests" },
  503: { type: `${REGISTERED}temporary-reduced-capacity`, title: "The limit cannot be checked now" },
};

/** @type {typeof API.rateLimit} */
export function rateLimit(client, options) {
  const { rule, key, cost, plan, priority, waitMs, timeoutMs, failOpen, onUnavailable, ...others } =
    checkOptions(options);
  checkNoOthers(others);
  if (typeof rule !== "string" || typeof key !== "function") {
    throw new InvalidCall('the middleware needs a rule and a key, such as { rule: "api", key: (req) => req.ip }');
  }

  /**
   * Whether the request may pass. If not, it has been answered. Nothing else of a request reaches the cluster: with a
   * visitor's `Idempotency-Key`, one id would buy endless requests.
   * @type {(request: Parameters<typeof key>[0], response: API.ServerResponse) => Promise<boolean>}
   */
  async function admit(request, response) {
    const found = await key(request);
    if (found === undefined || found === null) return true;
    const asked = {
      cost: typeof cost === "function" ? await cost(request) : cost,
      plan: (typeof plan === "function" ? await plan(request) : plan) || undefined,
    };
    // A visitor who leaves the queue gives the turn back. Other calls finish, so that what is counted is also served.
    const signal = waitMs ? whenClosed(response) : undefined;
    try {
      const decision = await client.acquire(rule, found, { ...asked, priority, waitMs, timeoutMs, signal });
      if (response.locals) Object.assign(response.locals, { rateLimit: decision });
      setFields(response, decision.headers);
      if (decision.allowed) return true;
      const remedy = decision.retryAfterMs === null ? "the request costs more than the limit" : "try again later";
      const { refusedBy, per } = decision;
      return reject(response, 429, { detail: remedy, "violated-policies": [rule], refusedBy, per });
    } catch (error) {
      if (signal?.aborted) return false;
      // A visitor can cause a wrong text. A key of another type is the application's mistake.
      const isWrongKey = error instanceof InvalidCall && error.code === "invalid-key";
      if (isWrongKey && typeof found === "string") return reject(response, 400);
      if (!(error instanceof Unavailable)) throw error;
      await onUnavailable?.(error, request);
      if (failOpen) return true;
      setFields(response, { "Retry-After": "1" });
      return reject(response, 503);
    }
  }

  // Express 4 does not look at the promise, so errors go to `next`.
  return (request, response, next) => admit(request, response).then((passes) => (passes ? next() : undefined), next);
}

/** @type {(response: API.ServerResponse) => AbortSignal} */
function whenClosed(response) {
  const closed = new AbortController();
  if (response.destroyed) closed.abort();
  response.once("close", () => closed.abort());
  return closed.signal;
}

/** @type {(response: API.ServerResponse, fields: Record<string, string>) => void} */
function setFields(response, fields) {
  // Other middleware, such as a timeout, may have answered meanwhile.
  if (response.headersSent) return;
  for (const [name, value] of Object.entries(fields)) {
    // These two are lists, with an item for each rule that the request has met.
    if (name.startsWith("RateLimit")) response.appendHeader(name, value);
    else response.setHeader(name, value);
  }
}

/** @type {(response: API.ServerResponse, status: keyof typeof PROBLEMS, members?: object) => false} */
function reject(response, status, members) {
  if (response.headersSent) return false;
  response.statusCode = status;
  response.setHeader("Content-Type", "application/problem+json");
  response.end(JSON.stringify({ ...PROBLEMS[status], status, ...members }));
  return false;
}
