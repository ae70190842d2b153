import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "./helpers.mjs";

/**
 * A proxy in front of a node. Of every `every` requests, it holds up one on its way there and one on its way back. It
 * delivers a request even if the caller has left, and loses the answers of as many batches. `open` counts the requests
 * under way, and `undone` the calls that were taken back.
 */
export async function delayingProxy(t, node, { every, delayMs }) {
  const proxy = { open: 0, undone: 0, lostBatches: 0, every };
  let [count, batches] = [0, 0];
  proxy.address = await serve(t, async (request, response) => {
    const turn = request.method === "POST" ? ++count % proxy.every : -1;
    const headers = Object.entries(request.headers).filter(([name]) => /^(accept$|idempotency-|millrace-)/.test(name));
    proxy.open++;
    try {
      const body = (await text(request)) || null;
      if (turn === 0) await sleep(delayMs);
      const answer = await fetch(`http://${node}${request.url}`, { method: request.method, headers, body });
      const sent = await answer.text();
      proxy.undone += sent.split('"undone"').length - 1;
      if (request.url === "/v1/batch" && answer.ok && ++batches % proxy.every === 0) {
        proxy.lostBatches++;
        throw new Error("the answer is lost");
      }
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
