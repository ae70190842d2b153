import assert from "node:assert/strict";
import { once } from "node:events";
import { test } from "node:test";
import { eventually } from "./support/helpers.mjs";
import { inTurn, mockNode, patient, problem, silence } from "./support/mock.mjs";
import { Client, Refused, SlotLost } from "./support/package.mjs";
import { inVirtualTime } from "./support/virtual-time.mjs";

const lease = (leaseMs) => ({ body: { id: "ab", slot: 0, generation: 7, leaseMs, givenBack: true } });
const linesOf = (node) => node.calls.map((call) => call.line);

test("a slot is given back when its work fails", async (t) => {
  const node = await mockNode(t, () => lease(600_000));
  const work = () => Promise.reject(new Error("mine"));
  await assert.rejects(new Client(node.address, patient).withSlot("render", "gpu", work, { client: "a" }), /mine/);
  assert.deepEqual(linesOf(node), ["POST /v1/slots", "DELETE /v1/slots/ab"]);
  assert.deepEqual(node.calls[0].body, { rule: "render", key: "gpu", client: "a" });
});

test("without a free slot, the work does not run", async (t) => {
  const client = new Client((await mockNode(t, () => problem(429, "no-free-slot"))).address, patient);
  assert.equal((await client.takeSlot("render", "gpu")).allowed, false);
  await assert.rejects(client.withSlot("render", "gpu", assert.fail), Refused);
});

for (const [name, renewal] of Object.entries({ "is refused": problem(404, "no-slot"), "gets no answer": silence })) {
  test(`if a renewal ${name}, the work is aborted`, async (t) => {
    inVirtualTime(t);
    const node = await mockNode(t, inTurn(lease(3_000), renewal));
    const work = (slot) => once(new EventTarget(), "never", { signal: slot.signal });
    await assert.rejects(new Client(node.address, patient).withSlot("render", "gpu", work), SlotLost);
    assert.equal(linesOf(node)[1], "PUT /v1/slots/ab");
  });
}

test("renewals and releases need no place", async (t) => {
  inVirtualTime(t);
  const node = await mockNode(t, ({ line }) => (line.includes("slots") ? lease(3_000) : silence));
  const client = new Client(node.address, { ...patient, maxInFlight: 1 });
  const slot = await client.takeSlot("render", "gpu");
  const blocker = new AbortController();
  const blocking = client.acquire("api", "ann", { signal: blocker.signal });
  await eventually(() => linesOf(node).includes("PUT /v1/slots/ab") || !slot.held);
  assert.equal(slot.held, true);
  await slot.release();
  assert.ok(linesOf(node).includes("DELETE /v1/slots/ab"));
  blocker.abort();
  await assert.rejects(blocking);
});

test("a silent node leaves time to renew at another one", async (t) => {
  inVirtualTime(t);
  let renewals = 0;
  const node = await mockNode(t, ({ line }) => (line.startsWith("PUT") && ++renewals === 1 ? silence : lease(6_000)));
  const slot = await new Client([node.address, node.address], patient).takeSlot("render", "gpu");
  await eventually(() => renewals === 2 || !slot.held);
  assert.equal(slot.held, true);
  await slot.release();
  assert.deepEqual([slot.held, slot.signal.aborted], [false, false]);
});

test("work that has outlasted its lease without a timer firing, as in a machine's sleep, fails", async (t) => {
  const node = await mockNode(t, () => lease(600_000));
  const later = Date.now() + 700_000;
  const work = () => t.mock.method(Date, "now", () => later);
  await assert.rejects(new Client(node.address, patient).withSlot("render", "gpu", work), SlotLost);
});

test("after a wait that is longer than the lease, the slot is renewed before the work begins", async (t) => {
  const node = await mockNode(t, ({ line }) => {
    if (line.startsWith("POST")) {
      const later = Date.now() + 700_000;
      t.mock.method(Date, "now", () => later);
    }
    return lease(600_000);
  });
  const slot = await new Client(node.address, patient).takeSlot("render", "gpu", { waitMs: 900_000 });
  assert.deepEqual([slot.held, linesOf(node)], [true, ["POST /v1/slots", "PUT /v1/slots/ab"]]);
  await slot.release();
});
