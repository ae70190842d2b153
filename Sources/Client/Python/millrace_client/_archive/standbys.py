"""Finds out which lines would survive a failover of the database.

PostgreSQL tells how much of its log each standby has on disk. So the copier notes how long that log was after each
page, and compares.
"""

import time
from collections import deque
from datetime import datetime
from typing import NamedTuple

from .database import Connection

_MOST_MARKS = 4096
"""A copier that has caught up stores five pages a second, so these reach back 13 minutes."""
# A slot tells every role where its standby is, even while that is away. Without one, it takes pg_read_all_stats.
# Backups and subscribers of logical replication are no standbys.
_STANDBYS = """
    SELECT 'slot ' || slot_name, (restart_lsn - '0/0')::bigint, active FROM pg_replication_slots
    WHERE slot_type = 'physical' AND NOT temporary AND (active OR restart_lsn IS NOT NULL)
    UNION ALL
    SELECT concat_ws(' at ', application_name, host(client_addr)), min(coalesce(flush_lsn - '0/0', 0))::bigint, true
    FROM pg_stat_replication WHERE application_name <> 'pg_basebackup' AND NOT EXISTS (
        SELECT FROM pg_replication_slots WHERE active_pid = pid AND (slot_type = 'logical' OR NOT temporary))
    GROUP BY 1"""


class _Mark(NamedTuple):
    """A standby with `log_bytes` of the log has the rows through `position`."""

    position: int
    log_bytes: int


class _Standby(NamedTuple):
    log_bytes: int
    """It is 0 if the database does not tell."""
    seen_at: float
    """When it was last connected, or else when it was first listed."""


class Lag(NamedTuple):
    """The standby that is furthest behind, and the position through which it is known to have the rows."""

    standby: str
    position: int
    is_behind: bool
    is_hidden: bool
    """The database does not tell how far it is."""


class Standbys:
    def __init__(self, patience: float) -> None:
        """A standby that has been away for `patience` seconds no longer counts."""
        self._patience = patience
        self._server_start: datetime | None = None
        self._standbys: dict[str, _Standby] = {}
        self._marks: deque[_Mark] = deque(maxlen=_MOST_MARKS)

    def look(self, connection: Connection) -> Lag | None:
        """Call it after each page. Returns None if there is no standby."""
        ((start,),) = connection.execute("SELECT pg_postmaster_start_time()")
        if start != self._server_start:  # Another server has other standbys, and another log.
            self._server_start, self._standbys = start, {}
            self._marks.clear()
        if not (standbys := self._current(connection)):
            return None
        query = "SELECT position, (pg_current_wal_flush_lsn() - '0/0')::bigint FROM millrace_archive"
        mark = _Mark(*connection.execute(query).fetchall()[0])
        if self._marks and mark.position < self._marks[-1].position:  # The tables have been loaded from a dump.
            self._marks.clear()
        if not self._marks or mark.position > self._marks[-1].position:
            self._marks.append(mark)
        log_bytes, name = min((standby.log_bytes, name) for name, standby in standbys.items())
        position = next((mark.position for mark in reversed(self._marks) if mark.log_bytes <= log_bytes), -1)
        return Lag(name, position, is_behind=position < mark.position, is_hidden=log_bytes == 0)

    def _current(self, connection: Connection) -> dict[str, _Standby]:
        """A standby that has lost its connection may still take over, so it counts for a while."""
        now, listed = time.monotonic(), {}
        for name, log_bytes, is_connected in connection.execute(_STANDBYS):
            before = None if is_connected else self._standbys.get(name)
            listed[name] = _Standby(log_bytes or 0, before.seen_at if before else now)
        known = self._standbys | listed
        current = {name: standby for name, standby in known.items() if now - standby.seen_at < self._patience}
        self._standbys = current | listed
        return current
