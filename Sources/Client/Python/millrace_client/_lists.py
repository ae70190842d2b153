"""Lists that come in pages.

Each function yields the steps of one page after another. The driver must finish a page before it asks for the next one.
"""

from collections.abc import Callable, Iterator
from datetime import datetime
from typing import Any

from ._answers import Notice, notice_of
from ._cluster import Cluster
from ._encoding import target
from ._errors import NoticesMissed, UsageMissing, log
from ._exchange import Call
from ._steps import Steps, T

NOTICE_WAIT = 20
"""For how many seconds a node holds a request for notices. Proxies commonly end a request after 30 or 60."""


def pages(
    cluster: Cluster,
    rule: str,
    path: tuple[str, ...],
    query: dict[str, Any],
    read: Callable[[dict[str, Any]], T],
    timeout: float | None,
) -> Iterator[Steps[list[T]]]:
    """The pages of a list about a rule. The path ends with the name of the list."""
    name = path[-1]
    cursor: str | None = None
    gaps: list[datetime] = []
    has_warned = False

    def page() -> Steps[list[T]]:
        nonlocal cursor, has_warned
        call = Call("GET", target(*path, **query, after=cursor), (name,), is_large=True)
        body = (yield from cluster.ask(call, timeout)).checked()
        if body.get("incomplete"):
            log.warning("the list of the rule %r lacks keys that release 0.2.0 or earlier has stored", rule)
        if (restored := body.get("restored")) and not has_warned:
            has_warned = True
            message = "the cluster was restored from a backup: the usage of %r lacks the calls from %s to %s"
            log.warning(message, rule, restored["backupAt"], restored["at"])
        if "missingUntil" in body:
            gaps.append(datetime.fromisoformat(body["missingUntil"]))
        cursor = body["next"]
        return [read(entry) for entry in body[name]]

    yield page()
    while cursor is not None:
        yield page()
    if gaps and query.get("since") is not None:
        until = max(gaps)
        raise UsageMissing(
            f"the rule {rule!r} no longer keeps all windows that ended up to {until.isoformat()}; "
            "use a later 'since', and raise the rule's 'keepWindows'",
            until,
        )


def notice_pages(
    cluster: Cluster, rule: str | None, cursor: str | None, follow: bool, timeout: float | None
) -> Iterator[Steps[list[Notice]]]:
    was_empty = False

    def page(wait: float) -> Steps[list[Notice]]:
        nonlocal cursor, was_empty
        call = Call("GET", target("notices", rule=rule, after=cursor), ("notices",), wait=wait)
        body = (yield from cluster.ask(call, timeout)).checked()
        if body.get("missed"):
            raise NoticesMissed("notices were dropped before they were read; omit 'after' to go on with the oldest one")
        cursor, was_empty = body["next"], not body["notices"]
        return [notice_of(entry) for entry in body["notices"]]

    # The first request does not wait. If its node failed during a wait, "now" would be later at the next node.
    yield page(0)
    while follow or not was_empty:
        yield page(NOTICE_WAIT if follow else 0)
