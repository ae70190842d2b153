/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster, Sending } from "./cluster.js" */
/** @import { Receipt } from "./receipt.js" */
import { bodyOf, chargeOf, decisionOf, reasonFor } from "./answers.js";
import { ClusterFull, InvalidCall, Refused } from "./errors.js";
import { insisted } from "./ids.js";
import { checkCommitLabels } from "./labels.js";

/**
 * `isShared` says that others may hold the reservation too, since the application has chosen its idempotency key.
 * @typedef {{ permits: (API.Permit & { cost: number })[], receipt: Receipt, isShared: boolean }} Holding
 * @typedef {Pick<API.ReserveAllOptions, "labels"> & Holding} Terms
 */

/**
 * A reservation as the cluster has it, and the requests that end it. Each of its methods may be repeated.
 *
 * The ids of the commit, of its charges and of the cancel follow from the reservation's own. So each counts once, even
 * if another process repeats the reservation with its idempotency key and commits again.
 *
 * If the client has drawn the reservation's id, nobody else holds it. Then the ids of the commit and the cancel are
 * automatic too, and are released with the reservation's when the end is confirmed.
 *
 * These calls go before others that wait for a place, since a reservation holds its tokens until it ends.
 */
export class Booking {
  #cluster;
  #permits;
  #labels;
  /** @type {API.Labels | undefined} */
  #commitLabels;
  /**
   * Why a node has refused the commit's labels, until the caller is told.
   * @type {string | undefined}
   */
  #labelRefusal;
  #receipt;
  #node;
  #isShared;
  #isRestCharged = false;
  /** A full cluster has refused that charge. It may then not remember the commit either. */
  #lackedRoom = false;
  /**
   * The answer to such a commit, which stands for its repeats.
   * @type {Answer | undefined}
   */
  #accepted;
  /**
   * What has replaced it after another holder's cancel, or null if nothing could be reserved.
   * @type {Booking | null | undefined}
   */
  #successor;
  /** Whether the cluster has taken its id as an automatic one. */
  #isRemembered;
  /** The number of commits and cancels that were sent. */
  #endings = 0;
  /**
   * The answer to the commit or cancel whose id is released. It stands for the repeats, which no node would recognise.
   * @type {Answer | undefined}
   */
  #released;

  /**
   * @param {Cluster} cluster
   * @param {Terms} terms
   * @param {Answer} answer
   */
  constructor(cluster, { permits, labels, receipt, isShared }, answer) {
    /** @type {string} */
    this.id = answer.body.id;
    this.reserved = permits.map((permit) => permit.cost);
    this.decision = decisionOf(answer);
    /** @type {API.Reservation["ended"]} */
    this.ended = answer.body.ended;
    this.#cluster = cluster;
    this.#permits = permits;
    this.#labels = labels;
    this.#receipt = receipt;
    this.#isShared = isShared;
    this.#isRemembered = !isShared && Boolean(answer.body.remembered);
    receipt.admit(answer);
    // A node that was cut off has kept the reservation to itself.
    this.#node = this.decision.isolated ? answer.node : undefined;
  }

  /** @type {(numbers: number[]) => number[]} */
  #capped(numbers) {
    return this.#permits.map((permit, i) => Math.min(Number(numbers[i]), permit.cost));
  }

  /**
   * Gives labels to the commit and its charges. They are checked now, since a charge may come before the commit.
   * @type {(labels: API.Labels | undefined) => void}
   */
  relabel(labels) {
    this.#commitLabels = checkCommitLabels(labels, this.#labels);
  }

  /** @type {(used: number[]) => Promise<unknown>} */
  async report(used) {
    const call = { method: "POST", path: this.#pathOf("progress"), body: { used: oneOrList(this.#capped(used)) } };
    return bodyOf(
      await this.#cluster.ask({ ...call, expects: ["used"], node: this.#node, lane: "first", background: true }),
    );
  }

  /** Makes one attempt. */
  async renew() {
    const call = { method: "POST", path: this.#pathOf("renew"), expects: ["ttlMs"], node: this.#node, once: true };
    bodyOf(await this.#cluster.ask(call));
  }

  /** @type {(options: Sending) => Promise<void>} */
  async cancel(options) {
    const answer = await this.#settle("cancel", undefined, options);
    // An expiry that has billed nothing is as good as a cancel.
    if (!answer.body.billed || hasTokens(answer.body.billed)) bodyOf(answer);
  }

  /**
   * Cancels for an application that has asked in time, even if the reservation has expired since.
   * @type {(options: Sending) => Promise<void>}
   */
  async cancelOrUndo(options) {
    await this.cancel(options).catch((error) => {
      if (error.reason !== "expired") throw error;
      this.#receipt.undoLater();
    });
  }

  /** Unlike a cancel, an undo leaves the reservation to others who hold it under its idempotency key. */
  undoLater() {
    if (this.#node) this.#cluster.backlog.add((options) => this.cancel(options));
    else this.#receipt.undoLater();
  }

  /** @type {(costs: number[], options: Sending) => Promise<API.Settlement[]>} */
  async commit(costs, options) {
    const held = this.#capped(costs);
    const rest = excess(costs, held);
    const chargeRest = async () => hasTokens(rest) && !this.#isRestCharged && this.#charge("rest", rest, options);
    // While it is open, the charge comes first: if the commit then fails, no used token is missing, and the node
    // ignores the charge of an erased key. Otherwise the commit may be rejected, and must then change nothing.
    let chargesFirst = hasTokens(rest) && !this.#isRestCharged && !this.#accepted && (await this.#isOpen(options));
    let above;
    try {
      above = chargesFirst && (await chargeRest());
    } catch (error) {
      if (!(error instanceof ClusterFull)) throw error;
      // The commit needs no room, so the reserved tokens need not wait.
      [this.#lackedRoom, chargesFirst] = [true, false];
    }
    this.#isRestCharged ||= chargesFirst && !above;
    const answer = this.#accepted ?? (await this.#sendCommit(held, options));
    if (this.#lackedRoom && answer.status === 200) this.#accepted = answer;
    /**
     * If it has expired too long ago for this commit, only the progress that the cluster had heard is billed.
     * @type {number[] | undefined}
     */
    let billed = answer.body.billed;
    if (answer.status === 422 || answer.body.reason === "settled") {
      if (!(await this.#isCancelledByAnother(answer, options))) bodyOf(answer);
      if (hasTokens(costs) && this.#successor === undefined) this.#successor = await this.#reserveAnew(options);
      if (this.#successor) {
        this.#successor.#isRestCharged ||= this.#isRestCharged;
        this.#successor.#commitLabels = this.#commitLabels;
        return this.#successor.commit(costs, options);
      }
      billed = costs.map(() => 0);
    }
    const committed = billed ?? held;
    const unheard = excess(held, committed);
    const late = hasTokens(unheard) && (await this.#charge("late", unheard, options));
    if (!chargesFirst && (billed || [200, 404].includes(answer.status))) above = await chargeRest();
    const settlement = billed ? { returned: excess(this.reserved, billed) } : bodyOf(answer);
    if (above || late) throw above || late;
    this.#reportLostLabels();
    const [returned, charged] = [[settlement.returned].flat(), excess(costs, committed)];
    return committed.map((tokens, i) => ({
      ...settlement,
      committed: tokens,
      returned: returned[i],
      charged: charged[i],
    }));
  }

  /**
   * Bills work that has gone on after `paid` was billed. Each such step has an id of its own.
   * @type {(paid: number[], costs: number[], options: Sending) => Promise<API.Settlement[]>}
   */
  async chargeBeyond(paid, costs, options) {
    const more = excess(costs, paid);
    const refusal = hasTokens(more) && (await this.#charge(`late-${paid.reduce((a, b) => a + b)}`, more, options));
    if (refusal) throw refusal;
    return this.#capped(paid).map((committed, i) => ({
      committed,
      returned: Number(this.reserved[i]) - committed,
      charged: Number(paid[i]) + Number(more[i]) - committed,
    }));
  }

  /**
   * If the node refuses the labels, the tokens are committed without them. Another holder of the idempotency key may
   * have reserved with other labels.
   * @type {(held: number[], options: Sending) => Promise<Answer>}
   */
  async #sendCommit(held, options) {
    const labels = this.#commitLabels;
    const answer = await this.#settle("commit", { actual: oneOrList(held), labels }, options);
    if (!labels || answer.problem !== "malformed-request") return answer;
    this.#commitLabels = undefined;
    // The rest of the node's text says that the reservation is still open, which will no longer be true.
    [this.#labelRefusal] = String(answer.body.detail).split(";");
    return this.#sendCommit(held, options);
  }

  #reportLostLabels() {
    const reason = this.#labelRefusal;
    this.#labelRefusal = undefined;
    if (reason) throw new InvalidCall(`the job was committed without its labels: ${reason}`, "labels-refused");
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
   * @type {(options: Sending) => Promise<Booking | null>}
   */
  async #reserveAnew(options) {
    const receipt = this.#receipt.anew();
    const call = { method: "POST", path: "/v1/reserve", expects: ["allowed"], idempotencyKey: receipt.idempotencyKey };
    const answer = await this.#cluster.ask({ ...call, receipt, lane: "first", ...options }).catch((error) => {
      receipt.disown();
      throw error;
    });
    if (answer.status !== 200 || answer.body.isolated) receipt.disown(answer);
    if (!decisionOf(answer).allowed) return null;
    const terms = { permits: this.#permits, labels: this.#labels, receipt, isShared: true };
    return new Booking(this.#cluster, terms, answer);
  }

  /** @type {(step: "commit" | "cancel", body: object | undefined, options: Sending) => Promise<Answer>} */
  async #settle(step, body, options) {
    if (this.#released) return this.#released;
    const id = `${step}-${this.id}`;
    const identity = this.#isRemembered ? insisted(id) : { idempotencyKey: id };
    const call = { method: "POST", path: this.#pathOf(step), expects: ["returned"], body, node: this.#node };
    this.#endings++;
    const answer = await this.#cluster.ask({ ...call, ...identity, lane: "first", ...options });
    if (answer.status !== 200 || !this.#isRemembered) return answer;
    this.#receipt.ticket?.release();
    if (answer.isOnlyCopy && this.#endings === 1) {
      this.#released = answer;
      this.#cluster.releases.add(id, answer.mayHideCopy);
    }
    return answer;
  }

  /**
   * Returns the error for a refusal.
   * @type {(step: string, costs: number[], options: Sending) => Promise<Refused | undefined>}
   */
  async #charge(step, costs, options) {
    const permits = this.#permits.map((permit, i) => ({ ...permit, cost: costs[i] }));
    const labels = this.#commitLabels ? { ...this.#labels, ...this.#commitLabels } : this.#labels;
    const body = { ...(permits.length > 1 ? { permits } : permits[0]), labels };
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
   * It begins with the reservation's idempotency key, so that the journal shows both as one item.
   * @type {(step: string) => string}
   */
  #idOfCharge(step) {
    const readable = `${this.#receipt.idempotencyKey}:${step}:${this.id}`;
    return new TextEncoder().encode(readable).length <= 255 ? readable : `${step}-${this.id}`;
  }

  /** @type {(step: string) => string} */
  #pathOf(step) {
    return `/v1/reserve/${encodeURIComponent(this.id)}/${step}`;
  }
}

/** @type {(numbers: number[]) => boolean} */
export const hasTokens = (numbers) => numbers.some((number) => number > 0);

/** @type {(numbers: number[]) => number[] | number | undefined} */
const oneOrList = (numbers) => (numbers.length > 1 ? numbers : numbers[0]);

/** @type {(numbers: number[], bounds: number[]) => number[]} */
export const excess = (numbers, bounds) => numbers.map((number, i) => Math.max(0, number - Number(bounds[i])));
