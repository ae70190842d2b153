"""Finds the keys that a restore has brought back after their erasure.

The archive has only a fingerprint of an erased name, so it compares those of the cluster's keys.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator
from typing import NamedTuple

from .jobs import RESERVATION_ENDS
from .scratch import Scratch
from .shapes import SHAPING_KINDS
from .source import Source
from .text import counted, fingerprint, stored

_AFTERMATH = (*RESERVATION_ENDS, "undo", "return", "planEnd", *SHAPING_KINDS)
"""Lines that a key gets from its earlier calls and terms."""


class Erasure(NamedTuple):
    rule: str
    key: str
    position: int
    is_in_use: bool
    """The name has been used again since. Erasing it now would take that usage off the bill."""


class Erasures:
    """Those that are lost, and that nobody has repeated."""

    def __init__(self, scratch: Scratch, is_lost: str, salt: str) -> None:
        """`is_lost` is the condition for the lost lines that matter."""
        self._scratch, self._salt = scratch, salt
        self._positions: defaultdict[str, dict[str, int]] = defaultdict(dict)
        """For each rule and fingerprint."""
        self._nameless: Counter[str] = Counter()
        """Release 0.5.0 has stored no fingerprints, so each later erasure in the same rule counts as a repeat."""
        query = f"""
            SELECT rule, detail, position, lost_at IS NOT NULL FROM lines
            WHERE kind = 'erase' AND (lost_at IS NULL OR {is_lost}) ORDER BY position"""
        for rule, mark, position, was_lost in scratch.run(query):
            if was_lost and mark:
                self._positions[rule][mark] = position
            elif was_lost:
                self._nameless[rule] += 1
            elif self._positions[rule].pop(mark, None) is None:
                self._nameless[rule] = max(0, self._nameless[rule] - 1)

    def undone(self, source: Source) -> Iterator[Erasure]:
        """Those whose key the cluster has."""
        for rule, positions in sorted(self._positions.items()):
            names = map(stored, source.names(rule)) if positions else ()
            found = {key: at for key in names if (at := positions.get(fingerprint(self._salt, rule, key)))}
            last_uses = self._last_uses(rule) if found else {}
            for key, position in sorted(found.items()):
                yield Erasure(rule, key, position, last_uses.get(key, 0) > position)

    def nameless(self) -> list[str]:
        return [
            f"rule {rule}: a restore has undone {counted(count, 'erasure')}; erase those keys again"
            for rule, count in sorted((+self._nameless).items())
        ]

    def _last_uses(self, rule: str) -> dict[str, int]:
        query = f"SELECT key, max(position) FROM lines WHERE rule = ? AND kind NOT IN {_AFTERMATH} GROUP BY key"
        return dict(self._scratch.run(query, rule))
