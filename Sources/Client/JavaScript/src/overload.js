/** @import { Call } from "./cluster.js" */
/** @import { Invocation } from "./requests.js" */
import { Places } from "./places.js";
import { subjectOf } from "./requests.js";

/** A rule counts as overloaded for this long after a node has last said so. */
const MEMORY_MS = 500;
/** With the first credits, a single refusal holds back no other call. */
const [FIRST_CREDITS, CREDITS_OF_A_VERDICT, MAXIMUM_CREDITS] = [16, 2, 1_024];
/** So often, a call is sent without a credit. */
export const TRIAL_MS = 100;
const MAXIMUM_SUBJECTS = 4_096;

/** A call must back off. This never reaches the application. */
export class Shed {
  /**
   * @param {number} began When the call's timeout began.
   * @param {boolean} wasSent Otherwise its rule is known to be overloaded.
   */
  constructor(began, wasSent) {
    this.began = began;
    this.wasSent = wasSent;
  }
}

/**
 * @typedef {object} Strain What is known of one rule's overload.
 * @property {number} refusedAt
 * @property {number} triedAt
 * @property {number} decidedAt
 * @property {number} credits
 * @property {Places} places Its calls use these, and leave the client's to other rules.
 */

/**
 * Holds back the calls of a rule that the nodes refuse for overload.
 *
 * While a rule is overloaded, each of its attempts costs a credit, and each verdict earns two. So the client offers at
 * most twice what the nodes decide. That keeps them busy, and the load doubles with each round trip once they have room
 * again.
 */
export class Throttle {
  /** @type {Map<string | undefined, Strain>} */
  #strains = new Map();
  #placesOfARule;

  /** @param {number} placesOfARule */
  constructor(placesOfARule) {
    this.#placesOfARule = placesOfARule;
  }

  /** @type {(call: Call) => Strain | undefined} */
  strainOf(call) {
    return this.#strains.size > 0 ? this.#strains.get(subjectOf(call)) : undefined;
  }

  /**
   * A call of an overloaded rule first needs one of that rule's places, and then a credit.
   * @type {(call: Invocation, now: number) => boolean}
   */
  admits(call, now) {
    const strain = this.strainOf(call);
    if (!strain || now >= strain.refusedAt + MEMORY_MS) return true;
    if (!call.backsOff) return false;
    if (strain.credits > 0) strain.credits--;
    else if (now < strain.triedAt + TRIAL_MS) return false;
    strain.triedAt = now;
    return true;
  }

  /** @type {(call: Call, now: number) => void} */
  noteRefusal(call, now) {
    const subject = subjectOf(call);
    if (subject === undefined) return;
    const strain = this.#strains.get(subject);
    if (strain) {
      if (now >= strain.refusedAt + MEMORY_MS) strain.credits = FIRST_CREDITS;
      strain.refusedAt = now;
      return;
    }
    if (this.#strains.size >= MAXIMUM_SUBJECTS) this.#strains.clear();
    const places = new Places(this.#placesOfARule);
    this.#strains.set(subject, { refusedAt: now, triedAt: now, decidedAt: -Infinity, credits: FIRST_CREDITS, places });
  }

  /** @type {(call: Call) => void} */
  noteVerdict(call) {
    const strain = this.strainOf(call);
    if (!strain) return;
    strain.credits = Math.min(strain.credits + CREDITS_OF_A_VERDICT, MAXIMUM_CREDITS);
    strain.decidedAt = performance.now();
  }
}
