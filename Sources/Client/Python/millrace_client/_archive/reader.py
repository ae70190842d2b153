"""Reads the archive in short transactions, so that no time limit and no standby ends the work for good."""

from datetime import UTC, datetime, timedelta
from typing import Any

from . import tables
from .database import Behind, Connection, Database
from .scratch import Row, Scratch
from .stride import Stride
from .tables import State

_MOST_ROWS = 20_000
_EPOCH, _MICROSECOND = datetime(1970, 1, 1, tzinfo=UTC), timedelta(microseconds=1)
_UNDO_LIFE = timedelta(minutes=61)
"""Only the line of an undone call tells whether it was a reservation, and that line is at most so much older."""


class Reader:
    def __init__(self, database: Database, scratch: Scratch) -> None:
        self._database, self._scratch = database, scratch
        self._rows, self._times = Stride(_MOST_ROWS), Stride()

    def state(self) -> State:
        """Waits until the stored rows agree with the latest lines."""

        def settled(connection: Connection) -> State:
            if (state := tables.state(connection)).amendments:
                raise Behind("'copy' has yet to finish an erasure, or another change of stored lines")
            return state

        return self._database.ask(settled)

    def load(self, after: int, through: int) -> None:
        """Copies the rows at these positions into the scratch file."""

        def read(after: int, through: int) -> tuple[int, list[Row]]:
            with self._database.transaction() as connection:
                if (state := tables.state(connection)).position < through:
                    raise Behind("it has gone back in time, and lacks lines that it had")
                return through, connection.execute(_rows_query(state), (after, through), binary=True).fetchall()

        def go_on() -> None:
            nonlocal after
            for end, rows in self._rows.walk(after, through, read):
                self._scratch.add(rows)
                after = end
                self._database.note_progress()

        self._database.patiently(go_on)

    def strays(self) -> list[Row]:
        """The position, rule, key and window of the rows behind the archive's end. No copier has written them."""
        return self._ask("""
            SELECT position, rule, key, date_part('epoch', window_start) FROM millrace_journal
            WHERE position > (SELECT position FROM millrace_archive) ORDER BY position LIMIT 1000""")

    def is_standby(self) -> bool:
        return bool(self._ask("SELECT WHERE pg_is_in_recovery()"))

    def is_erased(self, position: int) -> bool:
        return bool(self._ask("SELECT FROM millrace_journal WHERE position = %s AND erased", position))

    def first_position(self, since: datetime, state: State) -> int:
        """That of the last line before `since`, so that no change at the border goes unnoticed.

        If that line was deleted and was old enough for it, this is the position behind it.
        """
        first, previous_at = state.position + 1, state.at
        if (found := self._earliest(since)) is not None and found <= state.position:
            first = found
            ((previous_at,),) = self._ask("SELECT max(previous_at) FROM millrace_journal WHERE position = %s", found)
        ((before,),) = self._ask("SELECT coalesce(max(position), 0) FROM millrace_journal WHERE position < %s", first)
        has_gone = before < first - 1 and previous_at is not None and previous_at < since
        return int(first if has_gone else max(before, 1))

    def first_position_of_losses(self, state: State) -> int | None:
        """From where lines are needed to judge the restores that nobody has accepted. None if there are none."""
        firsts = [
            self._first_lost(at, state) for at in self._database.ask(tables.times_of_losses) if at not in state.accepted
        ]
        if not (found := [first for first in firsts if first is not None]):
            return None
        position, at = min(found)
        return min(position, self._earliest(at - _UNDO_LIFE) or position)

    def _first_lost(self, lost_at: datetime, state: State) -> tuple[int, datetime] | None:
        query = """
            SELECT position, at FROM millrace_journal WHERE position = (
                SELECT min(position + 0) FROM millrace_journal
                WHERE lost_at = %s AND position > %s AND position <= %s)"""

        def search(after: int, through: int) -> Any:
            with self._database.transaction() as connection:
                return connection.execute(query, (lost_at, after, through)).fetchone()

        stride = Stride()
        return self._database.patiently(lambda: next(filter(None, stride.walk(0, state.position, search)), None))

    def _earliest(self, since: datetime) -> int | None:
        """The lowest position with this time or a later one. Times can go back, so that need not be the earliest."""
        query = "SELECT min(position + 0) FROM millrace_journal WHERE at >= %s AND at < %s"

        def search(begin: int, end: int) -> Any:
            with self._database.transaction() as connection:
                times = [_EPOCH + count * _MICROSECOND for count in (begin, end)]
                return connection.execute(query, times).fetchall()[0][0]

        ((latest,),) = self._ask("SELECT max(at) FROM millrace_journal")
        begin, last = ((time - _EPOCH) // _MICROSECOND for time in (since, latest or _EPOCH))
        return self._database.patiently(
            lambda: min(filter(None, self._times.walk(begin, last + 1, search)), default=None)
        )

    def _ask(self, query: str, *values: object) -> list[Row]:
        def select(connection: Connection) -> list[Row]:
            return connection.execute(query, values).fetchall()

        return self._database.ask(select)


def _rows_query(state: State) -> str:
    """Only `copy` migrates the tables, so they may lack the later columns."""
    later = {name: name if state.version >= since else "NULL::text" for name, since in tables.LATER_COLUMNS.items()}
    later |= {name: name if state.version >= tables.ROW_VERSION else "NULL::bigint" for name in tables.ROW_COLUMNS}
    of_row = ", ".join(
        f"coalesce({later[name]}, 0)" if name in ("from_credits", "granted", "forgiven") else later[name]
        for name in tables.ROW_COLUMNS
    )
    detail = f"{later['terms']}::text, {later['fingerprint']}, CASE WHEN lost_at IS NOT NULL THEN labels::text END"
    return f"""
        SELECT rule, key, position, date_part('epoch', at), kind, date_part('epoch', window_start), coalesce(tokens, 0),
            coalesce(used_after, 0), coalesce(credits, 0), coalesce(credits_after, 0), id, date_part('epoch', lost_at),
            {later["plan"]}, coalesce({detail}), {of_row}, number, reason, erased,
            checksum <> {tables.checksum(**later)}
        FROM millrace_journal WHERE position > %s AND position <= %s"""
