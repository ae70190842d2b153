/** @import { Invocation } from "./requests.js" */
import { subjectOf } from "./requests.js";
import { onAbort } from "./signals.js";

/** A longer timer would fire at once. */
const LONGEST_TIMER_MS = 2 ** 31 - 1;

/** Calls that wait, oldest first. Any of them can leave. */
class Queue {
  /** @type {Set<() => void>} */
  waiting = new Set();
  /** An iterator also sees later entries. A new one for each call would have to step over all deleted ones. */
  #cursor = this.waiting.values();

  /** The caller must remove it. */
  next() {
    return this.waiting.size > 0 ? this.#cursor.next().value : undefined;
  }
}

/**
 * Bounds the calls in flight. Without a bound, a burst would spend its attempts' time inside this process, and the
 * client would give up calls that the nodes have counted.
 */
export class Places {
  #free;
  #urgent = new Queue();
  /**
   * The other calls, by their rules. The queues take turns, so that one rule's burst holds up no other rule.
   * @type {Map<string | undefined, Queue>}
   */
  #others = new Map();

  /** @param {number} count */
  constructor(count) {
    this.#free = count;
  }

  /** Whether the call has got a place. If so, it must give the place back. */
  takeIfFree() {
    if (this.#free === 0) return false;
    this.#free--;
    return true;
  }

  /**
   * For a call that has found no place free. Whether it has got one in time.
   * @param {Invocation} call
   * @param {number} timeoutMs
   * @param {() => boolean} waitsAgain Is asked each time that `timeoutMs` has passed.
   * @returns {Promise<boolean>}
   */
  wait(call, timeoutMs, waitsAgain) {
    const { signal } = call;
    const { waiting } = call.lane === "first" ? this.#urgent : this.#queueOf(subjectOf(call));
    return new Promise((resolve, reject) => {
      const forget = onAbort(signal, () => leave(() => reject(signal?.reason)));
      const timer = setInterval(
        () => waitsAgain() || leave(() => resolve(false)),
        Math.min(timeoutMs, LONGEST_TIMER_MS),
      );
      const enter = () => leave(() => resolve(true));
      /** @type {(settle: () => void) => void} */
      function leave(settle) {
        waiting.delete(enter);
        clearInterval(timer);
        forget();
        settle();
      }
      waiting.add(enter);
    });
  }

  giveBack() {
    const enter = this.#urgent.next() ?? this.#nextInTurn();
    if (enter) enter();
    else this.#free++;
  }

  /** @type {(subject: string | undefined) => Queue} */
  #queueOf(subject) {
    const queue = this.#others.get(subject) ?? new Queue();
    this.#others.set(subject, queue);
    return queue;
  }

  #nextInTurn() {
    for (const [subject, queue] of this.#others) {
      this.#others.delete(subject);
      const enter = queue.next();
      if (!enter) continue;
      this.#others.set(subject, queue);
      return enter;
    }
    return undefined;
  }
}
