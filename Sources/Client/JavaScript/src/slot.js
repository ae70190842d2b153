/** @import * as API from "millrace-client" */
/** @import { Answer, Cluster, Instant } from "./cluster.js" */
import { bodyOf } from "./answers.js";
import { SlotLost } from "./errors.js";
import { pause, unref } from "./signals.js";

/**
 * The steady clock stands still while the machine sleeps, and the wall clock can be set back. The longer time is safe.
 * @type {(instant: Instant) => number}
 */
const msSince = (instant) => Math.max(performance.now() - instant.steady, Date.now() - instant.wall);

/**
 * A lease counts from the moment when its request was sent, and is renewed after a third of it.
 * @implements {API.Slot}
 */
export class Slot {
  /** @readonly */
  allowed = true;
  #cluster;
  #path;
  #failFast;
  #leaseMs;
  #sentAt;
  #lost = new AbortController();
  /** Aborts when the slot is released or lost. */
  #ended = new AbortController();

  /**
   * Starts to renew a slot that a node has granted.
   * @type {(cluster: Cluster, answer: Answer, options: API.CallOptions & API.FailFastOption) => Promise<Slot>}
   */
  static async keep(cluster, answer, options) {
    const slot = new Slot(cluster, answer, options.failFast);
    // After a long wait for the slot, the client cannot know how much of the lease is left.
    if (slot.#msUntilRenewal <= 0) {
      try {
        await slot.#renew(options);
      } catch (error) {
        slot.release();
        throw error;
      }
    }
    slot.#keepRenewing();
    return slot;
  }

  /**
   * @param {Cluster} cluster
   * @param {Answer} answer
   * @param {boolean | undefined} failFast Its release does not wait in a known outage.
   */
  constructor(cluster, { body, sentAt }, failFast) {
    /** @type {string} */
    this.id = body.id;
    /** @type {number} */
    this.slot = body.slot;
    /** @type {number} */
    this.generation = body.generation;
    this.signal = this.#lost.signal;
    this.#cluster = cluster;
    this.#failFast = failFast;
    this.#path = `/v1/slots/${encodeURIComponent(this.id)}`;
    this.#leaseMs = Number(body.leaseMs);
    this.#sentAt = sentAt;
  }

  get held() {
    if (this.#msLeft <= 0) this.#lose("its lease ended before a node could renew it");
    return !this.#ended.signal.aborted;
  }

  /** @type {API.Slot["release"]} */
  async release() {
    const wasHeld = this.held;
    this.#ended.abort();
    const call = { method: "DELETE", path: this.#path, expects: ["givenBack"], failFast: this.#failFast };
    const releasing = this.#cluster.ask({ ...call, lane: "free", background: !wasHeld }).catch(() => {});
    // A lost slot may still be ours at the cluster, but its caller need not wait for nodes that did not answer before.
    if (wasHeld) await releasing;
  }

  get #msLeft() {
    return this.#leaseMs - msSince(this.#sentAt);
  }

  get #msUntilRenewal() {
    return this.#leaseMs / 3 - msSince(this.#sentAt);
  }

  async #keepRenewing() {
    const { signal } = this.#ended;
    try {
      while (true) {
        await pause(Math.max(0, this.#msUntilRenewal), signal, true);
        if (!this.held) return;
        // A busy process gives its attempts more time, but the lease gets none.
        const expiry = setTimeout(() => this.#lose("its lease could not be renewed"), this.#msLeft);
        unref(expiry);
        await this.#renew({ signal, timeoutMs: this.#msLeft, background: true }).finally(() => clearTimeout(expiry));
      }
    } catch (error) {
      this.#lose("its lease could not be renewed", error);
    }
  }

  /** @type {(options: API.CallOptions & { background?: boolean }) => Promise<void>} */
  async #renew(options) {
    const call = { method: "PUT", path: this.#path, expects: ["leaseMs"] };
    const answer = await this.#cluster.ask({ ...call, lane: "free", ...options });
    if (answer.problem === "no-slot") throw new SlotLost(`the slot is lost: ${answer.body.detail}`);
    this.#leaseMs = bodyOf(answer).leaseMs;
    this.#sentAt = answer.sentAt;
  }

  /** @type {(reason: string, cause?: unknown) => void} */
  #lose(reason, cause) {
    if (this.#ended.signal.aborted) return;
    this.#ended.abort();
    this.#lost.abort(cause instanceof SlotLost ? cause : new SlotLost(`the slot is lost: ${reason}`, { cause }));
  }
}
