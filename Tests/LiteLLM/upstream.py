"""A provider of language models with OpenAI's interface. Each request says what the models do with it."""

import json
import threading
import time
from contextlib import suppress
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, Literal

PROMPT_TOKENS = 50
"""What the provider counts for any prompt. LiteLLM's estimate differs, so a bill shows which number was used."""
FAILURE = {"error": {"message": "The model is down.", "type": "server_error", "code": 500}}

End = Literal["finish", "reject", "error", "drop", "quit", "stall"]
"""`reject` is a status 500, and `error` an event in the stream. `drop` breaks the connection, `quit` ends the response
without its last chunks, and `stall` waits until the proxy hangs up."""
Field = Literal["content", "reasoning_content", "refusal", "tool_calls", "function_call"]


@dataclass
class Script:
    """What one model does with one request. It sends `words`, of one token each, and then comes to its `end`."""

    words: int = 0
    end: End = "finish"
    field: Field = "content"
    pause: float = 0
    """The seconds between two words."""
    gate: threading.Event | None = None
    """The answer ends only once this is set."""
    request: dict[str, Any] | None = None
    """The body that has arrived."""
    sent: int = 0
    is_over: bool = False


class Upstream(ThreadingHTTPServer):
    request_queue_size = 128

    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/v1"
        self.scripts: dict[tuple[int, str], Script] = {}
        """By the request's `seed` and `model`. Other requests get five words."""
        threading.Thread(target=self.serve_forever, daemon=True).start()


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    server: Upstream

    def do_POST(self) -> None:
        self.body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        script = self.server.scripts.get((self.body.get("seed"), self.body["model"]), Script(5))
        script.request = self.body
        with suppress(ConnectionError):
            if script.end == "reject":
                self.respond(500, FAILURE)
            elif self.body.get("stream"):
                self.stream(script)
            else:
                self.answer(script)
        script.is_over = True

    def answer(self, script: Script) -> None:
        if script.gate:
            script.gate.wait()
        if script.end == "finish":
            message = {"role": "assistant", "content": script.words * " word"}
            choice = {"index": 0, "message": message, "finish_reason": "stop"}
            self.respond(200, self.completion("chat.completion", [choice]) | usage_of(script))
        elif script.end == "stall":
            self.rfile.read()

    def stream(self, script: Script) -> None:
        self.begin(200, {"Content-Type": "text/event-stream", "Transfer-Encoding": "chunked"})
        self.delta({"role": "assistant", "content": ""})
        function = {"name": "f", "arguments": " word"}
        tool_calls = [{"index": 0, "id": "call-1", "type": "function", "function": function}]
        word = {"tool_calls": tool_calls, "function_call": function}.get(script.field, " word")
        for _ in range(script.words):
            script.sent += 1
            self.delta({script.field: word})
            time.sleep(script.pause)
        if script.gate:
            script.gate.wait()
        if script.end == "stall":
            self.rfile.read()
        elif script.end == "error":
            self.event(json.dumps(FAILURE))
        elif script.end == "finish":
            self.delta({}, finish_reason="stop")
            if self.body.get("stream_options", {}).get("include_usage"):
                self.event(json.dumps(self.completion("chat.completion.chunk", []) | usage_of(script)))
            self.event("[DONE]")
        if script.end not in ("drop", "stall"):
            self.wfile.write(b"0\r\n\r\n")

    def completion(self, kind: str, choices: list[dict[str, Any]]) -> dict[str, Any]:
        # Like real providers, it names a version, which is not the gateway's name for the model.
        model = self.body["model"] + "-2027-01-01"
        return {"id": "chatcmpl-1", "object": kind, "created": 1, "model": model, "choices": choices}

    def delta(self, delta: dict[str, Any], finish_reason: str | None = None) -> None:
        choice = {"index": 0, "delta": delta, "finish_reason": finish_reason}
        self.event(json.dumps(self.completion("chat.completion.chunk", [choice])))

    def event(self, data: str) -> None:
        event = f"data: {data}\n\n".encode()
        self.wfile.write(b"%x\r\n%s\r\n" % (len(event), event))

    def respond(self, status: int, body: dict[str, Any]) -> None:
        content = json.dumps(body).encode()
        self.begin(status, {"Content-Type": "application/json", "Content-Length": str(len(content))})
        self.wfile.write(content)

    def begin(self, status: int, headers: dict[str, str]) -> None:
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.send_header("Connection", "close")
        self.end_headers()

    def parse_request(self) -> bool:
        is_valid = super().parse_request()
        self.close_connection = True  # A script that drops the connection need only return.
        return is_valid

    def log_message(self, format: str, *args: Any) -> None:
        pass


def usage_of(script: Script) -> dict[str, Any]:
    total = PROMPT_TOKENS + script.words
    return {"usage": {"prompt_tokens": PROMPT_TOKENS, "completion_tokens": script.words, "total_tokens": total}}
