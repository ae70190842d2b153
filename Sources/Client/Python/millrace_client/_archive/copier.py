"""`millrace-archive copy`.

A page and its cursor are stored in one transaction, and only if the cursor is still the one that the page was read
with. So a page that is read twice, after a crash or by a second copier, is stored once.
"""

import itertools
import time
from dataclasses import dataclass, replace
from datetime import datetime

from psycopg.types.json import Jsonb

from . import amendments, schema, tables
from .acknowledger import Acknowledger, note_page
from .amendments import Amender
from .database import Connection, Database, log
from .rows import append
from .source import MANY_LINES, ForeignCursor, Line, Page, Source
from .stride import Stride
from .subscription import reader_name, subscribe
from .tables import Amendment, State

WAIT_SECONDS = 20
"""For how long a node holds a request while there is no line."""
SHORT_WAIT_SECONDS = 1
"""The same while the outbox is crowded with lines that a standby lacks."""
PAUSE_SECONDS = 0.2
"""Lines gather for this long once the copier has caught up, since each acknowledgement is a write to the nodes' log."""


@dataclass(frozen=True, slots=True)
class Reading:
    """A page, and the cursor that it follows. That is not the archive's cursor if the cluster is being adopted."""

    after: str | None
    page: Page


class Copier:
    def __init__(self, source: Source, database: Database, *, once: bool, adopt: bool, delay: float) -> None:
        """Lines are acknowledged `delay` seconds after they were stored."""
        self.copied = 0
        self._source, self._database = source, database
        self._once, self._adopt = once, adopt
        self._amender, self._acknowledger = Amender(database), Acknowledger(source, database, delay)
        self._stride = Stride()

    def run(self) -> None:
        """Returns only with `once`, when it has the lines that were waiting as it began."""
        with self._database.transaction() as connection:
            schema.migrate(connection, self._database.schema)
            self._source.reader = reader_name(connection, tables.state(connection))
        end: str | None = None
        wait, is_subscribed = 0, False
        while True:
            with self._database.transaction() as connection:
                state = tables.state(connection)
            state = self._amender.finish(state)
            reading = self._read(state, wait)
            lines = reading.page.lines
            # A backup may be older than the reader.
            if not is_subscribed or any(line.get("reason") == "restore" for line in lines):
                subscribe(self._source, self._database, state, reading.page, says_name=not self._once)
                is_subscribed = True
            if not self._store(state, reading):
                continue
            self._acknowledger.run(reading.page.outbox_used)
            self._database.note_progress()
            if not self._once:
                wait = SHORT_WAIT_SECONDS if self._acknowledger.waits_for_standby else WAIT_SECONDS
                time.sleep(PAUSE_SECONDS if len(lines) < MANY_LINES else 0)
            elif not lines or any(line["cursor"] == end for line in lines):
                return
            elif end is None or len(lines) < MANY_LINES:  # A gap or another copier may have taken the last end.
                end = self._source.end()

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

    def _store(self, state: State, reading: Reading) -> bool:
        """In parts, if the database's time limits demand it. Returns False if another copier was faster."""

        def store_part(after: int, through: int) -> State | None:
            part = Reading(state.cursor if after else reading.after, reading.page.part(after, through))
            return self._store_at_once(state, part)

        for stored in self._stride.walk(0, max(1, len(reading.page.lines)), store_part):
            if stored is None:
                return False
            self._database.note_progress()
            if (state := self._amender.finish(stored)).cursor != stored.cursor:
                return False
        return True

    def _store_at_once(self, state: State, reading: Reading) -> State | None:
        """Returns the new state, or None if another copier was faster."""
        page = reading.page
        with self._database.transaction() as connection:
            # A gap or a loss gets the time of the next line. Until that comes, a cursor that the cluster knows stays.
            if not page.lines and (page.missed or reading.after is not None):
                return state if tables.state(connection) == state else None
            if tables.state(connection, lock=True) != state:
                return None
            is_second_restore = reading.after not in (None, state.cursor)
            lines = _unknown(connection, page.lines, state) if not is_second_restore else page.lines
            last_number = _former_number(connection, state) if is_second_restore else state.number
            rows = tables.with_gap(lines, last_number=last_number, missed=page.missed and len(lines) == len(page.lines))
            new = replace(state, cursor=page.next, position=state.position + len(rows))
            due: list[Amendment] = []
            if rows:
                new = replace(new, number=rows[-1]["number"], at=datetime.fromisoformat(rows[-1]["at"]))
                new = _with_former(new, state, reading.after, rows)
                if is_second_restore:
                    due += amendments.of_second_restore(connection, rows[0], state)
                if rows[0]["number"] <= last_number:
                    due.append(amendments.of_loss(rows[0], state))
                due += amendments.of_names(rows, state)
                append(connection, rows, state)
            # Unless the database has a time limit, nobody sees a line without the changes that it brings.
            if self._stride.has_met_limit:
                new, due = replace(new, amendments=due), []
            finished = [amendments.amend(connection, amendment) for amendment in due]
            _write_state(connection, new)
            note_page(connection, new.position, page.next)
        self.copied += len(lines)
        for amendment in finished:
            amendments.announce(amendment)
        if len(rows) > len(lines):
            log.warning(
                "lines before number %s are gone: the archive was no reader then, a full outbox has dropped them, or "
                "the database has gone back in time. If keys were erased in that time, erase them again",
                lines[0]["number"],
            )
        return new


def _write_state(connection: Connection, new: State) -> None:
    query = """
        UPDATE millrace_archive SET cursor = %s, position = %s, number = %s, former_cursor = %s, former_position = %s,
            at = %s, amendments = %s"""
    places = (new.cursor, new.position, new.number, new.former_cursor, new.former_position)
    connection.execute(query, (*places, new.at, Jsonb(new.amendments)))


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
