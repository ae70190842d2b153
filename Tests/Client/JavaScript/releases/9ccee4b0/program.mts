// A program for the client of release 0.6.0.
// biome-ignore-all lint/suspicious/noThenProperty: `then` names a plan, and is never a function
import {
  addressKey,
  Client,
  ClusterFull,
  EXEMPT,
  InvalidCall,
  Refused,
  rateLimit,
  rateLimitFetch,
  type ServerResponse,
  Unavailable,
} from "millrace-client";
import { cluster } from "millrace-client/testing";

const rules = [
  { name: "quotes", quota: "2/month" },
  { name: "llm", quota: "1000/month", notifyAt: ["80%"], plans: { prepaid: { quota: "0/month" } } },
  { name: "prepaid", quota: "0/month", journal: "month", notifyAtCredits: [250] },
  { name: "render", concurrency: 1 },
  { name: "teams", quota: "100/month", plans: { pro: { quota: "200/month", overage: 500 } } },
  { name: "members", quota: "10/month", plans: { pro: { quota: "50/month" } } },
  { name: "annual", quota: "1000/year" },
  { name: "api", quota: "3/month", key: { secret: true } },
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
  "job-7 false",
  "next, next, next, 429",
  "undone",
  "committed",
  '{"committed":2,"returned":98,"charged":0}',
  "cap",
  "2 changed",
  "quota month 1",
  "overage 20 of 30, refused by quota at a cost of 11",
  "null 60 0 0, pro 165 5 20",
  "pro null",
  "2027-03-15T00:00:00Z",
  "1 keys, then pro",
  "200 2, 500 1, 200 1, 200 0, 429 0",
  "200 429",
  "192.0.2.7 2, address:2001:db8:0:1::/64 2",
  "192.0.2.7 2001:db8:0:1::/64",
  "0 left, hidden",
  "undone",
  '{"committed":20,"returned":80,"charged":0}',
  "200 credits",
  "picture 400, picture -400, answer 700, answer -400, answer 100, summary -80, batch 480",
  "0 lines wait",
  "notice of 250",
  "800 800 true",
  "client-closed",
  "0 left",
  "7 tokens",
];

export async function main(program: string, deadNode: string): Promise<string[]> {
  const nodes = await cluster({ rules: { rules }, date: "2027-01-10", nodes: 3, program });
  try {
    const limiter = nodes.client({ timeoutMs: 60_000, attemptTimeoutMs: 20_000 });
    const lines = await limit(limiter, deadNode);
    for (const part of [runJobs, sellPlans, serveVisitors, sellCredits]) lines.push(...(await part(limiter)));
    await nodes.skipTo("2027-02-17");
    for await (const row of limiter.keyUsage("prepaid", "acme/ann", { per: "month" })) {
      lines.push(`${row.used} ${row.fromCredits} ${row.final}`);
    }
    await limiter.deleteKey("prepaid", "acme/ann");
    return [...lines, ...(await stop(limiter))];
  } finally {
    await nodes.close();
  }
}

async function runJobs(limiter: Client): Promise<string[]> {
  const decision = await limiter.acquire("llm", "fay", { cost: 5 });
  const lines: string[] = [(await decision.undo()).outcome];
  for (const _ of [1, 2]) {
    const job = await limiter.reserve("llm", "fay", 40, { idempotencyKey: "job-8", onExpiry: "all" });
    if (!job.allowed) throw new Error(job.refusedBy);
    if (job.ended === "committed") lines.push(job.ended);
    else await job.commit(9);
  }

  async function* answer() {
    const reservation = await limiter.reserve("llm", "fay", 100, { onExpiry: "progress" });
    if (!reservation.allowed) return;
    try {
      for (const [i, word] of ["Well", "begun", "is", "half", "done."].entries()) {
        reservation.progress(i + 1);
        yield word;
      }
    } finally {
      lines.push(JSON.stringify(await reservation.commit()));
    }
  }
  for await (const word of answer()) if (word === "begun") break;
  return lines;
}

async function sellPlans(limiter: Client): Promise<string[]> {
  await limiter.acquire("teams", "acme", { cost: 60 });
  await limiter.setKey("teams", "acme", { cap: 30, credits: 5 });
  const lines = [String((await limiter.setKey("teams", "acme", { plan: "pro" }))?.keptTerms)];
  const changed = await limiter.change([
    { rule: "members", key: "ann", plan: "pro" },
    { rule: "members", key: "bob", erase: true },
  ]);
  lines.push(`${changed} changed`);

  await limiter.acquire("teams", "acme", { cost: 165 });
  const { refusedBy, per, permit } = await limiter.acquireAll([
    { rule: "members", key: "ann" },
    { rule: "teams", key: "acme", cost: 11 },
  ]);
  lines.push(`${refusedBy} ${per} ${permit}`);
  // A slow node's refusals are left out of an answer.
  let state = await limiter.keyState("teams", "acme");
  for (let i = 0; i < 100 && !state.recentRefusals; i++) state = await limiter.keyState("teams", "acme");
  const [quota, last] = [state.limits[0], state.recentRefusals?.[0]];
  lines.push(
    `overage ${quota.overage} of ${quota.overageLimit}, refused by ${last?.refusedBy} at a cost of ${last?.cost}`,
  );
  const rows: string[] = [];
  for await (const row of limiter.usage("teams", { since: new Date("2027-01-01"), per: "all" })) {
    rows.push(`${row.plan} ${row.used} ${row.fromCredits} ${row.overage}`);
  }
  lines.push(rows.join(", "));
  const plans = await Promise.all(["ann", "bob"].map((key) => limiter.keyState("members", key)));
  lines.push(plans.map(({ plan }) => String(plan)).join(" "));

  const year = await limiter.setKey("annual", "acme", { startMonth: 3, startDay: 15 });
  lines.push(String(year?.limits[0].resetsAt));
  const count = await limiter.setKeys("members", {
    eve: { plan: "pro", until: "14d", then: "pro", thenNewWindow: false },
  });
  for await (const key of limiter.keys("members", { prefix: "e" })) lines.push(`${count} keys, then ${key.then}`);
  return lines;
}

async function serveVisitors(limiter: Client): Promise<string[]> {
  const visitor = (headers: Record<string, string>) => new Request("http://localhost/", { headers });
  const byKey = rateLimitFetch(limiter, {
    permits: (request) => [{ rule: "api", key: request.headers.get("X-Api-Key") }],
    labels: (request) => ({ agent: request.headers.get("User-Agent") }),
    countIf: (status) => status < 500,
    failOpen: true,
    onUnavailable: (error) => console.warn(error.message),
  });
  const outcomes: string[] = [];
  for (const status of [200, 500, 200, 200, 200]) {
    const response = await byKey(visitor({ "X-Api-Key": "sk_1" }), () => new Response(null, { status }));
    outcomes.push(`${response.status} ${response.headers.get("X-RateLimit-Remaining")}`);
    await limiter.close({ timeoutMs: 60_000 });
  }
  const lines = [outcomes.join(", ")];

  const direct = rateLimitFetch(limiter, {
    rule: "quotes",
    cost: 2,
    proxies: 0,
    address: (_, info: { hostname: string }) => info.hostname,
  });
  const visit = async () => (await direct(visitor({}), () => new Response(), { hostname: "192.0.2.7" })).status;
  lines.push(`${await visit()} ${await visit()}`);
  const proxied = visitor({ "X-Forwarded-For": "2001:db8:0:1::7" });
  await rateLimitFetch(limiter, { rule: "quotes", cost: 2, key: () => null, proxies: 1 })(
    proxied,
    () => new Response(),
  );
  const rows: string[] = [];
  for await (const { key, used } of limiter.usage("quotes")) if (/\d/.test(key)) rows.push(`${key} ${used}`);
  lines.push(rows.sort().join(", "), `${addressKey("::ffff:192.0.2.7")} ${addressKey(proxied, { proxies: 1 })}`);

  const { remaining } = await limiter.keyState("api", "sk_1");
  for await (const { key } of limiter.usage("api", { partial: true }))
    lines.push(`${remaining} left, ${key.includes("sk_1") ? "shown" : "hidden"}`);
  return lines;
}

async function stop(limiter: Client): Promise<string[]> {
  const stream = await limiter.reserve("llm", "gil", 100, { ttlMs: 600_000 });
  if (!stream.allowed) throw new Error(stream.refusedBy);
  stream.progress(7);
  const left = await limiter.close({ timeoutMs: 60_000 });
  const lines: string[] = [];
  try {
    stream.progress(8);
  } catch (error) {
    if (error instanceof InvalidCall) lines.push(error.code);
  }
  return [...lines, `${left} left`, `${(await limiter.keyState("llm", "gil")).limits[0].used} tokens`];
}

async function sellCredits(limiter: Client): Promise<string[]> {
  const key = "acme/ann";
  await limiter.grant("prepaid", key, 1000, { lasting: true, idempotencyKey: "payment-8" });
  const failed = await limiter.acquire("prepaid", key, { cost: 400, labels: { product: "picture" }, failFast: true });
  const lines: string[] = [(await failed.undo()).outcome];

  const stream = { ttlMs: 600_000, labels: { product: "answer" } };
  await limiter.withReservation("prepaid", key, 700, (held) => held.progress(300), stream);
  const reservation = await limiter.reserve("prepaid", key, 100, stream);
  if (reservation.allowed) {
    reservation.progress(20);
    lines.push(JSON.stringify(await reservation.commit(undefined, { labels: { product: "summary" } })));
  }
  await limiter.charge("prepaid", key, 480, { labels: { product: "batch" } });
  lines.push(`${(await limiter.keyState("prepaid", key)).credits} credits`);

  const page = await limiter.journal({ reader: "warehouse" });
  lines.push(
    page.lines.flatMap(({ labels, tokens }) => (labels?.product ? `${labels.product} ${tokens}` : [])).join(", "),
  );
  lines.push(`${await limiter.acknowledgeJournal(page.next, { reader: "warehouse" })} lines wait`);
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
    .catch(
      (error) => error instanceof Unavailable && lines.push(`${error.idempotencyKey} ${error instanceof ClusterFull}`),
    );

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
