/** @import { Answer } from "./cluster.js" */

/** All calls in flight may have met the same stalled node. */
const BURST = 1_024;
/** To a client that is flooded, all answers seem slow. Each undo costs a commit, and an id for an hour. */
const PER_SECOND = 10;

/**
 * Which refusals are undone, although the client knows of no other attempt.
 *
 * A slow refusal may answer a proxy's own repeat. The cluster remembers no refusal, so the first copy could still count.
 * Where no proxy has shown itself, there is probably none, and the undos are rationed.
 */
export class SlowRefusals {
  #undosLeft = 0;
  #countedAt = -Infinity;

  /** @type {(answer: Answer | undefined) => boolean} */
  needsUndo(answer) {
    if (answer?.status !== 429 || answer.isPrompt) return false;
    if (answer.node.hasProxy) return true;
    const now = performance.now();
    const left = Math.min(BURST, this.#undosLeft + ((now - this.#countedAt) / 1_000) * PER_SECOND);
    if (left >= 1) [this.#undosLeft, this.#countedAt] = [left - 1, now];
    return left >= 1;
  }
}
