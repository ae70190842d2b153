/** @import { Permit } from "millrace-client" */
import { pause } from "./signals.js";

const PROBE_INTERVAL_MS = 1_000;
/** The probes stop if no call has asked about the outage for this long. */
const FORGET_AFTER_MS = 60_000;

/**
 * Knows whether the cluster is away, so that calls with `failFast` need not each find that out.
 *
 * An outage begins when such a call runs out of time, and no other call has had a verdict meanwhile. It ends with the
 * next verdict. Until then, one probe at a time asks for one.
 */
export class Outage {
  /** The number of verdicts so far. */
  verdicts = 0;
  /** @type {{ reasons: string, permit: Permit, askedAt: number } | undefined} */
  #known;
  #probe;

  /** @param {(permit: Permit) => Promise<unknown>} probe Asks one node about a key, and never fails. */
  constructor(probe) {
    this.#probe = probe;
  }

  noteVerdict() {
    this.verdicts++;
    this.#known = undefined;
  }

  /** @type {(permit: Permit, verdictsAtStart: number, reasons: string) => void} */
  noteTimeout(permit, verdictsAtStart, reasons) {
    if (this.#known || this.verdicts !== verdictsAtStart) return;
    this.#known = { reasons, permit, askedAt: performance.now() };
    this.#keepProbing(this.#known);
  }

  /**
   * Why the cluster is away, if it is. The next probe asks about this permit: if it kept to the first one, a single
   * key that nobody can decide would shut out all others.
   * @type {(permit: Permit) => string | undefined}
   */
  reasonsFor(permit) {
    return this.#known && Object.assign(this.#known, { permit, askedAt: performance.now() }).reasons;
  }

  /** @type {(known: { permit: Permit, askedAt: number }) => Promise<void>} */
  async #keepProbing(known) {
    while (true) {
      await pause(PROBE_INTERVAL_MS, undefined, true);
      if (this.#known !== known) return;
      if (performance.now() - known.askedAt > FORGET_AFTER_MS) break;
      await this.#probe(known.permit);
    }
    this.#known = undefined;
  }
}
