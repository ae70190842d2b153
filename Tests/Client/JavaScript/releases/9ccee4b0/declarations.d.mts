// What the package declared in this release.
export class Client {
  constructor(nodes: string | readonly string[], options?: ClientOptions);
  acquire(rule: string, key: string, options?: AcquireOptions): Promise<UndoableDecision>;
  acquireAll(permits: readonly Permit[], options?: AcquireAllOptions): Promise<UndoableDecision>;
  reserve(rule: string, key: string, cost: number, options?: ReserveOptions): Promise<Reservation | Refusal>;
  reserveAll(permits: readonly Permit[], options?: ReserveAllOptions): Promise<Reservation | Refusal>;
  withReservation<T>(
    rule: string,
    key: string,
    cost: number,
    work: (reservation: Reservation) => T | Promise<T>,
    options?: ReserveOptions,
  ): Promise<T>;
  withReservationAll<T>(
    permits: readonly Permit[],
    work: (reservation: Reservation) => T | Promise<T>,
    options?: ReserveAllOptions,
  ): Promise<T>;
  charge(rule: string, key: string, cost: number, options?: ChargeOptions & PlanOption): Promise<Charge | Refusal>;
  chargeAll(permits: readonly Permit[], options?: ChargeOptions): Promise<Charge<number[]> | Refusal>;
  refund(rule: string, key: string, cost: number, options?: ChangeOptions & PlanOption): Promise<Refund>;
  takeSlot(rule: string, key: string, options?: SlotOptions): Promise<Slot | Refusal>;
  withSlot<T>(rule: string, key: string, work: (slot: Slot) => T | Promise<T>, options?: SlotOptions): Promise<T>;
  keyState(rule: string, key: string, options?: CallOptions & PlanOption): Promise<KeyState>;
  setKey(rule: string, key: string, change: KeyChange, options?: ChangeOptions & PlanOption): Promise<KeyState | null>;
  setKeys(rule: string, changes: Readonly<Record<string, KeyChange>>, options?: ChangeOptions): Promise<number>;
  change(changes: readonly Change[], options?: ChangeOptions): Promise<number>;
  grant(rule: string, key: string, tokens: number, options?: GrantOptions): Promise<KeyState | null>;
  reset(rule: string, key: string, options?: ChangeOptions & PlanOption): Promise<KeyState | null>;
  deleteKey(rule: string, key: string, options?: ChangeOptions): Promise<void>;
  keys(rule: string, options?: KeysOptions): AsyncGenerator<KeyState, void>;
  usage(rule: string, options?: UsageOptions): AsyncGenerator<Usage, void>;
  keyUsage(rule: string, key: string, options?: KeyUsageOptions): AsyncGenerator<Usage, void>;
  notices(options?: NoticeOptions): AsyncGenerator<Notice, void>;
  journal(options?: JournalOptions): Promise<JournalPage>;
  acknowledgeJournal(cursor: string, options?: ReaderOptions): Promise<number>;
  close(options?: Pick<CallOptions, "timeoutMs">): Promise<number>;
}
export interface ClientOptions {
  token?: string | undefined;
  ca?: string | Uint8Array | undefined;
  exactlyOnce?: boolean | undefined;
  timeoutMs?: number | undefined;
  attemptTimeoutMs?: number | undefined;
  maxInFlight?: number | undefined;
}
export interface CallOptions {
  signal?: AbortSignal | undefined;
  timeoutMs?: number | undefined;
}
export interface ChangeOptions extends CallOptions {
  idempotencyKey?: string | undefined;
}
export interface PlanOption {
  plan?: string | null | undefined;
}
export type Priority = "normal" | "critical";
export interface DetailsOption {
  details?: boolean | undefined;
}
export interface FailFastOption {
  failFast?: boolean | undefined;
}
export type Labels = Readonly<Record<string, string>>;
export interface LabelsOption {
  labels?: Labels | undefined;
}
export interface CommitOptions extends CallOptions {
  labels?: Labels | undefined;
}
export interface ChargeOptions extends ChangeOptions, DetailsOption, LabelsOption {}
export interface AcquireAllOptions extends ChangeOptions, DetailsOption, FailFastOption, LabelsOption {
  priority?: Priority | undefined;
  exactlyOnce?: boolean | undefined;
}
export interface AcquireOptions extends AcquireAllOptions, PlanOption {
  cost?: number | undefined;
  waitMs?: number | undefined;
}
export interface Permit extends PlanOption {
  rule: string;
  key: string;
  cost?: number | undefined;
}
export interface ReserveAllOptions extends ChangeOptions, DetailsOption, FailFastOption, LabelsOption {
  ttlMs?: number | undefined;
  onExpiry?: "all" | "progress" | undefined;
  priority?: Priority | undefined;
}
export interface ReserveOptions extends ReserveAllOptions, PlanOption {}
export interface SlotOptions extends CallOptions {
  client?: string | undefined;
  waitMs?: number | undefined;
}
export interface GrantOptions extends ChangeOptions, PlanOption {
  lasting?: boolean | undefined;
}
export interface ListOptions extends CallOptions {
  plan?: string | undefined;
  prefix?: string | undefined;
  blocked?: boolean | undefined;
  pageSize?: number | undefined;
}
export interface KeysOptions extends ListOptions {
  above?: number | undefined;
}
export interface KeyUsageOptions extends CallOptions {
  since?: string | Date | undefined;
  per?: string | undefined;
  partial?: boolean | undefined;
}
export interface UsageOptions extends ListOptions, KeyUsageOptions {
  window?: "current" | "previous" | undefined;
}
export interface NoticeOptions extends CallOptions {
  rule?: string | undefined;
  after?: string | undefined;
  follow?: boolean | undefined;
}
export interface ReaderOptions extends CallOptions {
  reader?: string | undefined;
}
export interface JournalOptions extends ReaderOptions {
  after?: string | undefined;
  waitMs?: number | undefined;
  pageSize?: number | undefined;
}
export interface Decision {
  allowed: boolean;
  limit: number;
  remaining: number;
  retryAfterMs: number | null;
  resetAfterMs: number;
  detail?: string;
  needsCredits?: boolean;
  waitedMs?: number;
  refusedBy?: "rate" | "quota" | "block";
  per?: string;
  violatedPolicies?: string[];
  rule?: string;
  permit?: number;
  plan?: string;
  unlimited?: boolean;
  blocked?: boolean;
  shadow?: boolean;
  isolated?: boolean;
  noRoom?: boolean;
  limits?: Limit[];
  permits?: PermitDecision[];
  replayed: boolean;
  headers: Record<string, string>;
}
export interface UndoableDecision extends Decision {
  undo(options?: CallOptions): Promise<Undo>;
}
export interface Undo {
  outcome: "undone" | "unknown" | "kept" | "pending";
  reason?: "replayed" | "committed" | "reset" | "final" | "too-late";
}
export type PermitDecision = Omit<Decision, "permit" | "permits" | "violatedPolicies" | "replayed" | "headers">;
export interface Refusal extends Decision {
  allowed: false;
}
export interface Reservation {
  readonly allowed: true;
  readonly id: string;
  readonly cost: number;
  readonly decision: Decision;
  readonly ended?: "cancelled" | "committed" | "expired" | undefined;
  progress(used: number | readonly number[]): void;
  commit(actual?: undefined, options?: CommitOptions): Promise<Settlement>;
  commit<Actual extends number | readonly number[]>(
    actual: Actual,
    options?: CommitOptions,
  ): Promise<Actual extends number ? Settlement : Settlement[]>;
  cancel(options?: CallOptions): Promise<void>;
}
export interface Settlement {
  committed: number;
  returned: number;
  charged: number;
  afterFinalBill?: boolean;
}
export interface Charge<Tokens = number> extends Pick<Decision, "rule" | "limits" | "permits"> {
  allowed: true;
  charged: Tokens;
  limit: number;
  remaining: number;
  debtMs: number;
  resetAfterMs: number;
  replayed: boolean;
}
export interface Refund {
  returned: number;
  replayed: boolean;
}
export interface Slot {
  readonly allowed: true;
  readonly id: string;
  readonly slot: number;
  readonly generation: number;
  readonly held: boolean;
  readonly signal: AbortSignal;
  release(): Promise<void>;
}
export interface KeyChange {
  plan?: string | null;
  until?: string | Date | null;
  then?: string | null;
  thenNewWindow?: boolean | undefined;
  newWindow?: boolean;
  blockFor?: string | null;
  startDay?: number | null;
  startMonth?: number | null;
  timeZone?: string | null;
  quota?: string | readonly string[] | null;
  cap?: number | null;
  used?: number | Readonly<Record<string, number>>;
  credits?: number;
}
export type Change = { rule: string; key: string } & (
  | (KeyChange & { erase?: false | undefined })
  | ({ erase: true } & { [Field in keyof KeyChange]?: never })
);
export interface KeyState {
  key: string;
  plan: string | null;
  planStored: boolean;
  until?: string;
  then?: string;
  thenNewWindow?: boolean;
  blockedUntil: string | null;
  remaining: number | null;
  limits: Limit[];
  credits?: number;
  startDay?: number;
  startMonth?: number;
  timeZone?: string;
  quota?: string[];
  overage?: number;
  cap?: number;
  keptTerms?: ("quota" | "cap")[];
  visitorKey?: string;
  recentRefusals?: PastRefusal[];
}
export interface PastRefusal {
  at: string;
  refusedBy: "rate" | "quota" | "block" | "room";
  per?: string;
  cost: number;
}
export interface Limit {
  kind: "rate" | "quota";
  limit: number;
  used: number;
  remaining: number;
  resetsAt: string | null;
  resetAfterMs: number;
  per?: string;
  reserved?: number;
  previousUsed?: number;
  credits?: number;
  fromCredits?: number;
  sliding?: boolean;
  usedPercent?: number;
  overage?: number;
  overageLimit?: number;
}
export interface Usage {
  key: string;
  plan: string | null;
  per: string;
  start: string;
  end: string;
  used: number;
  fromCredits: number;
  overage: number;
  limit: number | null;
  final: boolean;
}
export interface Notice {
  rule: string;
  key: string;
  per: string;
  end: string;
  percent: number;
  credits?: number;
  refused?: true;
  at: string;
  cursor: string;
}
export interface JournalPage {
  lines: JournalLine[];
  next: string;
  missed: boolean;
}
export interface JournalLine {
  cursor: string;
  number: number;
  at: string;
  kind: string;
  rule?: string;
  key?: string;
  id?: string;
  labels?: Labels;
  by?: string;
  window?: string;
  plan?: string | null;
  tokens?: number;
  usedAfter?: number;
  credits?: number;
  creditsAfter?: number;
  terms?: Record<string, unknown>;
  reason?: string;
  erased?: boolean;
}
export class MillraceError extends Error {}
export class Unavailable extends MillraceError {
  constructor(message: string, idempotencyKey?: string);
  readonly idempotencyKey: string | undefined;
}
export class Overloaded extends Unavailable {}
export class ClusterFull extends Unavailable {
  constructor(message: string, code: "journal-full" | "ids-full", idempotencyKey?: string);
  readonly code: "journal-full" | "ids-full";
}
export class InvalidCall extends MillraceError {
  constructor(message: string, code?: string, reason?: "settled" | "expired");
  readonly code: string;
  readonly reason: "settled" | "expired" | undefined;
}
export class Refused extends MillraceError {
  constructor(message: string, decision: Refusal);
  readonly decision: Refusal;
}
export class SlotLost extends MillraceError {}
export class UsageMissing extends MillraceError {
  constructor(message: string, until: string);
  readonly until: string;
}
export class NoticesMissed extends MillraceError {}
// biome-ignore lint/suspicious/noExplicitAny: the package cannot name Express's type without depending on it
export function rateLimit<Request = any>(
  client: Acquirer,
  options: RateLimitOptions<Request>,
): (request: Request, response: ServerResponse, next: (error?: unknown) => void) => Promise<void>;
export const EXEMPT: Exempt;
export type Exempt = symbol & { readonly brand: "EXEMPT" };
export interface Acquirer {
  acquire(rule: string, key: string, options?: AcquireOptions): Promise<Decision>;
  acquireAll?(permits: readonly Permit[], options?: AcquireAllOptions): Promise<Decision>;
}
export interface RateLimitOptions<Request> extends Pick<AcquireOptions, "priority" | "waitMs" | "timeoutMs"> {
  rule?: string;
  key?: FromRequest<Request, RequestKey | Exempt>;
  permits?: FromRequest<Request, readonly RequestPermit[] | Exempt>;
  proxies?: number | undefined;
  cost?: number | FromRequest<Request, number> | undefined;
  plan?: string | FromRequest<Request, string | null | undefined> | undefined;
  labels?: Labels | FromRequest<Request, RequestLabels | undefined> | undefined;
  countIf?: ((status: number) => boolean | Promise<boolean>) | undefined;
  failOpen?: boolean | undefined;
  onUnavailable?: ((error: Unavailable, request: Request) => unknown) | undefined;
}
export type FromRequest<Request, Value> = (request: Request) => Value | Promise<Value>;
export type RequestKey = string | null | undefined;
export interface RequestPermit extends Omit<Permit, "key"> {
  key: RequestKey;
}
export type RequestLabels = Readonly<Record<string, string | null | undefined>>;
export function rateLimitFetch<Incoming extends Request = Request, Context = unknown>(
  client: Acquirer,
  options: FetchLimitOptions<Incoming, Context>,
): (
  request: Incoming,
  next: (decision: UndoableDecision | undefined) => Response | Promise<Response>,
  context?: Context,
) => Promise<Response>;
export interface FetchLimitOptions<Request, Context>
  extends Omit<RateLimitOptions<Request>, "key" | "permits" | "cost" | "plan" | "labels"> {
  address?: ((request: Request, context: Context) => string | undefined) | undefined;
  key?: FromFetch<Request, Context, RequestKey | Exempt>;
  permits?: FromFetch<Request, Context, readonly RequestPermit[] | Exempt>;
  cost?: number | FromFetch<Request, Context, number> | undefined;
  plan?: string | FromFetch<Request, Context, string | null | undefined> | undefined;
  labels?: Labels | FromFetch<Request, Context, RequestLabels | undefined> | undefined;
}
export type FromFetch<Request, Context, Value> = (request: Request, context: Context) => Value | Promise<Value>;
export function addressKey(request: AddressedRequest, options: AddressOptions): string;
export function addressKey(address: string): string;
export interface AddressOptions {
  proxies: number;
}
export interface AddressedRequest {
  readonly headers: object;
  readonly socket?: { readonly remoteAddress?: string | undefined };
}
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
