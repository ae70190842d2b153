// Middleware for the `Request` and `Response` of `fetch`.
/** @import * as API from "millrace-client" */
/** @import { Admission } from "./admission.js" */
/** @import { Outcome } from "./gate.js" */
import { checkOptions } from "./encoding.js";
import { InvalidCall } from "./errors.js";
import { gate } from "./gate.js";
import { addFields } from "./responses.js";

const Bun = Reflect.get(globalThis, "Bun");
const { AsyncLocalStorage } = Reflect.get(globalThis, "process")?.getBuiltinModule?.("node:async_hooks") ?? globalThis;

/**
 * The request whose handler is running, as its first limiter has got it. Middleware in between may have copied it.
 * @type {{ getStore(): Request | undefined, run<T>(request: Request, work: () => T): T } | undefined}
 */
const enclosing = AsyncLocalStorage && new AsyncLocalStorage();

/** @type {typeof API.rateLimitFetch} */
export function rateLimitFetch(client, options) {
  const { address, ...others } = checkOptions(options);
  const decide = gate(client, others);
  if (address === undefined ? options.proxies === 0 : typeof address !== "function") {
    throw new InvalidCall(
      "a Request has no address, so { proxies: 0 } needs a function 'address' that finds that of the connection, " +
        "such as (request, info) => info.remoteAddr.hostname in Deno",
      "no-address",
    );
  }
  return async (request, next, context) => {
    const outer = enclosing?.getStore();
    // A handler may dispatch other requests, which count on their own.
    const original = outer?.url === request.url && outer.method === request.method ? outer : request;
    /** @type {Outcome} */
    let outcome;
    try {
      const peer = () => address?.(request, /** @type {any} */ (context));
      outcome = await decide({ given: [request, context], original, peer, whenGone: () => request.signal });
    } catch (error) {
      // Nobody reads this response, but a server would log an error. nginx's logs use this status too.
      if (request.signal.aborted && error === request.signal.reason) return new Response(null, { status: 499 });
      throw error;
    }
    const { decision, rejection, admission } = outcome;
    if (rejection) return withFields(new Response(rejection.body, { status: rejection.status }), outcome);
    if (!ignoresArguments(next)) admission?.handOut();
    let [status, isWatched] = [500, false];
    try {
      const handle = () => next(/** @type {any} */ (decision));
      const result = await (enclosing ? enclosing.run(original, handle) : handle());
      // Bun's handlers return nothing when they have accepted a WebSocket.
      if (Bun && result === undefined) {
        status = 101;
        return /** @type {any} */ (result);
      }
      const response = withFields(/** @type {Response} */ (result), outcome);
      status = response.status;
      if (!admission || !options.countIf || isWholeInBun(response) || !response.body) return response;
      isWatched = true;
      return watched(response, admission, request.signal);
    } catch (thrown) {
      status = statusOf(thrown);
      throw thrown instanceof Response ? withFields(thrown, outcome) : thrown;
    } finally {
      admission?.close();
      if (options.countIf) admission?.judge(request.signal.reason?.name === "TimeoutError" ? 504 : status);
      if (!isWatched) admission?.end();
    }
  };
}

/**
 * Only an arrow function without parameters is sure to. Others of length 0 may have `...rest` or `arguments`.
 * @type {(handler: Function) => boolean}
 */
const ignoresArguments = (handler) => /^(async ?)?\(\) ?=>/.test(Function.prototype.toString.call(handler));

/**
 * The status that a framework sends if a handler throws. An error's own `status` may be that of some other service.
 * @type {(thrown: any) => number}
 */
function statusOf(thrown) {
  // Remix throws a `Response`, SvelteKit a plain object, and Hono an error that has `getResponse`.
  if (Number.isInteger(thrown?.status) && (!(thrown instanceof Error) || "getResponse" in thrown)) return thrown.status;
  // Next.js ends the digests of `redirect()` and `notFound()` with the status.
  return Number(/^NEXT_.*;(\d{3});?$/s.exec(thrown?.digest)?.[1] ?? 500);
}

/**
 * Whether Bun has the whole body in memory, so that it cannot fail. Bun chooses a text's `Content-Type` only when it
 * sends it, and no longer can once `body` was read. Only its description of a response tells a text from a stream.
 * @type {(response: Response) => boolean}
 */
const isWholeInBun = (response) =>
  Boolean(Bun) && !response.headers.has("Content-Type") && /^ {2}Blob \(/m.test(Bun.inspect(response));

/**
 * A body that fails before its first chunk is a 500, unless it fails because the visitor has left.
 * @type {(response: Response, admission: Admission, signal: AbortSignal) => Response}
 */
function watched(response, admission, signal) {
  const reader = /** @type {ReadableStream} */ (response.body).getReader();
  let hasBegun = false;
  /** @type {UnderlyingDefaultSource} */
  const source = {
    async pull(controller) {
      const { done, value } = await reader.read().catch((error) => {
        if (!hasBegun && !signal.aborted) admission.judge(500);
        throw error;
      });
      if (!hasBegun) admission.end();
      hasBegun = true;
      if (done) controller.close();
      else controller.enqueue(value);
    },
    cancel: (reason) => reader.cancel(reason),
  };
  return new Response(new ReadableStream(source, { highWaterMark: 0 }), response);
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
