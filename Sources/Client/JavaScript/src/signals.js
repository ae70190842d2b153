/** @type {WeakMap<AbortSignal, Set<() => void>>} */
const listeners = new WeakMap();

/**
 * Calls `listener` when the signal aborts, unless the returned function was called before.
 *
 * Many calls may share one long-lived signal. Node warns of its eleventh listener, and `AbortSignal.any` leaks there,
 * so a signal gets one listener for all calls.
 * @type {(signal: AbortSignal | undefined, listener: () => void) => () => void}
 */
export function onAbort(signal, listener) {
  if (!signal) return () => {};
  signal.throwIfAborted();
  const waiting = listeners.get(signal) ?? new Set();
  if (!listeners.has(signal)) {
    listeners.set(signal, waiting);
    signal.addEventListener("abort", () => {
      for (const each of waiting) each();
    });
  }
  waiting.add(listener);
  return () => waiting.delete(listener);
}

/**
 * Settles like the promise, or fails as soon as the signal aborts.
 * @type {<T>(promise: Promise<T>, signal: AbortSignal | undefined) => Promise<T>}
 */
export function unlessAborted(promise, signal) {
  return new Promise((resolve, reject) => {
    const forget = onAbort(signal, () => reject(signal?.reason));
    promise.then(resolve, reject).finally(forget);
  });
}

/** The longest step in which `afterAttentiveMs` counts, and the least number of steps. */
const [STEP_MS, STEPS] = [100, 10];

/**
 * Calls `listener` once this process has waited for `waitMs`, and then been able to read for `ms`. The returned
 * function cancels that.
 *
 * After the event loop was blocked, it runs timers before it reads. One timer would therefore end an attempt whose
 * answer has arrived, or whose request has not even left. So this counts steps, and a late step counts only once.
 * @type {(waitMs: number, ms: number, listener: () => void) => () => void}
 */
export function afterAttentiveMs(waitMs, ms, listener) {
  let steps = Math.max(STEPS, Math.ceil(ms / STEP_MS));
  const stepMs = ms / steps;
  let timer = setTimeout(step, waitMs + stepMs);
  function step() {
    if (--steps > 0) timer = setTimeout(step, stepMs);
    else listener();
  }
  return () => clearTimeout(timer);
}

/**
 * Lets the process end before this timer does.
 * @type {(timer: any) => void}
 */
export const unref = (timer) => timer.unref?.();

/**
 * A pause in the `background` does not keep the process alive.
 * @type {(ms: number, signal: AbortSignal | undefined, background?: boolean) => Promise<void>}
 */
export function pause(ms, signal, background) {
  let timer = 0;
  /** @type {Promise<void>} */
  const over = new Promise((resolve) => {
    timer = setTimeout(resolve, ms);
  });
  if (background) unref(timer);
  return unlessAborted(over, signal).finally(() => clearTimeout(timer));
}

/**
 * Waits for the work, or for `ms` if that is shorter.
 * @type {(ms: number, work: Promise<unknown>) => Promise<void>}
 */
export async function atMost(ms, work) {
  const done = new AbortController();
  // A longer timer would fire at once.
  await Promise.race([work, pause(Math.min(ms, 2 ** 31 - 1), done.signal)]);
  done.abort();
}
