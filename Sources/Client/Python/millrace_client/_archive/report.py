"""What `verify` prints."""

from collections import Counter
from collections.abc import Iterable

from .audit import NEW_LIMITS, SWITCHES, Break, Finding
from .erasures import Erasure
from .losses import Loss
from .text import counted, shown, utc

_EXCUSES = {
    "gap": "lines are missing in a gap",
    "clock": "the cluster's clock was set",
    "restore": "the cluster was restored",
    "hashed": "the rule's keys were hashed, and the archive has yet to follow",
    "window": "two windows began in one second",
    "erasure": "a key was erased during this check",
    "undone-erasure": "a restore has undone erasures; if this key was one of them, erase it again",
}
_LOSSES = ("gap", "restore", "undone-erasure")
"""They explain a difference, but excuse it only once an operator has accepted them."""


class Report:
    def __init__(self, accepted: set[float]) -> None:
        """`accepted` has the times of gaps and restores."""
        self.differences = 0
        self._accepted, self._has_losses = accepted, False
        self._unjournaled: Counter[tuple[str, str]] = Counter()
        self._new_limits: Counter[str] = Counter()

    def difference(self, text: str) -> None:
        self.differences += 1
        print(shown(f"differs: {text}"))

    def note(self, text: str) -> None:
        print(shown(f"note: {text}"))

    def gap(self, gap: Break) -> None:
        until = f", before {utc(gap.at)}" if gap.at else ""
        self._explained(f"lines are missing in a gap at position {gap.position}{until}", gap)

    def loss(self, rule: str, key: str, loss: Loss) -> None:
        for window, text in loss.differences():
            self._loss(f"{subject(rule, key, window)}: after a restore, {text}")
        if loss.spent_twice:
            credits = counted(loss.spent_twice, "credit")
            self.note(f"{subject(rule, key, None)}: after a restore, it has spent {credits} a second time")
        if early := loss.early_use:
            times = " to ".join(dict.fromkeys(map(utc, (early.first, early.last))))
            self.note(
                f"{subject(rule, key, None)}: after a restore, it was used ({times}) without its lost "
                f"{' and '.join(early.lacked)}. Check that usage for a wrong plan and false overage"
            )

    def erasures(self, undone: Iterable[Erasure], nameless: list[str]) -> None:
        for rule, key, _, is_in_use in undone:
            text = f"{subject(rule, key, None)}: a restore has undone its erasure"
            if is_in_use:
                self.note(f"{text}, but the name has been used since. Bill that usage, and erase the key yourself")
            else:
                self._loss(text)
        for text in nameless:
            self.difference(text)

    def findings(self, rule: str, key: str, findings: Iterable[Finding]) -> None:
        unjournaled: set[float | None] = set()
        has_new_limit = False
        for window, what, excuse in findings:
            text = f"{subject(rule, key, window)}: {what}"
            if excuse is None:
                self.difference(text)
            elif excuse is NEW_LIMITS:
                has_new_limit = True
            elif excuse.reason in SWITCHES:  # That concerns every customer who was there at the time.
                unjournaled.add(window)
            else:
                reason = _EXCUSES.get(excuse.reason, excuse.reason)
                self._explained(f"{text} (position {excuse.position}: {reason})", excuse)
        self._unjournaled.update((rule, "window" if window else "balance") for window in unjournaled)
        self._new_limits[rule] += has_new_limit

    def finish(self, lines: int, rows: int) -> None:
        for (rule, noun), count in sorted(self._unjournaled.items()):
            self.note(f"rule {rule}: {counted(count, noun)} changed while the journal was off, or had another period")
        for rule, count in sorted((+self._new_limits).items()):
            self.note(f"rule {rule}: its plans or quotas have changed since the last line of {counted(count, 'key')}")
        if self._has_losses:
            self.note("run 'millrace-archive replay', or give the loss up with 'millrace-archive accept'")
        verdict = counted(self.differences, "difference") if self.differences else "no difference"
        print(f"checked {counted(lines, 'line')} and {counted(rows, 'row')} of the export: {verdict}")

    def _loss(self, text: str) -> None:
        self._has_losses = True
        self.difference(text)

    def _explained(self, text: str, cause: Break) -> None:
        (self.difference if cause.reason in _LOSSES and cause.at not in self._accepted else self.note)(text)


def subject(rule: str | None, key: str | None, window: float | None) -> str:
    parts = (rule and f"rule {rule}", key and f"key '{key}'", window and f"window {utc(window)}")
    return ", ".join(part for part in parts if part)
