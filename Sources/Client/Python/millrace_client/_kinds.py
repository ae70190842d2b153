"""Which rules are meters, as far as the answers have shown."""

from typing import Any, TypeAlias

MAXIMUM_SUBJECTS = 4096

Subject: TypeAlias = str | tuple[str, ...]
"""A call's rule, or the rules of its permits."""


class Kinds:
    """A rule may change at any time. So this never decides what is billed, but only where a call goes, and whether a
    failed undo is worth a warning.
    """

    def __init__(self) -> None:
        self._is_metered: dict[Subject, bool] = {}

    def is_metered(self, subject: Subject) -> bool | None:
        """None if no answer has shown it yet."""
        return self._is_metered.get(subject)

    def learn(self, subject: Subject, body: dict[str, Any]) -> None:
        """`body` answers a call with only an automatic id. A meter, too, may admit a call without counting it."""
        is_metered = "remembered" in body
        if is_metered or (body.get("allowed") and body.keys().isdisjoint(("isolated", "shadow", "unlimited"))):
            if len(self._is_metered) >= MAXIMUM_SUBJECTS:
                self._is_metered.clear()
            self._is_metered[subject] = is_metered
