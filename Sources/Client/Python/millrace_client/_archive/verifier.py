"""`millrace-archive verify`.

The export is read while calls go on. So the verifier notes where the archive ends, reads the export, and then reads the
journal to its end: from the archive, and from the outbox what the archive lacks. Each row must be a value that its
window had in between. PostgreSQL sorts rows and lines by key, so only one key is in memory at a time.
"""

import itertools
from collections.abc import Iterator
from datetime import UTC, datetime, timedelta
from typing import Any

import psycopg

from . import tables
from .audit import Audit, Break, Entry, Scope
from .database import Connection
from .failure import Exit, Failure
from .outbox import Missed, Outbox, load_outbox
from .report import Report, subject
from .source import Source
from .tables import State
from .text import counted, stored, utc

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MARGIN = timedelta(minutes=1)
"""A row's start may be shown some seconds late."""
_MOST_SECONDS_BEHIND = 3600
"""A copier that leaves lines waiting for longer has stopped, or cannot keep up."""
_LINES = f"""(
    SELECT {", ".join(tables.COLUMNS)} FROM millrace_journal WHERE lost_at IS NULL AND number < %(first_waiting)s
    UNION ALL SELECT * FROM incoming) AS lines"""
"""The journal as the cluster has it."""
_BY_KEY = f"""
    SELECT * FROM (
        SELECT rule, key, position, at, kind, window_start, coalesce(tokens, 0), coalesce(used_after, 0),
            coalesce(credits, 0), coalesce(credits_after, 0)
        FROM {_LINES} WHERE position >= %(first)s AND key IS NOT NULL
        UNION ALL SELECT rule, key, 0, NULL, NULL, window_start, 0, used, 0, 0 FROM exported) AS everything
    ORDER BY rule COLLATE "C", key COLLATE "C", position"""
"""A key's rows of the export come first, with the position 0."""


class Verifier:
    """One run."""

    def __init__(self, source: Source, connection: Connection, since: datetime | None) -> None:
        self._source, self._connection, self._since = source, connection, since
        self._report = Report()
        self._rows = 0
        self._rows_since: dict[str, datetime] = {}
        self._lines_since = since

    def run(self) -> Exit:
        connection = self._connection
        if not tables.exist(connection):
            raise Failure(Exit.CONFIGURATION, "the database has no archive: run 'millrace-archive copy' first")
        settled = tables.state(connection).position
        self._load_export()
        tables.create_incoming(connection)
        connection.isolation_level = psycopg.IsolationLevel.REPEATABLE_READ
        accepts_gaps = False
        while True:
            try:
                with connection.transaction():
                    state = tables.state(connection)
                    self._check(state, load_outbox(self._source, connection, state, accepts_gaps=accepts_gaps), settled)
                break
            except Missed:
                accepts_gaps = tables.state(connection) == state
        if self._report.differences:
            return Exit.DIFFERENCE
        if not self._rows_since:
            raise Failure(Exit.CONFIGURATION, "no rule has a journal, so there is no export to compare")
        return Exit.DONE

    def _load_export(self) -> None:
        self._connection.execute(
            "CREATE TEMP TABLE exported (rule text, key text, window_start timestamptz, used int8)"
        )
        for rule, per in self._source.periods().items():
            since = asked = self._since or _EPOCH
            for page in self._source.export(rule, per, asked):
                if "missingUntil" in page:
                    since = max(since, datetime.fromisoformat(page["missingUntil"]))
                with self._connection.cursor().copy("COPY exported FROM STDIN") as copy:
                    for row in page["usage"]:
                        copy.write_row((rule, stored(row["key"]), row["start"], row["used"]))
                self._rows += len(page["usage"])
            self._rows_since[rule] = since
            if self._since is not None and since > asked:
                self._report.note(f"rule {rule}: the export may lack windows that ended up to {utc(since)}")
        if self._since is not None:
            query = "SELECT least(min(window_start), %s) FROM exported"
            self._lines_since = self._connection.execute(query, [self._since]).fetchall()[0][0] - _MARGIN

    def _check(self, state: State, outbox: Outbox, settled: int) -> None:
        first = self._first_position(state)
        values = {"first": first, "last": state.position, "first_waiting": outbox.first_number, "settled": settled}
        self._check_rows(values)
        breaks = self._breaks(values)
        if outbox.ends_in_gap:
            breaks.append((None, Break(state.position + outbox.count + 1, None, "gap")))
        for _, gap in breaks:
            if gap.reason == "gap" and gap.position >= first:
                until = f", before {utc(gap.at)}" if gap.at else ""
                self._report.difference(f"lines are missing in a gap at position {gap.position}{until}")
        for rule, rows in itertools.groupby(self._select(_BY_KEY, values), lambda row: row[0]):
            own = [one for concerns, one in breaks if concerns in (None, rule)]
            scope = Scope(own, settled, self._lines_since if first > 1 else None, self._rows_since.get(rule))
            for key, entries in itertools.groupby(rows, lambda row: row[1]):
                self._report.findings(rule, key, Audit(scope).findings(Entry._make(row[2:]) for row in entries))
        waiting = self._count("incoming", first)
        if waiting:
            self._check_lag(waiting)
        self._report.finish(self._count("millrace_journal", first) + waiting, self._rows)

    def _count(self, table: str, first: int) -> int:
        query = f"SELECT count(*) FROM {table} WHERE position >= %s AND kind <> 'gap'"
        return int(self._connection.execute(query, [first]).fetchall()[0][0])

    def _check_lag(self, waiting: int) -> None:
        text = f"the archive is {counted(waiting, 'line')} behind the cluster"
        if (seconds := self._source.longest_wait()) > _MOST_SECONDS_BEHIND:
            self._report.difference(f"{text}, and lines have waited for {seconds // 60} minutes: see that 'copy' runs")
        else:
            self._report.note(text)

    def _first_position(self, state: State) -> int:
        """That of the last line before those that count, so that no change at the border goes unnoticed.

        If that line was deleted and was old enough for it, the check begins behind it.
        """
        if self._lines_since is None:
            return 1
        # Times can go back, so the earliest position need not have the earliest time.
        query = """
            SELECT position, previous_at FROM millrace_journal
            WHERE position = (SELECT min(position + 0) FROM millrace_journal WHERE at >= %s)"""
        found = self._connection.execute(query, [self._lines_since]).fetchone()
        first, previous_at = found or (state.position + 1, state.at)
        query = "SELECT coalesce(max(position), 0) FROM millrace_journal WHERE position < %s"
        before = self._connection.execute(query, [first]).fetchall()[0][0]
        has_gone = before < first - 1 and previous_at is not None and previous_at < self._lines_since
        return int(first if has_gone else max(before, 1))

    def _check_rows(self, values: dict[str, int]) -> None:
        """Finds changes that no sum shows, such as another label, or a missing line of 0 tokens."""
        changed = f"""
            SELECT position, rule, key, window_start FROM millrace_journal
            WHERE position >= %(first)s AND checksum <> {tables.checksum()} ORDER BY position"""
        for position, *names in self._select(changed, values):
            whose = subject(*names)
            self._report.difference(f"{whose}{whose and ': '}the line at position {position} was changed")
        holes = """
            SELECT before + 1, position - 1 FROM (
                SELECT position, lag(position, 1, %(first)s::int8 - 1) OVER (ORDER BY position) AS before FROM (
                    SELECT position FROM millrace_journal WHERE position >= %(first)s
                    UNION SELECT %(last)s::int8 + 1) AS positions) AS pairs
            WHERE position > before + 1"""
        for low, high in self._select(holes, values):
            which = f"line at position {low} was" if low == high else f"lines at positions {low} to {high} were"
            self._report.difference(f"the {which} deleted")

    def _breaks(self, values: dict[str, int]) -> list[tuple[str | None, Break]]:
        """Each with the rule that it concerns, if that is only one."""
        query = f"""
            SELECT rule, position, at, CASE kind WHEN 'erase' THEN 'erasure' ELSE coalesce(reason, kind) END
            FROM {_LINES} WHERE key IS NULL AND NOT (erased AND kind = 'break')
                AND kind IN ('break', 'gap', 'erase') AND (kind <> 'erase' OR position > %(settled)s)
            ORDER BY position"""
        breaks = [(rule, Break(*rest)) for rule, *rest in self._select(query, values)]
        restores = [one for _, one in breaks if one.reason in ("restore", "gap")]
        lost = """
            SELECT rule, position FROM millrace_journal
            WHERE kind = 'erase' AND (lost_at IS NOT NULL OR number >= %(first_waiting)s)"""
        for rule, position in self._select(lost, values):
            restore = next((one for one in restores if one.position > position), None)
            if restore is not None and (undone := (rule, restore._replace(reason="undone-erasure"))) not in breaks:
                breaks.append(undone)
        return breaks

    def _select(self, query: str, values: dict[str, int]) -> Iterator[tuple[Any, ...]]:
        with self._connection.cursor("verify", binary=True) as cursor:
            cursor.itersize = 10_000
            yield from cursor.execute(query, values)
