"""LiteLLM's proxy with the example's files, and the calls of its customers."""

import http.client
import itertools
import json
import os
import subprocess
import sys
import uuid
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from upstream import PROMPT_TOKENS, Script, Upstream

from mock_nodes import eventually
from ports import free_ports
from real_nodes import ROOT

EXAMPLE = ROOT / "docs/examples/litellm"
KEYS = {"sk-ann": "acme/ann", "sk-bob": "acme/bob", "sk-dan": "bolt/dan"}

ESTIMATED_PROMPT_TOKENS = 8
"""OpenAI's formula for the prompt "Hello": 3 for the message, 1 for its role, 1 for its word and 3 for the reply."""

SETTINGS = {
    # LiteLLM would download these files, or report its use.
    "LITELLM_LOCAL_MODEL_COST_MAP": "True",
    "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS": "True",
    "LITELLM_LOCAL_AUTOROUTER_PRESETS": "True",
    "LITELLM_LOCAL_BLOG_POSTS": "True",
    "LITELLM_LOCAL_POLICY_TEMPLATES": "True",
    "LITELLM_TELEMETRY_DISABLED": "true",
    "HF_HUB_OFFLINE": "1",
    # Without compiled modules, each start takes several times as long. This keeps them out of the sources.
    "PYTHONPYCACHEPREFIX": os.path.join(sys.prefix, "pycache"),
}

_seeds = itertools.count(1)


class Gateway:
    def __init__(self, folder: Path, nodes: list[str], token: str, upstream: Upstream) -> None:
        self.upstream = upstream
        (self.port,) = free_ports(1)
        self.log = folder / "litellm.log"
        self._environment = SETTINGS | {
            "PYTHONPATH": str(ROOT / "Sources/Client/Python"),
            "MILLRACE_URL": ",".join(nodes),
            "MILLRACE_TOKEN": token,
            "UPSTREAM_URL": upstream.url,
            "UPSTREAM_KEY": "unused",
            "LITELLM_MASTER_KEY": f"sk-{uuid.uuid4().hex}",
        }
        self.start()

    def start(self) -> None:
        program = Path(sys.executable).with_name("litellm")
        command = [str(program), f"--config={EXAMPLE / 'config.yaml'}", "--host=127.0.0.1", f"--port={self.port}"]
        with open(self.log, "a") as log:
            self.process = subprocess.Popen(command, cwd=self.log.parent, env=self._environment, stdout=log, stderr=log)
        try:
            eventually(self._is_ready, within=300)
        except BaseException:
            self.kill()
            raise

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def status_of(self, method: str, path: str, body: object = None, key: str = "sk-ann") -> int:
        connection = self.send(method, path, body, {"Authorization": f"Bearer {key}"})
        try:
            return connection.getresponse().status
        finally:
            connection.close()

    def send(self, method: str, path: str, body: object, headers: dict[str, str]) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        content = None if body is None else json.dumps(body)
        connection.request(method, path, content, {"Content-Type": "application/json", **headers})
        return connection

    def _is_ready(self) -> bool:
        assert self.process.poll() is None, self.log.read_text()
        try:
            return self.status_of("GET", "/v1/models") == 200
        except ConnectionError:
            return False


class Chat:
    """A customer's request for the model `large`, and what the customer has received."""

    def __init__(
        self,
        gateway: Gateway,
        large: Script,
        small: Script | None = None,
        *,
        key: str = "sk-ann",
        call_id: str | None = None,
        headers: dict[str, str] | None = None,
        **options: Any,
    ) -> None:
        seed = next(_seeds)
        self.id, self.key = call_id or f"call-{seed}", key
        self.large, self.small = large, small or Script(end="reject")
        gateway.upstream.scripts |= {(seed, "large"): self.large, (seed, "small"): self.small}
        self.words = 0
        self.is_complete = False
        self.error: str | None = None
        self._is_stream = bool(options.get("stream"))
        body = {"model": "large", "messages": [{"role": "user", "content": "Hello"}], "seed": seed, **options}
        headers = {"Authorization": f"Bearer {key}", "x-litellm-call-id": self.id, **(headers or {})}
        self._connection = gateway.send("POST", "/v1/chat/completions", body, headers)
        self._reading = self._read()

    def read(self, words: int | None = None) -> "Chat":
        """Reads until it has so many words, or to the end."""
        for _ in self._reading:
            if self.words == words:
                break
        return self

    def hang_up(self) -> None:
        if hasattr(self, "response"):
            self.response.close()
        self._connection.close()

    @property
    def tokens(self) -> int:
        """What the guide says that this call costs."""
        if self.is_complete:
            return PROMPT_TOKENS + self.words
        return ESTIMATED_PROMPT_TOKENS + self.words if self.words else 0

    @property
    def model(self) -> str:
        """The model that has answered, according to the provider."""
        return "small" if self.small.request else "large"

    def _read(self) -> Iterator[None]:
        self.response = self._connection.getresponse()
        if self._is_stream and self.response.status == 200:
            for line in self.response:
                if line.startswith(b"data: {"):
                    self._take(json.loads(line.removeprefix(b"data: ")))
                    yield
        else:
            self._take(json.load(self.response))
        self.hang_up()

    def _take(self, answer: dict[str, Any]) -> None:
        if "error" in answer:
            self.error = answer["error"]["message"]
        for choice in answer.get("choices", []):
            self.words += json.dumps(choice.get("delta") or choice.get("message")).count(" word")
            self.is_complete |= choice.get("finish_reason") is not None
