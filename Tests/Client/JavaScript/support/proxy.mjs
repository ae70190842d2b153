import { text } from "node:stream/consumers";
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "./helpers.mjs";

const PATIENCE_MS = 300;

/**
 * A proxy in front of a node. Of every `every` requests, it holds up one on its way there and one on its way back. It
 * delivers a request even if the caller has left, and loses the answers of as many batches. `open` counts the requests
 * under way, `undone` the calls that were taken back, and `released` the ids that were released.
 *
 * It also repeats requests by itself, as nginx does after a timeout: the first copy is held up, and arrives after the
 * second one is answered. While it `isCut`, it passes nothing on, in either direction.
 */
export async function delayingProxy(t, node, { every, delayMs }) {
  const proxy = { open: 0, undone: 0, lostBatches: 0, repeats: 0, released: 0, isCut: false, every };
  let [count, batches] = [0, 0];
  async function passLate(pass) {
    await sleep(delayMs);
    await (await pass()).text();
    proxy.repeats++;
  }
  proxy.address = await serve(t, async (request, response) => {
    const turn = request.method === "POST" ? ++count % proxy.every : -1;
    const headers = Object.entries(request.headers).filter(([name]) => /^(accept$|idempotency-|millrace-)/.test(name));
    let firstCopy;
    proxy.open++;
    try {
      const body = (await text(request)) || null;
      const pass = () => fetch(`http://${node}${request.url}`, { method: request.method, headers, body });
      if (turn === 0) await sleep(delayMs);
      if (turn === 2) {
        firstCopy = passLate(pass).catch(() => {});
        await sleep(PATIENCE_MS);
      }
      while (proxy.isCut) await sleep(50);
      const answer = await pass();
      const sent = await answer.text();
      while (proxy.isCut) await sleep(50);
      if (answer.ok && request.url === "/v1/batch") proxy.released += JSON.parse(body).release?.length ?? 0;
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
      await firstCopy;
      proxy.open--;
    }
  });
  return proxy;
}
