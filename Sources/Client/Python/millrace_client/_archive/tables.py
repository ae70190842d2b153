"""What all commands know about the archive's rows."""

from dataclasses import dataclass, field
from datetime import datetime
from typing import Literal, TypedDict

from .database import Connection
from .failure import Exit, Failure
from .source import Line
from .text import nanoseconds

VERSION = 7

COLUMNS = (
    *("position", "number", "at", "kind", "rule", "key", "id", "labels", "made_by", "window_start"),
    *("tokens", "used_after", "credits", "credits_after", "reason", "erased", "lost_at"),
)
"""Those of release 0.5.0 that a checksum covers."""
LATER_COLUMNS = {"plan": 3, "terms": 4, "fingerprint": 4}
"""The others, each with the version that has added it."""
ROW_COLUMNS = ("overage", "from_credits", "granted", "forgiven", "row_limit", "start_ns", "end_ns", "left_ns")
"""What a line says of its row in the export. They share one hash."""
ROW_VERSION = 7

AmendmentKind = Literal["erase", "hash", "lose", "regain"]


class Amendment(TypedDict):
    """A change that the rows at the positions from `after + 1` to `through` still need. It is stored as JSON."""

    kind: AmendmentKind
    after: int
    through: int
    values: dict[str, object]
    """The parameters of the kind's statement."""
    changed: int
    """The number of rows so far."""


@dataclass(frozen=True, slots=True)
class State:
    """The one row of `millrace_archive`."""

    version: int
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
    accepted: list[datetime] = field(default_factory=list, compare=False)
    """The times of the gaps and restores that an operator has accepted."""
    reader: str | None = field(default=None, compare=False)
    """The name under which it has last read the journal."""
    salt: str = ""
    """For the fingerprints of erased keys."""
    amendments: list[Amendment] = field(default_factory=list)
    """In their order. No line is stored while there are any."""


def exist(connection: Connection) -> bool:
    return connection.execute("SELECT to_regclass('millrace_archive') IS NOT NULL").fetchall() == [(True,)]


def state(connection: Connection, *, lock: bool = False) -> State:
    if not exist(connection):
        raise Failure(Exit.CONFIGURATION, "the database has no archive: run 'millrace-archive copy' first")
    rows = connection.execute("SELECT * FROM millrace_archive" + (" FOR UPDATE" if lock else "")).fetchall()
    if len(rows) != 1 or not 1 <= rows[0][0] <= VERSION:
        raise Failure(Exit.CONFIGURATION, "the table millrace_archive is damaged, or of a later release")
    return State(*rows[0])


def times_of_losses(connection: Connection) -> list[datetime]:
    """Each `lost_at` once. It reads one entry of the index for each, and not one for each lost line."""
    query = """
        WITH RECURSIVE loss AS (
            SELECT min(lost_at) AS at FROM millrace_journal WHERE lost_at IS NOT NULL
            UNION ALL SELECT (SELECT min(lost_at) FROM millrace_journal WHERE lost_at > loss.at) FROM loss
            WHERE at IS NOT NULL)
        SELECT at FROM loss WHERE at IS NOT NULL"""
    return [at for (at,) in connection.execute(query)]


def checksum(**replaced: str) -> str:
    """SQL for a row's checksum, with other expressions in place of some columns. It finds mistakes, not forgeries."""
    row = ", ".join(replaced.get(name, name) for name in COLUMNS)
    later = (replaced.get(name, name) for name in LATER_COLUMNS)
    # A row keeps the checksum that it had before there were such columns.
    hashes = (f"CASE WHEN {value} IS NULL THEN 0 ELSE {_hash(value)} END" for value in later)
    of_row = ", ".join(replaced.get(name, name) for name in ROW_COLUMNS)
    last = f"CASE WHEN num_nonnulls({of_row}) = 0 THEN 0 ELSE {_hash(of_row)} END"
    return f"({' # '.join((_hash(row), *hashes, last))})"


def _hash(values: str) -> str:
    return f"('x' || encode(substr(sha256(record_send(ROW({values}))), 1, 8), 'hex'))::bit(64)::bigint"


def row_values(line: Line) -> tuple[int | None, ...]:
    """The values of `ROW_COLUMNS`."""
    if "overage" not in line:
        return (None,) * len(ROW_COLUMNS)
    start, end = nanoseconds(line.get("exactStart") or line["window"]), nanoseconds(line["windowEnd"])
    left = nanoseconds(line["leftAt"]) if "leftAt" in line else None
    changes = line["overage"], line["fromCredits"], line.get("granted"), line.get("forgiven")
    return *changes, line["limit"], start, end, left


def with_gap(lines: list[Line], *, last_number: int, missed: bool) -> list[Line]:
    """A page's lines, after a row of the kind `gap` if lines before them are gone. It has the first missing number."""
    if not lines or not (missed or lines[0]["number"] > last_number + 1):
        return lines
    return [{"number": min(last_number + 1, lines[0]["number"]), "at": lines[0]["at"], "kind": "gap"}, *lines]
