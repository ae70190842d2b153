/** @import * as API from "millrace-client" */
/** @import { Cluster, Sending } from "./cluster.js" */
import { bodyOf } from "./answers.js";
import { checkNoOthers, checkOptions, json } from "./encoding.js";
import { InvalidCall, Unavailable } from "./errors.js";

/** One invocation of an acquire or a reservation that has an idempotency key, and the means to take it back. */
export class Receipt {
  /** All attempts send this as `Millrace-Attempt`. */
  attempt = crypto.randomUUID();
  /** The attempts that may have reached a node, and have no verdict. `Cluster` counts them. */
  unanswered = 0;
  /** Whether the application has asked for an undo. */
  isWithdrawn = false;
  #cluster;
  #isLook;
  #isAbandoned = false;

  /**
   * @param {Cluster} cluster
   * @param {string} idempotencyKey
   * @param {Record<string, unknown>} body
   */
  constructor(cluster, idempotencyKey, body) {
    this.text = json(body);
    this.#cluster = cluster;
    this.idempotencyKey = idempotencyKey;
    this.#isLook = (Array.isArray(body.permits) ? body.permits : [body]).every((permit) => permit.cost === 0);
  }

  /** Another invocation of the same call. */
  anew() {
    return new Receipt(this.#cluster, this.idempotencyKey, JSON.parse(this.text));
  }

  /** For a call that the application will not know as admitted. Undoes it in the background if it may count. */
  disown() {
    if (this.unanswered > 0) this.undoLater();
  }

  undoLater() {
    if (this.#isAbandoned || this.#isLook) return;
    this.#isAbandoned = true;
    this.#cluster.backlog.add((options) => this.#send(options));
  }

  /** @type {(options: API.CallOptions) => Promise<API.Undo>} */
  async undo(options) {
    if (this.#isLook) return { outcome: "unknown" };
    this.isWithdrawn = true;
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
    const call = { method: "POST", path: "/v1/undo", expects: ["outcome"], idempotencyKey: this.idempotencyKey };
    return bodyOf(await this.#cluster.ask({ ...call, receipt: this, lane: "first", ...options }));
  }
}

/** An admitted decision has its receipt under this name. A `WeakMap` would keep the garbage collector busy. */
const RECEIPT = Symbol("receipt");

/** @type {(decision: API.Decision) => Receipt | undefined} */
export const receiptOf = (decision) => Reflect.get(decision, RECEIPT);

/**
 * Gives a decision its `undo`. That is not enumerable, so a decision stays plain data that one can compare and clone.
 * @type {(decision: API.Decision, receipt: Receipt | undefined) => API.UndoableDecision}
 */
export function undoable(decision, receipt) {
  if (receipt && decision.allowed) Object.defineProperty(decision, RECEIPT, { value: receipt });
  /** @type {API.UndoableDecision["undo"]} */
  async function undo(options = {}) {
    const { signal, timeoutMs, ...others } = checkOptions(options);
    checkNoOthers(others);
    if (!receipt) {
      throw new InvalidCall("only a call with an id can be undone; set 'exactlyOnce' or 'idempotencyKey'");
    }
    return decision.allowed ? receipt.undo({ signal, timeoutMs }) : { outcome: "unknown" };
  }
  return /** @type {any} */ (
    Object.defineProperty(decision, "undo", { value: undo, writable: true, configurable: true })
  );
}
