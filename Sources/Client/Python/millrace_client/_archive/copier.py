"""`millrace-archive copy`.

A page and its cursor are stored in one transaction, and only if the cursor is still the one that the page was read
with. So a page that is read twice, after a crash or by a second copier, is stored once.
"""

import itertools
import time
from dataclasses import dataclass, replace
from datetime import datetime

from .._errors import InvalidCall
from . import tables
from .database import Connection, Database, log
from .source import MANY_LINES, ForeignCursor, Line, Page, Source
from .tables import State
from .text import counted, stored

WAIT_SECONDS = 20
"""For how long a node holds a request while there is no line."""
PAUSE_SECONDS = 0.2
"""Lines gather for this long once the copier has caught up, since each acknowledgement is a write to the nodes' log."""
_MARK_LOST = tables.amendment(lost_at="%(at)s::timestamptz")


@dataclass(frozen=True, slots=True)
class Reading:
    """A page, and the cursor that it follows. That is not the archive's cursor if the cluster is being adopted."""

    after: str | None
    page: Page


class Copier:
    def __init__(self, source: Source, database: Database, *, once: bool, adopt: bool) -> None:
        self.copied = 0
        self._source, self._database = source, database
        self._once, self._adopt = once, adopt

    def run(self, connection: Connection) -> None:
        """Returns only with `once`, when it has the lines that were waiting as it began."""
        # A copier that freezes must not keep its lock, and an acknowledged line must be on the database's disk.
        connection.execute("SET idle_in_transaction_session_timeout = '60s'")
        connection.execute(
            "SELECT set_config('synchronous_commit', 'on', false) WHERE current_setting('synchronous_commit') = 'off'"
        )
        tables.create(connection)
        tables.create_incoming(connection)
        goal: int | None = None
        acknowledged: str | None = None
        while True:
            before = tables.state(connection)
            reading = self._read(before, wait=0 if self._once or acknowledged is None else WAIT_SECONDS)
            if (after := self._store(connection, before, reading)) is None:
                continue
            waiting = 0
            # A cursor that is stored but was not in this answer may be one of the cluster before a restore.
            if after.cursor == reading.page.next != acknowledged:
                waiting, acknowledged = self._acknowledge(reading.page.next), reading.page.next
            self._database.note_progress()
            goal = after.number + waiting if goal is None or after.number < before.number else goal
            if self._once and (after.number >= goal or not reading.page.lines):
                return
            if waiting < MANY_LINES and not self._once:
                time.sleep(PAUSE_SECONDS)

    def _read(self, state: State, wait: float) -> Reading:
        try:
            reading = Reading(state.cursor, self._source.page_of_many(state.cursor, wait=wait))
        except ForeignCursor:
            if not self._adopt:
                raise
            former = state.former_cursor
            after = former if former is not None and self._source.knows(former) else None
            return Reading(after, self._source.page(after))
        # The option is for the cluster that is there now, and not for whichever comes later.
        self._adopt = False
        return reading

    def _acknowledge(self, cursor: str) -> int:
        try:
            return self._source.acknowledge(cursor)
        except InvalidCall as error:
            if error.code != "foreign-cursor":
                raise
            return 0  # The cluster has been replaced since the page was read. The next read tells by which.

    def _store(self, connection: Connection, state: State, reading: Reading) -> State | None:
        """Returns the new state, or None if another copier was faster."""
        page = reading.page
        is_second_restore = reading.after not in (None, state.cursor)
        # A gap or a loss gets the time of the next line. Until that comes, a cursor that the cluster knows stays.
        if not page.lines and (page.missed or reading.after is not None):
            return state if tables.state(connection) == state else None
        with connection.transaction():
            lines = _unknown(connection, page.lines, state) if not is_second_restore else page.lines
            is_whole = len(lines) == len(page.lines)
            last_number = _former_number(connection, state) if is_second_restore else state.number
            rows = tables.with_gap(lines, last_number=last_number, missed=page.missed and is_whole)
            tables.fill_incoming(connection, rows, state.position)
            if tables.state(connection, lock=True) != state:
                return None
            new = replace(state, cursor=page.next, position=state.position + len(rows))
            if rows:
                new = replace(new, number=rows[-1]["number"], at=datetime.fromisoformat(rows[-1]["at"]))
                if is_second_restore:
                    _take_back_first_restore(connection, state, rows[0]["at"])
                if rows[0]["number"] <= last_number:
                    _mark_lost(connection, rows[0])
                new = _with_former(new, state, reading.after, rows)
                _append(connection, rows, state)
            connection.execute(
                "UPDATE millrace_archive"
                " SET cursor = %s, position = %s, number = %s, former_cursor = %s, former_position = %s, at = %s",
                (new.cursor, new.position, new.number, new.former_cursor, new.former_position, new.at),
            )
        self.copied += len(lines)
        if rows and (is_second_restore or rows[0]["number"] <= last_number):
            _report_loss(connection, rows[0]["at"])
        if len(rows) > len(lines):
            log.warning(
                "lines before number %s are gone: the outbox was full, or another reader has acknowledged them. "
                "If keys were erased in that time, erase them again",
                lines[0]["number"],
            )
        return new


def _unknown(connection: Connection, lines: list[Line], state: State) -> list[Line]:
    """Drops the lines that the archive has. An adopted cluster sends those that were waiting in its backup."""
    if not lines or lines[0]["number"] > state.number:
        return lines
    known = connection.execute(
        "SELECT number, at FROM millrace_journal"
        " WHERE at = ANY(%s::timestamptz[]) AND lost_at IS NULL AND kind <> 'gap'",
        [list({line["at"] for line in lines})],
    )
    pairs = set(known)
    return list(itertools.dropwhile(lambda line: (line["number"], datetime.fromisoformat(line["at"])) in pairs, lines))


def _with_former(new: State, old: State, after: str | None, rows: list[Line]) -> State:
    """Keeps the cursor from right before the latest restore. An older one would take back the wrong restore."""
    doubts = [index for index, row in enumerate(rows) if row["kind"] == "gap" or row.get("reason") == "restore"]
    if doubts == [0] and rows[0]["kind"] == "break" and after is not None:
        return replace(new, former_cursor=after, former_position=old.position) if after == old.cursor else new
    return replace(new, former_cursor=None, former_position=None) if doubts else new


def _former_number(connection: Connection, state: State) -> int:
    query = "SELECT coalesce(max(number), 0) FROM millrace_journal WHERE position = %s"
    return int(connection.execute(query, [state.former_position]).fetchall()[0][0])


def _take_back_first_restore(connection: Connection, state: State, at: str) -> None:
    """The second restore may come from a later backup, which has lines that the first one has lost."""
    values = {"former": state.former_position, "at": at}
    connection.execute(
        tables.amendment(lost_at="NULL::timestamptz") + " WHERE position <= %(former)s"
        " AND lost_at = (SELECT lost_at FROM millrace_journal WHERE position = %(former)s)",
        values,
    )
    connection.execute(_MARK_LOST + " WHERE position > %(former)s AND lost_at IS NULL", values)


def _mark_lost(connection: Connection, first: Line) -> None:
    """The cluster gives out a number again, so it has lost the line that had it, and all later ones."""
    connection.execute(
        _MARK_LOST + " WHERE lost_at IS NULL AND position > coalesce(("
        "SELECT position FROM millrace_journal WHERE lost_at IS NULL AND number < %(number)s"
        " ORDER BY position DESC LIMIT 1), 0)",
        first,
    )


def _append(connection: Connection, rows: list[Line], after: State) -> None:
    connection.execute(
        f"INSERT INTO millrace_journal SELECT *, {tables.checksum()},"
        " lag(at, 1, %s::timestamptz) OVER (ORDER BY position) FROM incoming",
        [after.at],
    )
    blank = tables.amendment(key="NULL::text", id="NULL::text", labels="NULL::jsonb", erased="true")
    for position, line in enumerate(rows, after.position + 1):
        if line["kind"] == "erase" and "key" in line:
            query = blank + " WHERE rule = %s AND key = %s AND position <= %s"
            connection.execute(query, (line["rule"], stored(line["key"]), position))


def _report_loss(connection: Connection, at: str) -> None:
    ((lines, erasures),) = connection.execute(
        "SELECT count(*), count(*) FILTER (WHERE kind = 'erase') FROM millrace_journal WHERE lost_at = %s", [at]
    )
    log.warning("the cluster has lost %s of the archive; their lost_at is %s", counted(lines, "line"), at)
    if erasures:
        log.warning("that has undone %s: erase those keys again", counted(erasures, "erasure"))
