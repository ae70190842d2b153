// What a user of the package may write, and what the types must refuse.
import {
  addressKey,
  Client,
  type Decision,
  EXEMPT,
  Refused,
  rateLimit,
  rateLimitFetch,
  Unavailable,
} from "millrace-client";
import { cluster } from "millrace-client/testing";

const limiter = new Client(["a:8081"], { token: undefined, exactlyOnce: true });

export const middleware = [
  rateLimit(limiter, { rule: "api", key: (request) => request.ip }),
  rateLimit(limiter, { rule: "api", proxies: 1 }),
  rateLimit(limiter, { rule: "api", key: (request) => (request.isStaff ? EXEMPT : request.user) }),
  rateLimit(limiter, { rule: "api", key: async () => EXEMPT, labels: () => ({ agent: undefined }) }),
  rateLimit(limiter, { permits: (request) => [{ rule: "api", key: addressKey(request, { proxies: 1 }), cost: 2 }] }),
  rateLimitFetch(limiter, { rule: "api", proxies: 0, address: (_, info: { address: string }) => info.address }),
  // @ts-expect-error: there is no default for the proxies
  rateLimit(limiter, { rule: "api", key: (request: Request) => addressKey(request) }),
  rateLimit(limiter, { rule: "api", key: (request: { user: string }) => request.user, cost: (r) => r.user.length }),
];

const refusal = {
  allowed: false,
  limit: 1,
  remaining: 0,
  retryAfterMs: 1,
  resetAfterMs: 1,
  replayed: false,
  headers: {},
};
export const withAStandIn = rateLimit({ acquire: async (): Promise<Decision> => refusal }, { rule: "api", proxies: 0 });
export const byStatus = rateLimit(limiter, {
  rule: "api",
  proxies: 0,
  countIf: (status) => status < 500,
  labels: (r) => ({ path: r.path }),
});

export async function takeBack(): Promise<number | undefined> {
  const { outcome } = await (await limiter.acquire("api", "ann", { labels: { model: "large" } })).undo();
  const stream = await limiter.reserve("llm", "ann", 900, { onExpiry: "progress" });
  if (outcome === "kept" || !stream.allowed || stream.ended === "committed") return limiter.close();
  stream.progress(70);
  (await stream.commit()).charged.toFixed();
  (await stream.commit(undefined, { labels: { model: "small" } })).charged.toFixed();
  const page = await limiter.journal({ waitMs: 20_000 });
  return page.missed ? page.lines[0]?.usedAfter : limiter.acknowledgeJournal(page.next);
}

const limit = rateLimitFetch(limiter, { rule: "api", key: (_, info: { address: string }) => addressKey(info.address) });
export const handler = (request: Request): Promise<Response> =>
  limit(request, (decision) => Response.json([decision?.remaining, addressKey(request, { proxies: 1 })]), {
    address: "::1",
  });

export async function inATest(): Promise<Client> {
  await using nodes = await cluster({ rules: "rules.yaml", date: "2027-01-31" });
  await nodes.skip("2d");
  await using fault = await nodes.fault({ crash: [1], seconds: 5 });
  await fault.wait();
  // @ts-expect-error: there is no such option
  nodes.client({ exactly_once: true });
  return nodes.client({ exactlyOnce: true });
}

export async function use(): Promise<number | string | null | undefined> {
  const decision: Decision = await limiter.acquire("api", "ann", { cost: 1, signal: AbortSignal.timeout(5) });
  // @ts-expect-error: there may be no retry time
  decision.retryAfterMs.toFixed();
  // @ts-expect-error: there is no such option
  await limiter.acquire("api", "ann", { costs: 1 });

  const reservation = await limiter.reserve("llm", "ann", 900);
  // @ts-expect-error: it may be a refusal
  await reservation.commit(512);
  if (!reservation.allowed) return reservation.retryAfterMs;
  await reservation.commit(512);

  const permits = [{ rule: "llm", key: "ann", cost: 900 }];
  (await limiter.withReservationAll(permits, (held) => held.commit([512]))).map((settlement) => settlement.charged);
  (await limiter.withReservationAll(permits, (held) => held.commit(512))).charged.toFixed();
  const charge = await limiter.chargeAll(permits);
  if (charge.allowed) charge.charged.map((tokens) => tokens.toFixed());
  else if (charge.refusedBy === "quota") return charge.per;
  (await limiter.setKey("api", "ann", { plan: "trial", until: new Date(), newWindow: true }))?.then?.toUpperCase();
  await limiter.change([
    { rule: "api", key: "ann", plan: "pro", startMonth: 4 },
    { rule: "llm", key: "ann", erase: true },
  ]);
  // @ts-expect-error: an erasure has no other fields
  await limiter.change([{ rule: "api", key: "ann", plan: "pro", erase: true }]);
  (await limiter.keyState("api", "ann")).recentRefusals?.map((refused) => refused.cost.toFixed());
  for await (const notice of limiter.notices({ after: "now" })) if (notice.percent === 80) return notice.cursor;
  for await (const row of limiter.usage("llm", { since: new Date(), per: "month" })) if (row.final) return row.end;
  for await (const row of limiter.usage("llm", { window: "previous" })) if (row.final) return row.used;
  try {
    return await limiter.withSlot("render", "gpu", (slot) => slot.generation);
  } catch (error) {
    if (error instanceof Refused) return error.decision.detail;
    if (error instanceof Unavailable) return error.idempotencyKey;
    throw error;
  }
}
