import { text } from "node:stream/consumers";
import { serve } from "./helpers.mjs";

const numbers = { limit: 5, remaining: 4, retryAfterMs: 0, resetAfterMs: 100 };

export const allowed = (more) => ({ body: { allowed: true, ...numbers, ...more } });
export const refused = { status: 429, body: { allowed: false, ...numbers, retryAfterMs: 700 } };
export const problem = (status, name) => ({
  status,
  body: { type: `urn:millrace:problem:${name}`, detail: `detail of ${name}`, remedy: "the remedy" },
});
export const busy = problem(503, "busy");
/** The node reads the request, and closes the connection. */
export const hangUp = { hangsUp: true };
export const silence = new Promise(() => {});

/** A node that answers as `answer` says, and notes what it is asked. Checks of its health are not among its calls. */
export async function mockNode(t, answer = () => allowed()) {
  const node = { calls: [], checks: 0, answer };
  node.address = await serve(t, async (request, response) => {
    const sent = await text(request).catch(() => "");
    const call = {
      line: `${request.method} ${request.url}`,
      id: request.headers["idempotency-key"],
      headers: request.headers,
      body: sent ? JSON.parse(sent) : undefined,
      port: request.socket.remotePort,
    };
    response.on("close", () => Object.assign(call, { isClosed: true }));
    if (request.url === "/readyz") node.checks++;
    else node.calls.push(call);
    const { status = 200, headers, body, hangsUp } = await node.answer(call);
    if (hangsUp) request.socket.destroy();
    else response.writeHead(status, headers).end(typeof body === "string" ? body : JSON.stringify(body));
  });
  return node;
}

/** Gives these answers one after the other, and then repeats the last. */
export const inTurn =
  (...answers) =>
  ({ line }) =>
    answers.length > 1 && line !== "GET /readyz" ? answers.shift() : answers[0];

/** For tests in which no attempt should time out, however busy the machine is. */
export const patient = { timeoutMs: 60_000, attemptTimeoutMs: 30_000 };
