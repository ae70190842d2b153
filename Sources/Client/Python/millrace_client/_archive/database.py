"""Connects to PostgreSQL, and waits through outages."""

import logging
import time
from collections.abc import Callable
from typing import Any, TypeVar

import psycopg
from psycopg import errors, pq
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from .._errors import Unavailable
from .failure import Exit, Failure

T = TypeVar("T")
Connection = psycopg.Connection[tuple[Any, ...]]

log = logging.getLogger("millrace-archive")

RETRY_SECONDS = 0.5
# Without these, a database that has vanished would be noticed after two hours.
_DEFAULTS = {
    "connect_timeout": "10",
    "keepalives_idle": "30",
    "keepalives_interval": "10",
    "keepalives_count": "3",
    "tcp_user_timeout": "60000",
    "fallback_application_name": "millrace-archive",
}
# A database is read-only for a while when another one takes its place.
_OUTAGES = (
    Unavailable,
    psycopg.OperationalError,
    errors.ReadOnlySqlTransaction,
    errors.IdleInTransactionSessionTimeout,
)


class Database:
    def __init__(self, address: str) -> None:
        try:
            given = conninfo_to_dict(address)
        except psycopg.Error:  # Its message may quote a password.
            raise Failure(Exit.USAGE, "name the database as postgresql://USER@HOST/NAME, or as 'dbname=NAME'") from None
        self._address = make_conninfo("", **{**_DEFAULTS, **given, "client_encoding": "UTF8"})
        self._has_connected = False
        self._outage: tuple[float, str] | None = None
        """When it began, and the last reason that was logged."""

    def run(self, work: Callable[[Connection], T], patience: float) -> T:
        """Begins the work anew with a new connection after each failure, unless an outage lasts `patience` seconds."""
        while True:
            try:
                with self._connect() as connection:
                    return work(connection)
            except _OUTAGES as error:
                are_nodes_down = isinstance(error, Unavailable)
                reason = f"{'the nodes' if are_nodes_down else 'the database'}: {_sentence(error)}"
                # The client has waited for the nodes already.
                began, logged = self._outage or (time.monotonic(), "")
                if time.monotonic() - began >= patience or (are_nodes_down and patience < float("inf")):
                    raise Failure(Exit.TRY_AGAIN, reason) from None
                if reason != logged:
                    log.warning("waiting for %s", reason)
                self._outage = began, reason
                time.sleep(RETRY_SECONDS)
            except psycopg.Error as error:
                raise Failure(Exit.CONFIGURATION, f"the database: {_sentence(error)}") from None

    def note_progress(self) -> None:
        """Ends an outage."""
        if self._outage is not None:
            log.info("copying again")
        self._outage = None

    def _connect(self) -> Connection:
        # If a server is up and refuses the first connection, the name or the password is wrong.
        is_up = not self._has_connected and pq.PGconn.ping(self._address.encode()) == pq.Ping.OK
        try:
            connection = psycopg.connect(self._address, autocommit=True, prepare_threshold=None)
        except psycopg.OperationalError as error:
            if is_up and pq.PGconn.ping(self._address.encode()) == pq.Ping.OK:
                raise Failure(Exit.CONFIGURATION, f"the database: {_sentence(error)}") from None
            raise
        self._has_connected = True
        if (encoding := connection.info.parameter_status("server_encoding")) != "UTF8":
            connection.close()
            raise Failure(Exit.CONFIGURATION, f"the database has the encoding {encoding}: create it with UTF8")
        connection.isolation_level = psycopg.IsolationLevel.READ_COMMITTED
        connection.execute("SET DateStyle = ISO; SET TimeZone = UTC")
        return connection


def _sentence(error: Exception) -> str:
    # The details of the server's messages may quote a whole row.
    message = error.diag.message_primary if isinstance(error, psycopg.Error) else None
    return " ".join((message or str(error)).split())
