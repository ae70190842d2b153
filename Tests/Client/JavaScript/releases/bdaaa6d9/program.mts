// A typical program for this release. Never change it.
import { Client, InvalidCall, Refused, rateLimit, type ServerResponse, Unavailable } from "millrace-client";

export const rules = `
rules:
  - {name: quotes, quota: 2/1000d}
  - {name: llm, quota: 1000/1000d, notifyAt: [80%], plans: {prepaid: {quota: 0/1000d}}}
  - {name: render, concurrency: 1}`;

export const expected = [
  "true 0, false quota",
  '{"committed":512,"returned":388,"charged":0}',
  "400,650",
  "Refused",
  "true false",
  "300 credits",
  "ann 812",
  "ann 80",
  "unknown-rule",
  "job-7",
  "next, next, next, 429",
];

export async function main(nodes: string[], deadNode: string): Promise<string[]> {
  const lines: string[] = [];
  const limiter = new Client(nodes, { exactlyOnce: true, timeoutMs: 60_000, attemptTimeoutMs: 20_000 });
  const first = await limiter.acquire("quotes", "ann", { cost: 2 });
  const second = await limiter.acquire("quotes", "ann");
  lines.push(`${first.allowed} ${first.remaining}, ${second.allowed} ${second.refusedBy}`);

  lines.push(JSON.stringify(await limiter.withReservation("llm", "ann", 900, (held) => held.commit(512))));
  const permits = ["dan", "team"].map((key) => ({ rule: "llm", key, cost: 900 }));
  const settlements = await limiter.withReservationAll(permits, (held) => held.commit([500, 250]));
  lines.push(settlements.map((settlement) => settlement.returned).join());
  await limiter.withReservation("llm", "ann", 900, String).catch((e) => e instanceof Refused && lines.push(e.name));
  await limiter.withSlot("render", "gpu", async (slot) => {
    lines.push(`${slot.held} ${(await limiter.takeSlot("render", "gpu")).allowed}`);
  });

  await limiter.setKey("llm", "bob", { plan: "prepaid", until: "14d" });
  await limiter.grant("llm", "bob", 500, { lasting: true, idempotencyKey: "payment-7" });
  await limiter.acquire("llm", "bob", { cost: 200 });
  lines.push(`${(await limiter.keyState("llm", "bob")).credits} credits`);
  await limiter.charge("llm", "ann", 350);
  await limiter.refund("llm", "ann", 50);
  for await (const row of limiter.usage("llm", { prefix: "a" })) lines.push(`${row.key} ${row.used}`);
  for await (const notice of limiter.notices({ rule: "llm", follow: false })) {
    if (notice.key === "ann") lines.push(`${notice.key} ${notice.percent}`);
  }

  await limiter.acquire("typo", "ann").catch((error) => error instanceof InvalidCall && lines.push(error.code));
  await new Client(deadNode, { timeoutMs: 100 })
    .charge("llm", "ann", 1, { idempotencyKey: "job-7" })
    .catch((error) => error instanceof Unavailable && lines.push(String(error.idempotencyKey)));

  // An application's own stand-ins have only what the release declared.
  const acquirer: Pick<Client, "acquire"> = { acquire: (...call) => limiter.acquire(...call) };
  const middleware = rateLimit(acquirer, { rule: "quotes", key: (request: { user?: string }) => request.user });
  const outcomes: string[] = [];
  for (const request of [{}, { user: "eve" }, { user: "eve" }, { user: "eve" }]) {
    const response: ServerResponse = {
      statusCode: 200,
      headersSent: false,
      destroyed: false,
      appendHeader() {},
      setHeader() {},
      once() {},
      end: () => outcomes.push(String(response.statusCode)),
    };
    await middleware(request, response, (error) => outcomes.push(String(error ?? "next")));
  }
  lines.push(outcomes.join(", "));
  return lines;
}
