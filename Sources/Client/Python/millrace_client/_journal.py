"""The lines of the journal."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Any

from ._encoding import key_from_list, time_from


@dataclass(frozen=True, slots=True, kw_only=True)
class JournalLine:
    """One change of a key's usage or credits. A field is None if it does not apply to the line's kind."""

    cursor: str
    number: int
    """Lines are numbered from 1, over all rules."""
    at: datetime
    kind: str
    """Such as "call", "commit", "undo" or "break"."""
    rule: str | None
    key: str | None
    id: str | None
    """The call's idempotency key."""
    labels: dict[str, str] = field(hash=False)
    by: str | None
    """Who has made an operator's change."""
    window: datetime | None
    """The `start` of the window's row in `usage`."""
    tokens: int | None
    """The change of the window's usage."""
    used_after: int | None
    credits: int | None
    """The change of the balance."""
    credits_after: int | None
    reason: str | None
    """What has caused a break."""
    erased: bool
    """The key was erased, so the line has lost its key, id and labels."""
    raw: dict[str, Any] = field(compare=False, repr=False)
    r"""The line as the node has sent it. There, texts have escapes such as `\x00`, so any database can store them."""
    plan: str | None = None
    """The plan of the row that the line changes. None for the rule's own limits, and in lines of earlier releases."""
    terms: dict[str, Any] | None = field(default=None, hash=False)
    """What a line of the kind "terms" has changed, with the names that HTTP uses."""
    overage: int | None = None
    """The change of the row's overage. None in lines of earlier releases, like the next two."""
    from_credits: int | None = None
    """The change of the row's `from_credits`."""
    limit: int | None = None
    """The row's limit afterwards, if its plan has a quota with this period."""


@dataclass(frozen=True, slots=True, kw_only=True)
class JournalPage:
    """Lines of the journal, oldest first."""

    lines: tuple[JournalLine, ...]
    next: str
    """Pass this as `after` to go on, and to `acknowledge_journal` once the lines are stored."""
    missed: bool
    """Lines before these were dropped unread."""


def journal_page_of(body: dict[str, Any]) -> JournalPage:
    return JournalPage(lines=tuple(map(_line_of, body["lines"])), next=body["next"], missed=body.get("missed", False))


def _line_of(line: dict[str, Any]) -> JournalLine:
    key, own_id = (None if line.get(name) is None else key_from_list(line[name]) for name in ("key", "id"))
    return JournalLine(
        cursor=line["cursor"],
        number=line["number"],
        at=datetime.fromisoformat(line["at"]),
        kind=line["kind"],
        rule=line.get("rule"),
        key=key,
        id=own_id,
        labels={key_from_list(name): key_from_list(value) for name, value in line.get("labels", {}).items()},
        by=line.get("by"),
        window=time_from(line.get("window")),
        plan=line.get("plan"),
        terms=line.get("terms"),
        overage=line.get("overage"),
        from_credits=line.get("fromCredits"),
        limit=line.get("limit"),
        tokens=line.get("tokens"),
        used_after=line.get("usedAfter"),
        credits=line.get("credits"),
        credits_after=line.get("creditsAfter"),
        reason=line.get("reason"),
        erased=line.get("erased", False),
        raw=line,
    )
