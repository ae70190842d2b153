/**
 * A client of a Millrace cluster. Create one for each process.
 *
 * A call is repeated at the next node until it has a verdict. It throws `Unavailable` if there is none in time, and
 * `InvalidCall` if the call is wrong. A refusal is not an error.
 *
 * A rule with a quota of over a minute, `blockFor` or a journal is a *meter*, unless it says `lend: true`. Any other
 * rule is a *guard*. An acquire under a meter is billed once if you were told that it is allowed. If it ends otherwise
 * and may have counted, the client undoes it in the background. The same holds under any rule for reservations, and for
 * acquires with `idempotencyKey`, `labels` or `exactlyOnce`.
 */
export class Client {
  /** @param nodes The nodes' HTTP addresses, as `HOST:PORT` or as URLs. */
  constructor(nodes: string | readonly string[], options?: ClientOptions);

  /** Takes tokens of a key. */
  acquire(rule: string, key: string, options?: AcquireOptions): Promise<UndoableDecision>;
  /** Takes the tokens of up to 16 permits, or none. */
  acquireAll(permits: readonly Permit[], options?: AcquireAllOptions): Promise<UndoableDecision>;
  /** Holds tokens until the work's real cost is known. If the reservation expires, it bills its `progress`. */
  reserve(rule: string, key: string, cost: number, options?: ReserveOptions): Promise<Reservation | Refusal>;
  /** Holds the tokens of up to 16 permits, or none. Commit a list with a number for each. */
  reserveAll(permits: readonly Permit[], options?: ReserveAllOptions): Promise<Reservation | Refusal>;
  /**
   * Runs `work` with a reservation. If `work` returns or throws without a commit, its last `progress` is committed, or
   * else the reservation is cancelled. A refusal throws `Refused`.
   */
  withReservation<T>(
    rule: string,
    key: string,
    cost: number,
    work: (reservation: Reservation) => T | Promise<T>,
    options?: ReserveOptions,
  ): Promise<T>;
  /** Like `withReservation`, for up to 16 permits. */
  withReservationAll<T>(
    permits: readonly Permit[],
    work: (reservation: Reservation) => T | Promise<T>,
    options?: ReserveAllOptions,
  ): Promise<T>;
  /**
   * Counts tokens that were used without asking. Only a rule without a quota refuses what the key cannot owe.
   * After `Unavailable` or an abort, the charge goes on in the background. Repeat it only under its idempotency key.
   * A rule with `countedBy: owners` takes no ids. Under it, a charge whose answer is lost may count more than once.
   */
  charge(rule: string, key: string, cost: number, options?: ChargeOptions & PlanOption): Promise<Charge | Refusal>;
  /** Charges up to 16 permits, all or none. If one of their rules has a quota, it is never refused. */
  chargeAll(permits: readonly Permit[], options?: ChargeOptions): Promise<Charge<number[]> | Refusal>;
  /**
   * Takes tokens off the usage of the key's current windows, and returns spent credits first.
   * Usage never goes below zero, and a rate gets nothing back. The access token needs the scope `keys:PREFIX`.
   */
  refund(rule: string, key: string, cost: number, options?: ChangeOptions & PlanOption): Promise<Refund>;

  /** Takes one of a key's slots, and renews its lease until it is released. */
  takeSlot(rule: string, key: string, options?: SlotOptions): Promise<Slot | Refusal>;
  /** Runs `work` with a slot. It throws `Refused` if none is free, and `SlotLost` if the lease ended before `work`. */
  withSlot<T>(rule: string, key: string, work: (slot: Slot) => T | Promise<T>, options?: SlotOptions): Promise<T>;

  /** Looks at a key, and takes nothing. */
  keyState(rule: string, key: string, options?: CallOptions & PlanOption): Promise<KeyState>;
  /** Changes a key. Like all changes, it returns the new state, or null if the node could not read that in time. */
  setKey(rule: string, key: string, change: KeyChange, options?: ChangeOptions & PlanOption): Promise<KeyState | null>;
  /** Changes many keys, all or none, and returns their number. */
  setKeys(rule: string, changes: Readonly<Record<string, KeyChange>>, options?: ChangeOptions): Promise<number>;
  /** Changes or erases 1 to 16 different keys under any rules, all or none, and returns their number. */
  change(changes: readonly Change[], options?: ChangeOptions): Promise<number>;
  /**
   * Adds tokens to the key's current windows, or with `lasting` to its credits.
   * With `lasting`, a negative number takes credits back. The balance never goes below zero.
   */
  grant(rule: string, key: string, tokens: number, options?: GrantOptions): Promise<KeyState | null>;
  /** Lets the key start again, in new windows and without its block. Its plan stays, and so does its bill. */
  reset(rule: string, key: string, options?: ChangeOptions & PlanOption): Promise<KeyState | null>;
  /** Erases the key under this rule: its plan, terms, credits, usage and past windows. It may be unknown. */
  deleteKey(rule: string, key: string, options?: ChangeOptions): Promise<void>;

  /** Lists the keys that have usage of a quota, a plan, a block or terms. */
  keys(rule: string, options?: KeysOptions): AsyncGenerator<KeyState, void>;
  /** Lists the rows of the bill: one for each key, window and plan. By default they are of the current windows. */
  usage(rule: string, options?: UsageOptions): AsyncGenerator<Usage, void>;
  /** Lists the rows of one key, oldest first. By default they are all that are kept. */
  keyUsage(rule: string, key: string, options?: KeyUsageOptions): AsyncGenerator<Usage, void>;
  /**
   * Lists the notices, oldest first, and waits for new ones. It throws `NoticesMissed` if notices were dropped before
   * it could read them, and `Unavailable` if no node has answered for `timeoutMs` beyond a wait of 20 seconds.
   */
  notices(options?: NoticeOptions): AsyncGenerator<Notice, void>;
  /** Reads one page of the journal. The access token needs the scope `journal`. */
  journal(options?: JournalOptions): Promise<JournalPage>;
  /**
   * Says that the reader has stored the journal's lines up to this cursor. Returns the number of lines that still wait.
   * From its first acknowledgement on, the nodes keep each line for this reader, until an operator removes it.
   */
  acknowledgeJournal(cursor: string, options?: ReaderOptions): Promise<number>;

  /**
   * Commits the progress of open streams, and waits for all undos, commits and cancels that are under way. By default
   * it waits for up to 30 s, but for only 3 s if no node confirms any. Call it before `process.exit`. It returns the
   * number of those that no node has confirmed, and warns of them. They go on for as long as the process lives. It also
   * lets the cluster forget the finished calls.
   *
   * The client stays usable. The `progress` of those streams throws `InvalidCall` with the code "client-closed".
   */
  close(options?: Pick<CallOptions, "timeoutMs">): Promise<number>;
}

export interface ClientOptions {
  /**
   * The access token, if the nodes ask for one, or the `file:` URL of a file that has it. If you replace that file, the
   * client uses the new one after at most a second.
   */
  token?: string | URL | undefined;
  /**
   * The cluster's own certificate authority: the content of its PEM file, or a `file:` URL as for `token`. With it, all
   * nodes are called over TLS.
   */
  ca?: string | Uint8Array | URL | undefined;
  /**
   * Makes each `acquire` count once or be undone under guards too. Such a call needs the cluster's log.
   * Meters need no setting, and `false` does not change them.
   */
  exactlyOnce?: boolean | undefined;
  /** How long a call is repeated, beyond its `waitMs`. The default is 10,000. */
  timeoutMs?: number | undefined;
  /**
   * How long a node may take to answer, beyond the call's `waitMs`. The default is 2,000. An attempt never gets more
   * than a third of the call's `timeoutMs`. Lists and `setKeys` always get that third.
   */
  attemptTimeoutMs?: number | undefined;
  /**
   * How many calls may be under way at a time. By default, 1,024 calls that share requests may be, and 64 others.
   * Another call waits up to its `timeoutMs` for a place, and then has that time again. Without `timeoutMs` and
   * `failFast`, it waits up to two minutes while other calls get verdicts. Calls with `waitMs`, and the renewals and
   * releases of slots, need no place.
   */
  maxInFlight?: number | undefined;
}

export interface CallOptions {
  /**
   * Ends the call, which then throws the signal's reason. An acquire or reservation is undone as `Client` describes.
   * Any other call that was under way may still count.
   */
  signal?: AbortSignal | undefined;
  /** Replaces the client's `timeoutMs`. */
  timeoutMs?: number | undefined;
}

export interface ChangeOptions extends CallOptions {
  /** The id under which the call counts once: 1 to 255 bytes. Never take it from a visitor. */
  idempotencyKey?: string | undefined;
}

export interface PlanOption {
  /** The plan that applies, unless one is stored for the key. */
  plan?: string | null | undefined;
}

/** A critical call may also use what the rule's `reserveForCritical` keeps. */
export type Priority = "normal" | "critical";

export interface DetailsOption {
  /** Adds `limits` to the answer, or `permits` if the call has permits. */
  details?: boolean | undefined;
}

export interface FailFastOption {
  /**
   * Throws `Unavailable` at once while the cluster is known to be away: from the time when a call with this option has
   * run out of time and the cluster has decided no other call, until it decides again. The calls of a rule that a node
   * answers by its `onIsolation` are still sent. Middleware always sets it.
   */
  failFast?: boolean | undefined;
}

/** Up to 8 pairs, with 512 bytes in all. */
export type Labels = Readonly<Record<string, string>>;

export interface LabelsOption {
  /** They go into the call's line of the rule's journal. A call with labels counts once under any rule. */
  labels?: Labels | undefined;
}

export interface CommitOptions extends CallOptions {
  /**
   * Labels that are known only after the work. They replace the reservation's of the same name, for the whole job.
   *
   * If the two together are more than a call can have, the commit throws `InvalidCall`, and the reservation stays open
   * for another commit. If none follows, the tokens are billed without the new labels, even by `cancel`. If only the
   * node refuses the labels, the tokens are committed at once, and the error has the code "labels-refused".
   */
  labels?: Labels | undefined;
}

export interface ChargeOptions extends ChangeOptions, DetailsOption, LabelsOption {}

export interface AcquireAllOptions extends ChangeOptions, DetailsOption, FailFastOption, LabelsOption {
  priority?: Priority | undefined;
  /** Replaces the client's `exactlyOnce`. */
  exactlyOnce?: boolean | undefined;
}

export interface AcquireOptions extends AcquireAllOptions, PlanOption {
  /** The number of tokens. The default is 1, and 0 only looks. */
  cost?: number | undefined;
  /** How long the call may wait for its turn. By default, the rule's `onLimit` says how long it may. */
  waitMs?: number | undefined;
}

export interface Permit extends PlanOption {
  rule: string;
  key: string;
  cost?: number | undefined;
}

export interface ReserveAllOptions extends ChangeOptions, DetailsOption, FailFastOption, LabelsOption {
  /**
   * How long the reservation lasts, up to an hour. Without it, the client renews the reservation until you end it, for
   * up to an hour. If the process dies or the client is closed, it then expires within a minute.
   */
  ttlMs?: number | undefined;
  /**
   * What counts if the reservation expires: the last reported `progress`, which is the default, or all its tokens.
   * Writing "progress" also says beforehand that the work is a stream: see `ended`.
   */
  onExpiry?: "all" | "progress" | undefined;
  priority?: Priority | undefined;
}

export interface ReserveOptions extends ReserveAllOptions, PlanOption {}

/** With `failFast`, the release of the slot does not wait in a known outage either. */
export interface SlotOptions extends CallOptions, FailFastOption {
  /** The party whose share of the key's slots this is. */
  client?: string | undefined;
  /** How long the call may wait for a free slot. The default is 0. */
  waitMs?: number | undefined;
}

export interface GrantOptions extends ChangeOptions, PlanOption {
  /** Adds credits, which outlive windows, plans and resets. */
  lasting?: boolean | undefined;
}

/** `timeoutMs` applies to each page of a list. */
export interface ListOptions extends CallOptions {
  /** Only the keys with this plan. */
  plan?: string | undefined;
  /** Only the keys that begin with this text. */
  prefix?: string | undefined;
  /** Only the keys that are blocked. */
  blocked?: boolean | undefined;
  /** The number of keys in a page. The default is 1,000, and the maximum 10,000. */
  pageSize?: number | undefined;
}

export interface KeysOptions extends ListOptions {
  /** Only the keys that have used this many percent of a quota, or more: 80 for 80 %. */
  above?: number | undefined;
}

export interface KeyUsageOptions extends CallOptions {
  /**
   * All windows that end after this time, such as "2027-01-01", which means midnight in UTC. If some of these are no
   * longer kept, the list throws `UsageMissing`.
   */
  since?: string | Date | undefined;
  /**
   * Only the rows of this period, such as "month". A call counts in each period, so a rule with several needs this.
   * With "all", the list has the rows of every period.
   */
  per?: string | undefined;
  /** Gives the rows that there are, with a warning in place of `UsageMissing`. */
  partial?: boolean | undefined;
}

export interface UsageOptions extends ListOptions, KeyUsageOptions {
  /** In place of `since`: "previous" lists the windows that have ended in the last period. */
  window?: "current" | "previous" | undefined;
}

export interface NoticeOptions extends CallOptions {
  /** Only the notices of this rule. */
  rule?: string | undefined;
  /**
   * The `cursor` of the last notice that you have handled, or "now" for new notices only. By default the list begins
   * with the oldest notice that is kept.
   */
  after?: string | undefined;
  /** With `false`, the list ends instead of waiting for new notices. */
  follow?: boolean | undefined;
}

export interface ReaderOptions extends CallOptions {
  /** The name of the journal's reader. Each reader gets all lines. The default is "default". */
  reader?: string | undefined;
}

export interface JournalOptions extends ReaderOptions {
  /**
   * The `next` of the last page, a line's `cursor`, or "now". By default the page begins with the oldest line that
   * the reader has not acknowledged.
   */
  after?: string | undefined;
  /** How long the call may wait if there is no line yet. The default is 0. */
  waitMs?: number | undefined;
  /** The most lines in the page. The default is 1,000, and the maximum 10,000. */
  pageSize?: number | undefined;
}

/** The cluster's verdict. Its numbers describe the key's nearest limit. */
export interface Decision {
  allowed: boolean;
  /** The burst or the quota; 0 in a refusal that has no `retryAfterMs`. */
  limit: number;
  /** The tokens that are left. This is an estimate while the key is busy. */
  remaining: number;
  /** When the same call could pass; null if it costs more than the limits ever admit, or lacks credits or a slot. */
  retryAfterMs: number | null;
  /** When the bucket is full, or the window ends. */
  resetAfterMs: number;
  /** Why the refusal has no `retryAfterMs`. */
  detail?: string;
  /** The key is prepaid, and only more credits can let the call pass. */
  needsCredits?: boolean;
  /** How long the call has waited for its turn. */
  waitedMs?: number;
  /** The kind of limit that has refused. There is none with `noRoom`, or for a cost that can never pass. */
  refusedBy?: "rate" | "quota" | "block";
  /** The period of the quota that has refused, such as "month". */
  per?: string;
  /** The key lacks overage: it has reached its cap, or the most that its plan allows. */
  capped?: boolean;
  /** In a refusal, the items of the `RateLimit` field that have refused, such as "api/month". */
  violatedPolicies?: string[];
  /** In a call with permits, the rule of the permit that the numbers describe. */
  rule?: string;
  /** In a refusal of a call with permits, the index of the permit that has refused. */
  permit?: number;
  /** The plan that has decided. */
  plan?: string;
  /** The plan has no limit. Then `limit` and `remaining` are 2^60. */
  unlimited?: boolean;
  blocked?: boolean;
  /** The call is over the limit, and passes because the rule has `shadow: true`. */
  shadow?: boolean;
  /** The node was cut off, and the rule's `onIsolation` has decided. */
  isolated?: boolean;
  /** The key is new, and its limit has no room for more keys. */
  noRoom?: boolean;
  /** All limits of the key, if the call asked for `details`. */
  limits?: Limit[];
  /** A decision for each permit, if the call asked for `details`. In a refusal, an allowed one would have fitted. */
  permits?: PermitDecision[];
  /** The call's id had succeeded before, so nothing was counted now. */
  replayed: boolean;
  /** The `RateLimit`, `X-RateLimit` and `Retry-After` fields for a response of your own. */
  headers: Record<string, string>;
}

export interface UndoableDecision extends Decision {
  /**
   * Takes the call off the bill, within an hour: its tokens return to their window, and its credits come back. A rate
   * gets nothing back. The cluster remembers the call for as long as you keep the decision or this function.
   *
   * It throws `InvalidCall` for an admitted call under a guard, unless that had `exactlyOnce`, `idempotencyKey` or
   * `labels`.
   */
  undo(options?: CallOptions): Promise<Undo>;
}

export interface Undo {
  /**
   * "unknown" means that the call has not counted. "pending" means that no node has confirmed the undo in time, and
   * that it goes on in the background.
   */
  outcome: "undone" | "unknown" | "kept" | "pending";
  /** Why the call is kept on the bill. "replayed" means that another call with its id was told that it is allowed. */
  reason?: "replayed" | "committed" | "reset" | "final" | "too-late";
}

export type PermitDecision = Omit<Decision, "permit" | "permits" | "violatedPolicies" | "replayed" | "headers">;

export interface Refusal extends Decision {
  allowed: false;
}

/**
 * Tokens that the cluster holds for work in progress. Keep it until you have ended it: if the garbage collector finds
 * it open, or the process has nothing left to do, its progress is committed and its other tokens go back.
 */
export interface Reservation {
  readonly allowed: true;
  readonly id: string;
  /** The reserved tokens. Of several permits, it is the greatest cost. */
  readonly cost: number;
  readonly decision: Decision;
  /**
   * The idempotency key belongs to a reservation that has ended in this way, so no tokens are held. If it was
   * committed, `progress` throws `InvalidCall` with the code "already-committed". With `onExpiry: "progress"`,
   * reserving throws that.
   */
  readonly ended?: "cancelled" | "committed" | "expired" | undefined;
  /**
   * Notes how many tokens the work has used so far, as a list for several permits. It throws with `onExpiry: "all"`.
   * The last number is billed. A rise is reported in the background, every five seconds or third of `ttlMs`. That does
   * not extend `ttlMs`.
   */
  progress(used: number | readonly number[]): void;
  /**
   * Commits a stream's last `progress`, or repeats its earlier commit, so it suits a `finally` block. Before the first
   * `progress`, it needs `onExpiry: "progress"`, so that a cost that is undefined by mistake does not bill 0.
   */
  commit(actual?: undefined, options?: CommitOptions): Promise<Settlement>;
  /**
   * Counts `actual` tokens: unused ones go back, and those above the reservation are charged.
   * For several permits, `actual` is a list in their order, which gets a list of results. One number counts for each
   * permit, and throws `InvalidCall` if their reserved costs differ.
   *
   * After `Unavailable` or an abort, the commit goes on in the background. It is safe to call this again with the same
   * `actual`. It throws `Refused` if no rule has a quota, and a key cannot owe the tokens that must be charged: the
   * commit has happened then, but without those tokens.
   *
   * A commit after the reservation's expiry counts too. With `onExpiry: "all"`, it must come within an hour, or it
   * throws `InvalidCall`.
   *
   * If another holder of the idempotency key has committed another number, this throws `InvalidCall` and changes
   * nothing. If that one has cancelled, this commit still counts.
   */
  commit<Actual extends number | readonly number[]>(
    actual: Actual,
    options?: CommitOptions,
  ): Promise<Actual extends number ? Settlement : Settlement[]>;
  /**
   * Gives all tokens back, whatever the progress. It gives nothing back once `commit` was called, so it suits a
   * `finally` block. After `Unavailable` or an abort, it goes on in the background.
   */
  cancel(options?: CallOptions): Promise<void>;
}

/** The result of a commit. If it stands for several permits, each number is the greatest of theirs. */
export interface Settlement {
  /** The reserved tokens that were used. */
  committed: number;
  /** The reserved tokens that went back. */
  returned: number;
  /** The tokens that were charged on top of the committed ones. */
  charged: number;
  /** A window's bill was final already, and keeps all reserved tokens. */
  afterFinalBill?: boolean;
}

export interface Charge<Tokens = number> extends Pick<Decision, "rule" | "limits" | "permits"> {
  allowed: true;
  /** The cost, or in `chargeAll` the cost of each permit. */
  charged: Tokens;
  limit: number;
  remaining: number;
  /** When the key's debt is paid. */
  debtMs: number;
  resetAfterMs: number;
  /** The call's id had succeeded before, so nothing was counted now. */
  replayed: boolean;
}

export interface Refund {
  /** The tokens that went back. They are fewer than the cost if the key had used fewer. */
  returned: number;
  /** The refund's idempotency key had succeeded before, so nothing went back now. */
  replayed: boolean;
}

/** The right to have one request in progress. Its renewals do not keep the process alive. */
export interface Slot {
  readonly allowed: true;
  readonly id: string;
  /** The slot's number, from 0. */
  readonly slot: number;
  /** A number that grows with each new holder of the slot. */
  readonly generation: number;
  /** False once the slot is released or lost. Unlike `signal`, it is right even if the event loop was blocked. */
  readonly held: boolean;
  /** Aborts with `SlotLost` if the lease is lost. Stop the work then: another caller may have the slot. */
  readonly signal: AbortSignal;
  /** Gives the slot back. It never fails: if no node answers, the lease ends by itself. */
  release(): Promise<void>;
}

/** In a change, null removes a value, and what is omitted stays as it is. */
export interface KeyChange {
  /** Without `until`, a plan also cancels the planned end. */
  plan?: string | null;
  /** When the plan ends: a duration such as "14d", a time, or "windowEnd" of the key's longest quota. */
  until?: string | Date | null;
  /** The plan that follows at `until`. By default the key has no stored plan then. */
  then?: string | null;
  /** Whether new windows begin at `until`. By default they do, so the next plan has its whole quota. */
  thenNewWindow?: boolean | undefined;
  /** Ends the key's open windows now, keeps their rows for the bill, and begins whole ones. */
  newWindow?: boolean;
  /** A duration, such as "1h". */
  blockFor?: string | null;
  startDay?: number | null;
  /** The month in which the key's years begin, from 1 to 12. They begin on its `startDay`. */
  startMonth?: number | null;
  timeZone?: string | null;
  /** Its own quotas, such as "50000/month". */
  quota?: string | readonly string[] | null;
  /** The most overage that the key may use in a window. It only lowers the plan's, and outlives plans. */
  cap?: number | null;
  /** Replaces the usage of its only quota, or of each period: `{ month: 1234 }`. */
  used?: number | Readonly<Record<string, number>>;
  /** Replaces the credits that it has left. */
  credits?: number;
}

/** What `change` does to one key: that of `setKey`, or with `erase` that of `deleteKey`. */
export type Change = { rule: string; key: string } & (
  | (KeyChange & { erase?: false | undefined })
  | ({ erase: true } & { [Field in keyof KeyChange]?: never })
);

/** Times are RFC 3339 text. */
export interface KeyState {
  key: string;
  plan: string | null;
  planStored: boolean;
  /** When the plan ends, if an end is planned. */
  until?: string;
  /** The plan that follows at `until`. */
  then?: string;
  /** New windows begin at `until`. */
  thenNewWindow?: boolean;
  blockedUntil: string | null;
  /** The tokens that a call could take now; null if there is no limit. */
  remaining: number | null;
  limits: Limit[];
  credits?: number;
  startDay?: number;
  startMonth?: number;
  timeZone?: string;
  quota?: string[];
  /** The window's overage so far, if the plan has overage. */
  overage?: number;
  cap?: number;
  /** After a change of plan, the key's own terms that still override it. */
  keptTerms?: ("quota" | "cap")[];
  /** For an address, the key under which a proxy's visitors from there count, if that differs. */
  visitorKey?: string;
  /** Up to 10 of the key's last refusals that the nodes remember, newest first. Only `keyState` returns them. */
  recentRefusals?: PastRefusal[];
}

/** A call that a limit of the key has refused. */
export interface PastRefusal {
  at: string;
  /** It is "room" if the key was new, and its limit had no room for more keys. */
  refusedBy: "rate" | "quota" | "block" | "room" | "slots";
  /** The period of the quota that has refused, such as "month", if the node knows it. */
  per?: string;
  /** The key has lacked overage after that quota. */
  capped?: boolean;
  cost: number;
}

/** A key's rate, or one of its quotas. */
export interface Limit {
  kind: "rate" | "quota";
  limit: number;
  used: number;
  remaining: number;
  resetsAt: string | null;
  resetAfterMs: number;
  per?: string;
  /** The part of a quota's `used` that open reservations hold, if there is any. */
  reserved?: number;
  previousUsed?: number;
  credits?: number;
  fromCredits?: number;
  sliding?: boolean;
  /** The share of the quota and its grants that is used. It may exceed 100. A rate and a quota of 0 have none. */
  usedPercent?: number;
  /** The window's overage so far, if overage follows this quota. */
  overage?: number;
  /** The most overage that the plan and the key's cap allow, unless it is unlimited. */
  overageLimit?: number;
}

/** What a key has used in one window under one plan. */
export interface Usage {
  key: string;
  plan: string | null;
  per: string;
  start: string;
  /** The window's start to the nanosecond, if that differs. */
  exactStart?: string;
  /** The end of the window, or the time when the key last left this plan. */
  end: string;
  used: number;
  /** The part of `used` that credits have paid. */
  fromCredits: number;
  /** The part of `used` that neither the quota nor credits have paid. */
  overage: number;
  limit: number | null;
  /** No call can change the row any more. */
  final: boolean;
}

/** A key has reached one of the shares in its rule's `notifyAt`, or one of the balances in `notifyAtCredits`. */
export interface Notice {
  rule: string;
  key: string;
  /** The period of the quota. */
  per: string;
  /** When the window ends. */
  end: string;
  /** The share that is reached; 0 in a notice of credits or of a cap. */
  percent: number;
  /** In a notice of credits, the level to which the balance has fallen. */
  credits?: number;
  /** If a call was refused for lack of overage, the most that the key may have. */
  cap?: number;
  /** Set if a quota has refused a call. The key need not have reached the share or the level then. */
  refused?: true;
  at: string;
  /** Pass this as `after` to go on with the next notice. */
  cursor: string;
}

export interface JournalPage {
  /** Oldest first. Only an empty page means that no more lines wait. */
  lines: JournalLine[];
  /** Pass this as `after` to go on, and to `acknowledgeJournal` once the lines are stored. */
  next: string;
  /** Lines before these were dropped unread. */
  missed: boolean;
}

/** One change of a key's usage or credits. It has only the fields that apply to its kind. */
export interface JournalLine {
  cursor: string;
  /** Lines are numbered from 1, over all rules. */
  number: number;
  at: string;
  /** Such as "call", "commit", "undo" or "break". */
  kind: string;
  rule?: string;
  key?: string;
  /** The call's idempotency key, or the id that its client has drawn. */
  id?: string;
  labels?: Labels;
  /** Who has made an operator's change. */
  by?: string;
  /** The `start` of the window's row in `usage`. */
  window?: string;
  /** The plan of the row that the line changes; null for the rule's own limits. Lines of earlier releases lack it. */
  plan?: string | null;
  /** The change of the window's usage. */
  tokens?: number;
  usedAfter?: number;
  /** The change of the balance. */
  credits?: number;
  creditsAfter?: number;
  /** The changes of these columns of the row. Lines of earlier releases lack them, and the next five. */
  overage?: number;
  fromCredits?: number;
  /** The row's limit afterwards, and what a grant has added to it. */
  limit?: number | null;
  granted?: number;
  /** The change of the overage that a higher limit has paid for, and that a lower one would bring back. */
  forgiven?: number;
  /** The window's dates to the nanosecond. The start is there only if it differs from `window`. */
  exactStart?: string;
  windowEnd?: string;
  /** When the key has left the row's plan. */
  leftAt?: string;
  /** What a line of the kind "terms" has changed, with the names that HTTP uses. */
  terms?: Record<string, unknown>;
  /** What has caused a break. */
  reason?: string;
  /** The key was erased, so the line has lost its key, id and labels. */
  erased?: boolean;
}

/** The base of all errors of this package. */
export class MillraceError extends Error {}

/**
 * No node gave a verdict in time. An acquire or reservation is undone as `Client` describes. A charge or a commit
 * goes on in the background. Any other call may have counted.
 */
export class Unavailable extends MillraceError {
  constructor(message: string, idempotencyKey?: string);
  /**
   * The call's idempotency key. Repeat the call with it later, and it counts once. An acquire has none by default:
   * under a meter, just call again.
   */
  readonly idempotencyKey: string | undefined;
}

/**
 * There are more calls than the cluster answers, so do not let the work pass as you might in an outage. Unless it is a
 * `ClusterOverloaded`, the call got no place in this client in time, and was not sent.
 */
export class Overloaded extends Unavailable {}

/** The nodes refuse calls of this rule, since they get more than they can decide. Such a refusal counts nothing. */
export class ClusterOverloaded extends Overloaded {}

/** The cluster has no room to record the call, and so has not counted it. An operator must make room. */
export class ClusterFull extends Unavailable {
  constructor(message: string, code: "journal-full" | "ids-full", idempotencyKey?: string);
  /** What is full: the journal's outbox, or the table of idempotency keys. */
  readonly code: "journal-full" | "ids-full";
}

/** The call is wrong, and a repeat would not help. The message says what to do. */
export class InvalidCall extends MillraceError {
  constructor(message: string, code?: string, reason?: "settled" | "expired");
  /** The node's problem, such as "unknown-rule", or the client's: "invalid-key", "invalid-argument", "no-address". */
  readonly code: string;
  /** With the code "no-open-reservation": how the reservation has ended, if the cluster still knows. */
  readonly reason: "settled" | "expired" | undefined;
}

/** A refusal in a call that has no decision to return: `withReservation`, `withSlot` or `commit`. */
export class Refused extends MillraceError {
  constructor(message: string, decision: Refusal);
  readonly decision: Refusal;
}

/** A slot's lease has ended before its release. */
export class SlotLost extends MillraceError {}

/** An export cannot be complete. With `partial`, it gives the rows that there are. */
export class UsageMissing extends MillraceError {
  constructor(message: string, until: string);
  /** Windows that ended up to this time may be missing. */
  readonly until: string;
}

/** The cluster has dropped notices that the reader had not read. `keys` with `above` finds the keys at a share now. */
export class NoticesMissed extends MillraceError {}

/**
 * Middleware for Express and Connect. It takes tokens for each request, sets the `RateLimit` fields, and answers a
 * refusal with 429. The next handler finds the decision in `response.locals.rateLimit`.
 */
// biome-ignore lint/suspicious/noExplicitAny: the package cannot name Express's type without depending on it
export function rateLimit<Request = any>(
  client: Acquirer,
  options: RateLimitOptions<Request>,
): (request: Request, response: ServerResponse, next: (error?: unknown) => void) => Promise<void>;

/** What `key` or `permits` returns for a request that is not limited. */
export const EXEMPT: Exempt;

/** It is no `unique symbol`, which TypeScript would widen in the result of an async function. */
export type Exempt = symbol & { readonly brand: "EXEMPT" };

/** The part of `Client` that middleware uses. With `countIf`, its decisions need `undo`. */
export interface Acquirer {
  acquire(rule: string, key: string, options?: AcquireOptions): Promise<Decision>;
  /** Only the option `permits` needs it. */
  acquireAll?(permits: readonly Permit[], options?: AcquireAllOptions): Promise<Decision>;
}

/** The middleware needs `rule` and `proxies`, `rule` and `key`, or `permits`. */
export interface RateLimitOptions<Request> extends Pick<AcquireOptions, "priority" | "waitMs" | "timeoutMs"> {
  rule?: string;
  /** Finds the key. Without it, and for a request that has none, the visitor's address counts: see `proxies`. */
  key?: FromRequest<Request, RequestKey | Exempt>;
  /** In place of `rule`, `key`, `cost` and `plan`: finds up to 16 permits, which are taken all or none. */
  permits?: FromRequest<Request, readonly RequestPermit[] | Exempt>;
  /** The number of proxies in front of the application, as in `AddressOptions`. Counting by address needs it. */
  proxies?: number | undefined;
  cost?: number | FromRequest<Request, number> | undefined;
  /** Never let visitors choose their plan. */
  plan?: string | FromRequest<Request, string | null | undefined> | undefined;
  labels?: Labels | FromRequest<Request, RequestLabels | undefined> | undefined;
  /**
   * Says by the response's status whether the request stays on the bill, such as `(status) => status < 500`. Only
   * `false` undoes it, in the background. This implies `exactlyOnce`. A response that fails before its first chunk has
   * the status 500.
   */
  countIf?: ((status: number) => boolean | Promise<boolean>) | undefined;
  /**
   * Lets requests pass uncounted while the cluster is unavailable. By default they get 503, and so they always do after
   * `Overloaded` or `ClusterFull`. With it, `timeoutMs` is 2,000 unless you set that here or on the client.
   */
  failOpen?: boolean | undefined;
  /** Is told of each request that got no verdict, for example to log it. */
  onUnavailable?: ((error: Unavailable, request: Request) => unknown) | undefined;
}

export type FromRequest<Request, Value> = (request: Request) => Value | Promise<Value>;

/** With null, undefined or an empty text, the request counts by its address. An overlong key gets 400. */
export type RequestKey = string | null | undefined;

export interface RequestPermit extends Omit<Permit, "key"> {
  key: RequestKey;
}

/** Missing values are omitted, and the longest values are cut until the labels fit into a call. */
export type RequestLabels = Readonly<Record<string, string | null | undefined>>;

/**
 * Middleware for `Request` and `Response`, as in Next.js, Hono and Deno. It answers a refusal itself. Otherwise it
 * calls `next`, and adds the `RateLimit` fields to that response. `next` gets no decision if nothing was counted.
 *
 * The functions in the options also get `context`. In Bun, `next` returns nothing after `server.upgrade`, which counts
 * as the status 101.
 */
export function rateLimitFetch<Incoming extends Request = Request, Context = unknown>(
  client: Acquirer,
  options: FetchLimitOptions<Incoming, Context>,
): <Result extends Response | undefined = Response>(
  request: Incoming,
  next: (decision: UndoableDecision | undefined) => Result | Promise<Result>,
  context?: Context,
) => Promise<Response | Extract<Result, undefined>>;

export interface FetchLimitOptions<Request, Context>
  extends Omit<RateLimitOptions<Request>, "key" | "permits" | "cost" | "plan" | "labels"> {
  /** Finds the address of the connection, which a `Request` lacks. `proxies: 0` needs it. */
  address?: ((request: Request, context: Context) => string | undefined) | undefined;
  key?: FromFetch<Request, Context, RequestKey | Exempt>;
  permits?: FromFetch<Request, Context, readonly RequestPermit[] | Exempt>;
  cost?: number | FromFetch<Request, Context, number> | undefined;
  plan?: string | FromFetch<Request, Context, string | null | undefined> | undefined;
  labels?: Labels | FromFetch<Request, Context, RequestLabels | undefined> | undefined;
}

export type FromFetch<Request, Context, Value> = (request: Request, context: Context) => Value | Promise<Value>;

/**
 * The key of a request's visitor: "192.0.2.7", or for IPv6 the network, such as "2001:db8:0:1::/64". It throws
 * `InvalidCall` with the code "no-address" if the request has no address where `proxies` says.
 */
export function addressKey(request: AddressedRequest, options: AddressOptions): string;
/** The key of an address. */
export function addressKey(address: string): string;

export interface AddressOptions {
  /**
   * The number of proxies in front of the application, each of which appends to `X-Forwarded-For`. With 0, the address
   * is that of the connection.
   */
  proxies: number;
}

/** A request of Node, of Express or of `fetch`. */
export interface AddressedRequest {
  readonly headers: object;
  readonly socket?: { readonly remoteAddress?: string | undefined };
}

/** The part of Node's response that the middleware uses. */
export interface ServerResponse {
  statusCode: number;
  readonly headersSent: boolean;
  readonly destroyed: boolean;
  locals?: object;
  getHeader?(name: string): unknown;
  appendHeader(name: string, value: string): unknown;
  setHeader(name: string, value: string): unknown;
  once(event: "close", listener: () => void): unknown;
  end(body: string): unknown;
}
