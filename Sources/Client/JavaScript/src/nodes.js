/** @import { Call } from "./cluster.js" */
/** @import { Attempt } from "./requests.js" */
import { InvalidCall } from "./errors.js";

/** A node's health, best first. A node that is not ready answers, but cannot decide. */
export const Health = { ready: 0, notReady: 1, silent: 2 };

/** The time between the last news of a node and the next check of its health. */
const CHECK_AFTER_MS = 1_000;

/**
 * @typedef {object} Node
 * @property {URL} url
 * @property {number} health
 * @property {boolean} [hasProxy] Its last response came from a proxy that names itself.
 * @property {number} checkAt
 * @property {number} unjoined The number of its calls in flight that cannot be joined.
 */

/** @type {(call: Call) => boolean} */
export const needsLog = (call) => call.idempotencyKey !== undefined || call.isMetered === true;

/** @type {(address: string, needsTLS: boolean) => URL} */
function parseAddress(address, needsTLS) {
  const text = String(address).trim();
  const url = URL.parse(text.includes("://") ? text : `${needsTLS ? "https" : "http"}://${text}`);
  // The message does not quote the address, which may have a password.
  if (!url || !/^https?:$/.test(url.protocol) || url.username || url.password || url.search) {
    throw new InvalidCall("a node's address must be HOST:PORT, http://HOST:PORT or https://HOST:PORT");
  }
  if (needsTLS && url.protocol !== "https:") throw new InvalidCall(`with 'ca', ${url.origin} must begin with https`);
  return url;
}

/**
 * Successive turns go round the nodes that are least busy.
 * @type {(nodes: Node[], turn: number, busy: Node[]) => Node}
 */
function inTurn(nodes, turn, busy) {
  const loads = nodes.map((node) => busy.filter((other) => other === node).length);
  const idlest = nodes.filter((_, i) => loads[i] === Math.min(...loads));
  return /** @type {Node} */ (idlest[turn % idlest.length]);
}

/**
 * Chooses the node for each attempt. A node that has failed gets no calls while others are healthier. It returns when
 * a check in the background finds it ready, so that no call has to wait for a node that is still silent.
 */
export class Nodes {
  /** @type {Node[]} */
  #all;
  #findHealth;
  /**
   * Its last answer to a lone call that needs the log came from the leader, and it has not failed since.
   * @type {Node | undefined}
   */
  #leader;

  /**
   * @param {string | readonly string[]} addresses
   * @param {boolean} needsTLS
   * @param {(url: URL) => Promise<number>} findHealth It never fails.
   */
  constructor(addresses, needsTLS, findHealth) {
    const list = typeof addresses === "string" ? addresses.split(",") : addresses;
    if (!Array.isArray(list) || list.length === 0) {
      throw new InvalidCall('give the addresses of the nodes, such as ["10.0.0.1:8080", "10.0.0.2:8080"]');
    }
    const urls = list.map((address) => parseAddress(address, needsTLS));
    this.#all = urls.map((url) => ({ url, health: Health.ready, checkAt: 0, unjoined: 0 }));
    this.#findHealth = findHealth;
  }

  get count() {
    return this.#all.length;
  }

  get hasReady() {
    return this.#all.some((node) => node.health === Health.ready);
  }

  /**
   * The nodes that have at least so many calls in flight that cannot be joined.
   * @type {(count: number) => Node[]}
   */
  withUnjoined(count) {
    return this.#all.filter((node) => node.unjoined >= count);
  }

  /** @type {(node: Node) => boolean} */
  isHealthiest({ health }) {
    return this.#all.every((node) => health <= node.health);
  }

  /**
   * `busy` has the node of each request in flight. Those come later, since they may have stalled.
   *
   * A call that needs the log goes to the leader if `takesLoneCall` agrees. Any other node would pass it on.
   * @type {(attempt: Attempt, busy: Node[], takesLoneCall: (leader: Node) => boolean) => Node}
   */
  chooseFor({ call, turn }, busy, takesLoneCall) {
    if (call.node) return call.node;
    // This also starts the checks of failed nodes, which must go on while the leader gets all calls.
    const next = call.once ? this.chooseWithoutChecks(turn, busy) : this.#choose(turn, busy);
    return this.#leader && needsLog(call) && takesLoneCall(this.#leader) ? this.#leader : next;
  }

  /**
   * One of the healthiest nodes.
   * @type {(turn: number, busy: Node[]) => Node}
   */
  #choose(turn, busy) {
    const healthiest = this.#all.filter((node) => this.isHealthiest(node));
    const chosen = inTurn(healthiest, turn, busy);
    for (const node of this.#all) {
      if (node !== chosen && node.health !== Health.ready) this.check(node);
    }
    return chosen;
  }

  /**
   * A ready node, or else each node in turn. It starts no check, which would keep the process alive.
   * @type {(turn: number, busy: Node[]) => Node}
   */
  chooseWithoutChecks(turn, busy) {
    const candidates = this.hasReady ? this.#all.filter((node) => node.health === Health.ready) : this.#all;
    return inTurn(candidates, turn, busy);
  }

  /**
   * Each node in turn, whatever its health.
   * @type {(turn: number) => Node}
   */
  chooseInTurn(turn) {
    return inTurn(this.#all, turn, []);
  }

  /**
   * Finds a node's health in the background, unless there is recent news of it.
   * @type {(node: Node) => void}
   */
  check(node) {
    if (performance.now() < node.checkAt) return;
    node.checkAt = Infinity;
    this.#findHealth(node.url).then((health) => this.note(node, health));
  }

  /** @type {(node: Node, health: number) => void} */
  note(node, health) {
    node.health = health;
    node.checkAt = performance.now() + CHECK_AFTER_MS;
    if (health !== Health.ready) this.noteLeader(node, false);
  }

  /** @type {(node: Node, leads: boolean) => void} */
  noteLeader(node, leads) {
    if (leads) this.#leader = node;
    else if (node === this.#leader) this.#leader = undefined;
  }
}
