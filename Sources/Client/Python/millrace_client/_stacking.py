"""Which calls of a limiter need `exactly_once`, so that a later limiter that stops the request can undo them."""

from collections.abc import Awaitable, Callable, Sequence

from ._answers import Decision
from ._calls import Permit


class Stacking:
    """Each limiter has one.

    A limiter cannot see which others lie behind it, so it reckons with them if the process has made any. Any call under
    a meter can be undone, but a guard may have a quota too, such as 100 a minute. `exactly_once` moves a guard to the
    log, and costs a meter nothing. So calls under a quota get it, and calls under only a rate do not.
    """

    limiters = 0
    """How many the process has made."""

    def __init__(self) -> None:
        Stacking.limiters += 1
        self.expects_others = False
        """The application may make further limiters in the middle of a request."""
        self._has_quota: dict[str, bool] = {}

    @property
    def is_possible(self) -> bool:
        return self.expects_others or Stacking.limiters > 1

    async def needs_id(self, permits: Sequence[Permit], look: Callable[[Permit], Awaitable[Decision]]) -> bool:
        if len(permits) > 1:  # Such a call moves its rules anyway.
            return True
        if (rule := permits[0].rule) not in self._has_quota:
            self.learn(rule, await look(permits[0]))
        return self._has_quota.get(rule, False)

    def learn(self, rule: str, decision: Decision) -> None:
        """The rule may have got a quota since the look, or may have one only in some plans."""
        if not decision.isolated:
            is_shown = any(limit.kind == "quota" for limit in decision.limits)
            self._has_quota[rule] = is_shown or self._has_quota.get(rule, False)
