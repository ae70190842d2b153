/** @import { Booking } from "./booking.js" */
import { InvalidCall, warnOnce } from "./errors.js";
import { unref } from "./signals.js";

const INTERVAL_MS = 10_000;
/** The cluster renews no reservation beyond this age. */
export const LONGEST_MS = 3_600_000;
const warn = warnOnce();

/**
 * Keeps a client's reservations open whose callers have named no `ttlMs`.
 *
 * They are renewed together, in rounds with a pause between. If each had its own timer and repeats, some request would
 * always be under way during an outage, and the process could never end.
 */
export class Renewals {
  /**
   * Each with its start.
   * @type {Map<Booking, number>}
   */
  #open = new Map();
  #isRunning = false;

  /** @param {Booking} booking */
  add(booking) {
    this.#open.set(booking, performance.now());
    // An earlier run of its job may have made it, so it may expire before the next round.
    if (booking.decision.replayed) this.#renew(booking);
    if (!this.#isRunning) this.#plan(INTERVAL_MS);
  }

  /** @param {Booking} booking */
  delete(booking) {
    this.#open.delete(booking);
  }

  /** @param {number} ms */
  #plan(ms) {
    this.#isRunning = this.#open.size > 0;
    if (this.#isRunning) unref(setTimeout(() => this.#round(), ms));
  }

  /** A round makes one attempt, so the next comes soon after a failure. Without a leader, no reservation ages. */
  async #round() {
    const now = performance.now();
    for (const [booking, start] of this.#open) if (now - start >= LONGEST_MS) this.delete(booking);
    // Most reservations end before they are old enough for a renewal.
    const due = [...this.#open].filter(([, start]) => now - start >= INTERVAL_MS / 2);
    const areAnswered = await Promise.all(due.map(([booking]) => this.#renew(booking)));
    this.#plan(areAnswered.includes(false) ? INTERVAL_MS / 5 : INTERVAL_MS);
  }

  /**
   * Whether a node has answered.
   * @type {(booking: Booking) => Promise<boolean>}
   */
  async #renew(booking) {
    try {
      await booking.renew();
    } catch (error) {
      if (!(error instanceof InvalidCall)) return false;
      if (error.code !== "no-open-reservation") {
        warn(`reservations are not renewed, so they expire after a minute: ${error.code}`);
      } else if (this.#open.delete(booking) && error.reason === "expired") {
        warn("a reservation has expired before its renewal arrived; its commit will still count");
      }
    }
    return true;
  }
}
