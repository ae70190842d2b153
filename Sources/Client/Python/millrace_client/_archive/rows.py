"""Adds and changes the rows of `millrace_journal`, in as many statements as the database's time limit demands."""

import json
from collections import defaultdict
from collections.abc import Callable, Iterator
from typing import Any

from psycopg.errors import QueryCanceled

from . import tables
from .database import Connection, T
from .source import Line
from .stride import Stride
from .tables import State
from .text import fingerprint, stored

_FIELDS = {
    "number": ("number", "bigint"),
    "at": ("at", "timestamptz"),
    "kind": ("kind", "text"),
    "rule": ("rule", "text"),
    "key": ("key", "text"),
    "id": ("id", "text"),
    "by": ("made_by", "text"),
    "window": ("window_start", "timestamptz"),
    "plan": ("plan", "text"),
    "tokens": ("tokens", "bigint"),
    "usedAfter": ("used_after", "bigint"),
    "credits": ("credits", "bigint"),
    "creditsAfter": ("credits_after", "bigint"),
    "reason": ("reason", "text"),
    "erased": ("is_erased", "boolean"),
    "terms": ("terms", "jsonb"),
    "fingerprint": ("fingerprint", "text"),
}
"""The fields of a line but its labels, each with its column and type."""
_SEPARATOR, _NULL = "\n", "\t"
"""No stored text has control characters."""
# COPY would need a temporary table, since the database computes the checksum. Texts are faster than arrays or JSON.
_INSERT = f"""
    INSERT INTO millrace_journal
    SELECT {", ".join(tables.COLUMNS)}, {tables.checksum()},
        lag(at, 1, %(previous)s::timestamptz) OVER (ORDER BY place), {", ".join(tables.LATER_COLUMNS)}
    FROM (
        SELECT %(position)s::bigint + place AS position, place, NULL::timestamptz AS lost_at,
            {", ".join(f"{column}::{kind}" for column, kind in _FIELDS.values())},
            coalesce(is_erased::boolean, false) AS erased, nullif(labels, 'null') AS labels
        FROM ROWS FROM (
            {", ".join(f"unnest((string_to_array(%({name})s, %(separator)s, %(null)s))[2:])" for name in _FIELDS)},
            jsonb_array_elements(%(labels)s::jsonb)
        ) WITH ORDINALITY AS line ({", ".join(column for column, _ in _FIELDS.values())}, labels, place)
        OFFSET 0) AS lines"""
_FORMS: dict[str, Callable[[Any], str]] = {
    **dict.fromkeys(("key", "id", "by"), stored),
    "plan": lambda plan: plan or "",
    "terms": json.dumps,
}
_NAMES = ("key", "id", "labels", "terms")
_BLANK = {"key": "NULL::text", "id": "NULL::text", "labels": "NULL::jsonb", "terms": "NULL::jsonb", "erased": "true"}
_LOST = {"lost_at": "%(at)s::timestamptz"}
_HASHED = {
    "key": r"""(
        SELECT 'sha256:' || left(encode(sha256(
            string_agg(coalesce(decode(part[1], 'hex'), convert_to(part[2], 'UTF8')), '' ORDER BY place)), 'hex'), 32)
        FROM regexp_matches(key, '\\x([0-9a-f]{2})|([^\\]+|.)', 'g') WITH ORDINALITY AS parts (part, place))"""
}
"""The name that the cluster gives a key that is a credential: the hash of its bytes."""
_IS_SECRET = r"key !~ '^(sha256:[0-9a-f]{32}|address:.*|(([0-9a-fA-F]*:){2,8}[0-9a-fA-F.]*|\d+(\.\d+){3})(/\d+)?)?$'"
_to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


class Rows:
    """The caller has locked the archive's state. Its transaction makes all the statements one change."""

    def __init__(self) -> None:
        self._strides: defaultdict[str, Stride] = defaultdict(Stride)

    def append(self, connection: Connection, lines: list[Line], state: State) -> None:
        """Also changes the names in all rows, if these lines say that keys were erased or hashed."""
        rows, erased = list(lines), set[tuple[str, str]]()
        for index, line in reversed(list(enumerate(lines))):
            if line["kind"] == "erase" and "key" in line:
                erased.add((line["rule"], line["key"]))
            if erased and (line.get("rule"), line.get("key")) in erased:
                rows[index] = {name: value for name, value in line.items() if name not in _NAMES} | {"erased": True}
                if line["kind"] == "erase":
                    rows[index]["fingerprint"] = fingerprint(state.salt, line["rule"], stored(line["key"]))

        def insert(after: int, through: int) -> int:
            previous = rows[after - 1]["at"] if after else state.at
            values = {**_columns(rows[after:through]), "position": state.position + after, "previous": previous}
            return connection.execute(_INSERT, values).rowcount

        if hashed := [line["rule"] for line in lines if line.get("reason") == "hashed"]:
            self._amend(connection, _HASHED, f"rule = ANY(%(rules)s) AND {_IS_SECRET}", 0, state.position, rules=hashed)
        if erased:
            which = "key = ANY(%(keys)s) AND (rule, key) IN (SELECT * FROM unnest(%(rules)s::text[], %(keys)s::text[]))"
            rules, keys = [rule for rule, _ in erased], [stored(key) for _, key in erased]
            self._amend(connection, _BLANK, which, 0, state.position, rules=rules, keys=keys)
        sum(self._walk(connection, _INSERT, 0, len(rows), insert))

    def lose_from(self, connection: Connection, first: Line, state: State) -> int:
        """The cluster gives out a number again, so it has lost the line that had it, and all later ones."""
        query = """
            SELECT position FROM millrace_journal
            WHERE position <= %s AND position > %s AND lost_at IS NULL AND number < %s ORDER BY position DESC LIMIT 1"""

        def search(newest: int, oldest: int) -> tuple[Any, ...] | None:
            values = (state.position - newest, state.position - oldest, first["number"])
            return connection.execute(query, values).fetchone()

        (kept,) = next(filter(None, self._walk(connection, query, 0, state.position, search)), (0,))
        return self._amend(connection, _LOST, "lost_at IS NULL", kept, state.position, at=first["at"])

    def take_back_restore(self, connection: Connection, at: str, state: State) -> int:
        """A second restore may come from a later backup, which has lines that the first one has lost."""
        former = state.former_position or 0
        query = "SELECT max(lost_at) FROM millrace_journal WHERE position = %s"
        ((first,),) = connection.execute(query, [former])
        self._amend(connection, {"lost_at": "NULL::timestamptz"}, "lost_at = %(at)s", 0, former, at=first)
        return self._amend(connection, _LOST, "lost_at IS NULL", former, state.position, at=at)

    def _amend(
        self, connection: Connection, columns: dict[str, str], which: str, after: int, through: int, **values: object
    ) -> int:
        """Returns the number of changed rows. A row whose checksum was wrong before still has a wrong one."""
        query = f"""
            UPDATE millrace_journal SET {", ".join(f"{name} = {value}" for name, value in columns.items())},
                checksum = checksum # {tables.checksum()} # {tables.checksum(**columns)}
            WHERE position > %(after)s AND position <= %(through)s AND {which}"""

        def update(after: int, through: int) -> int:
            return connection.execute(query, {**values, "after": after, "through": through}).rowcount

        return sum(self._walk(connection, query, after, through, update))

    def _walk(
        self, connection: Connection, query: str, after: int, through: int, step: Callable[[int, int], T]
    ) -> Iterator[T]:
        def in_savepoint(after: int, through: int) -> T:
            connection.execute("SAVEPOINT step")
            try:
                result = step(after, through)
            except QueryCanceled:
                connection.execute("ROLLBACK TO step; RELEASE step")
                raise
            connection.execute("RELEASE step")
            return result

        return self._strides[query].walk(after, through, in_savepoint)


def _columns(lines: list[Line]) -> dict[str, str]:
    """The values of the insertion."""
    values = {"separator": _SEPARATOR, "null": _NULL}
    for name in _FIELDS:
        form = _FORMS.get(name, str)
        # Without the first separator, one empty text would be no text.
        values[name] = _SEPARATOR + _SEPARATOR.join([form(line[name]) if name in line else _NULL for line in lines])
    labels = (line.get("labels", {}).items() for line in lines)
    return values | {"labels": _to_json([{stored(n): stored(value) for n, value in own} or None for own in labels])}
