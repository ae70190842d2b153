/** @import * as API from "millrace-client" */
/** @import { Backlog, Chore } from "./backlog.js" */
/** @import { Booking } from "./booking.js" */
/** @import { Sending } from "./cluster.js" */
/** @import { Renewals } from "./renewals.js" */
import { unattended } from "./backlog.js";
import { excess, hasTokens } from "./booking.js";
import { checkCount } from "./encoding.js";
import { InvalidCall, Unavailable } from "./errors.js";
import { Progress } from "./progress.js";
import { LONGEST_MS } from "./renewals.js";

/** @typedef {(options: Sending) => Promise<API.Settlement[]>} Payment */

const DEFAULT_TTL_MS = 60_000;

/**
 * Those whose bill is not settled yet, of all clients.
 * @type {Set<Hold>}
 */
const unfinished = new Set();
let watchesExit = false;

/**
 * What the application has done with a reservation.
 *
 * It is a stream from its first `progress` on, or from its start if the application says so.
 *
 * The client ends it by itself if the application drops it, and commits a stream when it closes. After that,
 * `progress` throws, so that the stream stops. A later commit charges what is not paid yet.
 */
export class Hold {
  #backlog;
  #renewals;
  /** @type {Progress | undefined} */
  #progress;
  #billsAll;
  #ttlMs;
  #expiresAt;
  /**
   * How the caller has ended it. That holds from the first attempt, which may take effect without an answer.
   * @type {number[] | "cancelled" | undefined}
   */
  #end;
  /**
   * The whole tokens of a commit that had wrong labels or a fraction. The work is done, so any other end than a new
   * commit bills them.
   * @type {number[] | undefined}
   */
  #due;
  /** @type {Payment | undefined} */
  #commit;
  /**
   * What the backlog would repeat, while the first commit or cancel is under way.
   * @type {Chore | undefined}
   */
  #unconfirmed;
  /**
   * What the cluster has been told to bill.
   * @type {number[] | undefined}
   */
  #paid;
  #isInterrupted = false;

  /**
   * @param {Booking} booking
   * @param {Backlog} backlog
   * @param {Renewals} renewals
   * @param {API.ReserveAllOptions} options
   */
  constructor(booking, backlog, renewals, { onExpiry, ttlMs }) {
    this.booking = booking;
    this.#backlog = backlog;
    this.#billsAll = onExpiry === "all";
    this.#ttlMs = ttlMs ?? DEFAULT_TTL_MS;
    this.#renewals = renewals;
    this.#expiresAt = performance.now() + (ttlMs ?? LONGEST_MS);
    if (onExpiry === "progress") this.#stream();
    if ((ttlMs ?? null) === null && !booking.ended) renewals.add(booking);
    unfinished.add(this);
    if (!watchesExit) Reflect.get(globalThis, "process")?.on?.("beforeExit", dropAll);
    watchesExit = true;
  }

  /**
   * The process may end soon after a client has closed, so its backlog gets all that is to be billed.
   * @param {Backlog} backlog
   */
  static interruptAll(backlog) {
    for (const hold of unfinished) {
      if (hold.#backlog !== backlog) continue;
      hold.#isInterrupted = true;
      hold.#renewals.delete(hold.booking);
      hold.#handOver();
      if (hold.#end === undefined) hold.#payDelivered();
    }
  }

  /** @type {API.Reservation["progress"]} */
  progress(used) {
    if (this.#billsAll) throw new InvalidCall(`to note progress, reserve without { onExpiry: "all" }`, "no-progress");
    if (this.#isInterrupted)
      throw new InvalidCall("the client was closed, and has committed this stream: stop the work", "client-closed");
    const numbers = this.#forEachPermit("used", used);
    if (this.#progress || this.#end === undefined) this.#stream().note(numbers);
  }

  #stream() {
    const { booking } = this;
    // The node does not say how much was committed, so the rest could not be charged.
    if (booking.ended === "committed") {
      throw new InvalidCall(
        "a reservation with this idempotency key was committed already, so further progress cannot be billed: " +
          "skip the work, or reserve with another idempotency key to bill it again",
        "already-committed",
      );
    }
    this.#progress ??= new Progress(booking.reserved.length, this.#ttlMs, (used) => booking.report(used));
    return this.#progress;
  }

  /** What the application has said that the work has used, if anything. */
  get #delivered() {
    const used = this.#progress?.used;
    return this.#due?.map((cost, i) => Math.max(cost, used?.[i] ?? 0)) ?? used;
  }

  /** @type {(actual: unknown, options: API.CommitOptions) => Promise<API.Settlement[]>} */
  async commit(actual, options) {
    const noted = actual === undefined && this.#delivered && (Array.isArray(this.#end) ? this.#end : this.#delivered);
    const costs = noted || this.#costsOf(actual);
    if (this.#end !== undefined && String(this.#end) !== String(costs)) {
      const how = Array.isArray(this.#end) ? `committed with ${this.#end.join(" and ")} tokens` : "cancelled";
      throw new InvalidCall(`the reservation was ${how} already; charge further tokens`);
    }
    if (this.#end === undefined) this.#relabel(options.labels, costs);
    this.#commit ??= this.#payment(costs);
    return this.#finish(costs, this.#commit, unattended("a commit", this.#commit), options);
  }

  /** @type {(actual: unknown) => number[]} */
  #costsOf(actual) {
    /** @type {(number: unknown) => unknown} */
    const whole = (number) => (typeof number === "number" && number > 0 ? Math.floor(number) : number);
    const due = this.#forEachPermit("actual", Array.isArray(actual) ? actual.map(whole) : whole(actual));
    try {
      return this.#forEachPermit("actual", actual);
    } catch (error) {
      if (this.#end === undefined) this.#due = due;
      throw error;
    }
  }

  /** @type {(labels: API.Labels | undefined, costs: number[]) => void} */
  #relabel(labels, costs) {
    try {
      this.booking.relabel(labels);
    } catch (error) {
      this.#due = costs;
      throw error;
    }
  }

  /** @type {(options: API.CallOptions) => Promise<void>} */
  async cancel(options) {
    const { booking } = this;
    if (this.#due && this.#end === undefined) await this.commit(undefined, options);
    else if (this.#paid) this.#end ??= "cancelled";
    else await this.#finish("cancelled", booking.cancel.bind(booking), booking.cancelOrUndo.bind(booking), options);
  }

  /**
   * Ends a reservation whose block is left, unless the block has done that.
   * @type {(options: API.CallOptions) => Promise<void>}
   */
  async leave(options) {
    const hasDelivered = this.#end === undefined && hasTokens(this.#delivered ?? []);
    try {
      await (hasDelivered ? this.commit(undefined, options) : this.cancel(options));
    } catch (error) {
      // The stream is delivered, and the backlog has its commit.
      if (!this.#progress || !(error instanceof Unavailable)) throw error;
    }
  }

  /** Ends a reservation that the application has let go of. */
  drop() {
    if (this.#unconfirmed || !unfinished.delete(this) || this.#end !== undefined) return;
    this.#fallSilent();
    if (hasTokens(this.#delivered ?? [])) this.#payDelivered();
    else if (!this.#paid && !this.booking.ended && performance.now() < this.#expiresAt) {
      this.#paid = this.booking.reserved.map(() => 0);
      this.booking.undoLater();
    }
  }

  #payDelivered() {
    const used = this.#delivered;
    if (!used) return;
    this.#fallSilent();
    if (!this.#paid || hasTokens(excess(used, this.#paid)))
      this.#backlog.add(unattended("a commit", this.#payment(used)));
  }

  /**
   * What brings the bill up to these numbers.
   * @type {(costs: number[]) => Payment}
   */
  #payment(costs) {
    const paid = this.#paid;
    this.#paid = costs.map((cost, i) => Math.max(cost, paid?.[i] ?? 0));
    return (options) => (paid ? this.booking.chargeBeyond(paid, costs, options) : this.booking.commit(costs, options));
  }

  /**
   * If the task gets no verdict, the backlog takes over with `later`.
   * @template T
   * @param {number[] | "cancelled"} end
   * @param {(options: Sending) => Promise<T>} task
   * @param {Chore} later
   * @param {API.CallOptions} options
   */
  async #finish(end, task, later, { signal, timeoutMs }) {
    if (this.#end === undefined) [this.#end, this.#unconfirmed] = [end, later];
    this.#fallSilent();
    try {
      return await task({ signal, timeoutMs });
    } catch (error) {
      if (error instanceof Unavailable || signal?.aborted) this.#handOver();
      throw error;
    } finally {
      this.#unconfirmed = undefined;
      unfinished.delete(this);
    }
  }

  /** Stops the renewals, and the reports of progress. */
  #fallSilent() {
    this.#renewals.delete(this.booking);
    this.#progress?.stop();
  }

  #handOver() {
    if (this.#unconfirmed) this.#backlog.add(this.#unconfirmed);
    this.#unconfirmed = undefined;
  }

  /** @type {(name: string, numbers: unknown) => number[]} */
  #forEachPermit(name, numbers) {
    const { reserved } = this.booking;
    let problem;
    if (Array.isArray(numbers)) {
      if (numbers.length === reserved.length) return reserved.map((_, i) => checkCount(name, numbers[i]));
      problem = `'${name}' must have one number for each permit: ${reserved.length}, and not ${numbers.length}`;
    } else {
      const number = checkCount(name, numbers);
      if (number === 0 || reserved.every((cost) => cost === reserved[0])) return reserved.map(() => number);
      problem =
        `'${name}' is one number, and would count for each of the permits, which have reserved ` +
        `${reserved.join(" and ")}: pass a list with a number for each permit`;
    }
    throw new InvalidCall(problem, "actual-of-wrong-length");
  }
}

/** The process has nothing left to do, so no work goes on. */
function dropAll() {
  for (const hold of unfinished) hold.drop();
}
