"""Puts the attempts that are under way at the same time into one request.

The repeats are above this, so a joined attempt ends as a lone one does: with an `Answer`, or with an `OSError`.
"""

import json
import math
from collections.abc import Sequence
from typing import Any, Protocol

from ._encoding import target
from ._exchange import FULL, OVERLOADED, PROBLEM_PREFIX, Answer, Call, Health, Node, json_object
from ._http import Response
from ._steps import TIMEOUT_SLICES, Attempt, Outcome, Send, chance, now

BATCH = target("batch")
MAXIMUM_CALLS = 1024
MAXIMUM_BYTES = 1_000_000
"""Nodes take 1 MiB, and so does nginx by default."""
MAXIMUM_REQUESTS = 2
OVERDUE_SECONDS = 0.1
"""An older request leaves its turn to the next one, since its node may hang."""
SHARED_FROM = 32
"""So many calls are divided between two requests. The client then works on one while the nodes work on the other."""

_HEALTHY_TYPES = [PROBLEM_PREFIX + name for name in (*FULL, OVERLOADED)]
"""These problems have the status 503, but are no failure of the node."""


class Batch:
    """The attempts of one request. A single one keeps its ordinary form."""

    def __init__(self, node: Node, attempts: list[Attempt]) -> None:
        self.node = node
        self.attempts = attempts
        self.sent_at = now()
        self._outcomes: Sequence[Outcome] = []
        self._released: list[str] = []
        first = attempts[0]
        if len(attempts) == 1:
            request = first.call.request(node, first.fields, first.wait, first.timeout)
        else:
            body = '{"calls":[' + ",".join([attempt.entry for attempt in attempts]) + "]"
            if first.released.ids and (ids := first.released.take(MAXIMUM_BYTES - len(body))):
                self._released = ids
                body += ',"release":' + json.dumps(ids, separators=(",", ":"))
            fields = first.fields + "Content-Type: application/json\r\n"
            request = node.endpoint.request("POST", BATCH, fields, f"{body}}}".encode())
        for attempt in attempts:
            attempt.node, attempt.call.has_left = node, True
        self._request = request
        self.timeout = max([attempt.timeout for attempt in attempts])

    def step(self) -> Send:
        return Send(self.node.endpoint, self._request, self.timeout, self.attempts[0].slices, self._read)

    def outcomes(self, error: OSError | None) -> Sequence[Outcome]:
        """One for each attempt, once the step has ended."""
        return self._outcomes if error is None else len(self.attempts) * [error]

    def _read(self, response: Response) -> bool:
        node, count, status, body = self.node, len(self.attempts), response.status, json_object(response.content)
        node.has_proxy = response.is_from_proxy()
        if count == 1:
            leads = response.is_from_leader() if self.attempts[0].call.needs_log() else None
            self._outcomes = [Answer(status, response.usual_headers(), body, node, self.sent_at, leads)]
        elif status == 200 and _are_answers(each := body.get("answers", []), count):
            self._outcomes = [Answer(one["status"], one.get("headers", {}), one, node, self.sent_at) for one in each]
            return not any(one["status"] >= 500 and one.get("type") not in _HEALTHY_TYPES for one in each)
        elif body.get("type") == PROBLEM_PREFIX + OVERLOADED:
            self.attempts[0].released.put_back(self._released)
            self._outcomes = self._unread(status, body)
        elif 400 <= status < 500 and status not in (408, 429):
            # Nothing has counted. One call may have spoilt the body, or a proxy may refuse its size or its path.
            self._outcomes = count * [None]
        else:
            reason = body.get("detail", "not an answer of Millrace")
            self._outcomes = count * [Answer(status, {}, {"detail": reason}, node, self.sent_at)]
        return status < 500 or body.get("type") == PROBLEM_PREFIX + OVERLOADED

    def _unread(self, status: int, body: dict[str, Any]) -> list[Answer]:
        """A node judges a batch by its first call."""
        subjects = [attempt.call.subject() for attempt in self.attempts]
        return [
            Answer(status, {}, body, self.node, self.sent_at, is_collateral=subject is None or subject != subjects[0])
            for subject in subjects
        ]


def _may_share(first: Call, call: Call) -> bool:
    return first.goes_apart == call.goes_apart and (not call.goes_apart or first.subject() == call.subject())


def _are_answers(answers: Any, count: int) -> bool:
    if type(answers) is not list or len(answers) != count:
        return False
    return all(type(one) is dict and type(one.get("status")) is int for one in answers)


class Waiter(Protocol):
    """A caller that waits for the outcome of its attempt, as with a future."""

    def done(self) -> bool: ...

    def set_result(self, outcome: Outcome, /) -> None: ...


class Joiner:
    """The attempts that wait for a request, and the requests in flight. Threads need a lock around it."""

    def __init__(self, share: int, requests: int = MAXIMUM_REQUESTS) -> None:
        self.waiting: dict[Attempt, Waiter] = {}
        self._batches: list[Batch] = []
        self._requests = requests
        self._largest = min(share, MAXIMUM_CALLS)
        self._shortest_timeout = math.inf

    def add(self, attempt: Attempt, waiter: Waiter) -> None:
        if not self.waiting or attempt.timeout < self._shortest_timeout:
            self._shortest_timeout = attempt.timeout
        self.waiting[attempt] = waiter

    def delay(self) -> float:
        """The seconds after which the next request may leave, even if no other has ended."""
        if len(self._batches) < self._requests:
            return 0
        return max(0, self._batches[-self._requests].sent_at + longest_wait(self._shortest_timeout) - now())

    def take(self) -> tuple[Batch, list[Waiter]] | None:
        """The request that may leave now. The caller must `end` it."""
        if not self.waiting or self.delay() > 0:
            return None
        count = len(self.waiting)
        room = min(self._largest, count if self._batches or count < SHARED_FROM else math.ceil(count / self._requests))
        attempts: list[Attempt] = []
        node, waiters, size = None, [], 0
        for attempt, waiter in self.waiting.copy().items():
            if waiter.done():
                self.waiting.pop(attempt, None)
                continue
            node = node or (room == 1 and self._leader_for(attempt)) or self._best_of(attempt.nodes)
            if _is_among_the_best(node, attempt.nodes) and (not attempts or _may_share(attempts[0].call, attempt.call)):
                if attempts and (len(attempts) == room or size + len(attempt.entry) > MAXIMUM_BYTES):
                    break
                # A finalizer may have made a call meanwhile, and taken this attempt along.
                if self.waiting.pop(attempt, None):
                    size += len(attempt.entry) + 1
                    attempts.append(attempt)
                    waiters.append(waiter)
        if node is None or not attempts:
            return None
        self._batches.append(batch := Batch(node, attempts))
        return batch, waiters

    def end(self, batch: Batch) -> None:
        """Also forgets the requests whose time is over, since an exception may have kept them from ending."""
        self._batches = [one for one in self._batches if one is not batch and now() < one.sent_at + one.timeout]

    def _leader_for(self, lone: Attempt) -> Node | None:
        """A leader that has its share of the places, or an overdue request, is not preferred. It may have stalled."""
        for node in lone.nodes:
            if lone.call.prefers(node) and node.health == Health.GOOD:
                held = [batch for batch in self._batches if batch.node is node]
                is_overdue = held and now() - held[0].sent_at >= OVERDUE_SECONDS
                return None if is_overdue or sum(len(batch.attempts) for batch in held) >= self._largest else node
        return None

    def _best_of(self, nodes: Sequence[Node]) -> Node:
        """A node that has a request already comes later. It may have stalled."""
        busy = [batch.node for batch in self._batches]
        return min(nodes, key=lambda node: (node.health, busy.count(node), chance.random()))


def _is_among_the_best(node: Node, nodes: Sequence[Node]) -> bool:
    """A repeat may have only failed nodes left, and must take no other call there."""
    return node in nodes and (node.health == Health.GOOD or all(node.health <= other.health for other in nodes))


def longest_wait(timeout: float) -> float:
    """For how long an attempt with this timeout waits for the requests before it."""
    return min(OVERDUE_SECONDS, timeout / TIMEOUT_SLICES)


def deliver(waiters: list[Waiter], outcomes: Sequence[Outcome]) -> None:
    for waiter, outcome in zip(waiters, outcomes, strict=True):
        if not waiter.done():
            waiter.set_result(outcome)
