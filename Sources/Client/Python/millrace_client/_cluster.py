"""Chooses nodes, and repeats a call until one of them gives a verdict."""

import itertools
import math
from collections.abc import Sequence
from typing import cast

from ._credentials import Token
from ._encoding import checked_seconds
from ._errors import ClusterFull, ClusterOverloaded, Overloaded, Unavailable
from ._exchange import FULL, OVERLOADED, Answer, Call, Health, Lane, Node, patience_ms
from ._http import reason_of
from ._joining import BATCH, Batch
from ._outage import AnsweredRules, Outage, readiness
from ._overload import TRIAL_SECONDS, Shed, Throttle
from ._places import Bound
from ._released import Released
from ._steps import TIMEOUT_SLICES, Attempt, AwaitPlace, GiveBack, Outcome, Sleep, Spawn, Steps, TakePlace, chance, now

VERSION = "0.7.0"
FIRST_PAUSE = 0.05
FIRST_BACK_OFF = 2 * TRIAL_SECONDS
"""Jitter takes up to half of it away. So the throttle never holds back the repeat of a rule's only call."""
LONGEST_PAUSE = 1.0
REFUSAL_SECONDS = 1.2
"""An overloaded node may take so long to say so. After a shorter attempt, a flood would look like an outage."""
PROBE_INTERVAL = 1.0
OUTAGE_WATCH_SECONDS = 60
"""For how long the client looks for the end of an outage while no call asks about it."""
DELAY_MEMORY_SECONDS = 60
"""For how long the calls of a rule that has a delay are not joined."""
LONGEST_QUEUE_SECONDS = 120
"""For how long a call without a chosen timeout waits for a place, provided that the calls before it get verdicts."""


class DefaultTimeout(int):
    """A timeout that nobody has chosen. As a call's, it yields to one that somebody has chosen for the client."""


DEFAULT_TIMEOUT = DefaultTimeout(10)
# With the second type, a refusal names the limit that has refused.
_FIELDS = f"Accept: application/json, application/problem+json\r\nUser-Agent: millrace-python/{VERSION}\r\n"
_JOINED_PLACE, _OWN_PLACE = TakePlace(joins=True), TakePlace(joins=False)
_DECIDED = (None, "no-free-slot", *FULL)
"""Only an answer with one of these problems shows that a node decides. One that is cut off can still find faults."""


class Cluster:
    def __init__(
        self, nodes: Sequence[Node], token: Token | None, timeout: float, attempt_timeout: float, bound: Bound
    ) -> None:
        self.timeout = timeout
        self.released = Released()
        self._nodes = nodes
        self._attempt_timeout = attempt_timeout
        self._bound = bound
        self._token = token
        self._decided_at = -math.inf
        self._outage: Outage | None = None
        self._answered = AnsweredRules()
        self._throttle = Throttle()
        self._delaying: dict[str, float] = {}
        """The rules that may let a call wait, each with the time at which that is forgotten."""

    def ask(self, call: Call, timeout: float | None = None, only: Node | None = None) -> Steps[Answer]:
        """Raises `Unavailable` if there is no verdict in time."""
        if timeout is None or (type(timeout) is DefaultTimeout and type(self.timeout) is not DefaultTimeout):
            timeout = self.timeout
        else:
            checked_seconds("timeout", timeout)
        try:
            return (yield from self._route(call, timeout, only, None))
        except Shed as shed:
            began, was_sent = shed.began, shed.was_sent
        return (yield from self._back_off(call, timeout, only, began, was_sent=was_sent))

    def release(self, ids: list[str], timeout: float) -> Steps[Answer | None]:
        """Sends one batch of ids without calls, once."""
        call = Call("POST", BATCH, ("answers",), {"release": ids})
        outcome = yield from self._send_alone(self._prepare(call, self._round(), 0, timeout))
        return outcome if isinstance(outcome, Answer) else None

    def _back_off(
        self, call: Call, timeout: float, only: Node | None, began: float, *, was_sent: bool
    ) -> Steps[Answer]:
        """Repeats a call with growing pauses. It keeps a place of its rule's, so only so many calls must be woken."""
        give_back: GiveBack | None = None
        pause, is_rested, call.has_met_overload = FIRST_BACK_OFF, not was_sent, True
        try:
            if (subject := call.subject()) is not None:
                place = TakePlace(joins=True, backs_off=subject)
                if (give_back := (yield place)) is None:
                    give_back = yield from self._await_turn(call, timeout, began, place)
                    began = now() if _is_patient(call, timeout) else began
                call.backs_off = call.goes_apart = True
            while is_rested or was_sent or not call.fails_fast:
                seconds = 0 if is_rested else chance.uniform(pause / 2, pause)
                if now() + seconds > self._last_start(call, timeout, began):
                    break
                if not is_rested:
                    yield Sleep(seconds)
                try:
                    return (yield from self._route(call, timeout, only, began))
                except Shed as shed:
                    pause = pause if is_rested else min(2 * pause, LONGEST_PAUSE)
                    is_rested, was_sent = False, shed.was_sent
        finally:
            if give_back:
                give_back()
        raise _overloaded(call)

    def _await_turn(self, call: Call, timeout: float, began: float, place: TakePlace) -> Steps[GiveBack]:
        """Waits for a place of an overloaded rule."""
        if call.fails_fast:
            raise _overloaded(call)

        def waits_on() -> bool:
            is_moving = self._throttle.has_verdict(call, since=now() - timeout)
            return _is_patient(call, timeout) and is_moving and now() - began < LONGEST_QUEUE_SECONDS

        left = max(FIRST_PAUSE, self._last_start(call, timeout, began) - now())
        give_back: GiveBack | None = yield AwaitPlace(left, call.lane == Lane.FIRST, call.subject(), place, waits_on)
        if give_back is None:
            raise _overloaded(call)
        return give_back

    def _last_start(self, call: Call, timeout: float, began: float) -> float:
        """A later attempt would be cut short. Its node would seem silent, and the call would need an undo."""
        return began + (call.wait or 0) + timeout - self._patience(call, timeout)

    def _patience(self, call: Call, timeout: float) -> float:
        """An attempt's time. A silent node must leave time for the others, but an overloaded one is only slow."""
        part = timeout / 2 if call.backs_off else timeout / 3
        if timeout >= 1.5 * REFUSAL_SECONDS:
            part = max(part, REFUSAL_SECONDS)
        return part if call.is_large or part < self._attempt_timeout else self._attempt_timeout

    def _route(self, call: Call, timeout: float, only: Node | None, since: float | None) -> Steps[Answer]:
        """Waits for a place, and keeps it through all attempts, so that repeats add no load.

        The timeout of a call that has backed off runs `since` that time.
        """
        wait = 0 if call.wait is None else checked_seconds("wait", call.wait, may_be_zero=True)
        if wait > 0 or call.lane == Lane.RENEWAL:
            return (yield from self._repeat_alone(call, wait, timeout, only, since))
        answer = None
        if not (self._delaying and self._is_delayed(call)) and (entry := call.entry()):
            self._fail_in_outage(call)
            if call.backs_off:
                answer = yield from self._repeat(call, 0, timeout, only, since, entry)
            else:
                give_back = (yield _JOINED_PLACE) or (yield from self._await_place(call, timeout, _JOINED_PLACE, since))
                try:
                    answer = yield from self._repeat(call, 0, timeout, only, since, entry)
                finally:
                    give_back()
            if answer is not None and answer.problem == "needs-wait":
                answer = self._note_delay(call, answer, timeout)
        if answer is None:
            self._fail_in_outage(call)
            give_back = (yield _OWN_PLACE) or (yield from self._await_place(call, timeout, _OWN_PLACE, since))
            try:
                answer = yield from self._repeat_alone(call, 0, timeout, only, since)
            finally:
                give_back()
        if answer.problem != "needs-wait":
            return answer
        call.wait = wait = answer.body["delayMs"] / 1000
        return (yield from self._repeat_alone(call, wait, timeout, only, since))

    def _note_delay(self, call: Call, answer: Answer, timeout: float) -> Answer | None:
        """No call waits in a batch. Returns the answer if an ordinary request would get it too."""
        if call.wait is not None:
            return None
        self._delaying[_rule_of(call)] = now() + DELAY_MEMORY_SECONDS
        return answer if answer.body["delayMs"] > patience_ms(self._patience(call, timeout)) else None

    def _is_delayed(self, call: Call) -> bool:
        return call.may_be_delayed and call.wait is None and now() < self._delaying.get(_rule_of(call), -math.inf)

    def _await_place(self, call: Call, timeout: float, place: TakePlace, since: float | None) -> Steps[GiveBack]:
        began = now()

        def waits_on() -> bool:
            is_patient = since is None and _is_patient(call, timeout)
            return is_patient and now() - self._decided_at < timeout and now() - began < LONGEST_QUEUE_SECONDS

        left = timeout if since is None else max(0, self._last_start(call, timeout, since) - began)
        give_back: GiveBack | None = yield AwaitPlace(left, call.lane == Lane.FIRST, call.subject(), place, waits_on)
        if give_back is not None:
            return give_back
        if since is not None:
            raise _overloaded(call)
        others = self._bound.places(place.joins)
        message = f"the call was not sent: for {now() - began:.1f} s, {others} others were in flight"
        if self._has_only_failed_nodes():
            yield from self._note_outage(call, began, "no node gives a verdict")
            raise self._unavailable(call, began, f"{message}, and no node gives a verdict")
        raise Overloaded(f"{message}; make fewer calls, or raise 'max_in_flight'", call.idempotency_key)

    def _repeat_alone(
        self, call: Call, wait: float, timeout: float, only: Node | None, since: float | None
    ) -> Steps[Answer]:
        return cast(Answer, (yield from self._repeat(call, wait, timeout, only, since, "")))

    def _repeat(
        self, call: Call, wait: float, timeout: float, only: Node | None, since: float | None, entry: str
    ) -> Steps[Answer | None]:
        """Tries the nodes in rounds, with a growing pause after each round. Raises `Unavailable` at the deadline.

        With an `entry`, the attempts are joined with others, and the result is None if the call must go alone.
        """
        patience = self._patience(call, timeout)
        arrived = now()
        began = arrived if since is None else since
        if self._throttle.strains and self._is_held_back(call, arrived):
            raise Shed(began, was_sent=False)
        wait_ends = began + wait
        deadline = wait_ends + timeout
        pause = FIRST_PAUSE
        failures: dict[str, str] = {}
        while True:
            untried = [node for node in self._nodes if node.health == Health.GOOD]
            if only or len(untried) < len(self._nodes):
                yield from self._start_probes()
                untried = [only] if only else self._round()
            while untried:
                self._fail_in_outage(call)
                started = now() if failures else arrived
                if started >= deadline:
                    reasons = "; ".join(f"{name}: {reason}" for name, reason in failures.items())
                    yield from self._note_outage(call, began, reasons)
                    raise self._unavailable(call, began, f"no verdict within {wait + timeout:g} s ({reasons})")
                wait_left = wait_ends - started if wait_ends > started else 0
                attempt = self._prepare(call, untried, wait_left, min(wait_left + patience, deadline - started), entry)
                try:
                    outcome: Outcome = (yield attempt) if entry else (yield from self._send_alone(attempt))
                except BaseException:
                    _abandon(attempt)
                    raise
                if outcome is None or attempt.node is None:
                    return None
                if isinstance(outcome, Answer) and outcome.problem == OVERLOADED:
                    self._note_overload(call, outcome)
                    if call.goes_apart or not outcome.is_collateral:
                        self._throttle.note_refusal(call, now())
                        raise Shed(began, was_sent=True)
                    call.goes_apart = True
                    failures[attempt.node.endpoint.name] = "it is overloaded"
                    break
                if isinstance(verdict := self._judge(call, attempt.node, outcome), Answer):
                    return self._accept(call, verdict, only)
                failures[attempt.node.endpoint.name] = verdict
                untried.remove(attempt.node)
            yield Sleep(max(0, min(chance.uniform(pause / 2, pause), deadline - now())))
            pause = min(2 * pause, LONGEST_PAUSE)

    def _is_held_back(self, call: Call, time: float) -> bool:
        """A call of an overloaded rule first needs one of that rule's places, and then a credit."""
        return not self._throttle.admits(call, time) if call.backs_off else self._throttle.is_overloaded(call, time)

    def _accept(self, call: Call, verdict: Answer, only: Node | None) -> Answer:
        if self._throttle.strains:
            self._throttle.note_verdict(call, now())
        if verdict.body.get("isolated"):
            self._answered.note_answer(call)
        elif only is None and _shows_health(verdict, call) and not self._is_left_to_the_probe(call):
            self._note_decision()
        if verdict.problem in FULL:
            raise ClusterFull(verdict.complaint, verdict.problem, call.idempotency_key)
        return verdict

    def _note_overload(self, call: Call, refusal: Answer) -> None:
        """It ends an outage, since `fail_open` would otherwise let the flood pass."""
        call.has_left, call.has_met_overload = False, True
        call.had_slow_refusal |= not refusal.is_prompt(now())
        call.requests -= 1
        refusal.node.health = Health.GOOD
        self._note_decision()

    def _unavailable(self, call: Call, began: float, message: str) -> Unavailable:
        """A failure during an overload must not look like an outage, which may open the limit."""
        if call.has_met_overload or self._throttle.has_refusal(call, since=began):
            return ClusterOverloaded(f"the cluster has been overloaded, and then: {message}", call.idempotency_key)
        return Unavailable(message, call.idempotency_key)

    def _round(self) -> list[Node]:
        """Silent nodes get calls only if all nodes are silent."""
        return [node for node in self._nodes if node.health != Health.SILENT] or [*self._nodes]

    def _has_only_failed_nodes(self) -> bool:
        return all(node.health != Health.GOOD for node in self._nodes)

    def _known_outage(self) -> Outage | None:
        outage = self._outage
        return outage if outage is not None and now() < outage.known_until else None

    def _fail_in_outage(self, call: Call) -> None:
        if call.fails_fast and (outage := self._known_outage()) and not self._answered.cover(call):
            outage.note_failure(call, now())
            raise self._unavailable(call, now(), f"the cluster is known to be unavailable ({outage.reasons})")

    def _is_left_to_the_probe(self, call: Call) -> bool:
        """For keys that it has owned, a node that is cut off may give answers that look like the cluster's."""
        return bool(self._outage and self._known_outage()) and (self._answered.cover(call) or call.only_looks())

    def _note_decision(self) -> None:
        self._decided_at, self._outage = now(), None
        self._answered.names.clear()

    def _note_outage(self, call: Call, began: float, reasons: str) -> Steps[None]:
        if not call.fails_fast:
            return
        self._answered.note_failure(call)
        if outage := self._known_outage():
            outage.note_timeout(call, now())
        elif self._decided_at < began and self._has_only_failed_nodes():
            outage = Outage(reasons, self._end_of_next_probe())
            outage.note_timeout(call, now())
            self._outage = outage
            yield Spawn(self._watch(outage))

    def _watch(self, outage: Outage) -> Steps[None]:
        """Looks for the end of an outage, and for the rules that a node answers in spite of it."""
        try:
            for node in itertools.cycle(self._nodes):
                looks = outage.looks(self._answered)
                if not looks or now() > outage.asked_at + OUTAGE_WATCH_SECONDS:
                    return
                for look in looks:
                    if self._outage is not outage:
                        return
                    outage.known_until = self._end_of_next_probe()
                    if not look.permits():
                        if (status := (yield from self._readiness_of(node))) and status < 500:
                            self._note_decision()
                    elif verdict := (yield from self._probe(node, look)):
                        yield from self._weigh(verdict, look, outage)
                    elif node.health == Health.SILENT:
                        break
                yield Sleep(PROBE_INTERVAL / len(self._nodes))
        finally:
            outage.known_until = -math.inf

    def _weigh(self, verdict: Answer, look: Call, outage: Outage) -> Steps[None]:
        """A node answers a look at a key that it has owned even while it is cut off, and does not say so."""
        if not _shows_health(verdict, look):
            return self._answered.note_answer(look)
        if (yield from self._readiness_of(verdict.node)) != 503:
            return self._note_decision()
        verdict.node.health = Health.UNDECIDED
        return None if outage.has_stalled(look) else self._answered.note_answer(look)

    def _readiness_of(self, node: Node) -> Steps[int | None]:
        """The status of its /readyz. A proxy need not pass that path on, so 404 must keep no outage going."""
        outcome = yield from self._send_alone(self._prepare(readiness(), [node], 0, self._attempt_timeout))
        return outcome.status if isinstance(outcome, Answer) else None

    def _end_of_next_probe(self) -> float:
        return now() + self._attempt_timeout + 2 * PROBE_INTERVAL

    def _start_probes(self) -> Steps[None]:
        """Asks in the background whether failed nodes are back, so that no call has to wait to find that out."""
        for node in self._nodes:
            if node.health != Health.GOOD and now() >= node.probe_at and len(self._nodes) > 1:
                node.probe_at = now() + self._attempt_timeout + PROBE_INTERVAL
                yield Spawn(self._probe(node, readiness()))

    def _probe(self, node: Node, call: Call) -> Steps[Answer | None]:
        """Asks once, and returns the node's verdict if it has given one."""
        outcome = yield from self._send_alone(self._prepare(call, [node], 0, self._attempt_timeout))
        if isinstance(outcome, Answer) and outcome.problem == OVERLOADED:
            self._note_overload(call, outcome)
            return None
        verdict = None if outcome is None else self._judge(call, node, outcome)
        return verdict if isinstance(verdict, Answer) else None

    def _prepare(self, call: Call, nodes: list[Node], wait: float, timeout: float, entry: str = "") -> Attempt:
        slices = 1 if call.lane == Lane.RENEWAL else TIMEOUT_SLICES
        call.requests += 1
        fields = f"{_FIELDS}Authorization: Bearer {self._token()}\r\n" if self._token else _FIELDS
        return Attempt(call, nodes, fields, wait, timeout, slices, entry, self.released)

    def _send_alone(self, attempt: Attempt) -> Steps[Outcome]:
        """Of the healthiest nodes, it takes the leader or a random one. One that has its share of calls comes later."""
        share, prefers = self._bound.share(joins=False), attempt.call.prefers
        node = min(
            attempt.nodes,
            key=lambda node: (node.health, len(node.attempts) >= share, not prefers(node), chance.random()),
        )
        batch = Batch(node, [attempt])
        try:
            node.attempts.add(attempt)
            return batch.outcomes((yield batch.step()))[0]
        finally:
            node.attempts.discard(attempt)

    def _judge(self, call: Call, node: Node, answer: Answer | OSError) -> Answer | str:
        """Notes what an attempt has shown of its node. Returns the node's verdict, or the reason why it gave none."""
        node.probe_at = now() + PROBE_INTERVAL
        if isinstance(answer, OSError):
            node.health, node.leads = Health.SILENT, False
            call.has_left = not isinstance(answer, ConnectionRefusedError)
            call.is_in_doubt |= call.has_left
            return reason_of(answer)
        if answer.is_verdict_on(call):
            node.health = Health.GOOD if _shows_health(answer, call) else min(node.health, Health.UNDECIDED)
            if answer.is_from_leader is not None:
                self._note_leader(node, answer.is_from_leader)
            return answer
        node.health, node.leads, call.is_in_doubt = Health.UNDECIDED, False, True
        return f"status {answer.status}, {answer.body.get('detail', 'not an answer of Millrace')}"

    def _note_leader(self, node: Node, leads: bool) -> None:
        if leads and not node.leads:
            for other in self._nodes:
                other.leads = False
        node.leads = leads


def _is_patient(call: Call, timeout: float) -> bool:
    return isinstance(timeout, DefaultTimeout) and not call.fails_fast


def _overloaded(call: Call) -> ClusterOverloaded:
    message = "the cluster gets more calls than it can decide, and has not taken this one; try again later"
    return ClusterOverloaded(message, call.idempotency_key)


def _shows_health(verdict: Answer, call: Call) -> bool:
    return verdict.problem in _DECIDED and not (call.may_be_ignored or verdict.body.get("isolated"))


def _abandon(attempt: Attempt) -> None:
    """Notes that the caller has stopped waiting for an attempt."""
    if attempt.node is not None:
        attempt.call.is_in_doubt = True
        # Otherwise callers that always give up before the attempt does would never leave a silent leader.
        attempt.node.leads = False


def _rule_of(call: Call) -> str:
    return str((call.body or {}).get("rule"))
