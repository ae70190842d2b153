import { Unavailable } from "./errors.js";
import { unref } from "./signals.js";

const INTERVAL_MS = 5_000;

/** The last numbers that a reservation's work has noted. A rise is reported in the background. */
export class Progress {
  #report;
  #intervalMs;
  /** Whether the cluster has yet to hear the numbers. */
  #isNews = false;
  /** Whether a report is planned or under way. */
  #isBusy = false;
  #isOver = false;
  #timer = 0;

  /**
   * @param {number} length The number of permits.
   * @param {number} ttlMs
   * @param {(used: number[]) => Promise<unknown>} report
   */
  constructor(length, ttlMs, report) {
    /** @type {number[]} */
    this.used = Array(length).fill(0);
    this.#report = report;
    // Otherwise a short reservation would expire before its first report.
    this.#intervalMs = Math.min(INTERVAL_MS, ttlMs / 3);
  }

  /** @param {number[]} used */
  note(used) {
    // The cluster keeps the highest numbers, so only a rise is news.
    this.#isNews ||= used.some((number, i) => number > Number(this.used[i]));
    this.used = used;
    this.#plan();
  }

  stop() {
    this.#isOver = true;
    clearTimeout(this.#timer);
  }

  #plan() {
    if (!this.#isNews || this.#isBusy || this.#isOver) return;
    this.#isBusy = true;
    this.#timer = setTimeout(() => this.#send(), this.#intervalMs);
    unref(this.#timer);
  }

  async #send() {
    this.#isNews = false;
    try {
      await this.#report(this.used);
    } catch (error) {
      // The reservation has ended, so it stays busy for good. Its commit charges what the cluster has not heard.
      if (!(error instanceof Unavailable)) return;
      this.#isNews = true;
    }
    this.#isBusy = false;
    this.#plan();
  }
}
