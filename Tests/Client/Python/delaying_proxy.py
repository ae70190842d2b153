"""A network in which attempts arrive after their callers have given up."""

import http.client
import random
import threading
import time
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


class DelayingProxy:
    """It stands in front of one node. It holds a `share` of the requests for `seconds`, and loses as many answers."""

    def __init__(self, node, seconds):
        self.share = 0
        self.under_way = set()
        self.lost_batches = 0
        proxy, chance = self, random.Random()

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def forward(self):
                body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
                self.close_connection = True
                proxy.under_way.add(self)
                with (
                    suppress(OSError, http.client.HTTPException),
                    closing(http.client.HTTPConnection(node)) as upstream,
                ):
                    if chance.random() < proxy.share:
                        time.sleep(seconds)
                    upstream.request(self.command, self.path, body, dict(self.headers))
                    answer = upstream.getresponse()
                    content = answer.read()
                    if chance.random() >= proxy.share:
                        fields = "".join(f"{name}: {value}\r\n" for name, value in answer.getheaders())
                        self.wfile.write(f"HTTP/1.1 {answer.status} -\r\n{fields}\r\n".encode() + content)
                        self.close_connection = False
                    elif self.path == "/v1/batch" and answer.status == 200:
                        proxy.lost_batches += 1
                proxy.under_way.discard(self)

            do_GET = do_POST = forward

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

            def handle_error(self, *_):  # Callers hang up all the time.
                pass

        self._server = Server(("127.0.0.1", 0), Handler)
        self.address = f"127.0.0.1:{self._server.server_port}"
        threading.Thread(target=self._server.serve_forever, args=[0.005], daemon=True).start()

    def close(self):
        self._server.shutdown()
        self._server.server_close()
