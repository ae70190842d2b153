/** @import { CallOptions } from "millrace-client" */
/** @import { Cluster, Sending } from "./cluster.js" */
import { chargeOf } from "./answers.js";
import { unattended } from "./backlog.js";
import { json } from "./encoding.js";
import { Unavailable } from "./errors.js";

/**
 * A charge reports work that was done. So if it gets no verdict, the backlog takes over, under the same id.
 * @param {Cluster} cluster
 * @param {object} asked The body of the request.
 * @param {CallOptions & { idempotencyKey: string }} call
 * @param {boolean} [mayLackId] It goes without its id under a rule that takes none.
 */
export async function charge(cluster, asked, { idempotencyKey, ...options }, mayLackId = false) {
  // The application may change its objects while the charge waits.
  const body = JSON.parse(json(asked));
  /** @param {Sending} sending */
  const send = async (sending) => {
    const request = { method: "POST", path: "/v1/charge", expects: ["charged"], ...sending };
    const answer = await cluster.ask({ ...request, body, idempotencyKey });
    if (answer.problem !== "counted-by-owners" || !mayLackId) return chargeOf(answer);
    // Labels need an id, and such a rule has no journal for them.
    return chargeOf(await cluster.ask({ ...request, body: { ...body, labels: undefined } }));
  };
  try {
    return await send(options);
  } catch (error) {
    if (error instanceof Unavailable || options.signal?.aborted) cluster.backlog.add(unattended("a charge", send));
    throw error;
  }
}
