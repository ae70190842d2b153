/** @import * as API from "millrace-client" */
/** @import { Hold } from "./hold.js" */
import { reasonFor } from "./answers.js";
import { Refused } from "./errors.js";

/** @type {FinalizationRegistry<Hold> | undefined} */
const dropped = globalThis.FinalizationRegistry && new FinalizationRegistry((hold) => hold.drop());

/**
 * The application's handle. The client keeps only the `Hold`, so it learns when the application drops this.
 * @implements {API.Reservation}
 */
export class Reservation {
  /** @readonly */
  allowed = true;
  #hold;

  /** @param {Hold} hold */
  constructor(hold) {
    const { id, reserved, decision, ended } = hold.booking;
    this.id = id;
    this.cost = Math.max(...reserved);
    this.decision = decision;
    this.ended = ended;
    this.#hold = hold;
    dropped?.register(this, hold);
  }

  /** @type {API.Reservation["progress"]} */
  progress(used) {
    this.#hold.progress(used);
  }

  /**
   * @param {number | readonly number[]} [actual]
   * @param {API.CommitOptions} [options]
   * @returns {Promise<any>}
   */
  async commit(actual, options = {}) {
    const each = await this.#hold.commit(actual, options);
    return Array.isArray(actual) ? each : greatestOf(each);
  }

  /** @type {API.Reservation["cancel"]} */
  async cancel(options = {}) {
    await this.#hold.cancel(options);
  }

  /** @type {(reservation: Reservation, options: API.CallOptions) => Promise<void>} */
  static leave(reservation, options) {
    return reservation.#hold.leave(options);
  }
}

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
