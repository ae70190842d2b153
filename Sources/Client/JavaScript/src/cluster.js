/** @import { CallOptions, ClientOptions, Permit } from "millrace-client" */
/** @import { Node } from "./nodes.js" */
/** @import { Receipt } from "./receipt.js" */
/** @import { Attempt, Invocation, Reply } from "./requests.js" */
import { Backlog } from "./backlog.js";
import { batchOf, entryOf } from "./batch.js";
import { checkCount, checkNoOthers, checkTimeout } from "./encoding.js";
import { ClusterOverloaded, InvalidCall, Overloaded, Unavailable } from "./errors.js";
import { Joiner } from "./joiner.js";
import { Health, Nodes } from "./nodes.js";
import { Outage } from "./outage.js";
import { Shed, Throttle, TRIAL_MS } from "./overload.js";
import { Places } from "./places.js";
import { Releases } from "./releases.js";
import { patienceMs, prepare, requestTo, sendAlone } from "./requests.js";
import { pause } from "./signals.js";
import { SlowRefusals } from "./slow-refusals.js";
import { Transport } from "./transport.js";
import { hasVerdict, isOverload, parseObject, problemIn, unlessFull } from "./verdicts.js";

const TIMEOUT_MS = 10_000;
/** How many timeouts a call may wait for a place, if nobody has asked for haste and the nodes keep deciding. */
const PATIENT_WAITS = 12;
const FIRST_PAUSE_MS = 50;
/** Jitter takes up to half of it away. So the throttle never holds back the repeat of a rule's only call. */
const FIRST_BACK_OFF_MS = 2 * TRIAL_MS;
const LONGEST_PAUSE_MS = 1_000;
/** An overloaded node may take so long to say so. After a shorter attempt, a flood would look like an outage. */
const REFUSAL_MS = 1_200;
/** Nodes let no call wait longer than this. */
const HOUR_MS = 3_600_000;
/** Joined calls need no connection each, so by default they have more places. */
const [PLACES, JOINED_PLACES] = [64, 1_024];
/** For how long the calls of a rule that has a delay are not joined. */
const DELAY_MEMORY_MS = 60_000;
/** A slower answer may be that of a proxy's own repeat, whose first copy is still in some network. */
const PROMPT_MS = 250;

/**
 * @typedef {object} Call
 * @property {string} method
 * @property {string} path
 * @property {string[]} expects A success has one of these fields. That tells it from the answer of some other server.
 * @property {object} [body]
 * @property {string | undefined} [key] The key that it is about. That may be a credential, so it goes into no URL.
 * @property {number} [waitMs] Goes into the body, or else the query. A repeat waits only for the rest of this time.
 * @property {string} [delayingRule] Without `waitMs`, this rule's `onLimit` may still let it wait for its turn.
 * @property {string} [idempotencyKey]
 * @property {string} [automaticId] It needs no escapes in JSON or in a header field.
 * @property {boolean} [isMetered] Its rule is known to use the automatic id.
 * @property {boolean} [mayBeIgnored] Even a node that is cut off may answer it, as it does the undo under a guard.
 * @property {Receipt | undefined} [receipt] It has the body, and learns of the attempts that get no verdict.
 * @property {boolean} [once] It gets one attempt, and needs no place. `Backlog` repeats it.
 * @property {Node} [node] The only node that can answer.
 * @property {boolean} [large] A healthy node may need longer for it than `attemptTimeoutMs`.
 * @property {boolean} [background] The pauses between attempts do not keep the process alive.
 * @property {"first" | "free"} [lane] It gets the next place before other calls, or it needs no place.
 * @property {boolean} [failFast] It fails at once in a known outage.
 * @property {readonly Permit[]} [permits] Those of an acquire or a reservation. In an outage, probes ask about them.
 * @property {boolean} [isLook] It is an acquire that takes no tokens.
 * @property {number} [defaultTimeoutMs] It applies if neither the call nor the client has a `timeoutMs`.
 *
 * @typedef {CallOptions & { once?: boolean }} Sending
 *
 * @typedef {object} Answer A node's verdict: a success, a refusal or a problem with the call.
 * @property {number} status
 * @property {Pick<Headers, "get">} headers
 * @property {any} body
 * @property {string} [problem] The last part of a problem's type.
 * @property {Node} node
 * @property {Instant} sentAt When the attempt began that got this answer.
 * @property {boolean} isPrompt It came before a proxy would have repeated the request.
 * @property {boolean} isOnlyCopy The client knows of no other copy of the call that could count.
 * @property {boolean} mayHideCopy This answer or an earlier one was not prompt.
 * @property {boolean} [isCollateral] The node has refused the whole batch for overload, and another rule is to blame.
 *
 * @typedef {{ steady: number, wall: number }} Instant
 */

/** Repeats a call, at one node after the other, until it has a verdict. */
export class Cluster {
  backlog = new Backlog();
  /** The undos of refusals have room of their own, so that a refused flood displaces no other undo. */
  refusals = new Backlog();
  /** For undos that probably change nothing. Nobody waits for them. */
  precautions = new Backlog({ isQuiet: true });
  slowRefusals = new SlowRefusals();
  releases = new Releases((ids) => this.#release(ids));
  #nodes;
  #transport;
  #joiner;
  /** The slow requests of overloaded rules must hold up no others. */
  #overloadJoiner;
  #places;
  #joinedPlaces;
  /** The places that one node may hold. Otherwise a leader that has just stalled would get them all. */
  #share;
  /**
   * The rules that may let a call wait, each with the time at which that is forgotten.
   * @type {Map<string, number>}
   */
  #delaying = new Map();
  #outage = new Outage({ look: (permit) => this.#look(permit), readiness: (node) => this.#readiness(node?.url) });
  #throttle;
  #timeoutMs;
  #attemptTimeoutMs;
  /** Processes that make only one call do not all ask the same node. */
  #turn = Math.floor(Math.random() * 1_000);

  /**
   * @param {string | readonly string[]} addresses
   * @param {Omit<ClientOptions, "exactlyOnce">} options
   */
  constructor(addresses, { token, ca, timeoutMs, attemptTimeoutMs = 2_000, maxInFlight, ...others }) {
    checkNoOthers(others);
    const places = maxInFlight === undefined ? PLACES : checkCount("maxInFlight", maxInFlight);
    if (places === 0) throw new InvalidCall("'maxInFlight' must be at least 1");
    this.#places = new Places(places);
    this.#joinedPlaces = maxInFlight === undefined ? new Places(JOINED_PLACES) : this.#places;
    this.#timeoutMs = timeoutMs === undefined ? undefined : checkTimeout("timeoutMs", timeoutMs);
    this.#attemptTimeoutMs = Math.min(checkTimeout("attemptTimeoutMs", attemptTimeoutMs), HOUR_MS);
    this.#transport = new Transport(token, ca);
    this.#nodes = new Nodes(addresses, ca !== undefined, (url) => this.#health(url));
    this.#share = Math.ceil(places / this.#nodes.count);
    const joined = maxInFlight ?? JOINED_PLACES;
    this.#joiner = new Joiner(this.#transport, this.#nodes, this.releases, joined);
    this.#overloadJoiner = new Joiner(this.#transport, this.#nodes, this.releases, joined);
    this.#throttle = new Throttle(joined);
  }

  /**
   * Throws `Unavailable` if there is no verdict in time.
   * @type {(call: Call & CallOptions) => Promise<Answer>}
   */
  async ask(asked) {
    const call = prepare(asked);
    if (call.once) return this.#askOnce(call);
    const { signal, timeoutMs = this.#timeoutMs ?? call.defaultTimeoutMs ?? TIMEOUT_MS } = call;
    checkTimeout("timeoutMs", timeoutMs);
    signal?.throwIfAborted();
    try {
      return await this.#route(call, timeoutMs);
    } catch (error) {
      if (error instanceof Shed) return this.#backOff(call, timeoutMs, error);
      throw error;
    }
  }

  /**
   * Repeats a call with growing pauses. It keeps a place of its rule's, so only so many calls must be woken.
   * @type {(call: Invocation, timeoutMs: number, shed: Shed) => Promise<Answer>}
   */
  async #backOff(call, timeoutMs, { began, wasSent }) {
    const strain = this.#throttle.strainOf(call);
    call.hasMetOverload = true;
    if (strain) call.backsOff = call.goesApart = true;
    if (strain && !strain.places.takeIfFree()) {
      if (call.failFast) throw overloaded(call);
      const isPatient = this.#isPatient(call);
      const waitsAgain = () =>
        isPatient &&
        performance.now() - strain.decidedAt < timeoutMs &&
        performance.now() - began < PATIENT_WAITS * timeoutMs;
      const leftMs = Math.max(FIRST_PAUSE_MS, this.#lastStart(call, timeoutMs, began) - performance.now());
      if (!(await strain.places.wait(call, leftMs, waitsAgain))) throw overloaded(call);
      if (isPatient) began = performance.now();
    }
    try {
      for (let [ms, isRested] = [FIRST_BACK_OFF_MS, !wasSent]; isRested || wasSent || !call.failFast; ) {
        const pauseMs = isRested ? 0 : jittered(ms);
        if (performance.now() + pauseMs > this.#lastStart(call, timeoutMs, began)) break;
        if (!isRested) await pause(pauseMs, call.signal, call.background);
        try {
          return await this.#route(call, timeoutMs, began);
        } catch (error) {
          if (!(error instanceof Shed)) throw error;
          if (!isRested) ms = Math.min(2 * ms, LONGEST_PAUSE_MS);
          [wasSent, isRested] = [error.wasSent, false];
        }
      }
    } finally {
      strain?.places.giveBack();
    }
    throw overloaded(call);
  }

  /**
   * A later attempt would be cut short. Its node would seem silent, and the call would need an undo.
   * @type {(call: Invocation, timeoutMs: number, began: number) => number}
   */
  #lastStart(call, timeoutMs, began) {
    return began + Math.min(call.waitMs ?? 0, HOUR_MS) + timeoutMs - this.#attemptMs(call, timeoutMs);
  }

  /**
   * A silent node must leave time for the others, but an overloaded one is only slow.
   * @type {(call: Invocation, timeoutMs: number) => number}
   */
  #attemptMs({ large, backsOff }, timeoutMs) {
    const partMs = Math.max(timeoutMs / (backsOff ? 2 : 3), timeoutMs >= 1.5 * REFUSAL_MS ? REFUSAL_MS : 0);
    return Math.min(large ? HOUR_MS : this.#attemptTimeoutMs, partMs);
  }

  /** @type {(call: Invocation) => boolean} */
  #isPatient(call) {
    return !call.failFast && (call.timeoutMs ?? this.#timeoutMs) === undefined;
  }

  /**
   * Gets the call a place, and repeats it. The timeout of a call that has backed off runs `since` that time.
   * @type {(call: Invocation, timeoutMs: number, since?: number) => Promise<Answer>}
   */
  async #route(call, timeoutMs, since) {
    this.#failIfAway(call);
    // A call that waits at the node would hold its place for all that time.
    if (checkCount("waitMs", call.waitMs ?? 0) > 0 || call.lane === "free")
      return this.#repeatAlone(call, timeoutMs, since);

    let answer;
    const entry = this.#isDelayed(call) ? undefined : entryOf(call);
    if (entry !== undefined) {
      const places = call.backsOff ? undefined : this.#joinedPlaces;
      if (places && !places.takeIfFree()) await this.#awaitPlace(places, call, timeoutMs, since);
      try {
        // The call keeps its place through its repeats, so that they add no load.
        answer = await this.#repeat(call, timeoutMs, since, entry);
      } finally {
        places?.giveBack();
      }
      if (answer?.problem === "needs-wait") answer = this.#noteDelay(call, answer, timeoutMs);
    }
    if (answer === undefined) {
      if (!this.#places.takeIfFree()) await this.#awaitPlace(this.#places, call, timeoutMs, since);
      answer = await this.#repeatAlone(call, timeoutMs, since).finally(() => this.#places.giveBack());
    }
    if (answer.problem !== "needs-wait") return answer;
    call.waitMs = answer.body.delayMs;
    return this.#repeatAlone(call, timeoutMs, since);
  }

  /**
   * No call waits in a batch. Returns the answer if an ordinary request would get it too.
   * @type {(call: Invocation, answer: Answer, timeoutMs: number) => Answer | undefined}
   */
  #noteDelay(call, answer, timeoutMs) {
    const { delayingRule, waitMs } = call;
    if (delayingRule === undefined || waitMs !== undefined) return undefined;
    this.#delaying.set(delayingRule, performance.now() + DELAY_MEMORY_MS);
    return answer.body.delayMs > patienceMs(this.#attemptMs(call, timeoutMs)) ? answer : undefined;
  }

  /** @type {(call: Call) => boolean} */
  #isDelayed({ delayingRule, waitMs }) {
    const until = delayingRule !== undefined && waitMs === undefined && this.#delaying.get(delayingRule);
    return Boolean(until && performance.now() < until);
  }

  /** @type {(call: Invocation) => Promise<Answer>} */
  async #askOnce(call) {
    const attempt = {
      call,
      turn: this.#turn++,
      waitMs: 0,
      timeoutMs: Math.min(this.#attemptTimeoutMs, TIMEOUT_MS / 3),
    };
    const outcome = (await this.#attempt({ ...attempt }, entryOf(call))) ?? (await this.#attempt(attempt));
    if (typeof outcome !== "object") throw new Unavailable(String(outcome));
    if (outcome.problem !== "overloaded") return unlessFull(outcome, call);
    if (call.goesApart || !outcome.isCollateral) throw overloaded(call);
    call.goesApart = true;
    return this.#askOnce(call);
  }

  /** @type {(places: Places, call: Invocation, timeoutMs: number, since?: number) => Promise<void>} */
  async #awaitPlace(places, call, timeoutMs, since) {
    const began = performance.now();
    const isPatient = since === undefined && this.#isPatient(call);
    let { verdicts } = this.#outage;
    let waits = 0;
    const waitsAgain = () => {
      if (++waits === PATIENT_WAITS || !isPatient || verdicts === this.#outage.verdicts) return false;
      verdicts = this.#outage.verdicts;
      return true;
    };
    const leftMs = since === undefined ? timeoutMs : Math.max(1, this.#lastStart(call, timeoutMs, since) - began);
    if (await places.wait(call, leftMs, waitsAgain)) return;
    if (since !== undefined) throw overloaded(call);
    this.#failIfAway(call);
    const problem = `the call was not sent: others took all places for ${Math.round(waits * timeoutMs)} ms`;
    if (!this.#nodes.hasReady) throw this.#unavailable(call, verdicts, began, `${problem}, and no node is ready`);
    const remedy = "make fewer calls at once, or raise 'timeoutMs' or 'maxInFlight'";
    throw new Overloaded(`${problem}; ${remedy}`, call.idempotencyKey);
  }

  /** @type {(call: Invocation, timeoutMs: number, since?: number) => Promise<Answer>} */
  #repeatAlone(call, timeoutMs, since) {
    return /** @type {Promise<Answer>} */ (this.#repeat(call, timeoutMs, since));
  }

  /**
   * With an `entry`, the attempts are joined with others, and there is no answer if the call must go alone.
   * @type {(call: Invocation, timeoutMs: number, since?: number, entry?: string) => Promise<Answer | undefined>}
   */
  async #repeat(call, timeoutMs, since, entry) {
    const { signal } = call;
    const { verdicts } = this.#outage;
    let now = performance.now();
    const began = since ?? now;
    if (!this.#throttle.admits(call, now)) throw new Shed(began, false);
    const waitEnd = began + Math.min(call.waitMs ?? 0, HOUR_MS);
    const deadline = waitEnd + timeoutMs;
    const attemptTimeoutMs = this.#attemptMs(call, timeoutMs);
    const turn = this.#turn++;
    /** @type {Record<string, string>} */
    const failures = {};

    for (let count = 0; now < deadline; count++, now = performance.now()) {
      signal?.throwIfAborted();
      this.#failIfAway(call);
      /** @type {Attempt} */
      const attempt = {
        call,
        turn: turn + count,
        waitMs: Math.max(0, Math.round(waitEnd - now)),
        timeoutMs: Math.min(attemptTimeoutMs, deadline - now),
        node: undefined,
        sentAt: undefined,
      };
      const outcome = await this.#attempt(attempt, entry);
      if (typeof outcome === "object" && outcome.problem === "overloaded") {
        if (call.goesApart || !outcome.isCollateral) {
          this.#throttle.noteRefusal(call, performance.now());
          throw new Shed(began, true);
        }
        call.goesApart = true;
        failures[outcome.node.url.host] = "it is overloaded";
        await pause(jittered(FIRST_PAUSE_MS), signal, call.background);
        continue;
      }
      if (typeof outcome !== "string") return outcome && unlessFull(outcome, call);
      failures[String(attempt.node?.url.host)] = outcome;
      // Each node gets one attempt at once. After that, the pauses grow.
      const repeats = count + 1 - (call.node ? 1 : this.#nodes.count);
      if (repeats < 0) continue;
      const pauseMs = jittered(Math.min(FIRST_PAUSE_MS * 2 ** repeats, LONGEST_PAUSE_MS));
      const leftMs = deadline - performance.now();
      await pause(Math.max(0, Math.min(pauseMs, leftMs)), signal, call.background);
      if (pauseMs >= leftMs) break;
    }
    const reasons = Array.from(Object.entries(failures), ([host, reason]) => `${host}: ${reason}`).join("; ");
    throw this.#unavailable(
      call,
      verdicts,
      began,
      `no node gave a verdict within ${Math.round(timeoutMs)} ms (${reasons})`,
    );
  }

  /**
   * The node's verdict or refusal for overload, the reason why it gave neither, or nothing if a call with an `entry` must
   * go alone.
   * @type {(attempt: Attempt, entry?: string) => Promise<Answer | string | undefined>}
   */
  async #attempt(attempt, entry) {
    const { call } = attempt;
    const { signal, receipt = { unanswered: 0 } } = call;
    receipt.unanswered++;
    call.attempts = (call.attempts ?? 0) + 1;
    try {
      const joiner = call.backsOff ? this.#overloadJoiner : this.#joiner;
      const reply = await (entry === undefined ? this.#sendAlone(attempt) : joiner.join(attempt, entry));
      const { node, sentAt } = attempt;
      if (!reply || !node || !sentAt) {
        receipt.unanswered--;
        return undefined;
      }
      const { status, headers, body } = reply;
      const isPrompt = performance.now() - sentAt.steady < PROMPT_MS;
      call.hadSlowAnswer ||= !isPrompt;
      const mayHideCopy = call.hadSlowAnswer;
      if (status !== 200 && isOverload(body)) {
        receipt.unanswered--;
        call.hasMetOverload = true;
        call.attempts--;
        this.#nodes.note(node, Health.ready);
        this.#outage.noteOverload();
        return { ...reply, problem: "overloaded", node, sentAt, isPrompt, isOnlyCopy: false, mayHideCopy };
      }
      if (!hasVerdict(call, status, body)) {
        this.#nodes.note(node, Health.notReady);
        return `status ${status}, ${body.detail ?? "not an answer of Millrace"}`;
      }
      receipt.unanswered--;
      if (!call.mayBeIgnored) this.#nodes.note(node, Health.ready);
      if (reply.isFromLeader !== undefined) this.#nodes.noteLeader(node, reply.isFromLeader);
      const isOnlyCopy = call.attempts === 1;
      const answer = {
        status,
        headers,
        body,
        problem: problemIn(body),
        node,
        sentAt,
        isPrompt,
        isOnlyCopy,
        mayHideCopy,
      };
      this.#outage.noteAnswer(call, answer);
      this.#throttle.noteVerdict(call);
      return answer;
    } catch (error) {
      const { node } = attempt;
      if (!node || wasNeverSent(error)) receipt.unanswered--;
      if (!node) throw error;
      if (signal?.aborted) {
        // Callers that always give up before the attempt does would never find a silent node.
        this.#nodes.check(node);
        this.#nodes.noteLeader(node, false);
        throw signal.reason;
      }
      this.#nodes.note(node, Health.silent);
      return reasonOf(error, node.url);
    }
  }

  /** @type {(attempt: Attempt) => Promise<Reply>} */
  async #sendAlone(attempt) {
    const full = this.#nodes.withUnjoined(this.#share);
    const node = this.#nodes.chooseFor(attempt, full, (leader) => !full.includes(leader));
    node.unjoined++;
    try {
      return await sendAlone(this.#transport, node, attempt);
    } finally {
      node.unjoined--;
    }
  }

  /** @type {(call: Invocation) => void} */
  #failIfAway(call) {
    const reasons = call.failFast && this.#outage.reasonsFor(call);
    if (!reasons) return;
    throw this.#failure(call, Infinity, `the cluster is still away; for an earlier call, ${reasons}`);
  }

  /** @type {(call: Invocation, verdictsAtStart: number, began: number, message: string) => Unavailable} */
  #unavailable(call, verdictsAtStart, began, message) {
    if (call.failFast) this.#outage.noteTimeout(call, verdictsAtStart, message);
    return this.#failure(call, began, message);
  }

  /**
   * A failure during an overload must not look like an outage, which may open the limit.
   * @type {(call: Invocation, began: number, message: string) => Unavailable}
   */
  #failure(call, began, message) {
    if (call.hasMetOverload || (this.#throttle.strainOf(call)?.refusedAt ?? -Infinity) >= began) {
      return new ClusterOverloaded(`the cluster has been overloaded, and then: ${message}`, call.idempotencyKey);
    }
    return new Unavailable(message, call.idempotencyKey);
  }

  /** @type {(permit: Permit) => Promise<Answer | undefined>} */
  async #look({ rule, key, plan }) {
    const body = { rule, key, plan, cost: 0 };
    try {
      const call = prepare({ method: "POST", path: "/v1/acquire", expects: ["allowed"], body, isLook: true });
      const outcome = await this.#attempt({ call, turn: this.#turn++, waitMs: 0, timeoutMs: this.#attemptTimeoutMs });
      return typeof outcome === "object" && outcome.problem !== "overloaded" ? outcome : undefined;
    } catch {
      return undefined;
    }
  }

  /** @type {(ids: string[]) => Promise<boolean>} */
  async #release(ids) {
    const node = this.#nodes.chooseWithoutChecks(this.#turn++, []);
    const request = requestTo(node, "POST", "/v1/batch", batchOf([], ids));
    return !isOverload(parseObject((await this.#transport.send(node.url, request, this.#attemptTimeoutMs)).text));
  }

  /** @type {(url: URL) => Promise<number>} */
  async #health(url) {
    const status = await this.#readiness(url);
    if (status === undefined) return Health.silent;
    return status === 200 ? Health.ready : Health.notReady;
  }

  /** @type {(url?: URL) => Promise<number | undefined>} */
  #readiness(url = this.#nodes.chooseInTurn(this.#turn++).url) {
    return this.#transport.send(url, { method: "GET", path: "/readyz" }, this.#attemptTimeoutMs).then(
      ({ status }) => status,
      () => undefined,
    );
  }
}

/** @type {(ms: number) => number} */
const jittered = (ms) => ms * (0.5 + Math.random() / 2);

/** @type {(call: Call) => ClusterOverloaded} */
const overloaded = ({ idempotencyKey }) =>
  new ClusterOverloaded(
    "the cluster gets more calls than it can decide, and has not taken this one; try again later",
    idempotencyKey,
  );

/** @type {(error: any) => boolean} */
const wasNeverSent = (error) => /^(ECONNREFUSED|ENOTFOUND|EAI_AGAIN)$/.test((error?.cause ?? error)?.code);

/**
 * `fetch` keeps the real reason in `cause`, and the error for a name with several addresses has only a code.
 * @type {(error: any, node: URL) => string}
 */
function reasonOf(error, node) {
  const cause = error.cause ?? error;
  const reason = String(cause.message || cause.code).trim();
  const maySpeakTLS = node.protocol === "http:" && /^(ECONNRESET|HPE_)/.test(cause.code);
  return maySpeakTLS ? `${reason}; if the node speaks TLS, set 'ca' or write https:// before its address` : reason;
}
