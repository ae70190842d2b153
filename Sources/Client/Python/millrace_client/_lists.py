"""Lists that come in pages.

Each function yields the steps of one page after another. The driver must finish a page before it asks for the next one.
"""

from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from typing import Any

from ._answers import Notice, notice_of
from ._cluster import Cluster
from ._encoding import target, time_from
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
    key: str | None = None,
) -> Iterator[Steps[list[T]]]:
    """The pages of a list about a rule, or about one of its keys. The path ends with the name of the list."""
    name = path[-1]
    cursor: str | None = None
    warnings: set[str] = set()

    def warn(message: str) -> None:
        if message not in warnings:
            warnings.add(message)
            log.warning("%s", message)

    def page() -> Steps[list[T]]:
        nonlocal cursor
        answer = yield from cluster.ask(
            Call("GET", target(*path, **query, after=cursor), (name,), is_large=True, key=key), timeout
        )
        if answer.problem == "usage-incomplete":
            remedy = "to get the rows that there are, pass partial=True"
            until = time_from(answer.body.get("missingUntil")) or datetime.now(UTC)  # Keys may lack their names.
            raise UsageMissing(f"{answer.body.get('detail')}; {remedy}", until)
        body = answer.checked()
        if body.get("incomplete"):
            warn(f"the list of the rule {rule!r} lacks keys that release 0.2.0 or earlier has stored")
        if restored := body.get("restored"):
            gap = f"the calls from {restored['backupAt']} to {restored['at']}"
            warn(f"the cluster was restored from a backup: the usage of {rule!r} lacks {gap}")
        if "missingUntil" in body and query.get("partial"):
            warn(f"the usage of {rule!r} may lack windows that ended up to {body['missingUntil']}")
        cursor = body["next"]
        return [read(entry) for entry in body[name]]

    yield page()
    while cursor is not None:
        yield page()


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
