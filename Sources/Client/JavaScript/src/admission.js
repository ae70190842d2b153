/** @import * as API from "millrace-client" */
import { warnOnce } from "./errors.js";
import { receiptOf } from "./receipt.js";

const warn = warnOnce();

/** @type {WeakMap<object, Set<Admission>>} */
const byRequest = new WeakMap();

/**
 * The admissions of the limiters that a request has passed so far.
 * @type {(request: object) => Admission[]}
 */
export const admissionsOf = (request) => Array.from(byRequest.get(request) ?? []);

/** The permits that one limiter has taken for a request. */
export class Admission {
  #request;
  #counts;
  #isUndone = false;
  #isHandedOut = false;
  /** @type {Promise<unknown> | undefined} */
  #judging;

  /**
   * @param {object} request
   * @param {API.Permit[]} permits
   * @param {API.Decision} decision
   * @param {((status: number) => boolean | Promise<boolean>) | undefined} counts It never throws.
   */
  constructor(request, permits, decision, counts) {
    this.permits = permits;
    this.decision = decision;
    this.#request = request;
    this.#counts = counts;
    byRequest.set(request, (byRequest.get(request) ?? new Set()).add(this));
  }

  /** @param {API.Permit} permit */
  covers({ rule, key, cost = 1, plan }) {
    return this.permits.some(
      (own) => own.rule === rule && own.key === key && (own.cost ?? 1) === cost && own.plan === plan,
    );
  }

  /**
   * Undoes the call unless a response with this status counts.
   * @param {number} status
   */
  judge(status) {
    this.#judging = Promise.all([this.#judging, this.#judge(status)]);
  }

  /** @param {number} status */
  async #judge(status) {
    if (!this.#counts || this.#isUndone) return;
    const verdict = this.#counts(status);
    // Without a promise, the undo is queued before the response leaves, so that a following `close` waits for it.
    if (!(typeof verdict === "boolean" ? verdict : await verdict)) this.undo();
  }

  /** The visitor does not wait for this. A call that the cluster does not remember stays counted. */
  undo() {
    this.#isUndone = true;
    this.close();
    const receipt = receiptOf(this.decision);
    if (receipt) receipt.undoLater();
    else if (this.#counts) this.#undoAtStandIn();
  }

  /** An `Acquirer` that is no `Client` makes its own decisions, which have no receipt. */
  async #undoAtStandIn() {
    try {
      await /** @type {API.UndoableDecision} */ (this.decision).undo();
    } catch (error) {
      warn(`a request stays counted, since its undo has failed: ${error}`);
    }
  }

  /** The application has the decision, and may undo it even after the request. Only a finalizer knows for how long. */
  handOut() {
    this.#isHandedOut = true;
  }

  /** The request has ended, and no further status will be judged. Releases its id, unless it may still be undone. */
  async end() {
    await this.#judging;
    if (!this.#isHandedOut) receiptOf(this.decision)?.ticket?.release();
  }

  /** No further limiter will see the request. If it is dispatched again, it counts again. */
  close() {
    byRequest.get(this.#request)?.delete(this);
  }
}
