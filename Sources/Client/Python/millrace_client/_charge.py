"""A charge reports work that was done, so it must reach the cluster even if its caller has stopped waiting."""

from typing import Any

from ._answers import Decision, decision_of
from ._backlog import Backlog
from ._cluster import Cluster
from ._encoding import call_id, target
from ._errors import MillraceError, Unavailable
from ._exchange import Call
from ._steps import Steps


class Charge:
    def __init__(self, cluster: Cluster, body: dict[str, Any], given_id: str | None) -> None:
        self._cluster = cluster
        self._body = body
        self._id = call_id(given_id)
        self._may_lack_id = given_id is None and "permits" not in body

    def make(self, backlog: Backlog, timeout: float | None) -> Steps[Decision]:
        """If it gets no verdict or is interrupted, the backlog takes over, under the same id."""
        is_owed = True
        try:
            decision = yield from self._send(timeout)
            is_owed = False
            return decision
        except MillraceError as error:
            is_owed = isinstance(error, Unavailable)
            raise
        finally:
            if is_owed:
                backlog.add(f"the charge {self._id!r}", self._send)

    def _send(self, timeout: float | None) -> Steps[Decision]:
        answer = yield from self._cluster.ask(_call(self._body, self._id), timeout)
        if answer.problem == "counted-by-owners" and self._may_lack_id:
            # Labels need an id, and such a rule has no journal for them.
            bare = {name: value for name, value in self._body.items() if name != "labels"}
            answer = yield from self._cluster.ask(_call(bare, None), timeout)
        return decision_of(answer)


def _call(body: dict[str, Any], idempotency_key: str | None) -> Call:
    return Call("POST", target("charge"), ("charged", "allowed"), body, idempotency_key)
