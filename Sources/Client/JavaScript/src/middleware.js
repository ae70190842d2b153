// Middleware for Node's requests and responses, and for those of `fetch`.
/** @import * as API from "millrace-client" */
/** @import { Outcome } from "./gate.js" */
import { InvalidCall } from "./errors.js";
import { addFields, gate } from "./gate.js";

/** The reason of the abort when a visitor of Node's server hangs up. */
const GONE = new Error("the visitor has hung up");

/** @type {typeof API.rateLimit} */
export function rateLimit(client, options) {
  const decide = gate(client, options);

  /**
   * Whether the request may pass. If not, it has been answered.
   * @type {(request: any, response: API.ServerResponse) => Promise<boolean>}
   */
  async function admit(request, response) {
    const outcome = await decide({
      given: [request],
      method: request?.method,
      field: (name) => request.headers?.[name],
      whenGone: () => whenClosed(request, response),
    });
    const { decision, rejection } = outcome;
    if (decision && response.locals) Object.assign(response.locals, { rateLimit: decision });
    if (outcome.judge) watchStatus(response, outcome.judge);
    // Other middleware, such as a timeout, may have answered meanwhile.
    if (response.headersSent) return !rejection;
    setFields(response, response.statusCode, outcome);
    if (rejection) {
      response.statusCode = rejection.status;
      response.end(rejection.body);
    } else if (decision) {
      keepFields(response, outcome);
    }
    return !rejection;
  }

  // Express 4 does not look at the promise, so errors go to `next`.
  return (request, response, next) =>
    admit(request, response).then(
      (passes) => (passes ? next() : undefined),
      (error) => (error === GONE ? undefined : next(error)),
    );
}

/** @type {(request: any, response: API.ServerResponse) => AbortSignal} */
function whenClosed(request, response) {
  const closed = new AbortController();
  if (response.destroyed || request?.socket?.destroyed) closed.abort(GONE);
  response.once("close", () => closed.abort(GONE));
  return closed.signal;
}

/** @type {(response: API.ServerResponse, status: number, outcome: Outcome) => void} */
function setFields(response, status, outcome) {
  /** @type {Parameters<typeof addFields>[0]} */
  const target = {
    get: (name) => response.getHeader?.(name),
    set: (name, value) => response.setHeader(name, value),
    append: (name, value) => response.appendHeader(name, value),
  };
  addFields(target, status, outcome);
}

/**
 * A handler may replace the fields with those of a limit of its own. So they are compared again when the head is
 * written. Node has no event for that.
 * @type {(response: any, outcome: Outcome) => void}
 */
function keepFields(response, outcome) {
  const { writeHead } = response;
  if (!writeHead) return;
  /** @type {(status: number, ...rest: any[]) => unknown} */
  response.writeHead = (status, ...rest) => {
    if (response.headersSent) return writeHead.call(response, status, ...rest);
    if (typeof rest.at(-1) === "object" && rest.at(-1) !== null) {
      const pairs = pairsOf(rest.pop());
      for (const [name] of pairs) response.removeHeader(name);
      for (const [name, value] of pairs) response.appendHeader(name, value);
    }
    setFields(response, status, outcome);
    return writeHead.call(response, status, ...rest);
  };
}

/**
 * Tells the response's status once. Its events would not do: after a hang-up, "close" comes before the handler has
 * chosen a status, "finish" never comes, and `end` writes no head.
 * @type {(response: any, listener: (status: number) => void) => void}
 */
function watchStatus(response, listener) {
  if (response.headersSent) return listener(response.statusCode);
  let isTold = false;
  for (const name of ["writeHead", "end"]) {
    const original = response[name];
    response[name] = (/** @type {unknown[]} */ ...parameters) => {
      const result = original.apply(response, parameters);
      if (!isTold) listener(response.statusCode);
      isTold = true;
      return result;
    };
  }
}

/**
 * `writeHead` takes an object, a list of pairs, or a list in which names and values alternate.
 * @type {(fields: any) => [string, unknown][]}
 */
function pairsOf(fields) {
  if (!Array.isArray(fields)) return Object.entries(fields);
  return Array.isArray(fields[0]) ? fields : fields.flatMap((name, i) => (i % 2 ? [] : [[name, fields[i + 1]]]));
}

/** @type {typeof API.rateLimitFetch} */
export function rateLimitFetch(client, options) {
  const decide = gate(client, options);
  if (!options.key && !options.proxies) {
    throw new InvalidCall(
      "a Request has no address: behind a proxy that sets X-Forwarded-For, set 'proxies' to the number of proxies, " +
        "such as { proxies: 1 }; otherwise give a function 'key', in which addressKey can take the server's address " +
        "of the visitor",
      "no-address",
    );
  }
  return async (request, next, context) => {
    /** @type {Outcome} */
    let outcome;
    try {
      outcome = await decide({
        given: [request, context],
        method: request.method,
        field: (name) => request.headers.get(name),
        whenGone: () => request.signal,
      });
    } catch (error) {
      // Nobody reads this response, but a server would log an error. nginx's logs use this status too.
      if (request.signal.aborted && error === request.signal.reason) return new Response(null, { status: 499 });
      throw error;
    }
    const { decision, rejection, judge } = outcome;
    // That is what a server answers if the handler throws.
    let status = 500;
    try {
      const response = rejection
        ? new Response(rejection.body, { status: rejection.status })
        : await next(/** @type {any} */ (decision));
      status = response.status;
      return withFields(response, outcome);
    } finally {
      judge?.(status);
    }
  };
}

/** @type {(response: Response, outcome: Outcome) => Response} */
function withFields(response, outcome) {
  try {
    addFields(response.headers, response.status, outcome);
    return response;
  } catch {
    // The fields of a redirect and of a result of `fetch` cannot be changed. A WebSocket's 101 cannot even be copied.
    if (response.status < 200) return response;
    const copy = new Response(response.body, response);
    addFields(copy.headers, copy.status, outcome);
    return copy;
  }
}
