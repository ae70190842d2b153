/** @import { Permit } from "millrace-client" */
/** @import { Answer, Call } from "./cluster.js" */
import { pause } from "./signals.js";
import { showsDecision } from "./verdicts.js";

const PROBE_INTERVAL_MS = 1_000;
/** The probes stop if no call has asked about the outage for this long. */
const FORGET_AFTER_MS = 60_000;
/** The probes ask about so many rules. A further one replaces the oldest. */
const MAXIMUM_LOOKS = 16;

/**
 * @typedef {object} Probes They count nothing, and never fail.
 * @property {(permit: Permit) => Promise<Answer | undefined>} look Asks one node about a key.
 * @property {(node?: Answer["node"]) => Promise<number | undefined>} readiness The status of a node's `/readyz`.
 *
 * @typedef {object} Known
 * @property {string} reasons
 * @property {number} askedAt
 * @property {Map<string | undefined, Permit | undefined>} failed The latest permit that has failed under each rule, so
 *   that a single key that nobody can decide shuts out no others. Slots have the entry `undefined`.
 * @property {Set<string>} stalled The rules under which a call has used its whole timeout.
 */

/**
 * Knows whether the cluster is away, so that calls with `failFast` need not each find that out.
 *
 * An outage begins when such a call runs out of time, and the cluster has decided no other call meanwhile. It ends with
 * the cluster's next verdict, for which probes ask. A node that is cut off may answer some rules by itself, as by their
 * `onIsolation`. Their calls are then sent, and the outage goes on for the other rules.
 */
export class Outage {
  /** The number of the cluster's verdicts so far. */
  verdicts = 0;
  /** @type {Known | undefined} */
  #known;
  /**
   * The rules that a node has answered by itself since the cluster's last verdict.
   * @type {Set<string>}
   */
  #answered = new Set();
  #probes;

  /** @param {Probes} probes */
  constructor(probes) {
    this.#probes = probes;
  }

  /** @type {(call: Call, answer: Answer) => void} */
  noteAnswer(call, answer) {
    if (answer.body.isolated) {
      for (const { rule } of call.permits ?? []) this.#answered.add(rule);
      return;
    }
    // For the keys that it has owned, a node that is cut off may give answers that look like the cluster's.
    const isLeftToProbes = this.#known && (call.isLook || this.#isAnswered(call));
    if (showsDecision(answer) && !call.mayBeIgnored && !call.node && !isLeftToProbes) this.#noteVerdict();
  }

  /** A refusal for overload ends an outage, since `failOpen` would otherwise let the flood pass. */
  noteOverload() {
    this.#noteVerdict();
  }

  /** @type {(call: Call, verdictsAtStart: number, reasons: string) => void} */
  noteTimeout(call, verdictsAtStart, reasons) {
    if (this.verdicts !== verdictsAtStart) return;
    const rules = (call.permits ?? []).map((permit) => permit.rule);
    // Otherwise another of its rules explains the failure.
    if (this.#isAnswered(call)) for (const rule of rules) this.#answered.delete(rule);
    if (!this.#known) {
      this.#known = { reasons, askedAt: 0, failed: new Map(), stalled: new Set() };
      this.#keepProbing(this.#known);
    }
    for (const rule of rules) this.#known.stalled.add(rule);
    noteFailure(this.#known, call);
  }

  /**
   * Why the cluster is away, if it is and no node answers this call's rules by itself. The next probes ask about them.
   * @type {(call: Call) => string | undefined}
   */
  reasonsFor(call) {
    if (!this.#known || this.#isAnswered(call)) return undefined;
    noteFailure(this.#known, call);
    return this.#known.reasons;
  }

  /** @type {(call: Call) => boolean} */
  #isAnswered({ permits }) {
    return permits?.every(({ rule }) => this.#answered.has(rule)) ?? false;
  }

  #noteVerdict() {
    this.verdicts++;
    this.#known = undefined;
    if (this.#answered.size > 0) this.#answered.clear();
  }

  /** @type {(known: Known) => Promise<void>} */
  async #keepProbing(known) {
    while (true) {
      await pause(PROBE_INTERVAL_MS, undefined, true);
      if (this.#known !== known) return;
      const open = [...known.failed.values()].filter((permit) => !permit || !this.#answered.has(permit.rule));
      if (open.length === 0 || performance.now() - known.askedAt > FORGET_AFTER_MS) break;
      await Promise.all(open.map((permit) => (permit ? this.#probeRule(permit, known) : this.#probeSlots())));
    }
    this.#known = undefined;
  }

  /** @type {(permit: Permit, known: Known) => Promise<void>} */
  async #probeRule(permit, known) {
    const answer = await this.#probes.look(permit);
    if (!answer) return;
    if (answer.body.isolated || !showsDecision(answer)) this.#answered.add(permit.rule);
    // A node answers a look at a key that it has owned even while it is cut off. A proxy need not pass `/readyz` on.
    else if ((await this.#probes.readiness(answer.node)) !== 503) this.#noteVerdict();
    else if (!known.stalled.has(permit.rule)) this.#answered.add(permit.rule);
  }

  /** Slots cannot be looked at, and `onIsolation` does not apply to them. */
  async #probeSlots() {
    const status = await this.#probes.readiness();
    if (status !== undefined && status < 500) this.#noteVerdict();
  }
}

/** @type {(known: Known, call: Call) => void} */
function noteFailure(known, { permits }) {
  known.askedAt = performance.now();
  if (!permits) known.failed.set(undefined, undefined);
  for (const { rule, key, plan } of permits ?? []) known.failed.set(rule, { rule, key, plan });
  for (const rule of known.failed.keys()) if (known.failed.size > MAXIMUM_LOOKS) known.failed.delete(rule);
}
