"""Lets the nodes free lines, some minutes after they were stored.

PostgreSQL may fail over to a replica that lacks the latest lines. That replica's cursor is as old as its lines, so the
copier reads them again, if the nodes still have them.
"""

from .._errors import InvalidCall
from .database import Connection, Database
from .source import Source

CROWDED = 0.4
"""From this part of the outbox on, lines are acknowledged early. At half, the nodes warn that their reader is away."""
_RIPE = "SELECT max(position) FROM millrace_pages WHERE stored_at <= clock_timestamp() - %s * interval '1 second'"
_OLDER_HALF = "SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY position) FROM millrace_pages"


def note_page(connection: Connection, position: int, cursor: str) -> None:
    """Call it in the transaction that stores the page."""
    query = """
        INSERT INTO millrace_pages VALUES (%s, %s)
        ON CONFLICT (position) DO UPDATE SET cursor = excluded.cursor, stored_at = excluded.stored_at"""
    connection.execute(query, (position, cursor))


class Acknowledger:
    def __init__(self, source: Source, database: Database, delay: float) -> None:
        self._source, self._database, self._delay = source, database, delay

    def run(self, outbox_used: float) -> None:
        self._acknowledge_through(_RIPE, self._delay)
        if self._delay and outbox_used >= CROWDED:
            while self._source.outbox_held() >= CROWDED and self._acknowledge_through(_OLDER_HALF):
                pass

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
