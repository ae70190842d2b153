// Which calls of a limiter need `exactlyOnce`, so that a later limiter that stops the request can undo them.
/** @import * as API from "millrace-client" */
import { Client } from "./client.js";

/** How many the process has made. */
let limiters = 0;

/**
 * Which rules have a quota. An application may make its limiter anew for each request, so this belongs to the client.
 * @type {WeakMap<API.Acquirer, Map<string, boolean>>}
 */
const quotasByClient = new WeakMap();

/**
 * Each limiter has one.
 *
 * A limiter cannot see which others lie behind it, so it reckons with them if the process has made any. A meter's calls can
 * always be undone, but those under a guard's quota need `exactlyOnce`. That would move a rule with only a rate to the
 * log. So only the calls of rules with a quota get it, and a look finds those rules: it does not tell a rule's kind.
 */
export class Stacking {
  #hasQuota;
  #canUndo;

  /** @param {API.Acquirer} client */
  constructor(client) {
    limiters++;
    this.#canUndo = client instanceof Client;
    this.#hasQuota = quotasByClient.get(client) ?? new Map();
    quotasByClient.set(client, this.#hasQuota);
  }

  get isPossible() {
    return this.#canUndo && limiters > 1;
  }

  /** @type {(first: API.Permit, more: API.Permit[], look: () => Promise<API.Decision>) => Promise<boolean>} */
  async needsId({ rule }, more, look) {
    // Such a call moves its rules anyway.
    if (more.length > 0) return true;
    if (!this.#hasQuota.has(rule)) this.learn(rule, await look());
    return this.#hasQuota.get(rule) ?? false;
  }

  /**
   * The rule may have got a quota since the look, or may have one only in some plans.
   * @type {(rule: string, decision: API.Decision) => void}
   */
  learn(rule, { isolated, limits = [] }) {
    if (!isolated) this.#hasQuota.set(rule, this.#hasQuota.get(rule) || limits.some(({ kind }) => kind === "quota"));
  }
}
