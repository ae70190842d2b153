// A program for the client of release 0.5.0.
import { Client, EXEMPT, InvalidCall, Refused, rateLimit, type ServerResponse, Unavailable } from "millrace-client";
import { cluster } from "millrace-client/testing";

const rules = [
  { name: "quotes", quota: "2/month" },
  { name: "llm", quota: "1000/month", notifyAt: ["80%"], plans: { prepaid: { quota: "0/month" } } },
  { name: "prepaid", quota: "0/month", journal: "month", notifyAtCredits: [250] },
  { name: "render", concurrency: 1 },
];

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
  "undone",
  '{"committed":20,"returned":80,"charged":0}',
  "200 credits",
  "picture 400, picture -400, answer 700, answer -400, answer 100, answer -80, batch 480",
  "0 lines wait",
  "notice of 250",
  "800 800 true",
  "0 left",
];

export async function main(program: string, deadNode: string): Promise<string[]> {
  const nodes = await cluster({ rules: { rules }, date: "2027-01-10", program });
  try {
    const limiter = new Client(nodes.addresses, { exactlyOnce: true, timeoutMs: 60_000, attemptTimeoutMs: 20_000 });
    const lines = [...(await limit(limiter, deadNode)), ...(await sellCredits(limiter))];
    await nodes.skipTo("2027-02-17");
    for await (const row of limiter.keyUsage("prepaid", "acme/ann", { per: "month" })) {
      lines.push(`${row.used} ${row.fromCredits} ${row.final}`);
    }
    await limiter.deleteKey("prepaid", "acme/ann");
    return [...lines, `${await limiter.close()} left`];
  } finally {
    await nodes.close();
  }
}

async function sellCredits(limiter: Client): Promise<string[]> {
  const key = "acme/ann";
  await limiter.grant("prepaid", key, 1000, { lasting: true, idempotencyKey: "payment-8" });
  const failed = await limiter.acquire("prepaid", key, { cost: 400, labels: { product: "picture" }, failFast: true });
  const lines: string[] = [(await failed.undo()).outcome];

  const stream = { onExpiry: "progress", ttlMs: 600_000, labels: { product: "answer" } } as const;
  await limiter.withReservation("prepaid", key, 700, (held) => held.progress(300), stream);
  const reservation = await limiter.reserve("prepaid", key, 100, stream);
  if (reservation.allowed) {
    reservation.progress(20);
    lines.push(JSON.stringify(await reservation.commit()));
  }
  await limiter.charge("prepaid", key, 480, { labels: { product: "batch" } });
  lines.push(`${(await limiter.keyState("prepaid", key)).credits} credits`);

  const page = await limiter.journal();
  lines.push(
    page.lines.flatMap(({ labels, tokens }) => (labels?.product ? `${labels.product} ${tokens}` : [])).join(", "),
  );
  lines.push(`${await limiter.acknowledgeJournal(page.next)} lines wait`);
  for await (const notice of limiter.notices({ rule: "prepaid", follow: false }))
    lines.push(`notice of ${notice.credits}`);
  return lines;
}

async function limit(limiter: Client, deadNode: string): Promise<string[]> {
  const lines: string[] = [];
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
  const middleware = rateLimit(acquirer, {
    rule: "quotes",
    key: (request: { user?: string }) => request.user ?? EXEMPT,
  });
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
