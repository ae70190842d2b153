"""Lets the nodes free lines, some minutes after they were stored.

PostgreSQL may fail over to a replica that lacks the latest lines. That replica's cursor is as old as its lines, so the
copier reads them again, if the nodes still have them. A crowded outbox cannot wait for some minutes, so then the
copier also acknowledges the lines that all replicas have.
"""

import math
import time

from .._errors import InvalidCall
from .database import Connection, Database, log
from .source import Source
from .standbys import Lag, Standbys

CROWDED = 0.4
"""From this part of the outbox on, lines are acknowledged early. At half, the nodes warn that their reader is away."""
_WARNING_SECONDS = 60
"""The least time between two warnings."""
_RIPE = "SELECT max(position) FROM millrace_pages WHERE stored_at <= clock_timestamp() - %s * interval '1 second'"
_OLDER_HALF = "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY position) FROM millrace_pages"
_OLDER_HALF_THROUGH = _OLDER_HALF + " WHERE position <= %s"


def note_page(connection: Connection, position: int, cursor: str) -> None:
    """Call it in the transaction that stores the page."""
    query = """
        INSERT INTO millrace_pages VALUES (%s, %s)
        ON CONFLICT (position) DO UPDATE SET cursor = excluded.cursor, stored_at = excluded.stored_at"""
    connection.execute(query, (position, cursor))


class Acknowledger:
    def __init__(self, source: Source, database: Database, delay: float) -> None:
        self.waits_for_standby = False
        """The outbox is crowded with lines that a standby lacks."""
        self._source, self._database, self._delay = source, database, delay
        self._standbys = Standbys(delay)
        self._warned_at = -math.inf

    def run(self, outbox_used: float) -> None:
        self._acknowledge_through(_RIPE, self._delay)
        self.waits_for_standby = False
        if not self._delay:
            return
        with self._database.transaction() as connection:
            lag = self._standbys.look(connection)
        while outbox_used >= CROWDED and (outbox_used := self._source.outbox_held()) >= CROWDED:
            if lag is None:
                if not self._acknowledge_through(_OLDER_HALF):
                    return
            elif not self._acknowledge_through(_OLDER_HALF_THROUGH, lag.position):
                if lag.is_behind:
                    self._wait_for(lag)
                return

    def _wait_for(self, lag: Lag) -> None:
        self.waits_for_standby = True
        if time.monotonic() - self._warned_at < _WARNING_SECONDS:
            return
        self._warned_at = time.monotonic()
        remedy = ". To let 'copy' see how far it is, grant pg_read_all_stats to its role" if lag.is_hidden else ""
        log.warning("the outbox is crowded, but keeps the lines that the standby '%s' may lack%s", lag.standby, remedy)

    def _acknowledge_through(self, choice: str, *values: float) -> bool:
        """`choice` selects the position of a page. Returns whether there was one."""
        with self._database.transaction() as connection:
            query = f"SELECT position, cursor FROM millrace_pages WHERE position = ({choice})"
            page = connection.execute(query, values).fetchone()
        if page is None:
            return False
        position, cursor = page
        try:
            self._source.acknowledge(cursor)
        except InvalidCall as error:
            # The cluster has been replaced since the page was read. A later page acknowledges what the new one has.
            if error.code != "foreign-cursor":
                raise
        with self._database.transaction() as connection:
            connection.execute("DELETE FROM millrace_pages WHERE position <= %s", [position])
        return True
