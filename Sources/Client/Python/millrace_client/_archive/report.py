"""What `verify` prints."""

from collections import Counter
from collections.abc import Iterable
from datetime import datetime

from .audit import SWITCHES, Finding
from .text import counted, shown, utc

_EXCUSES = {
    "gap": "lines are missing in a gap",
    "clock": "the cluster's clock was set",
    "restore": "the cluster was restored",
    "window": "two windows began in one second",
    "erasure": "a key was erased during this check",
    "undone-erasure": "a restore has undone erasures; if this key was one of them, erase it again",
}


class Report:
    def __init__(self) -> None:
        self.differences = 0
        self._unjournaled: Counter[tuple[str, str]] = Counter()

    def difference(self, text: str) -> None:
        self.differences += 1
        print(shown(f"differs: {text}"))

    def note(self, text: str) -> None:
        print(shown(f"note: {text}"))

    def findings(self, rule: str, key: str, findings: Iterable[Finding]) -> None:
        unjournaled: set[datetime | None] = set()
        for window, what, excuse in findings:
            text = f"{subject(rule, key, window)}: {what}"
            if excuse is None:
                self.difference(text)
            elif excuse.reason in SWITCHES:  # That concerns every customer who was there at the time.
                unjournaled.add(window)
            else:
                tell = self.difference if excuse.reason == "gap" else self.note
                tell(f"{text} (position {excuse.position}: {_EXCUSES.get(excuse.reason, excuse.reason)})")
        self._unjournaled.update((rule, "window" if window else "balance") for window in unjournaled)

    def finish(self, lines: int, rows: int) -> None:
        for (rule, noun), count in sorted(self._unjournaled.items()):
            self.note(f"rule {rule}: {counted(count, noun)} changed while the journal was off, or had another period")
        verdict = counted(self.differences, "difference") if self.differences else "no difference"
        print(f"checked {counted(lines, 'line')} and {counted(rows, 'row')} of the export: {verdict}")


def subject(rule: str | None, key: str | None, window: datetime | None) -> str:
    parts = (rule and f"rule {rule}", key and f"key '{key}'", window and f"window {utc(window)}")
    return ", ".join(part for part in parts if part)
