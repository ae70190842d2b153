"""Holds back the calls of a rule that the nodes refuse for overload."""

import math
from dataclasses import dataclass

from ._exchange import Call
from ._kinds import MAXIMUM_SUBJECTS, Subject

MEMORY_SECONDS = 0.5
"""A rule counts as overloaded for this long after a node has last said so."""
FIRST_CREDITS = 16
"""With these, a single refusal holds back no other call."""
CREDITS_OF_A_VERDICT = 2
MAXIMUM_CREDITS = 1024
TRIAL_SECONDS = 0.1
"""So often, a call is sent without a credit."""


class Shed(Exception):
    """A call must back off. This never reaches the application."""

    def __init__(self, began: float, *, was_sent: bool) -> None:
        self.began = began
        """When the call's timeout began."""
        self.was_sent = was_sent
        """Otherwise its rule is known to be overloaded."""


@dataclass(slots=True)
class Strain:
    """What is known of one rule's overload."""

    refused_at: float
    tried_at: float
    decided_at: float
    credits: int = FIRST_CREDITS


class Throttle:
    """While a rule is overloaded, each of its attempts costs a credit, and each verdict earns two.

    So the client offers at most twice what the nodes decide. That keeps them busy, and the load doubles with each round
    trip once they have room again. Threads share this without a lock, since a race can only miscount a credit.
    """

    def __init__(self) -> None:
        self.strains: dict[Subject | None, Strain] = {}

    def is_overloaded(self, call: Call, now: float) -> bool:
        return self.has_refusal(call, since=now - MEMORY_SECONDS)

    def admits(self, call: Call, now: float) -> bool:
        strain = self.strains.get(call.subject())
        if strain is None or now >= strain.refused_at + MEMORY_SECONDS:
            return True
        if strain.credits > 0:
            strain.credits -= 1
        elif now < strain.tried_at + TRIAL_SECONDS:
            return False
        strain.tried_at = now
        return True

    def note_refusal(self, call: Call, now: float) -> None:
        if (subject := call.subject()) is None:
            return
        if (strain := self.strains.get(subject)) is None:
            if len(self.strains) >= MAXIMUM_SUBJECTS:
                self.strains.clear()
            self.strains[subject] = Strain(refused_at=now, tried_at=now, decided_at=-math.inf)
            return
        if now >= strain.refused_at + MEMORY_SECONDS:
            strain.credits = FIRST_CREDITS
        strain.refused_at = now

    def note_verdict(self, call: Call, now: float) -> None:
        if strain := self.strains.get(call.subject()):
            strain.credits = min(strain.credits + CREDITS_OF_A_VERDICT, MAXIMUM_CREDITS)
            strain.decided_at = now

    def has_refusal(self, call: Call, since: float) -> bool:
        return (strain := self.strains.get(call.subject())) is not None and strain.refused_at >= since

    def has_verdict(self, call: Call, since: float) -> bool:
        return (strain := self.strains.get(call.subject())) is not None and strain.decided_at >= since
