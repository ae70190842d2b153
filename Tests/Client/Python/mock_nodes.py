"""Servers that answer as a test tells them to."""

import json
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from ports import free_ports

PATIENT = {"timeout": 90, "attempt_timeout": 30}
"""With these settings of a client, a busy machine causes no repeats."""

DROP = "closes the connection without an answer"
HANG = "never answers"
ALLOWED = (200, {"allowed": True, "limit": 5, "remaining": 4, "retryAfterMs": 0, "resetAfterMs": 1500})
REMEMBERED = (200, {**ALLOWED[1], "remembered": True})
RESERVED = (200, {**ALLOWED[1], "id": "abc"})
REFUSED = (429, {**ALLOWED[1], "allowed": False, "remaining": 0, "retryAfterMs": 2500}, {"Retry-After": "3"})
SETTLED = (200, {"committed": 1, "returned": 2})
CHARGED = (200, {"charged": 1, "limit": 5, "remaining": 0, "debtMs": 500, "resetAfterMs": 900})
GIVEN_BACK = (200, {"givenBack": True})
UNDONE = (200, {"outcome": "undone"})
UNDECIDED = (503, {"type": "https://iana.org/#temporary-reduced-capacity", "detail": "no leader"})


def problem(status, name):
    return status, {"type": f"urn:millrace:problem:{name}", "detail": "what is wrong", "remedy": "what to do"}


def slot(lease_ms):
    return 200, {"id": "f00d", "slot": 0, "generation": 7, "leaseMs": lease_ms}


def eventually(condition, within=60):
    deadline = time.monotonic() + within
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.02)


@dataclass
class Request:
    node: int
    method: str
    path: str
    headers: dict
    body: dict | None
    connection: int
    is_joined: bool = False

    def part(self, call):
        """A call of this batch, as the request that it stands for."""
        body = dict(call)
        verb, id = body.pop("do", "acquire"), body.pop("id", None)
        names = {"idempotencyKey": "Idempotency-Key", "automaticId": "Millrace-Call", "attempt": "Millrace-Attempt"}
        headers = self.headers | {field: body.pop(name) for name, field in names.items() if name in body}
        path = f"/v1/reserve/{id}/{verb}" if id else f"/v1/{verb}"
        return Request(self.node, "POST", path, headers, body or None, self.connection, is_joined=True)

    @property
    def id(self):
        return self.headers.get("Idempotency-Key")

    @property
    def automatic_id(self):
        return self.headers.get("Millrace-Call")


class MockNodes:
    """The nodes share one list of answers, and repeat its last one. An answer may be a function of the request.
    Bytes are sent as they are, and then the connection is closed.

    Probes are not in `requests`. A node passes them if it is in `ready`. Undos, which come in the background, have
    the lists `undos` and `undo_answers`.

    Each call of a batch is a request of its own there, and `batches` has the whole requests. If a call gets no proper
    answer, so does its batch. `batch_answers` are for the next whole batches. `released` has their releases.
    """

    def __init__(self, count, address=None):
        """A client that outlives its test cannot meet a later mock, since no port is used twice."""
        self.answers = [ALLOWED]
        self.headers = {}
        """All responses have these."""
        self.requests = []
        self.undo_answers = [UNDONE]
        self.undos = []
        self.batches = []
        self.batch_answers = []
        self.released = []
        self.probes = []
        self.ready = set()
        self._lock = threading.Lock()
        self._closed = threading.Event()
        self._servers = [self._serve(node, address or ("127.0.0.1", *free_ports(1))) for node in range(count)]
        self.addresses = ["{}:{}".format(*server.server_address) for server in self._servers]

    @property
    def paths(self):
        return [request.path for request in self.requests]

    def close(self):
        self._closed.set()
        for server in self._servers:
            server.socket.shutdown(socket.SHUT_RDWR)
            server.server_close()

    def _answer(self, request):
        if request.path == "/readyz":
            self.probes.append(request.node)
            return (200, {"ready": True}) if request.node in self.ready else DROP
        if request.path != "/v1/batch":
            return self._resolve(self._note(request), request)
        self.batches.append(request)
        self.released += request.body.get("release", [])
        if self.batch_answers:
            return self._resolve(self.batch_answers.pop(0), request)
        calls = [request.part(call) for call in request.body.get("calls", [])]
        with ThreadPoolExecutor(min(len(calls), 16) or 1) as threads:
            answers = list(threads.map(self._resolve, [self._note(call) for call in calls], calls))
        for answer in answers:
            if not isinstance(answer, tuple):
                return answer
        return 200, {"answers": [{**one[1], "status": one[0], "headers": (*one, {})[2]} for one in answers]}

    def _note(self, request):
        with self._lock:
            is_undo = request.path == "/v1/undo"
            requests, answers = (self.undos, self.undo_answers) if is_undo else (self.requests, self.answers)
            requests.append(request)
            return answers.pop(0) if len(answers) > 1 else answers[0]

    def _resolve(self, answer, request):
        answer = answer(request) if callable(answer) else answer
        if answer == HANG:
            self._closed.wait()
        return answer

    def _serve(self, node, address):
        nodes = self

        class Handler(BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"
            disable_nagle_algorithm = True

            def answer(self):
                body = json.loads(self.rfile.read(int(self.headers.get("Content-Length", 0))) or "null")
                request = Request(node, self.command, self.path, dict(self.headers), body, self.client_address[1])
                answer = nodes._answer(request)
                if answer in (DROP, HANG):
                    self.close_connection = True
                    return
                if isinstance(answer, bytes):
                    self.close_connection = True
                    self.wfile.write(answer)
                    return
                status, content, headers = (*answer, {})[:3]
                content = content if isinstance(content, bytes) else json.dumps(content).encode()
                self.send_response_only(status)
                for name, value in {**nodes.headers, **headers, "Content-Length": len(content)}.items():
                    self.send_header(name, value)
                self.end_headers()
                self.wfile.write(content)

            do_GET = do_PUT = do_POST = do_DELETE = answer

            def log_message(self, *arguments):
                pass

        class Server(ThreadingHTTPServer):
            request_queue_size = 128

            def serve_until_closed(self):
                """`serve_forever` would have to poll for its end."""
                with suppress(OSError):
                    while True:
                        self.process_request(*self.get_request())

        server = Server(address, Handler)
        threading.Thread(target=server.serve_until_closed, daemon=True).start()
        return server
