"""Reads the lines that the archive does not have yet, without acknowledging them."""

from dataclasses import dataclass

from . import tables
from .database import Connection
from .source import Source
from .tables import State


class Missed(Exception):
    """Lines after the archive's cursor are gone. A copier may have stored them since the cursor was read."""


@dataclass(frozen=True, slots=True)
class Outbox:
    """The rows that are in the table `incoming` now."""

    count: int
    first_number: int
    """If the archive has lines with this number or a later one, a restore has lost them."""
    ends_in_gap: bool


def load_outbox(source: Source, connection: Connection, state: State, *, accepts_gaps: bool) -> Outbox:
    """Reads at least up to the line that is the newest now."""
    cursor, end = state.cursor, source.end()
    count, first_number, last_number = 0, state.number + 1, state.number
    while cursor != end:
        page = source.page(cursor)
        rows = tables.with_gap(page.lines, last_number=last_number, missed=page.missed)
        has_gap = page.missed or len(rows) > len(page.lines)
        if has_gap and not accepts_gaps:
            raise Missed
        if not rows:
            return Outbox(count, first_number, page.missed)
        tables.fill_incoming(connection, rows, state.position + count)
        first_number, last_number = min(first_number, rows[0]["number"]), rows[-1]["number"]
        count, cursor = count + len(rows), page.next
        # The end may have been in the gap. And only a later line tells whose lines were erased.
        if has_gap or any(line.get("erased") for line in rows):
            end = source.end()
        elif any(line["cursor"] == end for line in rows):
            break
    return Outbox(count, first_number, False)
