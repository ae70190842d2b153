import { text } from "node:stream/consumers";
import { serve } from "./helpers.mjs";
import { SlowRefusals } from "./package.mjs";
import { connectInMemory, isTimeVirtual } from "./virtual-time.mjs";

const { needsUndo } = SlowRefusals.prototype;

const numbers = { limit: 5, remaining: 4, retryAfterMs: 0, resetAfterMs: 100 };

export const allowed = (more) => ({ body: { allowed: true, ...numbers, ...more } });
/** A meter's answer. */
export const remembered = (more) => allowed({ remembered: true, ...more });
export const refused = { status: 429, body: { allowed: false, ...numbers, retryAfterMs: 700 } };
export const problem = (status, name) => ({
  status,
  body: { type: `urn:millrace:problem:${name}`, detail: `detail of ${name}`, remedy: "the remedy" },
});
export const busy = problem(503, "busy");
/** The node reads the request, and closes the connection. */
export const hangUp = { hangsUp: true };
export const silence = new Promise(() => {});

/** A call of a batch, as the request that it stands for. */
function partOf(batch, { do: verb = "acquire", id, idempotencyKey, automaticId, attempt, ...body }) {
  return Object.assign(Object.create(batch), {
    line: id ? `POST /v1/reserve/${id}/${verb}` : `POST /v1/${verb}`,
    id: idempotencyKey,
    headers: {
      ...batch.headers,
      "idempotency-key": idempotencyKey,
      "millrace-call": automaticId,
      "millrace-attempt": attempt,
    },
    body: Object.keys(body).length > 0 ? body : undefined,
    isJoined: true,
  });
}

/**
 * A node that answers as `answer` says, and notes what it is asked. Checks of its health are not among its calls.
 *
 * Each call of a batch is among its calls, and `batches` has the whole requests. If a call gets no proper answer, so
 * does its batch. `batchAnswers` are for the next whole batches. `released` has the ids that the batches release.
 *
 * All responses have its `headers`. Unless it `mayBeSlow`, no refusal is undone just because a busy machine has
 * delayed it.
 */
export async function mockNode(t, answer = () => allowed(), { mayBeSlow = false } = {}) {
  if (!mayBeSlow) SlowRefusals.prototype.needsUndo = () => false;
  t.after(() => Object.assign(SlowRefusals.prototype, { needsUndo }));
  const node = { calls: [], batches: [], batchAnswers: [], released: [], checks: 0, answer };
  async function answerTo(call) {
    if (call.line === "GET /readyz") node.checks++;
    else if (call.line !== "POST /v1/batch") node.calls.push(call);
    else return answerToBatch(call);
    return node.answer(call);
  }
  async function answerToBatch(batch) {
    node.batches.push(batch);
    node.released.push(...(batch.body.release ?? []));
    if (node.batchAnswers.length > 0) return node.batchAnswers.shift();
    const each = await Promise.all(batch.body.calls.map((call) => answerTo(partOf(batch, call))));
    const answers = each.map(({ status = 200, headers, body }) => ({ ...body, status, headers }));
    return each.find(({ body }) => typeof body !== "object") ?? { body: { answers } };
  }
  async function respond(call) {
    const { status = 200, headers, body, hangsUp } = await answerTo(call);
    if (hangsUp) return undefined;
    return {
      status,
      headers: { ...node.headers, ...headers },
      text: typeof body === "string" ? body : JSON.stringify(body),
    };
  }
  node.address = isTimeVirtual() ? connectInMemory(inMemory(respond)) : await serve(t, overHTTP(respond));
  return node;
}

const callOf = ({ method, path, headers }, sent) => ({
  line: `${method} ${path}`,
  id: headers["idempotency-key"],
  headers,
  body: sent ? JSON.parse(sent) : undefined,
});

const overHTTP = (respond) => async (request, response) => {
  const { method, url: path, headers, socket } = request;
  const call = callOf({ method, path, headers }, await text(request).catch(() => ""));
  call.port = socket.remotePort;
  response.on("close", () => Object.assign(call, { isClosed: true }));
  const reply = await respond(call);
  if (reply) response.writeHead(reply.status, reply.headers).end(reply.text);
  else socket.destroy();
};

const inMemory = (respond) => async (request) => {
  const headers = Object.fromEntries(
    Object.entries(request.headers).map(([name, value]) => [name.toLowerCase(), value]),
  );
  const reply = await respond(callOf({ ...request, headers }, new TextDecoder().decode(request.body)));
  if (!reply) throw new Error("socket hang up");
  return { ...reply, headers: new Headers(reply.headers) };
};

/** Gives these answers one after the other, and then repeats the last. */
export const inTurn =
  (...answers) =>
  ({ line }) =>
    answers.length > 1 && line !== "GET /readyz" ? answers.shift() : answers[0];

/** For tests in which no attempt should time out, however busy the machine is. */
export const patient = { timeoutMs: 60_000, attemptTimeoutMs: 30_000 };
