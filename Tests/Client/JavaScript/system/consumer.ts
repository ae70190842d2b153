// What a user of the package may write, and what the types must refuse.
import { Client, type Decision, Refused, rateLimit, Unavailable } from "millrace-client";

const limiter = new Client(["a:8081"], { token: undefined, exactlyOnce: true });

export const middleware = [
  rateLimit(limiter, { rule: "api", key: (request) => request.ip }),
  rateLimit(limiter, { rule: "api", key: (request: { user: string }) => request.user, cost: (r) => r.user.length }),
];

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
