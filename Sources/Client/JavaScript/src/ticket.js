/** @import { Releases } from "./releases.js" */
import { Pressure } from "./pressure.js";

/** @type {FinalizationRegistry<Ticket> | undefined} */
const dropped = globalThis.FinalizationRegistry && new FinalizationRegistry((ticket) => ticket.release());
const pressure = dropped && new Pressure();

/** The right to release an automatic id. It is used at most once. */
export class Ticket {
  /** @type {string | undefined} */
  #id;
  #releases;
  #isLate;
  #isWaiting = false;

  /**
   * @param {Releases} releases
   * @param {string} id
   * @param {boolean} isLate An answer to its call was slow.
   */
  constructor(releases, id, isLate) {
    this.#isLate = isLate;
    this.#releases = releases;
    this.#id = id;
  }

  /**
   * Releases the id when the garbage collector finds that nobody has `holder` any more.
   * @param {object} holder
   */
  releaseAfter(holder) {
    dropped?.register(holder, this);
    pressure?.rise();
    this.#isWaiting = true;
  }

  release() {
    if (this.#id !== undefined) this.#releases.add(this.#id, this.#isLate);
    this.forfeit();
  }

  /** Unless the id is released already, it stays until it expires. */
  forfeit() {
    if (this.#isWaiting) pressure?.fall();
    this.#isWaiting = false;
    this.#id = undefined;
  }
}
