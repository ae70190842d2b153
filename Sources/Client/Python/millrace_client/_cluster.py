"""Chooses nodes, and repeats a call until one of them gives a verdict."""

import itertools
import math
import os
import random
from collections.abc import Sequence
from dataclasses import dataclass

from ._encoding import checked_seconds
from ._errors import ClusterFull, Overloaded, Unavailable
from ._exchange import FULL, Answer, Call, Health, Lane, Node, json_object
from ._http import reason_of
from ._steps import GiveBack, Send, Sleep, Spawn, Steps, TakePlace, now

VERSION = "0.6.0"
FIRST_PAUSE = 0.05
LONGEST_PAUSE = 1.0
PROBE_INTERVAL = 1.0
OUTAGE_WATCH_SECONDS = 60
"""For how long the client looks for the end of an outage while no call asks about it."""
TIMEOUT_SLICES = 8
LONGEST_QUEUE_SECONDS = 120
"""For how long a call without a chosen timeout waits for a place, provided that the calls before it get verdicts."""


class DefaultTimeout(int):
    """Tells a timeout that nobody has chosen from one that somebody has set to the same number."""


DEFAULT_TIMEOUT = DefaultTimeout(10)

# The application may seed the shared generator.
_random = random.Random()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_random.seed)


@dataclass(slots=True)
class Outage:
    """The knowledge that no node decides."""

    reasons: str
    call: Call
    """The latest call that has failed. The probe looks at its key, so one key cannot keep an outage going."""
    asked_at: float
    known_until: float
    """The probe moves this on. So the knowledge expires if the probe is lost in a fork or with its event loop."""


class Cluster:
    def __init__(
        self, nodes: Sequence[Node], token: str | None, timeout: float, attempt_timeout: float, max_in_flight: int
    ) -> None:
        self.timeout = timeout
        self._nodes = nodes
        self._attempt_timeout = attempt_timeout
        self._max_in_flight = max_in_flight
        # With this type, a refusal names the limit that has refused.
        self._fields = "Accept: application/json, application/problem+json\r\n"
        self._fields += f"User-Agent: millrace-python/{VERSION}\r\n"
        if token is not None:
            self._fields += f"Authorization: Bearer {token}\r\n"
        self._decided_at = -math.inf
        self._outage: Outage | None = None

    def ask(self, call: Call, timeout: float | None = None, only: Node | None = None) -> Steps[Answer]:
        """Waits for a place, and keeps it through all attempts, so that repeats add no load."""
        timeout = self.timeout if timeout is None else checked_seconds("timeout", timeout)
        wait = 0 if call.wait is None else checked_seconds("wait", call.wait, may_be_zero=True)
        if wait > 0 or call.lane is Lane.RENEWAL:
            return (yield from self._repeat(call, wait, timeout, only))
        give_back = yield from self._take_place(call, timeout)
        try:
            answer = yield from self._repeat(call, wait, timeout, only)
        finally:
            give_back()
        if answer.problem != "needs-wait":
            return answer
        call.wait = wait = answer.body["delayMs"] / 1000
        return (yield from self._repeat(call, wait, timeout, only))

    def _take_place(self, call: Call, timeout: float) -> Steps[GiveBack]:
        self._fail_in_outage(call)
        began = now()

        def waits_on() -> bool:
            is_patient = isinstance(timeout, DefaultTimeout) and not call.fails_fast
            return is_patient and now() - self._decided_at < timeout and now() - began < LONGEST_QUEUE_SECONDS

        give_back: GiveBack | None = yield TakePlace(timeout, call.lane is Lane.FIRST, waits_on)
        if give_back is not None:
            return give_back
        message = f"the call was not sent: for {now() - began:.1f} s, {self._max_in_flight} others were in flight"
        if self._has_only_failed_nodes():
            yield from self._note_outage(call, began, "no node gives a verdict")
            raise Unavailable(f"{message}, and no node gives a verdict", call.idempotency_key)
        raise Overloaded(f"{message}; make fewer calls, or raise 'max_in_flight'", call.idempotency_key)

    def _repeat(self, call: Call, wait: float, timeout: float, only: Node | None) -> Steps[Answer]:
        """Tries the nodes in rounds, with a growing pause after each round. Raises `Unavailable` at the deadline."""
        # A silent node must leave time for the others.
        patience = timeout / 3 if call.is_large else min(self._attempt_timeout, timeout / 3)
        began = now()
        wait_ends = began + wait
        deadline = wait_ends + timeout
        pause = FIRST_PAUSE
        failures: dict[str, str] = {}
        while True:
            yield from self._start_probes()
            for node in [only] if only else self._round():
                self._fail_in_outage(call)
                started = now() if failures else began
                if started >= deadline:
                    reasons = "; ".join(f"{name}: {reason}" for name, reason in failures.items())
                    yield from self._note_outage(call, began, reasons)
                    raise Unavailable(f"no verdict within {wait + timeout:g} s ({reasons})", call.idempotency_key)
                wait_left = max(0, wait_ends - started)
                outcome = yield from self._attempt(call, node, wait_left, min(wait_left + patience, deadline - started))
                if isinstance(outcome, Answer):
                    if outcome.problem in (None, *FULL):  # Even a node that is cut off can tell that a call is wrong.
                        self._decided_at, self._outage = now(), None
                    if outcome.problem in FULL:
                        raise ClusterFull(outcome.complaint, outcome.problem, call.idempotency_key)
                    return outcome
                failures[node.endpoint.name] = outcome
            yield Sleep(max(0, min(_random.uniform(pause / 2, pause), deadline - now())))
            pause = min(2 * pause, LONGEST_PAUSE)

    def _round(self) -> list[Node]:
        """The healthy nodes first, in a random order. Silent nodes get calls only if all nodes are silent.

        A node that has its share of the calls in flight comes later. If it has just stalled, it would get all places.
        """
        share = self._max_in_flight / len(self._nodes)
        ranked = sorted(self._nodes, key=lambda node: (node.health, len(node.attempts) >= share, _random.random()))
        return [node for node in ranked if node.health is not Health.SILENT] or ranked

    def _has_only_failed_nodes(self) -> bool:
        return all(node.health is not Health.GOOD for node in self._nodes)

    def _known_outage(self) -> Outage | None:
        outage = self._outage
        return outage if outage is not None and now() < outage.known_until else None

    def _fail_in_outage(self, call: Call) -> None:
        if call.fails_fast and (outage := self._known_outage()):
            outage.call, outage.asked_at = call, now()
            raise Unavailable(f"the cluster is known to be unavailable ({outage.reasons})", call.idempotency_key)

    def _note_outage(self, call: Call, began: float, reasons: str) -> Steps[None]:
        if call.fails_fast and self._decided_at < began and self._has_only_failed_nodes() and not self._known_outage():
            self._outage = outage = Outage(reasons, call, now(), now() + PROBE_INTERVAL)
            yield Spawn(self._watch(outage))

    def _watch(self, outage: Outage) -> Steps[None]:
        """Looks for the end of an outage. /readyz would miss a node that decides by the rule's `onIsolation`."""
        try:
            for node in itertools.cycle(self._nodes):
                if self._outage is not outage or now() > outage.asked_at + OUTAGE_WATCH_SECONDS:
                    break
                outage.known_until = now() + self._attempt_timeout + 2 * PROBE_INTERVAL
                if isinstance((yield from self._attempt(outage.call.look(), node, 0, self._attempt_timeout)), Answer):
                    break
                yield Sleep(PROBE_INTERVAL / len(self._nodes))
        finally:
            outage.known_until = -math.inf

    def _start_probes(self) -> Steps[None]:
        """Asks in the background whether failed nodes are back, so that no call has to wait to find that out."""
        for node in self._nodes:
            if node.health is not Health.GOOD and now() >= node.probe_at and len(self._nodes) > 1:
                node.probe_at = now() + self._attempt_timeout + PROBE_INTERVAL
                yield Spawn(self._probe(node))

    def _probe(self, node: Node) -> Steps[None]:
        yield from self._attempt(Call("GET", "/readyz", ("ready",)), node, 0, self._attempt_timeout)

    def _attempt(self, call: Call, node: Node, wait: float, timeout: float) -> Steps[Answer | str]:
        """Returns the node's verdict, or the reason why it gave none."""
        slices = 1 if call.lane is Lane.RENEWAL else TIMEOUT_SLICES
        fields = self._fields
        if call.may_be_delayed and call.wait is None:
            # A node names a longer delay of the rule instead of waiting, which would look like its failure.
            fields += f"Millrace-Patience: {int(timeout * 1000 / 2)}\r\n"
        sent_at, attempt = now(), object()
        node.attempts.add(attempt)
        was_in_doubt, call.is_in_doubt = call.is_in_doubt, True
        try:
            response = yield Send(node.endpoint, call.request(node, fields, wait), timeout, slices)
        finally:
            node.attempts.discard(attempt)
        node.probe_at = now() + PROBE_INTERVAL
        if isinstance(response, OSError):
            node.health = Health.SILENT
            call.is_in_doubt = was_in_doubt or not isinstance(response, ConnectionRefusedError)
            return reason_of(response)
        answer = Answer(response.status, response.headers, json_object(response.content), node, sent_at)
        if answer.is_verdict_on(call):
            # A node that finds fault with a call has not shown that it can decide.
            node.health = Health.GOOD if answer.problem in (None, *FULL) else min(node.health, Health.UNDECIDED)
            call.is_in_doubt = was_in_doubt
            return answer
        node.health = Health.UNDECIDED
        return f"status {answer.status}, {answer.body.get('detail', 'not an answer of Millrace')}"
