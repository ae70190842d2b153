import { nodeModule } from "./connections.js";

/** A collection is due after so many new ids, or after a `STEP` of them and `DUE_MS`. */
const [DUE_IDS, DUE_MS] = [49_152, 60_000];
/** While a collection is due, the ballast grows by one piece for so many ids. */
const STEP = 1_024;
/**
 * The size of the first piece. Node.js starts a collection when the memory outside its heap has grown by 64 MiB. Newer
 * versions of V8 wait for a multiple of the heap, so each piece is larger than the last one by this much.
 */
const PIECE_BYTES = 65 * 2 ** 20;
const MOST_PIECES = 4;

/**
 * Tells the garbage collector that dropped decisions hold memory elsewhere: their ids in the cluster.
 *
 * Finalizers run only after a major collection, and V8 starts one when its heap has grown by some factor. A process
 * with a large heap would make millions of calls before that. So this allocates buffers as ballast until the next
 * collection. Nothing writes to them, so they take address space but no memory. The collection that they start is
 * incremental, whereas `gc()` needs a flag and stops the process. If an engine ignores the ballast, the ids wait for its
 * next collection.
 */
export class Pressure {
  /** The ids that wait for a finalizer. Those that have outlived a requested collection are not counted any more. */
  #ids = 0;
  #waitingSince = 0;
  /** @type {ArrayBuffer[]} */
  #ballast = [];
  /**
   * Its finalizer tells that the requested collection has happened. It is held until the request, since some engines
   * finalize a young object in a minor collection.
   * @type {object | undefined}
   */
  #sentinel = {};
  #sentinels = new FinalizationRegistry(() => {
    [this.#ids, this.#ballast, this.#sentinel] = [0, [], {}];
  });

  rise() {
    if (++this.#ids === 1) this.#waitingSince = performance.now();
    if (this.#ids % STEP !== 0 || this.#ids < STEP * (this.#ballast.length + 1)) return;
    if (this.#ids >= DUE_IDS || performance.now() - this.#waitingSince >= DUE_MS) this.#addBallast();
  }

  fall() {
    if (this.#ids > 0) this.#ids--;
  }

  #addBallast() {
    // Browsers and edge runtimes may count the buffers against a small limit.
    if (this.#ballast.length === MOST_PIECES || !nodeModule("v8")) return;
    if (this.#sentinel) this.#sentinels.register(this.#sentinel, undefined);
    this.#sentinel = undefined;
    try {
      this.#ballast.push(new ArrayBuffer(PIECE_BYTES * (this.#ballast.length + 1)));
    } catch {
      // The address space is limited, so the ids wait for an ordinary collection.
    }
  }
}
