"""The archive's tables, and how lines become their rows."""

import json
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import datetime

from .database import Connection
from .failure import Exit, Failure
from .source import Line
from .text import stored

VERSION = 1

_SCHEMA = f"""
CREATE TABLE millrace_journal (
    position bigint PRIMARY KEY,
    number bigint NOT NULL,
    at timestamptz NOT NULL,
    kind text NOT NULL,
    rule text,
    key text,
    id text,
    labels jsonb,
    made_by text,
    window_start timestamptz,
    tokens bigint,
    used_after bigint,
    credits bigint,
    credits_after bigint,
    reason text,
    erased boolean NOT NULL,
    lost_at timestamptz,
    checksum bigint NOT NULL,
    -- That of the row before. It tells how old deleted rows were.
    previous_at timestamptz
);
-- A B-tree would refuse the longest keys.
CREATE INDEX millrace_journal_key ON millrace_journal USING spgist (key);
CREATE INDEX millrace_journal_at ON millrace_journal (at);
CREATE INDEX millrace_journal_rare ON millrace_journal (kind, at)
    WHERE kind IN ('credits', 'set', 'expire', 'erase', 'break', 'gap');
CREATE INDEX millrace_journal_lost ON millrace_journal (lost_at) WHERE lost_at IS NOT NULL;
CREATE TABLE millrace_archive (
    version integer PRIMARY KEY,
    cursor text,
    position bigint NOT NULL,
    number bigint NOT NULL,
    former_cursor text,
    former_position bigint,
    at timestamptz
);
INSERT INTO millrace_archive VALUES ({VERSION}, NULL, 0, 0);
"""

COLUMNS = (
    *("position", "number", "at", "kind", "rule", "key", "id", "labels", "made_by", "window_start"),
    *("tokens", "used_after", "credits", "credits_after", "reason", "erased", "lost_at"),
)
_to_json = json.JSONEncoder(ensure_ascii=False).encode


@dataclass(frozen=True, slots=True)
class State:
    """The one row of `millrace_archive`."""

    cursor: str | None
    position: int
    """Of the last row. Unlike numbers, positions never repeat and have no holes."""
    number: int
    """Of the last line."""
    former_cursor: str | None
    """The cursor before the latest restore. A second restore of the same cluster knows only this one."""
    former_position: int | None
    at: datetime | None
    """Of the last row, even if that has been deleted."""


def exist(connection: Connection) -> bool:
    return connection.execute("SELECT to_regclass('millrace_archive') IS NOT NULL").fetchall() == [(True,)]


def create(connection: Connection) -> None:
    with connection.transaction():
        # Two copiers may start at once.
        connection.execute("SELECT pg_advisory_xact_lock(hashtext('millrace_archive'))")
        if not exist(connection):
            connection.execute(_SCHEMA)


def state(connection: Connection, *, lock: bool = False) -> State:
    rows = connection.execute("SELECT * FROM millrace_archive" + (" FOR UPDATE" if lock else "")).fetchall()
    if [row[0] for row in rows] != [VERSION]:
        raise Failure(Exit.CONFIGURATION, "the table millrace_archive is damaged, or of a later release")
    return State(*rows[0][1:])


def checksum(**replaced: str) -> str:
    """SQL for a row's checksum, with other expressions in place of some columns. It finds mistakes, not forgeries."""
    row = ", ".join(replaced.get(name, name) for name in COLUMNS)
    return f"('x' || encode(substr(sha256(record_send(ROW({row}))), 1, 8), 'hex'))::bit(64)::bigint"


def amendment(**values: str) -> str:
    """The beginning of an UPDATE. A row whose checksum was wrong before still has a wrong one afterwards."""
    changes = ", ".join(f"{name} = {value}" for name, value in values.items())
    return f"UPDATE millrace_journal SET {changes}, checksum = checksum # {checksum()} # {checksum(**values)}"


def create_incoming(connection: Connection) -> None:
    """Makes this connection's table for lines that are not in the archive yet. Each commit empties it."""
    columns = ", ".join(COLUMNS)
    connection.execute(
        f"CREATE TEMP TABLE incoming ON COMMIT DELETE ROWS AS SELECT {columns} FROM millrace_journal LIMIT 0"
    )


def fill_incoming(connection: Connection, lines: Iterable[Line], after: int) -> None:
    """Gives the lines the positions that follow `after`."""
    with connection.cursor().copy("COPY incoming FROM STDIN") as copy:
        for position, line in enumerate(lines, after + 1):
            get = line.get
            key, call, labels, by = get("key"), get("id"), get("labels"), get("by")
            copy.write_row(
                (
                    *(position, line["number"], line["at"], line["kind"], get("rule")),
                    key and stored(key),
                    call and stored(call),
                    _to_json({stored(name): stored(value) for name, value in labels.items()}) if labels else None,
                    by and stored(by),
                    *(get("window"), get("tokens"), get("usedAfter"), get("credits"), get("creditsAfter")),
                    *(get("reason"), get("erased", False), None),
                )
            )


def with_gap(lines: list[Line], *, last_number: int, missed: bool) -> list[Line]:
    """A page's lines, after a row of the kind `gap` if lines before them are gone. It has the first missing number."""
    if not lines or not (missed or lines[0]["number"] > last_number + 1):
        return lines
    return [{"number": min(last_number + 1, lines[0]["number"]), "at": lines[0]["at"], "kind": "gap"}, *lines]
