"""Which refusals are undone, although the client knows of no other attempt.

A slow refusal may answer a proxy's own repeat. The cluster remembers no refusal, so the first copy could still count.
Where no proxy has shown itself, there is probably none, and the undos are rationed.
"""

import math

from ._exchange import Answer
from ._steps import now

BURST = 1024
"""All calls in flight may have met the same stalled node."""
PER_SECOND = 10
"""To a client that is flooded, all answers seem slow. Each undo costs a commit, and an id for an hour."""


class SlowRefusals:
    """Threads share this without a lock. The worst that a race can cause is one more undo."""

    def __init__(self) -> None:
        self._undos_left = 0.0
        self._counted_at = -math.inf

    def needs_undo(self, answer: Answer) -> bool:
        if answer.status != 429 or answer.is_prompt(time := now()):
            return False
        if answer.node.has_proxy:
            return True
        left = min(BURST, self._undos_left + (time - self._counted_at) * PER_SECOND)
        if left >= 1:
            self._undos_left, self._counted_at = left - 1, time
        return left >= 1
