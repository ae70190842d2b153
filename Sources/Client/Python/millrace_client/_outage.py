"""What a client knows of an outage, so that calls with `fail_fast` need not each find it out."""

import math
from dataclasses import dataclass, field
from typing import Any

from ._encoding import present, target
from ._exchange import Call

MAXIMUM_LOOKS = 16
"""The probe asks about so many rules. A further one replaces the oldest."""


@dataclass(slots=True)
class Outage:
    """The knowledge that the cluster does not decide. Threads share this without a lock."""

    reasons: str
    known_until: float
    """The probe moves this on. So the knowledge expires if the probe is lost in a fork or with its event loop."""
    asked_at: float = -math.inf
    _permits: dict[str | None, dict[str, Any]] = field(default_factory=dict)
    """The latest permit that has failed under each rule, so one key cannot keep an outage going. None is for slots."""
    _stalled: set[str] = field(default_factory=set)
    """The rules under which a call has used its whole timeout."""

    def note_timeout(self, call: Call, now: float) -> None:
        self._stalled.update(_rules_of(call))
        self.note_failure(call, now)

    def has_stalled(self, call: Call) -> bool:
        return not self._stalled.isdisjoint(_rules_of(call))

    def note_failure(self, call: Call, now: float) -> None:
        self.asked_at = now
        for permit in call.permits() or [{}]:
            self._permits[permit.get("rule")] = permit
        for rule in list(self._permits)[:-MAXIMUM_LOOKS]:
            self._permits.pop(rule, None)

    def looks(self, answered: "AnsweredRules") -> list[Call]:
        """Calls that count nothing. /readyz would miss a node that decides by the rule's `onIsolation`."""
        looks = [_look_at(permit) if permit else readiness() for permit in list(self._permits.values())]
        return [look for look in looks if not answered.cover(look)]


class AnsweredRules:
    """The rules for which a node has answered by itself since the cluster's last verdict, as by their `onIsolation`.

    Their calls are sent in an outage too. Such an answer says nothing about other rules.
    """

    def __init__(self) -> None:
        self.names: set[str] = set()

    def cover(self, call: Call) -> bool:
        rules = _rules_of(call)
        return bool(rules) and self.names.issuperset(rules)

    def note_answer(self, call: Call) -> None:
        self.names.update(_rules_of(call))

    def note_failure(self, call: Call) -> None:
        if self.cover(call):  # Otherwise another of its rules explains the failure.
            self.names.difference_update(_rules_of(call))


def readiness() -> Call:
    return Call("GET", "/readyz", ("ready",))


def _look_at(permit: dict[str, Any]) -> Call:
    subject = present(rule=permit["rule"], key=permit["key"], plan=permit.get("plan"))
    return Call("POST", target("acquire"), ("allowed",), subject | {"cost": 0})


def _rules_of(call: Call) -> list[str]:
    return [str(permit["rule"]) for permit in call.permits()]
