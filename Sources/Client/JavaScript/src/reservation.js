/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster } from "./cluster.js" */
import { bodyOf, chargeOf, decisionOf, reasonFor } from "./answers.js";
import { checkCount } from "./encoding.js";
import { InvalidCall, Refused } from "./errors.js";

/**
 * The ids of the commit, of the charge above it and of the cancel follow from the reservation's own. So each counts
 * once, even if another process repeats the reservation with its idempotency key and commits again.
 * @implements {API.Reservation}
 */
export class Reservation {
  /** @readonly */
  allowed = true;
  #cluster;
  #permit;
  #node;
  /**
   * How the caller has ended it. That holds from the first attempt, which may take effect without an answer.
   * @type {number | "cancelled" | undefined}
   */
  #end;

  /**
   * @param {Cluster} cluster
   * @param {API.Permit & { cost: number }} permit
   * @param {Answer} answer
   */
  constructor(cluster, permit, answer) {
    /** @type {string} */
    this.id = answer.body.id;
    this.cost = permit.cost;
    this.decision = decisionOf(answer);
    this.#cluster = cluster;
    this.#permit = permit;
    // A node that was cut off has kept the reservation to itself.
    this.#node = this.decision.isolated ? answer.node : undefined;
  }

  /** @type {API.Reservation["commit"]} */
  async commit(actual, { signal, timeoutMs } = {}) {
    checkCount("actual", actual);
    this.#end ??= actual;
    if (this.#end !== actual) {
      const how = this.#end === "cancelled" ? "cancelled" : `committed with ${this.#end} tokens`;
      throw new InvalidCall(`the reservation was ${how} already; charge further tokens`);
    }
    const committed = Math.min(actual, this.cost);
    const charged = actual - committed;
    // The charge comes first. If the commit then fails, the reservation expires, and the sum is still right.
    const charge = charged > 0 ? await this.#charge(charged, { signal, timeoutMs }) : undefined;
    const settlement = bodyOf(await this.#settle("commit", { actual: committed }, { signal, timeoutMs }));
    if (charge && !charge.allowed) {
      throw new Refused(`the ${charged} tokens above the reservation were not counted: ${reasonFor(charge)}`, charge);
    }
    return { ...settlement, charged };
  }

  /** @type {API.Reservation["cancel"]} */
  async cancel({ signal, timeoutMs } = {}) {
    this.#end ??= "cancelled";
    if (this.#end === "cancelled") bodyOf(await this.#settle("cancel", undefined, { signal, timeoutMs }));
  }

  /** @type {(step: "commit" | "cancel", body: object | undefined, options: API.CallOptions) => Promise<Answer>} */
  #settle(step, body, options) {
    const path = `/v1/reserve/${encodeURIComponent(this.id)}/${step}`;
    const call = { method: "POST", path, expects: ["returned"], body };
    return this.#cluster.ask({ ...call, idempotencyKey: `${step}-${this.id}`, node: this.#node, ...options });
  }

  /** @type {(cost: number, options: API.CallOptions) => Promise<API.Charge | API.Refusal>} */
  async #charge(cost, options) {
    const call = { method: "POST", path: "/v1/charge", expects: ["charged"], body: { ...this.#permit, cost } };
    return chargeOf(await this.#cluster.ask({ ...call, idempotencyKey: `rest-${this.id}`, ...options }));
  }
}
