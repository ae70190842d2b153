/** @import { Node, Nodes } from "./nodes.js" */
/** @import { Releases } from "./releases.js" */
/** @import { Attempt, Invocation, Reply } from "./requests.js" */
/** @import { Transport } from "./transport.js" */
import { batchOf, isFailure, repliesIn } from "./batch.js";
import { nodeModule } from "./connections.js";
import { instant, isFromProxy, requestTo, sendAlone, subjectOf } from "./requests.js";
import { afterAttentiveMs, onAbort } from "./signals.js";
import { isOverload, parseObject } from "./verdicts.js";

const MAXIMUM_CALLS = 1_024;
/** Nodes take 1 MiB, and so does nginx by default. A character has up to three bytes. */
const MAXIMUM_CHARACTERS = 340_000;
const MAXIMUM_REQUESTS = 2;
/** An older request leaves its turn to the next one, since its node may hang. */
const OVERDUE_MS = 100;
/** So many calls are divided between two requests. The client then works on one while the nodes work on the other. */
const SHARED_FROM = 32;

const scheduler = nodeModule("timers/promises")?.scheduler;

/**
 * Runs an action after the other events of this turn. An application's tests may replace each `setImmediate`, even
 * while this module is imported, but they leave the scheduler's `yield` alone.
 * @type {(action: () => void) => unknown}
 */
const soon = (action) => (scheduler?.yield?.() ?? Promise.resolve()).then(action);

/**
 * @typedef {object} Waiter
 * @property {Attempt} attempt
 * @property {string} entry
 * @property {(reply: Reply | undefined) => void} resolve
 * @property {(error: unknown) => void} reject
 * @property {() => void} [forget] Stops listening to the call's signal.
 * @property {() => void} [leave] Tells its request that it waits no more.
 *
 * @typedef {{ node: Node, sentAt: number, calls: number }} Flight
 */

/**
 * Puts the attempts that are under way at the same time into one request. A single one keeps its ordinary form.
 *
 * The repeats are above this, so a joined attempt ends as a lone one does: with a reply, or with an error.
 */
export class Joiner {
  /** @type {Set<Waiter>} */
  #waiting = new Set();
  /** @type {Flight[]} */
  #flights = [];
  #shortestTimeoutMs = Infinity;
  #isGathering = false;
  /** @type {number | undefined} */
  #timer;
  #transport;
  #nodes;
  #releases;
  #largest;

  /**
   * @param {Transport} transport
   * @param {Nodes} nodes
   * @param {Releases} releases They ride on the batches.
   * @param {number} places A node that has just stalled gets only its share of these.
   */
  constructor(transport, nodes, releases, places) {
    this.#releases = releases;
    this.#transport = transport;
    this.#nodes = nodes;
    this.#largest = Math.min(Math.ceil(places / nodes.count), MAXIMUM_CALLS);
  }

  /**
   * Without a reply, nothing has counted, and the call needs a request of its own.
   * @type {(attempt: Attempt, entry: string) => Promise<Reply | undefined>}
   */
  join(attempt, entry) {
    return new Promise((resolve, reject) => {
      /** @type {Waiter} */
      const waiter = { attempt, entry, resolve, reject, forget: undefined, leave: undefined };
      const { signal } = attempt.call;
      if (signal) waiter.forget = onAbort(signal, () => this.#giveUp(waiter, signal.reason));
      if (this.#waiting.size === 0 || attempt.timeoutMs < this.#shortestTimeoutMs) {
        this.#shortestTimeoutMs = attempt.timeoutMs;
      }
      this.#waiting.add(waiter);
      this.#departSoon();
    });
  }

  /** @type {(waiter: Waiter, error: unknown) => void} */
  #giveUp(waiter, error) {
    this.#waiting.delete(waiter);
    waiter.forget?.();
    waiter.leave?.();
    waiter.reject(error);
  }

  #departSoon() {
    if (this.#isGathering || this.#waiting.size === 0) return;
    this.#isGathering = true;
    soon(() => {
      this.#isGathering = false;
      this.#depart();
    });
  }

  #depart() {
    clearTimeout(this.#timer);
    while (this.#waiting.size > 0) {
      const sentAt = this.#flights.at(-MAXIMUM_REQUESTS)?.sentAt ?? -Infinity;
      const delayMs = sentAt + Math.min(OVERDUE_MS, this.#shortestTimeoutMs / 8) - performance.now();
      if (delayMs > 0) {
        this.#timer = setTimeout(() => this.#departSoon(), delayMs);
        return;
      }
      const { attempt } = /** @type {Waiter} */ (this.#waiting.values().next().value);
      const busy = this.#flights.map((flight) => flight.node);
      const node = this.#nodes.chooseFor(attempt, busy, (leader) => this.#takesLoneCall(leader));
      this.#carry(node, this.#take(node));
    }
  }

  /**
   * Batches stay spread. A leader that has its share of the places, or an overdue request, may have stalled.
   * @type {(leader: Node) => boolean}
   */
  #takesLoneCall(leader) {
    if (Math.min(this.#waiting.size, this.#largest) > 1) return false;
    const held = this.#flights.filter((flight) => flight.node === leader);
    const isOverdue = held.some((flight) => performance.now() - flight.sentAt >= OVERDUE_MS);
    return !isOverdue && held.reduce((sum, flight) => sum + flight.calls, 0) < this.#largest;
  }

  /** @type {(node: Node) => Waiter[]} */
  #take(node) {
    const count = this.#waiting.size;
    const room = Math.min(
      this.#largest,
      this.#flights.length > 0 || count < SHARED_FROM ? count : Math.ceil(count / 2),
    );
    // A call that only a failed node can answer must take no other call there.
    const isOpenToAll = this.#nodes.isHealthiest(node);
    /** @type {Waiter[]} */
    const taken = [];
    let size = 0;
    for (const waiter of this.#waiting) {
      const { call } = waiter.attempt;
      const first = taken[0]?.attempt.call;
      if (first && ((call.node ? call.node !== node : !isOpenToAll) || !mayShare(first, call))) continue;
      size += waiter.entry.length + 1;
      if (taken.length === room || (first && size > MAXIMUM_CHARACTERS)) break;
      this.#waiting.delete(waiter);
      taken.push(waiter);
    }
    return taken;
  }

  /** @type {(node: Node, waiters: Waiter[]) => Promise<void>} */
  async #carry(node, waiters) {
    const flight = { node, sentAt: performance.now(), calls: waiters.length };
    const [first] = /** @type {[Waiter]} */ (waiters);
    this.#flights.push(flight);
    try {
      const replies =
        waiters.length === 1
          ? [await sendAlone(this.#transport, node, first.attempt)]
          : await this.#send(node, waiters);
      for (const [i, waiter] of waiters.entries()) waiter.resolve(replies[i]);
    } catch (error) {
      for (const waiter of waiters) waiter.reject(error);
    }
    for (const waiter of waiters) waiter.forget?.();
    this.#flights.splice(this.#flights.indexOf(flight), 1);
    // The callers run first, so their next calls join those that have waited.
    this.#departSoon();
  }

  /**
   * The request lasts as long as its most patient call does, and ends when no call waits for it any more.
   * @type {(node: Node, waiters: Waiter[]) => Promise<Reply[]>}
   */
  async #send(node, waiters) {
    const [sentAt, abandoned] = [instant(), new AbortController()];
    const timeoutMs = Math.max(...waiters.map((waiter) => waiter.attempt.timeoutMs));
    let left = waiters.length;
    /** @this {Waiter} */
    function leave() {
      this.leave = undefined;
      if (--left === 0) abandoned.abort();
    }
    const clocks = [];
    for (const waiter of waiters) {
      const { attempt } = waiter;
      attempt.node = node;
      attempt.sentAt = sentAt;
      waiter.leave = leave;
      if (attempt.timeoutMs === timeoutMs) continue;
      const timeOut = () => this.#giveUp(waiter, new Error(`no answer within ${Math.round(attempt.timeoutMs)} ms`));
      clocks.push(afterAttentiveMs(0, attempt.timeoutMs, timeOut));
    }
    const calls = waiters.map((waiter) => waiter.attempt.call);
    /** @type {Reply[] | undefined} */
    let replies;
    /** @type {(status: number, text: string) => Reply[]} */
    const read = (status, text) => (replies ??= repliesIn(status, parseObject(text), calls));
    const entries = waiters.map((waiter) => waiter.entry);
    const room = entries.reduce((left, entry) => left - entry.length - 1, MAXIMUM_CHARACTERS);
    const released = this.#releases.take(room);
    const request = requestTo(node, "POST", "/v1/batch", batchOf(entries, released));
    request.hasFailed = (status, text) => read(status, text).some(isFailure);
    try {
      const { status, headers, text } = await this.#transport.send(node.url, request, timeoutMs, abandoned.signal);
      node.hasProxy = isFromProxy(headers);
      if (status !== 200 && isOverload(parseObject(text))) this.#releases.putBack(released);
      return read(status, text);
    } finally {
      for (const stop of clocks) stop();
    }
  }
}

/** @type {(first: Invocation, call: Invocation) => boolean} */
const mayShare = (first, call) =>
  first.goesApart === call.goesApart && (!call.goesApart || subjectOf(first) === subjectOf(call));
