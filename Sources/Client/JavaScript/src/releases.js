import { unref } from "./signals.js";

/** The most ids that may wait. Further ones are dropped, and the cluster forgets them after an hour. */
const LIMIT = 262_144;
/** The most ids that ride on a batch of calls, and the most in a request of their own. */
const [RIDING, ALONE] = [2_048, 8_192];
/** How long ids wait for a batch of calls: a few of them, and as many as one batch takes. */
const [WAIT_MS, CROWDED_WAIT_MS] = [5_000, 50];
/** The most bytes that an id takes in a request. */
const ID_BYTES = 64;
/**
 * How long the id of a slow answer waits: a proxy may have sent a copy of its call, which must still meet it. If many
 * wait, slowness is the rule and hardly hides a copy, and they would fill the nodes' table of ids.
 */
const [LATE_MS, CROWDED_LATE_MS, MANY_LATE] = [60_000, 5_000, 256];
const LOOK_MS = 1_000;

/**
 * The automatic ids that the cluster may forget. A release that a node may have read is never repeated, since a lost
 * one costs only memory.
 */
export class Releases {
  /** @type {string[]} */
  #waiting = [];
  /** @type {{ id: string, at: number }[]} */
  #late = [];
  /** @type {number | undefined} */
  #timer;
  /** @type {Promise<void> | undefined} */
  #flushing;
  #send;

  /** @param {(ids: string[]) => Promise<boolean>} send Makes one request. It is false if the node was overloaded. */
  constructor(send) {
    this.#send = send;
  }

  /**
   * @param {string} id
   * @param {boolean} [isLate] An answer to its call was slow.
   */
  add(id, isLate) {
    if (isLate) {
      if (this.#late.length < LIMIT && this.#late.push({ id, at: performance.now() }) === 1) this.#ripen();
      return;
    }
    if (this.#waiting.length === LIMIT) return;
    const count = this.#waiting.push(id);
    if (count === 1 || count === RIDING) this.#flushAfter(count === 1 ? WAIT_MS : CROWDED_WAIT_MS);
  }

  /**
   * For the ids of a request that no node has read.
   * @param {string[]} ids
   */
  putBack(ids) {
    if (ids.length === 0) return;
    this.#waiting = ids.concat(this.#waiting).slice(0, LIMIT);
    this.#flushAfter(WAIT_MS);
  }

  /** Releases the late ids that have waited long enough, and looks again while any are left. */
  #ripen() {
    const [late, now] = [this.#late, performance.now()];
    const unripe = late.findIndex(({ at }, i) => now - at < (late.length - i > MANY_LATE ? CROWDED_LATE_MS : LATE_MS));
    for (const { id } of late.splice(0, unripe < 0 ? late.length : unripe)) this.add(id);
    if (late.length > 0) unref(setTimeout(() => this.#ripen(), LOOK_MS));
  }

  /** @param {number} ms */
  #flushAfter(ms) {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), ms);
    unref(this.#timer);
  }

  /**
   * The ids for a batch of calls that has so much room.
   * @type {(bytes: number) => string[]}
   */
  take(bytes) {
    return this.#waiting.splice(0, Math.min(RIDING, Math.floor(bytes / ID_BYTES)));
  }

  /** Sends all that wait. It never fails. */
  flush() {
    this.#flushing ??= this.#sendAll().finally(() => (this.#flushing = undefined));
    return this.#flushing;
  }

  async #sendAll() {
    try {
      // The ids that an overloaded node has not read go once more now, and otherwise after the usual wait.
      for (let refusals = 0; refusals < 2 && this.#waiting.length > 0; ) {
        const ids = this.#waiting.splice(0, ALONE);
        if (await this.#send(ids)) continue;
        this.putBack(ids);
        refusals++;
      }
    } catch {
      // Further requests to silent nodes would keep the process alive.
      this.#waiting = [];
    }
  }
}
