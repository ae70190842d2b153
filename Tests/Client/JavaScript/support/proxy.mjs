import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "./helpers.mjs";

/**
 * A proxy in front of a node. Of every `every` calls, it holds up one on its way there and one on its way back. It
 * delivers a call even if the caller has left. `open` counts the calls under way, and `undone` those taken back.
 */
export async function delayingProxy(t, node, { every, delayMs }) {
  const proxy = { open: 0, undone: 0, every };
  let count = 0;
  proxy.address = await serve(t, async (request, response) => {
    const turn = request.method === "POST" ? ++count % proxy.every : -1;
    const headers = Object.entries(request.headers).filter(([name]) => /^(accept$|idempotency-|millrace-)/.test(name));
    proxy.open++;
    try {
      const body = (await text(request)) || null;
      if (turn === 0) await sleep(delayMs);
      const answer = await fetch(`http://${node}${request.url}`, { method: request.method, headers, body });
      const sent = await answer.text();
      if (sent.includes('"undone"')) proxy.undone++;
      if (turn === 1) await sleep(delayMs);
      response.writeHead(answer.status).end(sent);
    } catch {
      response.destroy();
    } finally {
      proxy.open--;
    }
  });
  return proxy;
}
