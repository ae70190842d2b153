// Middleware for Node's requests and responses.
/** @import * as API from "millrace-client" */
/** @import { Admission } from "./admission.js" */
/** @import { Outcome } from "./gate.js" */
import { gate } from "./gate.js";
import { addFields } from "./responses.js";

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
      original: request,
      peer: () => request.socket?.remoteAddress,
      whenGone: () => whenClosed(request, response),
    });
    const { decision, rejection, admission } = outcome;
    if (decision && response.locals) Object.assign(response.locals, { rateLimit: decision });
    if (admission && options.countIf) watchStatus(request, response, (status) => admission.judge(status));
    // The application may undo through `locals` for as long as it has the response.
    if (admission && !response.locals) response.once?.("close", () => endIfAnswered(response, admission));
    // Other middleware, such as a timeout, may have answered meanwhile.
    if (response.headersSent) return !rejection;
    setFields(response, response.statusCode, outcome);
    if (rejection) {
      response.statusCode = rejection.status;
      response.end(rejection.body);
    } else if (admission) {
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

/**
 * After a hang-up the request goes on, so a later limiter or the status may still undo it.
 * @type {(response: any, admission: Admission) => void}
 */
function endIfAnswered(response, admission) {
  if (!response.writableEnded) return;
  admission.close();
  admission.end();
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
 * Tells the status that the visitor gets, once. Node sends the head with the first chunk, so a response that the server
 * gives up before that is a 500. Events would not do: after a hang-up, "close" comes before the handler has chosen a
 * status, and "finish" never comes.
 * @type {(request: any, response: any, listener: (status: number) => void) => void}
 */
function watchStatus({ socket }, response, listener) {
  if (response.headersSent) return listener(response.statusCode);
  let isTold = false;
  const tell = (/** @type {number} */ status) => {
    if (!isTold) listener(status);
    isTold = true;
  };
  for (const name of ["write", "end"]) {
    const original = response[name];
    response[name] = (/** @type {unknown[]} */ ...parameters) => {
      const result = original.apply(response, parameters);
      tell(response.statusCode);
      return result;
    };
  }
  response.once("close", () => {
    const hasVisitorLeft = socket?.readableEnded || socket?.errored;
    if (response.errored) tell(500);
    else if (response.headersSent) tell(hasVisitorLeft ? response.statusCode : 500);
  });
}

/**
 * `writeHead` takes an object, a list of pairs, or a list in which names and values alternate.
 * @type {(fields: any) => [string, unknown][]}
 */
function pairsOf(fields) {
  if (!Array.isArray(fields)) return Object.entries(fields);
  return Array.isArray(fields[0]) ? fields : fields.flatMap((name, i) => (i % 2 ? [] : [[name, fields[i + 1]]]));
}
