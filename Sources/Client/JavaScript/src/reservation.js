/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster, Sending } from "./cluster.js" */
/** @import { Receipt } from "./receipt.js" */
import { bodyOf, chargeOf, decisionOf, reasonFor } from "./answers.js";
import { checkCount } from "./encoding.js";
import { InvalidCall, Refused, Unavailable, warnOnce } from "./errors.js";
import { Progress } from "./progress.js";

const [warn, warnOfCommit] = [warnOnce(), warnOnce()];

/**
 * `isShared` says that others may hold the reservation too, since the application has chosen its idempotency key.
 * @typedef {{ permits: (API.Permit & { cost: number })[], receipt: Receipt, isShared: boolean }} Holding
 * @typedef {API.ReserveAllOptions & Holding} Terms
 */

/**
 * The ids of the commit, of its charges and of the cancel follow from the reservation's own. So each counts once, even
 * if another process repeats the reservation with its idempotency key and commits again.
 *
 * These calls go before others that wait for a place, since a reservation that expires is billed in full. If one gets
 * no verdict, the backlog repeats it.
 * @implements {API.Reservation}
 */
export class Reservation {
  /** @readonly */
  allowed = true;
  #cluster;
  #permits;
  #labels;
  #receipt;
  #progress;
  #node;
  #isShared;
  #isRestCharged = false;
  /**
   * What has replaced it after another holder's cancel, or null if nothing could be reserved.
   * @type {Reservation | null | undefined}
   */
  #successor;
  /**
   * How the caller has ended it. That holds from the first attempt, which may take effect without an answer.
   * @type {number[] | "cancelled" | undefined}
   */
  #end;

  /**
   * @param {Cluster} cluster
   * @param {Terms} terms
   * @param {Answer} answer
   */
  constructor(cluster, { permits, labels, receipt, isShared, onExpiry, ttlMs }, answer) {
    /** @type {string} */
    this.id = answer.body.id;
    this.cost = Math.max(...permits.map((permit) => permit.cost));
    this.decision = decisionOf(answer);
    /** @type {API.Reservation["ended"]} */
    this.ended = answer.body.ended;
    this.#cluster = cluster;
    this.#permits = permits;
    this.#labels = labels;
    this.#receipt = receipt;
    this.#isShared = isShared;
    if (onExpiry === "progress") this.#progress = new Progress(permits.length, ttlMs, (used) => this.#report(used));
    // A node that was cut off has kept the reservation to itself.
    this.#node = this.decision.isolated ? answer.node : undefined;
  }

  /** @type {API.Reservation["progress"]} */
  progress(used) {
    if (!this.#progress)
      throw new InvalidCall(`progress needs a reservation with { onExpiry: "progress" }`, "no-progress");
    this.#progress.note(this.#forEachPermit("progress", "used", used));
  }

  /**
   * @param {number | readonly number[]} [actual]
   * @param {API.CallOptions} [options]
   * @returns {Promise<any>}
   */
  async commit(actual, { signal, timeoutMs } = {}) {
    const noted =
      actual === undefined && this.#progress && (Array.isArray(this.#end) ? this.#end : this.#progress.used);
    const costs = noted || this.#forEachPermit("commit", "actual", actual);
    const isFirst = this.#endAs(costs);
    if (String(this.#end) !== String(costs)) {
      const how = Array.isArray(this.#end) ? `committed with ${this.#end.join(" and ")} tokens` : "cancelled";
      throw new InvalidCall(`the reservation was ${how} already; charge further tokens`);
    }
    try {
      const each = await this.#commit(costs, { signal, timeoutMs });
      return Array.isArray(actual) ? each : greatestOf(each);
    } catch (error) {
      if (isFirst && (error instanceof Unavailable || signal?.aborted)) {
        this.#cluster.backlog.add((options) =>
          this.#commit(costs, options).catch((late) => {
            if (late instanceof Unavailable) throw late;
            warnOfCommit(`a commit has failed in the background: ${late.message}`);
          }),
        );
      }
      throw error;
    }
  }

  /** @type {API.Reservation["cancel"]} */
  async cancel({ signal, timeoutMs } = {}) {
    const isFirst = this.#endAs("cancelled");
    if (this.#end !== "cancelled") return;
    try {
      await this.#cancel({ signal, timeoutMs });
    } catch (error) {
      if (isFirst && (error instanceof Unavailable || signal?.aborted)) {
        this.#cluster.backlog.add((options) =>
          this.#cancel(options).catch((late) => {
            if (late.reason !== "expired") throw late;
            // The application has cancelled in time.
            this.#receipt.undoLater();
          }),
        );
      }
      throw error;
    }
  }

  /**
   * Ends a reservation whose block is left, unless the block has done that.
   * @type {(reservation: Reservation, options: API.CallOptions) => Promise<void>}
   */
  static async leave(reservation, options) {
    const progress = reservation.#progress;
    const hasDelivered = reservation.#end === undefined && hasTokens(progress?.used ?? []);
    try {
      await (hasDelivered ? reservation.commit(undefined, options) : reservation.cancel(options));
    } catch (error) {
      // The stream is delivered, and the backlog has its commit.
      if (!progress || !(error instanceof Unavailable)) throw error;
    }
  }

  /**
   * Whether the reservation had no end before.
   * @type {(end: number[] | "cancelled") => boolean}
   */
  #endAs(end) {
    if (this.#end !== undefined) return false;
    this.#end = end;
    this.#progress?.stop();
    return true;
  }

  /** @type {(method: string, name: string, numbers: unknown) => number[]} */
  #forEachPermit(method, name, numbers) {
    const permits = this.#permits;
    if (Array.isArray(numbers)) {
      if (numbers.length === permits.length) return permits.map((_, i) => checkCount(name, numbers[i]));
      const lengths = `${permits.length}, and not ${numbers.length}`;
      throw new InvalidCall(`'${name}' must have one number for each permit: ${lengths}`, "actual-of-wrong-length");
    }
    const number = checkCount(name, numbers);
    if (permits.some((permit) => permit.cost !== this.cost)) {
      const costs = permits.map((permit) => permit.cost).join(" and ");
      warn(
        `${method}(${number}) counts ${number} for each of the permits of ${costs}; pass a list with a number for each`,
      );
    }
    return permits.map(() => number);
  }

  /** @type {(numbers: number[]) => number[]} */
  #capped(numbers) {
    return this.#permits.map((permit, i) => Math.min(Number(numbers[i]), permit.cost));
  }

  /** @type {(used: number[]) => Promise<unknown>} */
  async #report(used) {
    const call = { method: "POST", path: this.#pathOf("progress"), body: { used: oneOrList(this.#capped(used)) } };
    return bodyOf(
      await this.#cluster.ask({ ...call, expects: ["used"], node: this.#node, lane: "first", background: true }),
    );
  }

  /** @type {(options: Sending) => Promise<void>} */
  async #cancel(options) {
    const answer = await this.#settle("cancel", undefined, options);
    // An expiry that has billed nothing is as good as a cancel.
    if (!answer.body.billed || hasTokens(answer.body.billed)) bodyOf(answer);
  }

  /** @type {(costs: number[], options: Sending) => Promise<API.Settlement[]>} */
  async #commit(costs, options) {
    const held = this.#capped(costs);
    const rest = excess(costs, held);
    const chargeRest = async () => hasTokens(rest) && !this.#isRestCharged && this.#charge("rest", rest, options);
    // While it is open, the charge comes first: if the commit then fails, no used token is missing, and the node
    // ignores the charge of an erased key. Otherwise the commit may be rejected, and must then change nothing.
    const chargesFirst = hasTokens(rest) && !this.#isRestCharged && (await this.#isOpen(options));
    let above = chargesFirst && (await chargeRest());
    this.#isRestCharged ||= chargesFirst && !above;
    const answer = await this.#settle("commit", { actual: oneOrList(held) }, options);
    /**
     * If it has expired, only the progress that the cluster had heard is billed.
     * @type {number[] | undefined}
     */
    let billed = answer.body.billed;
    if (answer.status === 422 || answer.body.reason === "settled") {
      if (!(await this.#isCancelledByAnother(answer, options))) bodyOf(answer);
      if (hasTokens(costs) && this.#successor === undefined) this.#successor = await this.#reserveAnew(options);
      if (this.#successor) {
        this.#successor.#isRestCharged ||= this.#isRestCharged;
        return this.#successor.#commit(costs, options);
      }
      billed = costs.map(() => 0);
    }
    const committed = billed ?? held;
    const unheard = excess(held, committed);
    const late = hasTokens(unheard) && (await this.#charge("late", unheard, options));
    if (!chargesFirst && (billed || [200, 404].includes(answer.status))) above = await chargeRest();
    const reserved = this.#permits.map((permit) => permit.cost);
    const settlement = billed ? { returned: excess(reserved, billed) } : bodyOf(answer);
    if (above || late) throw above || late;
    const [returned, charged] = [[settlement.returned].flat(), excess(costs, committed)];
    return committed.map((tokens, i) => ({
      ...settlement,
      committed: tokens,
      returned: returned[i],
      charged: charged[i],
    }));
  }

  /**
   * Whether nobody else has ended it. A commit with a list of the wrong length tells, and changes nothing.
   * @type {(options: Sending) => Promise<boolean>}
   */
  async #isOpen(options) {
    if (this.ended || this.#receipt.isWithdrawn) return false;
    if (!this.#isShared) return true;
    const body = { actual: this.#permits.length === 2 ? [0, 0, 0] : [0, 0] };
    const call = { method: "POST", path: this.#pathOf("commit"), expects: ["returned"], body, node: this.#node };
    return (await this.#cluster.ask({ ...call, lane: "first", ...options })).status !== 404;
  }

  /**
   * The rejection of a commit does not say so. But only the call that has ended a reservation can be repeated.
   * @type {(rejection: Answer, options: Sending) => Promise<boolean>}
   */
  async #isCancelledByAnother(rejection, options) {
    if (!this.#isShared || this.#receipt.isWithdrawn) return false;
    const nothing = { actual: oneOrList(this.#permits.map(() => 0)) };
    const repeat =
      rejection.status === 404 ? this.#settle("cancel", undefined, options) : this.#settle("commit", nothing, options);
    return (await repeat).status === 200;
  }

  /**
   * The job's next reservation. Unlike a charge, its commit also keeps the job's retries from counting.
   * @type {(options: Sending) => Promise<Reservation | null>}
   */
  async #reserveAnew(options) {
    const receipt = this.#receipt.anew();
    const call = { method: "POST", path: "/v1/reserve", expects: ["allowed"], idempotencyKey: receipt.idempotencyKey };
    const answer = await this.#cluster.ask({ ...call, receipt, lane: "first", ...options }).catch((error) => {
      receipt.disown();
      throw error;
    });
    if (answer.status !== 200 || answer.body.isolated) receipt.disown();
    // Old nodes answer with the cancelled one.
    if (!decisionOf(answer).allowed || answer.body.id === this.id) return null;
    const terms = { permits: this.#permits, labels: this.#labels, receipt, isShared: true };
    return new Reservation(this.#cluster, this.#progress ? { ...terms, onExpiry: "progress" } : terms, answer);
  }

  /** @type {(step: "commit" | "cancel", body: object | undefined, options: Sending) => Promise<Answer>} */
  #settle(step, body, options) {
    const call = { method: "POST", path: this.#pathOf(step), expects: ["returned"], body, node: this.#node };
    return this.#cluster.ask({ ...call, idempotencyKey: `${step}-${this.id}`, lane: "first", ...options });
  }

  /**
   * Returns the error for a refusal.
   * @type {(step: "rest" | "late", costs: number[], options: Sending) => Promise<Refused | undefined>}
   */
  async #charge(step, costs, options) {
    const permits = this.#permits.map((permit, i) => ({ ...permit, cost: costs[i] }));
    const body = { ...(permits.length > 1 ? { permits } : permits[0]), labels: this.#labels };
    const call = {
      method: "POST",
      path: "/v1/charge",
      expects: ["charged"],
      body,
      idempotencyKey: this.#idOfCharge(step),
    };
    const charge = chargeOf(await this.#cluster.ask({ ...call, lane: "first", ...options }));
    if (charge.allowed) return undefined;
    const which = step === "rest" ? "above the reservation" : "since the last progress";
    return new Refused(`the ${costs.join(" and ")} tokens ${which} were not counted: ${reasonFor(charge)}`, charge);
  }

  /**
   * It begins with the reservation's idempotency key, so that the journal shows both as one item. Earlier clients may
   * repeat the rest of a reservation without labels or progress, so that keeps their id.
   * @type {(step: "rest" | "late") => string}
   */
  #idOfCharge(step) {
    const readable = `${this.#receipt.idempotencyKey}:${step}:${this.id}`;
    const isNew = step === "late" || Object.keys(this.#labels ?? {}).length > 0 || this.#progress;
    return isNew && new TextEncoder().encode(readable).length <= 255 ? readable : `${step}-${this.id}`;
  }

  /** @type {(step: string) => string} */
  #pathOf(step) {
    return `/v1/reserve/${encodeURIComponent(this.id)}/${step}`;
  }
}

/** @type {(numbers: number[]) => boolean} */
const hasTokens = (numbers) => numbers.some((number) => number > 0);

/** @type {(numbers: number[]) => number[] | number | undefined} */
const oneOrList = (numbers) => (numbers.length > 1 ? numbers : numbers[0]);

/** @type {(numbers: number[], bounds: number[]) => number[]} */
const excess = (numbers, bounds) => numbers.map((number, i) => Math.max(0, number - Number(bounds[i])));

/** @type {(settlements: API.Settlement[]) => API.Settlement} */
function greatestOf(each) {
  /** @type {(name: "committed" | "returned" | "charged") => number} */
  const most = (name) => Math.max(...each.map((settlement) => settlement[name]));
  return { ...each[0], committed: most("committed"), returned: most("returned"), charged: most("charged") };
}

/**
 * Runs `work` with a reservation, and ends it if `work` has not.
 * @template T
 * @param {API.Reservation | API.Refusal} reservation
 * @param {(reservation: API.Reservation) => T | Promise<T>} work
 * @param {number | undefined} timeoutMs
 * @returns {Promise<T>}
 */
export async function within(reservation, work, timeoutMs) {
  if (!reservation.allowed) throw new Refused(`the reservation is refused: ${reasonFor(reservation)}`, reservation);
  // A subclass of the client may return a reservation of its own.
  const leave = () =>
    reservation instanceof Reservation
      ? Reservation.leave(reservation, { timeoutMs })
      : reservation.cancel({ timeoutMs });
  let result;
  try {
    result = await work(reservation);
  } catch (error) {
    // The work's own error matters more than a commit or cancel that fails.
    await leave().catch(() => {});
    throw error;
  }
  await leave();
  return result;
}
