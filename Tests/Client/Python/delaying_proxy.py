"""A network in which attempts arrive after their callers have given up, or arrive twice."""

import http.client
import random
import threading
import time
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

PATIENCE = 0.3


class DelayingProxy:
    """It stands in front of one node. It holds a `share` of the requests for `seconds`, and loses as many answers.

    As many again it repeats at the `spare` node, and the caller sees only that answer. The first copy has then either
    been answered, or is held beyond the proxy's patience.
    """

    def __init__(self, node, spare, seconds):
        self.share = 0
        self.under_way = set()
        self.lost_batches = 0
        self.repeats = 0
        proxy, chance = self, random.Random()

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def forward(self):
                request = self.command, self.path, self.rfile.read(int(self.headers.get("Content-Length", 0)))
                request += (dict(self.headers),)
                self.close_connection = True
                if chance.random() < proxy.share:
                    proxy.repeats += 1
                    if chance.random() < 0.5:
                        proxy._send(node, request)
                    else:
                        threading.Thread(target=proxy._send, args=[node, request, seconds], daemon=True).start()
                        time.sleep(PATIENCE)
                    answer = proxy._send(spare, request)
                else:
                    answer = proxy._send(node, request, seconds if chance.random() < proxy.share else 0)
                if answer and chance.random() >= proxy.share:
                    self.wfile.write(answer)
                    self.close_connection = False
                elif answer and self.path == "/v1/batch" and answer.startswith(b"HTTP/1.1 200"):
                    proxy.lost_batches += b'"calls"' in request[2]

            do_GET = do_POST = forward

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

            def handle_error(self, *_):  # Callers hang up all the time.
                pass

        self._server = Server(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=[0.1], daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()

    def _send(self, node, request, delay=0):
        """The node's whole response, or None."""
        self.under_way.add(copy := object())
        response = None
        with suppress(OSError, http.client.HTTPException), closing(http.client.HTTPConnection(node)) as upstream:
            time.sleep(delay)
            upstream.request(*request)
            answer = upstream.getresponse()
            fields = "".join(f"{name}: {value}\r\n" for name, value in answer.getheaders())
            response = f"HTTP/1.1 {answer.status} -\r\n{fields}\r\n".encode() + answer.read()
        self.under_way.discard(copy)
        return response
