"""What the archive asks of the cluster."""

from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from .._blocking import Client
from .._encoding import target
from .._errors import InvalidCall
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
    outbox_used: float
    """The part of the outbox that lines fill. At 1, it is full."""

    def part(self, after: int, through: int) -> "Page":
        """The page that the nodes would have sent with only these of its lines."""
        cursor = self.next if through >= len(self.lines) else self.lines[through - 1]["cursor"]
        return Page(self.lines[after:through], cursor, self.missed and after == 0, self.outbox_used)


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
        self.reader: str | None = None
        """The archive's name among the journal's readers."""
        self._client = client
        self._fetcher = ThreadPoolExecutor(1)
        self._ahead: dict[str | None, Future[Page]] = {}

    def page_of_many(self, after: str | None, *, wait: float) -> Page:
        """After a large page, it reads the next one while the caller is busy with this one."""
        ahead, self._ahead = self._ahead.get(after), {}
        page = ahead.result() if ahead else self.page(after, wait=wait)
        if len(page.lines) >= MANY_LINES:
            self._ahead[page.next] = self._fetcher.submit(self.page, page.next)
        return page

    def page(self, after: str | None, *, wait: float = 0, size: int = PAGE_SIZE, reader: str | None = None) -> Page:
        """Raises `ForeignCursor`."""
        path = target("journal", reader=reader or self.reader, after=after, top=size)
        try:
            body = self.ask(Call("GET", path, ("lines",), wait=wait))
        except InvalidCall as error:
            raise ForeignCursor() if error.code == "foreign-cursor" else error from None
        return Page(body["lines"], body["next"], body.get("missed", False), body["outboxUsed"])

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
        self._client.acknowledge_journal(cursor, reader=self.reader)

    def add_reader(self) -> None:
        self.ask(Call("PUT", target("journal", "readers", str(self.reader)), ("name",)))

    def remove_reader(self, name: str) -> None:
        self.ask(Call("DELETE", target("journal", "readers", name), ("name",)))

    def outbox_held(self) -> float:
        """The part of the outbox that lines fill. It is 0 if another reader is further behind, and keeps them all."""
        body = self.ask(Call("GET", target("journal", "readers"), ("readers",)))
        waiting = {reader["name"]: reader["waiting"] for reader in body["readers"]}
        return float(body["outboxUsed"]) if waiting.get(self.reader) == max(waiting.values(), default=0) else 0

    def now(self) -> float:
        """The cluster's time, in seconds since 1970."""
        return float(self.ask(Call("GET", target("clock"), ("timeMs",)))["timeMs"]) / 1000

    def rules(self) -> list[dict[str, Any]]:
        """Those with a journal."""
        return [rule for rule in self.all_rules() if rule.get("journal")]

    def last_change(self, rule: str) -> float:
        """When the rule was last changed, in seconds since 1970. It is 0 if the history no longer has that."""
        changes = self.ask(Call("GET", target("history", rule=rule, top=1), ("changes",)))["changes"]
        return float(changes[0]["atMs"]) / 1000 if changes else 0

    def open_restore(self, rule: str) -> datetime | None:
        """The time of the backup, if the rule's exports fail because of a restore."""
        page = next(self.pages(rule, "usage", size=1, per="all", since="1970-01-01", partial="true"))
        return datetime.fromisoformat(page["restored"]["backupAt"]) if "restored" in page else None

    def close_restore(self, rule: str) -> None:
        self.ask(Call("POST", target("restore", "close", rule=rule), ("closed",)))

    def pages(self, rule: str, name: str, size: int = PAGE_SIZE, **query: str) -> Iterator[dict[str, Any]]:
        """The pages of the rule's list of `usage` or of `keys`."""
        after: str | None = None
        while True:
            path = target("rules", rule, name, **query, top=size, after=after)
            yield (body := self.ask(Call("GET", path, (name,), is_large=True)))
            if (after := body["next"]) is None:
                return

    def names(self, rule: str) -> Iterator[str]:
        """The rule's keys, also those that have only past usage. A name may come more than once."""
        if any(one["name"] == rule for one in self.all_rules()):
            yield from (key["key"] for page in self.pages(rule, "keys") for key in page["keys"])
            pages = self.pages(rule, "usage", per="all", since="1970-01-01", partial="true")
            yield from (row["key"] for page in pages for row in page["usage"])

    def ask(self, call: Call) -> dict[str, Any]:
        return self._client._driver.run(self._client._calls._cluster.ask(call)).checked()

    def all_rules(self) -> list[dict[str, Any]]:
        return list(self.ask(Call("GET", target("rules"), ("rules",), is_large=True))["rules"])
