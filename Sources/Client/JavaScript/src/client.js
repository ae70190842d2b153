// index.d.ts describes the methods. Options that a method does not know go to the node, which checks them.
/** @import * as API from "millrace-client" */
import { bodyOf, changedKeyOf, chargeOf, decisionOf, reasonFor, refusalOf } from "./answers.js";
import { Cluster } from "./cluster.js";
import { checkCount, checkKey, checkOptions, keyFromList, keyPath, listedPrefix, query, rulePath } from "./encoding.js";
import { InvalidCall, Refused } from "./errors.js";
import { Reservation } from "./reservation.js";
import { unlessAborted } from "./signals.js";
import { Slot } from "./slot.js";

/**
 * Separates the options for sending a change from its fields, and gives the change an id.
 * @template {API.ChangeOptions} Options
 * @param {Options} options
 */
function splitChange(options) {
  const { signal, timeoutMs, idempotencyKey, ...fields } = checkOptions(options);
  return { call: { signal, timeoutMs, idempotencyKey: idempotencyKey ?? crypto.randomUUID() }, fields };
}

export class Client {
  #cluster;
  #exactlyOnce;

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
    return this.#acquire({ rule, key: checkKey(key) }, options);
  }

  /** @type {API.Client["acquireAll"]} */
  async acquireAll(permits, options = {}) {
    if (!Array.isArray(permits)) throw new InvalidCall("'permits' must be an array of { rule, key, cost }");
    for (const permit of permits) checkKey(permit?.key);
    return this.#acquire({ permits }, options);
  }

  /** @type {API.Client["reserve"]} */
  async reserve(rule, key, cost, options = {}) {
    const { call, fields } = splitChange(options);
    const { signal } = call;
    signal?.throwIfAborted();
    const permit = { rule, key: checkKey(key), cost: checkCount("cost", cost), plan: fields.plan };
    const request = { method: "POST", path: "/v1/reserve", expects: ["allowed"], body: { ...fields, ...permit } };
    // The call goes on after an abort. Otherwise nobody would learn the reservation's id, and all of it would count.
    const reserving = this.#cluster
      .ask({ ...request, ...call, signal: undefined })
      .then((answer) => (answer.status === 200 ? new Reservation(this.#cluster, permit, answer) : refusalOf(answer)));
    try {
      return await unlessAborted(reserving, signal);
    } catch (error) {
      // A caller with its own id can repeat the call, and expects to find the reservation open.
      if (!options.idempotencyKey) reserving.then((late) => (late.allowed ? late.cancel() : undefined)).catch(() => {});
      throw error;
    }
  }

  /** @type {API.Client["withReservation"]} */
  async withReservation(rule, key, cost, work, options) {
    const reservation = await this.reserve(rule, key, cost, options);
    if (!reservation.allowed) throw new Refused(`the reservation is refused: ${reasonFor(reservation)}`, reservation);
    const cancel = () => reservation.cancel({ timeoutMs: options?.timeoutMs });
    let result;
    try {
      result = await work(reservation);
    } catch (error) {
      // The work's own error matters more than a cancel that fails.
      await cancel().catch(() => {});
      throw error;
    }
    await cancel();
    return result;
  }

  /** @type {API.Client["charge"]} */
  async charge(rule, key, cost, options = {}) {
    const { call, fields } = splitChange(options);
    const body = { ...fields, rule, key: checkKey(key), cost: checkCount("cost", cost) };
    const request = { method: "POST", path: "/v1/charge", expects: ["charged"], body, ...call };
    const answer = await this.#cluster.ask(request);
    if (answer.problem !== "counted-by-owners" || options.idempotencyKey != null) return chargeOf(answer);
    return chargeOf(await this.#cluster.ask({ ...request, idempotencyKey: undefined }));
  }

  /** @type {API.Client["takeSlot"]} */
  async takeSlot(rule, key, options = {}) {
    const { signal, timeoutMs, waitMs, ...fields } = checkOptions(options);
    const body = { ...fields, rule, key: checkKey(key) };
    const call = { method: "POST", path: "/v1/slots", expects: ["leaseMs"], body };
    const answer = await this.#cluster.ask({ ...call, waitMs, signal, timeoutMs });
    return answer.status === 200 ? Slot.keep(this.#cluster, answer, { signal, timeoutMs }) : refusalOf(answer);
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
    const path = keyPath(rule, key) + query(fields);
    return bodyOf(await this.#cluster.ask({ method: "GET", path, expects: ["limits"], signal, timeoutMs }));
  }

  /** @type {API.Client["setKey"]} */
  async setKey(rule, key, change, options = {}) {
    return this.#changeKey("PUT", keyPath(rule, key), change, options);
  }

  /** @type {API.Client["setKeys"]} */
  async setKeys(rule, changes, options = {}) {
    const { call, fields } = splitChange(options);
    const path = `${rulePath(rule)}/keys${query(fields)}`;
    for (const key of Object.keys(changes ?? {})) checkKey(key);
    const request = { method: "PUT", path, expects: ["changed"], body: { keys: changes }, large: true };
    return bodyOf(await this.#cluster.ask({ ...request, ...call })).changed;
  }

  /** @type {API.Client["grant"]} */
  async grant(rule, key, tokens, options = {}) {
    const { lasting, ...others } = checkOptions(options);
    return this.#changeKey("POST", `${keyPath(rule, key)}/grant`, { tokens, lasting }, others);
  }

  /** @type {API.Client["reset"]} */
  async reset(rule, key, options = {}) {
    return this.#changeKey("POST", `${keyPath(rule, key)}/reset`, undefined, options);
  }

  /** @type {API.Client["keys"]} */
  keys(rule, options = {}) {
    return this.#list(rule, "keys", options);
  }

  /** @type {API.Client["usage"]} */
  usage(rule, options = {}) {
    return this.#list(rule, "usage", options);
  }

  /** @type {(subject: object, options: API.AcquireOptions) => Promise<API.Decision>} */
  async #acquire(subject, options) {
    const { signal, timeoutMs, waitMs, idempotencyKey, exactlyOnce, ...fields } = checkOptions(options);
    const id = idempotencyKey ?? ((exactlyOnce ?? this.#exactlyOnce) ? crypto.randomUUID() : undefined);
    const call = { method: "POST", path: "/v1/acquire", expects: ["allowed"], body: { ...fields, ...subject } };
    return decisionOf(await this.#cluster.ask({ ...call, idempotencyKey: id, waitMs, signal, timeoutMs }));
  }

  /**
   * @param {string} method
   * @param {string} path
   * @param {object | undefined} body
   * @param {API.ChangeOptions} options
   * @returns {Promise<API.KeyState | null>}
   */
  async #changeKey(method, path, body, options) {
    const { call, fields } = splitChange(options);
    const request = { method, path: path + query(fields), expects: ["limits", "changed"], body };
    return changedKeyOf(await this.#cluster.ask({ ...request, ...call }));
  }

  /** @type {(rule: string, list: "keys" | "usage", options: API.UsageOptions) => AsyncGenerator<any, void>} */
  async *#list(rule, list, options) {
    const { signal, timeoutMs, pageSize, prefix, ...others } = checkOptions(options);
    const filters = { ...others, top: pageSize, prefix: listedPrefix(prefix ?? "") };
    let after = null;
    let isIncomplete = false;
    do {
      /** @type {string} */
      const path = `${rulePath(rule)}/${list}${query({ ...filters, after })}`;
      const page = bodyOf(
        await this.#cluster.ask({ method: "GET", path, expects: [list], large: true, signal, timeoutMs }),
      );
      for (const row of page[list]) yield { ...row, key: keyFromList(row.key) };
      after = page.next;
      isIncomplete ||= page.incomplete;
    } while (after);
    if (isIncomplete) {
      console.warn(`millrace-client: the list of '${rule}' lacks keys that release 0.2.0 has stored without names`);
    }
  }
}
