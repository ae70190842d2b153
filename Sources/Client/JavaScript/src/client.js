// index.d.ts describes the methods. Options that a method does not know go to the node, which checks them.
/** @import * as API from "millrace-client" */
import { bodyOf, changedKeyOf, decisionOf, keyStateOf, reasonFor, refundOf, refusalOf } from "./answers.js";
import { Booking } from "./booking.js";
import { charge } from "./charge.js";
import { Cluster } from "./cluster.js";
import {
  aboutKey,
  checkChanges,
  checkCount,
  checkKey,
  checkNoOthers,
  checkOptions,
  checkPermits,
  checkText,
  checkTimeout,
  query,
  rulePath,
} from "./encoding.js";
import { Refused } from "./errors.js";
import { Hold } from "./hold.js";
import { identify, uuid } from "./ids.js";
import { Kinds } from "./kinds.js";
import { journal, notices, rows } from "./lists.js";
import { isLook, Receipt, undoable } from "./receipt.js";
import { Renewals } from "./renewals.js";
import { Reservation, within } from "./reservation.js";
import { atMost } from "./signals.js";
import { Slot } from "./slot.js";

/**
 * Separates the options for sending a change from its fields, and gives the change an id.
 * @template {API.ChangeOptions} Options
 * @param {Options} options
 */
function splitChange(options) {
  const { signal, timeoutMs, idempotencyKey, ...fields } = checkOptions(options);
  return { call: { signal, timeoutMs, idempotencyKey: idempotencyKey ?? uuid() }, fields };
}

/** By default, `close` gives up if no chore is confirmed for this long, and after ten times as long in any case. */
const CLOSE_MS = 3_000;

/**
 * The middleware's option for a timeout that yields to the client's own. As an option, it also passes through an
 * `Acquirer` that wraps a client.
 */
export const DEFAULT_TIMEOUT_MS = Symbol("defaultTimeoutMs");

export class Client {
  #cluster;
  #exactlyOnce;
  #kinds = new Kinds();
  #renewals = new Renewals();

  /**
   * @param {string | readonly string[]} nodes
   * @param {API.ClientOptions} [options]
   */
  constructor(nodes, options = {}) {
    const { exactlyOnce = false, ...others } = checkOptions(options);
    this.#cluster = new Cluster(nodes, others);
    this.#exactlyOnce = exactlyOnce;
  }

  /** @type {API.Client["acquire"]} */
  async acquire(rule, key, options = {}) {
    const permit = { rule, key: checkKey(key) };
    return this.#acquire(permit, [permit], rule, options);
  }

  /** @type {API.Client["acquireAll"]} */
  async acquireAll(permits, options = {}) {
    const rules = checkPermits(permits).map((permit) => permit.rule);
    return this.#acquire({ permits }, permits, rules.join(), options);
  }

  /** @type {API.Client["reserve"]} */
  async reserve(rule, key, cost, options = {}) {
    const { plan, ...others } = checkOptions(options);
    const permit = { rule, key: checkKey(key), cost: checkCount("cost", cost), plan };
    return this.#reserve(permit, [permit], others);
  }

  /** @type {API.Client["reserveAll"]} */
  async reserveAll(permits, options = {}) {
    // The reservation needs its own copy, since the caller may change the permits before the commit.
    const copies = checkPermits(permits).map((permit) => ({ ...permit, cost: permit.cost ?? 1 }));
    return this.#reserve({ permits: copies }, copies, options);
  }

  /** @type {API.Client["withReservation"]} */
  async withReservation(rule, key, cost, work, options) {
    return within(await this.reserve(rule, key, cost, options), work, options?.timeoutMs);
  }

  /** @type {API.Client["withReservationAll"]} */
  async withReservationAll(permits, work, options) {
    return within(await this.reserveAll(permits, options), work, options?.timeoutMs);
  }

  /** @type {API.Client["charge"]} */
  async charge(rule, key, cost, options = {}) {
    const { call, fields } = splitChange(options);
    const body = { ...fields, rule, key: checkKey(key), cost: checkCount("cost", cost) };
    return charge(this.#cluster, body, call, options.idempotencyKey == null);
  }

  /** @type {API.Client["chargeAll"]} */
  async chargeAll(permits, options = {}) {
    const { call, fields } = splitChange(options);
    return charge(this.#cluster, { ...fields, permits: checkPermits(permits) }, call);
  }

  /** @type {API.Client["refund"]} */
  async refund(rule, key, cost, options = {}) {
    const { call, fields } = splitChange(options);
    const body = { ...fields, rule, key: checkKey(key), cost: checkCount("cost", cost) };
    return refundOf(
      await this.#cluster.ask({ method: "POST", path: "/v1/refund", expects: ["returned"], body, ...call }),
    );
  }

  /** @type {API.Client["takeSlot"]} */
  async takeSlot(rule, key, options = {}) {
    const { signal, timeoutMs, waitMs, failFast, ...fields } = checkOptions(options);
    const body = { ...fields, rule, key: checkKey(key) };
    const call = { method: "POST", path: "/v1/slots", expects: ["leaseMs"], body };
    const answer = await this.#cluster.ask({ ...call, waitMs, signal, timeoutMs, failFast });
    return answer.status === 200
      ? Slot.keep(this.#cluster, answer, { signal, timeoutMs, failFast })
      : refusalOf(answer);
  }

  /** @type {API.Client["withSlot"]} */
  async withSlot(rule, key, work, options) {
    const slot = await this.takeSlot(rule, key, options);
    if (!slot.allowed) throw new Refused(`no slot is free: ${reasonFor(slot)}`, slot);
    let result;
    try {
      result = await work(slot);
    } catch (error) {
      // Node's own functions wrap the reason of an abort.
      throw error instanceof Error && error.cause && error.cause === slot.signal.reason ? error.cause : error;
    } finally {
      await slot.release();
    }
    slot.signal.throwIfAborted();
    return result;
  }

  /** @type {API.Client["keyState"]} */
  async keyState(rule, key, options = {}) {
    const { signal, timeoutMs, ...fields } = checkOptions(options);
    const request = { method: "GET", ...aboutKey("/v1/key", rule, key, fields), expects: ["limits"] };
    return keyStateOf(await this.#cluster.ask({ ...request, signal, timeoutMs }), key);
  }

  /** @type {API.Client["setKey"]} */
  async setKey(rule, key, change, options = {}) {
    return this.#changeKey("PUT", "/v1/key", { rule, key }, change, options);
  }

  /** @type {API.Client["setKeys"]} */
  async setKeys(rule, changes, options = {}) {
    const { call, fields } = splitChange(options);
    const path = `${rulePath(rule)}/keys${query(fields)}`;
    for (const key of Object.keys(changes ?? {})) checkKey(key);
    const request = { method: "PUT", path, expects: ["changed"], body: { keys: changes }, large: true };
    return bodyOf(await this.#cluster.ask({ ...request, ...call })).changed;
  }

  /** @type {API.Client["change"]} */
  async change(changes, options = {}) {
    const { call, fields } = splitChange(options);
    const body = { ...fields, changes: checkChanges(changes) };
    const request = { method: "POST", path: "/v1/changes", expects: ["changed"], body };
    return bodyOf(await this.#cluster.ask({ ...request, ...call })).changed;
  }

  /** @type {API.Client["grant"]} */
  async grant(rule, key, tokens, options = {}) {
    const { lasting, ...others } = checkOptions(options);
    return this.#changeKey("POST", "/v1/key/grant", { rule, key }, { tokens, lasting }, others);
  }

  /** @type {API.Client["reset"]} */
  async reset(rule, key, options = {}) {
    return this.#changeKey("POST", "/v1/key/reset", { rule, key }, undefined, options);
  }

  /** @type {API.Client["deleteKey"]} */
  async deleteKey(rule, key, options = {}) {
    const { call, fields } = splitChange(options);
    const request = { method: "DELETE", ...aboutKey("/v1/key", rule, key, fields), expects: ["deleted"] };
    bodyOf(await this.#cluster.ask({ ...request, ...call }));
  }

  /** @type {API.Client["keys"]} */
  async *keys(rule, options = {}) {
    yield* rows(this.#cluster, { rule, path: rulePath(rule), name: "keys" }, options);
  }

  /** @type {API.Client["usage"]} */
  async *usage(rule, options = {}) {
    yield* rows(this.#cluster, { rule, path: rulePath(rule), name: "usage" }, options);
  }

  /** @type {API.Client["keyUsage"]} */
  async *keyUsage(rule, key, options = {}) {
    const list = { rule: checkText("rule", rule), path: "/v1/key", key: checkKey(key) };
    yield* rows(this.#cluster, { ...list, name: "usage" }, options);
  }

  /** @type {API.Client["notices"]} */
  notices(options = {}) {
    return notices(this.#cluster, options);
  }

  /** @type {API.Client["journal"]} */
  journal(options = {}) {
    return journal(this.#cluster, options);
  }

  /** @type {API.Client["acknowledgeJournal"]} */
  async acknowledgeJournal(cursor, options = {}) {
    const { signal, timeoutMs, ...fields } = checkOptions(options);
    const body = { ...fields, through: checkText("cursor", cursor) };
    const call = { method: "POST", path: "/v1/journal/acknowledge", expects: ["waiting"], body };
    return bodyOf(await this.#cluster.ask({ ...call, signal, timeoutMs })).waiting;
  }

  /** @type {API.Client["close"]} */
  async close(options = {}) {
    const { timeoutMs, ...others } = checkOptions(options);
    checkNoOthers(others);
    if (timeoutMs !== undefined) checkTimeout("timeoutMs", timeoutMs);
    const { backlog, refusals, releases } = this.#cluster;
    const began = performance.now();
    const confirmedAt = () => Math.max(began, backlog.confirmedAt, refusals.confirmedAt);
    const patienceMs = () => CLOSE_MS + Math.min(9 * CLOSE_MS, confirmedAt() - began);
    const count = () => backlog.count + refusals.count;
    const leftMs = () => began + (timeoutMs ?? patienceMs()) - performance.now();
    Hold.interruptAll(backlog);
    do {
      await Promise.all([backlog, refusals].map((each) => each.drain(Math.max(1, leftMs()))));
      // More streams may have begun during the wait.
      Hold.interruptAll(backlog);
    } while (count() > 0 && leftMs() > 0);
    await atMost(Math.max(1, leftMs()), releases.flush());
    const left = count();
    if (left > 0) console.warn(`millrace-client: no node has confirmed ${left} calls, so the bill may differ`);
    return left;
  }

  /**
   * @param {object} subject One permit, or a list of `permits`.
   * @param {readonly API.Permit[]} permits
   * @param {string} rules The names of all their rules.
   * @param {API.AcquireOptions & { [DEFAULT_TIMEOUT_MS]?: number }} options
   * @returns {Promise<API.UndoableDecision>}
   */
  async #acquire(subject, permits, rules, options) {
    const { signal, timeoutMs, waitMs, idempotencyKey, exactlyOnce, failFast, ...fields } = checkOptions(options);
    const body = { ...fields, ...subject };
    const takes = !isLook(body);
    const hasKey = Boolean((exactlyOnce ?? this.#exactlyOnce) || fields.labels || (idempotencyKey ?? null) !== null);
    const receipt = takes || hasKey ? new Receipt(this.#cluster, identify(idempotencyKey, hasKey), body) : undefined;
    const kind = takes && !hasKey ? this.#kinds.of(rules) : undefined;
    receipt?.supersede();
    let answer;
    try {
      // Spreading objects here would cost each call some microseconds.
      answer = await this.#cluster.ask({
        method: "POST",
        path: "/v1/acquire",
        expects: ["allowed"],
        body,
        receipt,
        idempotencyKey: receipt?.idempotencyKey,
        automaticId: receipt?.automaticId,
        isMetered: kind === "meter",
        waitMs,
        delayingRule: permits[0]?.rule,
        signal,
        timeoutMs,
        defaultTimeoutMs: options[DEFAULT_TIMEOUT_MS],
        failFast,
        permits,
        isLook: !takes,
      });
    } finally {
      if (answer?.status !== 200) receipt?.disown(answer, kind === "guard");
    }
    const decision = decisionOf(answer);
    if (decision.allowed) receipt?.admit(answer);
    if (decision.allowed && takes && !hasKey) this.#kinds.learn(rules, answer.body);
    return undoable(decision, hasKey || answer.body.remembered ? receipt : undefined, decision.allowed && takes);
  }

  /**
   * @param {object} subject One permit, or a list of `permits`.
   * @param {(API.Permit & { cost: number })[]} permits
   * @param {API.ReserveAllOptions} options
   * @returns {Promise<API.Reservation | API.Refusal>}
   */
  async #reserve(subject, permits, options) {
    const { signal, timeoutMs, idempotencyKey, failFast, ...fields } = checkOptions(options);
    const identity = identify(idempotencyKey, true);
    const body = { ...fields, onExpiry: fields.onExpiry ?? "progress", ...subject };
    const receipt = new Receipt(this.#cluster, identity, body);
    receipt.supersede();
    const isShared = identity.automaticId === undefined;
    const terms = { labels: fields.labels && { ...fields.labels }, permits, receipt, isShared };
    const request = { method: "POST", path: "/v1/reserve", expects: ["allowed"], receipt, signal, timeoutMs };
    let answer;
    try {
      answer = await this.#cluster.ask({ ...request, ...identity, failFast, permits });
    } finally {
      // A node that was cut off has a reservation of its own, so nobody would end the one of an earlier attempt.
      if (answer?.status !== 200 || answer.body.isolated) receipt.disown(answer);
    }
    if (answer.status !== 200) return refusalOf(answer);
    const booking = new Booking(this.#cluster, terms, answer);
    return new Reservation(new Hold(booking, this.#cluster.backlog, this.#renewals, fields));
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {{ rule: string, key: string }} subject
   * @param {object | undefined} body
   * @param {API.ChangeOptions} options
   * @returns {Promise<API.KeyState | null>}
   */
  async #changeKey(method, path, { rule, key }, body, options) {
    const { call, fields } = splitChange(options);
    const request = { method, ...aboutKey(path, rule, key, fields), expects: ["limits", "changed"], body };
    return changedKeyOf(await this.#cluster.ask({ ...request, ...call }), key);
  }
}
