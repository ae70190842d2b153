"""Reads the lines that the archive does not have yet, without acknowledging them."""

import json
from dataclasses import dataclass

from . import tables
from .scratch import Row, Scratch
from .source import Line, Source
from .tables import State
from .text import seconds, stored


class Missed(Exception):
    """Lines after the archive's cursor are gone. A copier may have stored them since the cursor was read."""


@dataclass(frozen=True, slots=True)
class Outbox:
    """The rows that the scratch file has got. Their positions follow the archive's."""

    count: int
    ends_in_gap: bool


def load_outbox(source: Source, scratch: Scratch, state: State, *, accepts_gaps: bool) -> Outbox:
    """Reads at least up to the line that is the newest now."""
    cursor, end = state.cursor, source.end()
    count, last_number = 0, state.number
    while cursor != end:
        page = source.page(cursor)
        rows = tables.with_gap(page.lines, last_number=last_number, missed=page.missed)
        has_gap = page.missed or len(rows) > len(page.lines)
        if has_gap and not accepts_gaps:
            scratch.run("DELETE FROM lines WHERE position > ?", state.position)
            raise Missed
        if not rows:
            return Outbox(count, page.missed)
        scratch.add(_row(line, position) for position, line in enumerate(rows, state.position + count + 1))
        count, cursor, last_number = count + len(rows), page.next, rows[-1]["number"]
        # The end may have been in the gap. And only a later line tells whose lines were erased.
        if has_gap or any(line.get("erased") for line in rows):
            end = source.end()
        elif any(line["cursor"] == end for line in rows):
            break
    return Outbox(count, False)


def _row(line: Line, position: int) -> Row:
    get = line.get
    key, call, window = get("key"), get("id"), get("window")
    overage, from_credits, granted, forgiven, *shape = tables.row_values(line)
    return (
        *(get("rule"), key and stored(key), position, seconds(line["at"]), line["kind"], window and seconds(window)),
        *(
            get("tokens", 0),
            get("usedAfter", 0),
            get("credits", 0),
            get("creditsAfter", 0),
            call and stored(call),
            None,
            (line["plan"] or "") if "plan" in line else None,
            json.dumps(line["terms"]) if "terms" in line else None,
        ),
        *(overage, from_credits or 0, granted or 0, forgiven or 0, *shape),
        *(line["number"], get("reason"), get("erased", False), False),
    )
