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
 * The automatic ids that the cluster may forget. Each is sent once, since a lost release costs only memory.
 */
export class Releases {
  /** @type {string[]} */
  #waiting = [];
  /** @type {number | undefined} */
  #timer;
  /** @type {Promise<void> | undefined} */
  #flushing;
  #send;

  /** @param {(ids: string[]) => Promise<unknown>} send Makes one request. */
  constructor(send) {
    this.#send = send;
  }

  /** @param {string} id */
  add(id) {
    if (this.#waiting.length === LIMIT) return;
    const count = this.#waiting.push(id);
    if (count !== 1 && count !== RIDING) return;
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => this.flush(), count === 1 ? WAIT_MS : CROWDED_WAIT_MS);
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
      while (this.#waiting.length > 0) await this.#send(this.#waiting.splice(0, ALONE));
    } catch {
      // Further requests to silent nodes would keep the process alive.
      this.#waiting = [];
    }
  }
}
