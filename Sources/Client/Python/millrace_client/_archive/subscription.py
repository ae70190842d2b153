"""Makes the archive a reader of the journal, with a name that belongs to its place.

A standby has the same system identifier and object ids as its primary, so it stays the same reader after a failover.
A database that was made from a dump has others, so it takes no lines from the original.
"""

import hashlib
import re

from .database import Connection, Database, log
from .source import Page, Source
from .tables import State

_UNNAMED = "default"
"""The reader that an archive of release 0.5.0 has been."""
_PLACE = """
    SELECT datname, concat_ws(' ', system_identifier, oid, 'millrace_archive'::regclass::oid)
    FROM pg_control_system(), pg_database WHERE datname = current_database()"""


def reader_name(connection: Connection, state: State) -> str:
    ((database, place),) = connection.execute(_PLACE)
    ending = ":" + hashlib.sha256(place.encode()).hexdigest()[:10]
    if state.reader is not None and state.reader.endswith(ending):  # The database may have been renamed.
        return state.reader
    return f"archive:{re.sub(r'[^A-Za-z0-9._-]', '_', database)[:40]}{ending}"


def subscribe(source: Source, database: Database, state: State, first: Page, *, says_name: bool) -> None:
    """`first` is the page behind the archive's cursor. Read it first: a foreign cluster must get no reader."""
    name, former = source.reader, state.reader
    source.add_reader()
    if says_name or name != former:
        log.info("this archive is the reader '%s'. If you give it up, %s", name, _removal(name))
    if name == former:
        return
    if former == _UNNAMED and not _is_ahead(source, first):
        source.remove_reader(_UNNAMED)
    elif former is not None:
        log.warning(
            "this database comes from the archive of the reader '%s'. If it replaces that archive, %s, or the outbox "
            "will fill up",
            *(former, _removal(former)),
        )
    with database.transaction() as connection:
        connection.execute("UPDATE millrace_archive SET reader = %s", [name])


def _is_ahead(source: Source, first: Page) -> bool:
    """Whether the unnamed reader has acknowledged lines that this archive lacks. Then it is another archive."""
    theirs = source.page(None, size=1, reader=_UNNAMED).lines
    return first.missed or bool(first.lines and not (theirs and theirs[0]["number"] <= first.lines[0]["number"]))


def _removal(name: str | None) -> str:
    return f"run 'millrace journal readers --remove {name}'"
