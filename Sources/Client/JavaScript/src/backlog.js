import { ClusterFull, Unavailable, warnOnce } from "./errors.js";
import { atMost, pause } from "./signals.js";

/** The number of chores that may wait. */
const LIMIT = 10_000;
/** After an hour, the cluster takes nothing back. */
const LIFETIME_MS = 3_600_000;
/** How long after the latest chore the pauses keep the process alive. */
const GRACE_MS = 3_000;
const [FIRST_PAUSE_MS, LONGEST_PAUSE_MS] = [50, 4_000];

/**
 * Makes one attempt, with these options for `Cluster.ask`. It throws `Unavailable` if it must be repeated.
 * @typedef {(options: { once: true }) => Promise<unknown>} Chore
 * @typedef {{ chore: Chore, until: number }} Entry
 */

const warnOfFailure = warnOnce();

/**
 * A chore whose problems have no caller to hear them.
 * @type {(name: string, chore: Chore) => Chore}
 */
export const unattended = (name, chore) => (options) =>
  chore(options).catch((error) => {
    if (error instanceof Unavailable) throw error;
    warnOfFailure(`${name} has failed in the background: ${error.message}`);
  });

/**
 * The calls that make the bill agree with what the application was told, such as undos. Nobody awaits them, so they
 * are repeated in the background until a node answers.
 */
export class Backlog {
  #warn;
  /** Chores that a full cluster has refused wait apart, since it still takes others, such as commits. */
  #noRoom;
  #others;

  /** A quiet backlog never warns, and its pauses never keep the process alive. */
  constructor({ isQuiet = false } = {}) {
    const graceMs = isQuiet ? 0 : GRACE_MS;
    this.#warn = isQuiet ? () => {} : warnOnce();
    this.#noRoom = new Queue(this.#warn, graceMs);
    this.#others = new Queue(this.#warn, graceMs, this.#noRoom);
  }

  /** The number of chores that no node has confirmed yet. */
  get count() {
    return this.#others.count + this.#noRoom.count;
  }

  /** When a node has last confirmed a chore. */
  get confirmedAt() {
    return Math.max(this.#others.confirmedAt, this.#noRoom.confirmedAt);
  }

  /** @param {Chore} chore */
  add(chore) {
    if (this.count >= LIMIT) {
      this.#warn(`${LIMIT} undos, commits and charges wait already, so further ones are lost and the bill may differ`);
      return;
    }
    this.#others.add({ chore, until: performance.now() + LIFETIME_MS });
  }

  /**
   * Waits until the queues have been empty, or for `ms`.
   * @type {(ms: number) => Promise<void>}
   */
  async drain(ms) {
    await Promise.all([this.#others.drain(ms), this.#noRoom.drain(ms)]);
  }
}

/**
 * Chores go in rounds, with a common pause after a failure. If each had its own repeats, some request would always be
 * under way during an outage, and the process could never end.
 */
class Queue {
  confirmedAt = -Infinity;
  /** @type {Entry[]} */
  #waiting = [];
  /** This includes the chores of the current round. */
  #count = 0;
  #addedAt = 0;
  /** @type {Promise<void>} */
  #emptied = Promise.resolve();
  #hurry = new AbortController();
  #warn;
  #graceMs;
  #noRoom;

  /**
   * @param {(message: string) => void} warn
   * @param {number} graceMs
   * @param {Queue} [noRoom] It takes over the chores that a full cluster refuses.
   */
  constructor(warn, graceMs, noRoom) {
    this.#graceMs = graceMs;
    this.#warn = warn;
    this.#noRoom = noRoom;
  }

  get count() {
    return this.#count;
  }

  /** @param {Entry} entry */
  add(entry) {
    this.#addedAt = performance.now();
    this.#waiting.push(entry);
    if (++this.#count === 1) this.#emptied = this.#work();
  }

  /**
   * Waits until no chore is left, or for `ms`.
   * @type {(ms: number) => Promise<void>}
   */
  async drain(ms) {
    this.#hurry.abort();
    await atMost(Math.min(ms, LIFETIME_MS), this.#emptied);
  }

  async #work() {
    let [size, failures] = [1, 0];
    do {
      const round = this.#waiting.splice(0, size);
      const isDone = await Promise.all(round.map((entry) => this.#try(entry)));
      // A chore that no node can decide goes to the back, so that it holds up no other.
      const failed = round.filter((_, i) => !isDone[i]);
      this.#waiting.push(...failed);
      const done = round.length - failed.length;
      this.#count -= done;
      if (done > 0) this.confirmedAt = performance.now();
      // A slow cluster gets only as many as it has managed. In an outage, one chore probes for all.
      // Otherwise the rounds grow with the need. Chores go before new calls, so those cannot outrun their undos.
      size = failed.length > 0 ? Math.max(1, done) : Math.max(size, 2 * done);
      failures = done > 0 ? 0 : failures + 1;
      if (failures > 0) {
        const ms = Math.min(FIRST_PAUSE_MS * 2 ** (failures - 1), LONGEST_PAUSE_MS) * (0.5 + Math.random() / 2);
        await pause(ms, this.#hurry.signal, performance.now() + ms > this.#addedAt + this.#graceMs).catch(() => {
          this.#hurry = new AbortController();
          failures = 1;
        });
      }
    } while (this.#count > 0);
  }

  /**
   * Whether this queue is done with the chore. A problem ends it too: a repeat would get the same one.
   * @type {(entry: Entry) => Promise<boolean>}
   */
  async #try({ chore, until }) {
    if (performance.now() > until) {
      this.#warn("no node has confirmed an undo, a commit or a charge within an hour, so the bill may differ");
      return true;
    }
    return chore({ once: true }).then(
      () => true,
      (error) => {
        if (!(error instanceof ClusterFull && this.#noRoom)) return !(error instanceof Unavailable);
        this.#noRoom.add({ chore, until });
        return true;
      },
    );
  }
}
