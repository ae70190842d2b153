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

  /**
   * @param {Releases} releases
   * @param {string} id
   */
  constructor(releases, id) {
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
  }

  /** Releases the id before its holder is collected. */
  releaseEarly() {
    if (this.#id !== undefined) pressure?.fall();
    this.release();
  }

  release() {
    if (this.#id !== undefined) this.#releases.add(this.#id);
    this.#id = undefined;
  }

  /** The id stays until it expires. */
  forfeit() {
    this.#id = undefined;
  }
}
