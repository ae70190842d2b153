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
  if (background) /** @type {{ unref?(): void }} */ (timer).unref?.();
  return unlessAborted(over, signal).finally(() => clearTimeout(timer));
}
