"""What the archive asks of the cluster."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from typing import Any

from .._blocking import Client
from .._encoding import target
from .._errors import InvalidCall, Unavailable
from .._exchange import Call
from .failure import Exit, Failure

PAGE_SIZE = 10_000
MANY_LINES = 1000

Line = dict[str, Any]
"""As the node has sent it. A `JournalLine` would undo the escapes, and cost time."""


@dataclass(frozen=True, slots=True)
class Page:
    lines: list[Line]
    next: str
    missed: bool


class ForeignCursor(Failure):
    def __init__(self) -> None:
        super().__init__(
            Exit.CONFIGURATION,
            "the archive holds the journal of another cluster. Check --nodes and the database. If this cluster "
            "replaces that one (it is new, or was restored a second time), run 'copy --adopt' once: that marks the "
            "lines as lost which this cluster does not have",
        )


class Source:
    def __init__(self, client: Client) -> None:
        self._client = client
        self._reader = ThreadPoolExecutor(1)
        self._ahead: dict[str | None, Future[Page]] = {}

    def page_of_many(self, after: str | None, *, wait: float) -> Page:
        """After a large page, it reads the next one while the caller is busy with this one."""
        ahead, self._ahead = self._ahead.get(after), {}
        page = ahead.result() if ahead else self.page(after, wait=wait)
        if len(page.lines) >= MANY_LINES:
            self._ahead[page.next] = self._reader.submit(self.page, page.next)
        return page

    def page(self, after: str | None, *, wait: float = 0, size: int = PAGE_SIZE) -> Page:
        """Raises `ForeignCursor`."""
        try:
            body = self._ask(Call("GET", target("journal", after=after, top=size), ("lines",), wait=wait))
        except InvalidCall as error:
            if error.status == 404:  # The next node may have been upgraded.
                raise Unavailable("a node has no journal: upgrade all nodes") from None
            raise ForeignCursor() if error.code == "foreign-cursor" else error from None
        return Page(body["lines"], body["next"], body.get("missed", False))

    def end(self) -> str:
        """The cursor behind the newest line."""
        return self.page("now", size=1).next

    def knows(self, cursor: str) -> bool:
        try:
            self.page(cursor, size=1)
        except ForeignCursor:
            return False
        return True

    def acknowledge(self, cursor: str) -> None:
        self._client.acknowledge_journal(cursor)

    def outbox_used(self) -> float:
        """The part of the outbox that lines fill, from 0 to 1."""
        status = self._ask(Call("GET", target("cluster"), ("members",)))
        return float(status.get("journal", {}).get("outboxUsed", 0))

    def now(self) -> float:
        """The cluster's time, in seconds since 1970."""
        return float(self._ask(Call("GET", target("clock"), ("timeMs",)))["timeMs"]) / 1000

    def rules(self) -> list[dict[str, Any]]:
        """Those with a journal."""
        rules = self._ask(Call("GET", target("rules"), ("rules",), is_large=True))["rules"]
        return [rule for rule in rules if rule.get("journal")]

    def pages(self, rule: str, name: str, **query: str) -> Iterator[dict[str, Any]]:
        """The pages of the rule's list of `usage` or of `keys`."""
        after: str | None = None
        while True:
            path = target("rules", rule, name, **query, top=PAGE_SIZE, after=after)
            yield (body := self._ask(Call("GET", path, (name,), is_large=True)))
            if (after := body["next"]) is None:
                return

    def _ask(self, call: Call) -> dict[str, Any]:
        return self._client._driver.run(self._client._calls._cluster.ask(call)).checked()
