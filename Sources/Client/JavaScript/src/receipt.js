/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster, Sending } from "./cluster.js" */
/** @import { Identity } from "./ids.js" */
import { bodyOf } from "./answers.js";
import { checkNoOthers, checkOptions, json } from "./encoding.js";
import { InvalidCall, Unavailable } from "./errors.js";
import { insisted, isPassedBack, uuid } from "./ids.js";
import { Ticket } from "./ticket.js";

/** One invocation of an acquire or a reservation that has an id, and the means to take it back. */
export class Receipt {
  /** The attempts that may have reached a node, and have no verdict. `Cluster` counts them. */
  unanswered = 0;
  /** Whether the application has asked for an undo. */
  isWithdrawn = false;
  /**
   * It has one if its id may be released, once nobody can ask for an undo.
   * @type {Ticket | undefined}
   */
  ticket;
  #cluster;
  #isLook;
  #isAbandoned = false;
  /** Whether the cluster has counted the call, and no undo has taken it back. */
  #isBilled = false;

  /**
   * @param {Cluster} cluster
   * @param {Identity} identity
   * @param {Record<string, unknown>} body
   */
  constructor(cluster, { idempotencyKey, automaticId }, body) {
    this.text = json(body);
    this.#cluster = cluster;
    this.idempotencyKey = idempotencyKey;
    this.automaticId = automaticId;
    /** All attempts with an idempotency key send this as `Millrace-Attempt`. An automatic id has one invocation. */
    this.attempt = idempotencyKey === undefined ? undefined : (automaticId ?? uuid());
    this.#isLook = isLook(body);
  }

  /** Another invocation of the same call. */
  anew() {
    return new Receipt(this.#cluster, this, JSON.parse(this.text));
  }

  /**
   * Undoes the failed call whose error has named this key. To the cluster, that call's automatic id is another id, so
   * both calls would count if the process that made the first one has ended before its undo.
   */
  supersede() {
    if (this.automaticId !== undefined || !isPassedBack(this.idempotencyKey)) return;
    new Receipt(this.#cluster, insisted(String(this.idempotencyKey)), JSON.parse(this.text)).undoLater();
  }

  /**
   * Takes the answer that has admitted the call.
   * @param {Answer} answer
   */
  admit({ body, isOnlyCopy, mayHideCopy }) {
    const isRemembered = body.remembered || this.idempotencyKey !== undefined;
    this.#isBilled = isRemembered && !body.isolated && !this.#isLook;
    if (!body.remembered || !isOnlyCopy || this.automaticId === undefined) return;
    this.ticket = new Ticket(this.#cluster.releases, this.automaticId, mayHideCopy);
  }

  /**
   * For a call that the application will not know as admitted. Undoes it in the background if it may count.
   * @param {Answer} [answer]
   * @param {boolean} [isGuarded] Its rules have so far ignored an automatic id. They may have become meters.
   */
  disown(answer, isGuarded) {
    const { backlog, refusals, precautions, slowRefusals } = this.#cluster;
    if (this.unanswered === 0 && (isGuarded || !slowRefusals.needsUndo(answer))) return;
    // The cluster would have replayed an attempt that had counted. A node that is cut off cannot know of one.
    const isRefused = answer?.status === 429 && !answer.body.isolated;
    if (isGuarded) this.undoLater(precautions);
    else this.undoLater(isRefused ? refusals : backlog);
  }

  undoLater(backlog = this.#cluster.backlog) {
    this.ticket?.forfeit();
    if (this.#isAbandoned || this.#isLook) return;
    this.#isAbandoned = true;
    backlog.add((options) => this.#send(options));
  }

  /** @type {(options: API.CallOptions) => Promise<API.Undo>} */
  async undo(options) {
    this.isWithdrawn = true;
    this.ticket?.forfeit();
    try {
      return await this.#send(options);
    } catch (error) {
      if (error instanceof Unavailable || options.signal?.aborted) this.undoLater();
      if (error instanceof Unavailable) return { outcome: "pending" };
      throw error;
    }
  }

  /** @type {(options: Sending) => Promise<API.Undo>} */
  async #send(options) {
    const { idempotencyKey, automaticId } = this;
    const call = { method: "POST", path: "/v1/undo", expects: ["outcome"], idempotencyKey, automaticId };
    const mayBeIgnored = idempotencyKey === undefined;
    /** @type {API.Undo} */
    const undo = bodyOf(await this.#cluster.ask({ ...call, mayBeIgnored, receipt: this, lane: "first", ...options }));
    if (undo.outcome === "undone") this.#isBilled = false;
    // The cluster cannot tell a call that it has forgotten from one that has never counted.
    return undo.outcome === "unknown" && this.#isBilled ? { outcome: "kept", reason: "too-late" } : undo;
  }
}

/**
 * Whether the call takes no tokens.
 * @type {(body: Record<string, unknown>) => boolean}
 */
export const isLook = ({ permits, cost }) =>
  Array.isArray(permits) ? permits.every((permit) => permit.cost === 0) : cost === 0;

/** An admitted decision has its receipt under this name. A `WeakMap` would keep the garbage collector busy. */
const RECEIPT = Symbol("receipt");

/** @type {(decision: API.Decision) => Receipt | undefined} */
export const receiptOf = (decision) => Reflect.get(decision, RECEIPT);

/**
 * Gives a decision its `undo`. That is not enumerable, so a decision stays plain data that one can compare and clone.
 *
 * The decision and its `undo` both hold the receipt, so the id is released only when the application has dropped both.
 * @param {API.Decision} decision
 * @param {Receipt | undefined} receipt There is none if the cluster cannot find the call again.
 * @param {boolean} hasCounted
 * @returns {API.UndoableDecision}
 */
export function undoable(decision, receipt, hasCounted) {
  if (receipt && hasCounted) Object.defineProperty(decision, RECEIPT, { value: receipt });
  receipt?.ticket?.releaseAfter(receipt);
  /** @type {API.UndoableDecision["undo"]} */
  async function undo(options = {}) {
    const { signal, timeoutMs, ...others } = checkOptions(options);
    checkNoOthers(others);
    if (!hasCounted) return { outcome: "unknown" };
    if (receipt) return receipt.undo({ signal, timeoutMs });
    throw new InvalidCall(
      decision.isolated
        ? "a node that was cut off has admitted this call, so it cannot be undone"
        : "the cluster does not remember this call, since its rule is no meter; to undo such a call, set " +
            "'exactlyOnce' or 'idempotencyKey'",
    );
  }
  return /** @type {any} */ (
    Object.defineProperty(decision, "undo", { value: undo, writable: true, configurable: true })
  );
}
