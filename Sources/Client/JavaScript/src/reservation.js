/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster } from "./cluster.js" */
import { bodyOf, chargeOf, decisionOf, reasonFor } from "./answers.js";
import { checkCount } from "./encoding.js";
import { InvalidCall, Refused, warnOnce } from "./errors.js";

const warn = warnOnce();

/**
 * The ids of the commit, of the charge above it and of the cancel follow from the reservation's own. So each counts
 * once, even if another process repeats the reservation with its idempotency key and commits again.
 *
 * These calls go before others that wait for a place, since a reservation that expires is billed in full.
 * @implements {API.Reservation}
 */
export class Reservation {
  /** @readonly */
  allowed = true;
  #cluster;
  #permits;
  #node;
  /**
   * How the caller has ended it. That holds from the first attempt, which may take effect without an answer.
   * @type {number[] | "cancelled" | undefined}
   */
  #end;

  /**
   * @param {Cluster} cluster
   * @param {(API.Permit & { cost: number })[]} permits
   * @param {Answer} answer
   */
  constructor(cluster, permits, answer) {
    /** @type {string} */
    this.id = answer.body.id;
    this.cost = Math.max(...permits.map((permit) => permit.cost));
    this.decision = decisionOf(answer);
    this.#cluster = cluster;
    this.#permits = permits;
    // A node that was cut off has kept the reservation to itself.
    this.#node = this.decision.isolated ? answer.node : undefined;
  }

  /** @type {API.Reservation["commit"]} */
  async commit(actual, { signal, timeoutMs } = {}) {
    const isList = Array.isArray(actual);
    if (!isList && this.#permits.some((permit) => permit.cost !== this.cost)) {
      const costs = this.#permits.map((permit) => permit.cost).join(" and ");
      warn(
        `commit(${actual}) counts ${actual} for each of the permits of ${costs}; pass a list with a number for each`,
      );
    }
    const each = await this.#commit(isList ? actual : this.#permits.map(() => actual), { signal, timeoutMs });
    return /** @type {any} */ (isList ? each : greatestOf(each));
  }

  /** @type {API.Reservation["cancel"]} */
  async cancel({ signal, timeoutMs } = {}) {
    this.#end ??= "cancelled";
    if (this.#end === "cancelled") bodyOf(await this.#settle("cancel", undefined, { signal, timeoutMs }));
  }

  /** @type {(actual: unknown[], options: API.CallOptions) => Promise<API.Settlement[]>} */
  async #commit(actual, options) {
    if (actual.length !== this.#permits.length) {
      const lengths = `${this.#permits.length}, and not ${actual.length}`;
      throw new InvalidCall(`'actual' must have one number for each permit: ${lengths}`, "actual-of-wrong-length");
    }
    const parts = this.#permits.map((permit, i) => {
      const cost = checkCount("actual", actual[i]);
      return {
        cost,
        committed: Math.min(cost, permit.cost),
        rest: { ...permit, cost: Math.max(0, cost - permit.cost) },
      };
    });
    const costs = parts.map((part) => part.cost);
    this.#end ??= costs;
    if (String(this.#end) !== String(costs)) {
      const how = this.#end === "cancelled" ? "cancelled" : `committed with ${this.#end.join(" and ")} tokens`;
      throw new InvalidCall(`the reservation was ${how} already; charge further tokens`);
    }
    const rests = parts.map((part) => part.rest);
    const committed = parts.map((part) => part.committed);
    // The charge comes first. If the commit then fails, the reservation expires, and no used token is missing.
    const charge = rests.some((rest) => rest.cost > 0) ? await this.#charge(rests, options) : undefined;
    const body = { actual: committed.length > 1 ? committed : committed[0] };
    const settlement = bodyOf(await this.#settle("commit", body, options));
    if (charge && !charge.allowed) {
      const tokens = rests.map((rest) => rest.cost).join(" and ");
      throw new Refused(`the ${tokens} tokens above the reservation were not counted: ${reasonFor(charge)}`, charge);
    }
    const returned = [settlement.returned].flat();
    return parts.map((part, i) => ({
      ...settlement,
      committed: part.committed,
      returned: returned[i],
      charged: part.rest.cost,
    }));
  }

  /** @type {(step: "commit" | "cancel", body: object | undefined, options: API.CallOptions) => Promise<Answer>} */
  #settle(step, body, options) {
    const path = `/v1/reserve/${encodeURIComponent(this.id)}/${step}`;
    const call = { method: "POST", path, expects: ["returned"], body };
    return this.#cluster.ask({
      ...call,
      idempotencyKey: `${step}-${this.id}`,
      node: this.#node,
      lane: "first",
      ...options,
    });
  }

  /** @type {(permits: API.Permit[], options: API.CallOptions) => Promise<API.Charge<unknown> | API.Refusal>} */
  async #charge(permits, options) {
    const body = permits.length > 1 ? { permits } : permits[0];
    const call = { method: "POST", path: "/v1/charge", expects: ["charged"], body };
    return chargeOf(await this.#cluster.ask({ ...call, idempotencyKey: `rest-${this.id}`, lane: "first", ...options }));
  }
}

/** @type {(settlements: API.Settlement[]) => API.Settlement} */
function greatestOf(each) {
  /** @type {(name: "committed" | "returned" | "charged") => number} */
  const most = (name) => Math.max(...each.map((settlement) => settlement[name]));
  return { ...each[0], committed: most("committed"), returned: most("returned"), charged: most("charged") };
}

/**
 * Runs `work` with a reservation, and cancels it if `work` ends without a commit.
 * @template T
 * @param {API.Reservation | API.Refusal} reservation
 * @param {(reservation: API.Reservation) => T | Promise<T>} work
 * @param {number | undefined} timeoutMs
 * @returns {Promise<T>}
 */
export async function within(reservation, work, timeoutMs) {
  if (!reservation.allowed) throw new Refused(`the reservation is refused: ${reasonFor(reservation)}`, reservation);
  let result;
  try {
    result = await work(reservation);
  } catch (error) {
    // The work's own error matters more than a cancel that fails.
    await reservation.cancel({ timeoutMs }).catch(() => {});
    throw error;
  }
  await reservation.cancel({ timeoutMs });
  return result;
}
