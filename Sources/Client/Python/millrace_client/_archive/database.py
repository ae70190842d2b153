"""Connects to PostgreSQL, and waits through outages.

A pooler may give each transaction another session, and this session to another client. So all statements are in
transactions, and no setting, table or lock outlives its transaction.
"""

import contextlib
import logging
import math
import re
import time
from collections.abc import Callable, Iterator
from typing import Any, TypeVar

import psycopg
from psycopg import errors, sql

from .._errors import Unavailable
from .address import Address
from .failure import Exit, Failure

T = TypeVar("T")
Connection = psycopg.Connection[tuple[Any, ...]]

log = logging.getLogger("millrace-archive")

RETRY_SECONDS = 0.5
# A copier that freezes must not keep its lock, and an acknowledged line must be on the database's disk.
_SETTINGS = sql.SQL("""
    SET LOCAL DateStyle = ISO; SET LOCAL TimeZone = UTC; SET LOCAL idle_in_transaction_session_timeout = '60s';
    SELECT set_config('synchronous_commit', 'on', true) WHERE current_setting('synchronous_commit') = 'off';""")
_LASTING_REFUSAL = re.compile(
    r"authentication failed|no password supplied|pg_hba\.conf|does not exist|no such (database|user)|permission denied "
    r"for|not permitted to log in|unsupported startup parameter|does not support SSL|certificate|invalid .*(value|port)"
)
"""libpq gives a refused connection no code. Any other reason may pass, such as too many connections."""


class Behind(Exception):
    """The server lacks lines that the archive has had. It is a standby that lags, or has been one.

    Or its rows lack a change that `copy` is making.
    """


# A database is read-only for a while when another one takes its place.
_OUTAGES = (Unavailable, Behind, psycopg.OperationalError, errors.ReadOnlySqlTransaction)


class Database:
    def __init__(self, address: Address, patience: float) -> None:
        """`patience` is the number of seconds for which an outage may last."""
        self.schema = address.schema
        self._conninfo, self._patience = address.conninfo, patience
        self._connection: Connection | None = None
        """The latest one, which may be closed."""
        self._outage: tuple[float, str] | None = None
        """When it began, and the last reason that was logged."""

    @contextlib.contextmanager
    def transaction(self) -> Iterator[Connection]:
        connection = self._connection if self._connection and not self._connection.closed else self._connect()
        path = sql.SQL("SET LOCAL search_path = {}").format(sql.Identifier(self.schema)) if self.schema else sql.SQL("")
        try:
            with connection.transaction():
                connection.execute(_SETTINGS + path)
                yield connection
        except psycopg.Error as error:
            is_broken = connection.broken
            connection.close()
            if is_broken:  # Whatever the error's class is. A pooler may even hang up in the middle of a row.
                raise psycopg.OperationalError(_sentence(error)) from None
            raise

    def patiently(self, work: Callable[[], T]) -> T:
        """Begins the work anew with a new connection after each failure that may pass."""
        # If this is a part of a larger work, its success does not end that one's outage.
        outer, self._outage = self._outage, None
        while True:
            try:
                result = work()
            except _OUTAGES as error:
                self._wait_after(error)
            except psycopg.Error as error:
                raise Failure(Exit.CONFIGURATION, f"the database: {_sentence(error)}") from None
            else:
                self.note_progress()
                self._outage = outer
                return result

    def ask(self, work: Callable[[Connection], T]) -> T:
        """One transaction, which is repeated after each failure that may pass."""

        def attempt() -> T:
            with self.transaction() as connection:
                return work(connection)

        return self.patiently(attempt)

    def note_progress(self) -> None:
        """Ends an outage."""
        if self._outage is not None:
            log.info("working again")
        self._outage = None

    def close(self) -> None:
        if self._connection is not None:
            self._connection.close()

    def _wait_after(self, error: Exception) -> None:
        are_nodes_down = isinstance(error, Unavailable)
        reason = f"{'the nodes' if are_nodes_down else 'the database'}: {_sentence(error)}"
        began, logged = self._outage or (time.monotonic(), "")
        # The client has waited for the nodes already.
        if time.monotonic() - began >= self._patience or (are_nodes_down and self._patience < math.inf):
            raise Failure(Exit.TRY_AGAIN, reason) from None
        if reason != logged:
            log.warning("waiting for %s", reason)
        self._outage = began, reason
        time.sleep(RETRY_SECONDS)

    def _connect(self) -> Connection:
        try:
            connection = psycopg.connect(self._conninfo, autocommit=True, prepare_threshold=None)
        except psycopg.OperationalError as error:
            # What has worked once may work again, as after a change of passwords.
            if self._connection is None and _LASTING_REFUSAL.search(str(error)):
                raise Failure(Exit.CONFIGURATION, f"the database: {_sentence(error)}") from None
            raise
        self._connection = connection
        if (encoding := connection.info.parameter_status("server_encoding")) != "UTF8":
            raise Failure(Exit.CONFIGURATION, f"the database has the encoding {encoding}: create it with UTF8")
        connection.isolation_level = psycopg.IsolationLevel.READ_COMMITTED
        return connection


def _sentence(error: Exception) -> str:
    # The details of the server's messages may quote a whole row.
    message = error.diag.message_primary if isinstance(error, psycopg.Error) else None
    return " ".join((message or str(error)).split())
