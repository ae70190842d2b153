"""Chooses nodes, and repeats a call until one of them gives a verdict."""

import json
import random
from collections.abc import Sequence
from dataclasses import dataclass, field
from enum import IntEnum
from typing import Any
from urllib.parse import urlsplit

import httpcore2

from ._encoding import checked_seconds, milliseconds
from ._errors import InvalidCall, Unavailable
from ._steps import Send, Sleep, Spawn, Steps, now

FIRST_PAUSE = 0.05
LONGEST_PAUSE = 1.0
PROBE_INTERVAL = 1.0
PROBLEM_PREFIX = "urn:millrace:problem:"

# The application may seed the shared generator, and forked workers would share the state of an ordinary one.
_random = random.SystemRandom()


class Health(IntEnum):
    GOOD = 0
    UNDECIDED = 1
    """The node answers, but gave no verdict."""
    SILENT = 2


class Node:
    """A node's address, and what its last request has shown.

    Threads share this without a lock. The worst that a race can cause is one needless probe or attempt.
    """

    def __init__(self, address: str, default_scheme: str) -> None:
        try:
            url = urlsplit(address if "://" in address else f"{default_scheme}://{address}")
            self.scheme, self.host, self.port = url.scheme, (url.hostname or "").encode("idna"), url.port
            has_more = "@" in url.netloc or url.path.strip("/") or url.query or url.fragment or " " in address
            is_valid = self.host and self.scheme in ("http", "https") and address.isprintable() and not has_more
        except ValueError:
            is_valid = False
        if not is_valid:  # The message omits the address, which may contain a password.
            raise InvalidCall("a node's address must be HOST:PORT, http://HOST:PORT or https://HOST:PORT")
        self.name = url.netloc
        self.health = Health.GOOD
        self.probe_at = 0.0

    def url(self, target: str) -> httpcore2.URL:
        return httpcore2.URL(scheme=self.scheme, host=self.host, port=self.port, target=target)


@dataclass(frozen=True, slots=True)
class Call:
    method: str
    target: str
    expects: tuple[str, ...]
    """A success has one of these fields. That tells it from the answer of some other server."""
    body: dict[str, Any] | None = None
    idempotency_key: str | None = None
    wait: float | None = None
    """How long the call may wait for its turn or for notices, in all its attempts together."""
    is_large: bool = False
    """A healthy node may need longer for it than `attempt_timeout`."""

    def encoded(self, wait: float) -> tuple[str, bytes | None]:
        """The target and the body of an attempt that may still wait for this long."""
        target, body = self.target, self.body
        if self.wait is not None and body is not None:
            body = {**body, "waitMs": milliseconds(wait)}
        elif self.wait is not None:
            target += f"{'&' if '?' in target else '?'}waitMs={milliseconds(wait)}"
        return target, None if body is None else json.dumps(body, separators=(",", ":")).encode()


@dataclass(frozen=True, slots=True)
class Answer:
    """A node's verdict: a success, a refusal, or a problem with the call."""

    status: int
    headers: dict[str, str]
    """The names are in lower case."""
    body: dict[str, Any]
    node: Node
    sent_at: float

    @property
    def problem(self) -> str | None:
        kind = str(self.body.get("type"))
        return kind.removeprefix(PROBLEM_PREFIX) if kind.startswith(PROBLEM_PREFIX) else None

    def checked(self) -> dict[str, Any]:
        """The body, unless it describes a problem."""
        if self.problem is not None:
            message = f"{self.body.get('detail')}; {self.body.get('remedy')}"
            raise InvalidCall(message, self.problem, self.status, self.body.get("reason"))
        return self.body

    def is_verdict_on(self, call: Call) -> bool:
        if self.status in (200, 429) and any(name in self.body for name in call.expects):
            return True
        return 400 <= self.status < 500 and self.status != 408 and self.problem is not None


@dataclass(slots=True)
class Cluster:
    nodes: Sequence[Node]
    token: str | None = field(repr=False)
    timeout: float
    attempt_timeout: float

    def ask(self, call: Call, timeout: float | None = None, only: Node | None = None) -> Steps[Answer]:
        """Tries the nodes in rounds, with a growing pause after each round. Raises `Unavailable` at the deadline."""
        timeout = self.timeout if timeout is None else checked_seconds("timeout", timeout)
        wait = 0 if call.wait is None else checked_seconds("wait", call.wait, may_be_zero=True)
        # A silent node must leave time for the others.
        patience = timeout / 3 if call.is_large else min(self.attempt_timeout, timeout / 3)
        wait_ends = now() + wait
        deadline = wait_ends + timeout
        pause = FIRST_PAUSE
        failures: dict[str, str] = {}
        while True:
            yield from self._start_probes()
            for node in [only] if only else self._round():
                started = now()
                if started >= deadline:
                    reasons = "; ".join(f"{name}: {reason}" for name, reason in failures.items())
                    raise Unavailable(f"no verdict within {wait + timeout:g} s ({reasons})", call.idempotency_key)
                wait_left = max(0, wait_ends - started)
                outcome = yield from self._attempt(call, node, wait_left, min(wait_left + patience, deadline - started))
                if isinstance(outcome, Answer):
                    return outcome
                failures[node.name] = outcome
            yield Sleep(max(0, min(_random.uniform(pause / 2, pause), deadline - now())))
            pause = min(2 * pause, LONGEST_PAUSE)

    def _round(self) -> list[Node]:
        """The healthy nodes first, in a random order. Silent nodes get calls only if all nodes are silent."""
        shuffled = _random.sample(self.nodes, len(self.nodes))
        ranked = sorted(shuffled, key=lambda node: node.health)
        return [node for node in ranked if node.health is not Health.SILENT] or ranked

    def _start_probes(self) -> Steps[None]:
        """Asks in the background whether failed nodes are back, so that no call has to wait to find that out."""
        for node in self.nodes:
            if node.health is not Health.GOOD and now() >= node.probe_at and len(self.nodes) > 1:
                node.probe_at = now() + self.attempt_timeout + PROBE_INTERVAL
                yield Spawn(self._probe(node))

    def _probe(self, node: Node) -> Steps[None]:
        yield from self._attempt(Call("GET", "/readyz", ("ready",)), node, 0, self.attempt_timeout)

    def _attempt(self, call: Call, node: Node, wait: float, timeout: float) -> Steps[Answer | str]:
        """Returns the node's verdict, or the reason why it gave none."""
        target, content = call.encoded(wait)
        sent_at = now()
        response = yield Send(call.method, node.url(target), self._headers(call), content, timeout)
        node.probe_at = now() + PROBE_INTERVAL
        if isinstance(response, Exception):
            node.health = Health.SILENT
            return str(response) or type(response).__name__
        headers = {name.decode("latin-1").lower(): value.decode("latin-1") for name, value in response.headers}
        answer = Answer(response.status, headers, _json_object(response.content), node, sent_at)
        if answer.is_verdict_on(call):
            node.health = Health.GOOD
            return answer
        node.health = Health.UNDECIDED
        return f"status {answer.status}, {answer.body.get('detail', 'not an answer of Millrace')}"

    def _headers(self, call: Call) -> list[tuple[bytes, bytes]]:
        headers = [(b"Content-Type", b"application/json")] if call.body is not None else []
        if self.token is not None:
            headers.append((b"Authorization", b"Bearer " + self.token.encode()))
        if call.idempotency_key is not None:
            headers.append((b"Idempotency-Key", call.idempotency_key.encode()))
        return headers


def _json_object(content: bytes) -> dict[str, Any]:
    try:
        body = json.loads(content)
    except (ValueError, RecursionError):
        return {}
    return body if isinstance(body, dict) else {}
