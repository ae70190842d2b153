"""Adds rows to `millrace_journal`."""

import json
from collections.abc import Callable
from typing import Any

from . import tables
from .database import Connection
from .source import Line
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
_NAMES_OF_TEXTS = (*_FIELDS, *tables.ROW_COLUMNS)
_TYPES = {**dict(_FIELDS.values()), **dict.fromkeys(tables.ROW_COLUMNS, "bigint")}
_UNNESTED = (f"unnest((string_to_array(%({name})s, %(separator)s, %(null)s))[2:])" for name in _NAMES_OF_TEXTS)
# COPY would need a temporary table, since the database computes the checksum. Texts are faster than arrays or JSON.
_INSERT = f"""
    INSERT INTO millrace_journal
    SELECT {", ".join(tables.COLUMNS)}, {tables.checksum()},
        lag(at, 1, %(previous)s::timestamptz) OVER (ORDER BY place), {", ".join(tables.LATER_COLUMNS)},
        {", ".join(tables.ROW_COLUMNS)}
    FROM (
        SELECT %(position)s::bigint + place AS position, place, NULL::timestamptz AS lost_at,
            {", ".join(f"{column}::{kind}" for column, kind in _TYPES.items())},
            coalesce(is_erased::boolean, false) AS erased, nullif(labels, 'null') AS labels
        FROM ROWS FROM (
            {", ".join(_UNNESTED)},
            jsonb_array_elements(%(labels)s::jsonb)
        ) WITH ORDINALITY AS line ({", ".join(_TYPES)}, labels, place)
        OFFSET 0) AS lines"""
_FORMS: dict[str, Callable[[Any], str]] = {
    **dict.fromkeys(("key", "id", "by"), stored),
    "plan": lambda plan: plan or "",
    "terms": json.dumps,
}
_NAMES = ("key", "id", "labels", "terms")
_to_json = json.JSONEncoder(ensure_ascii=False, check_circular=False, separators=(",", ":")).encode


def append(connection: Connection, lines: list[Line], state: State) -> None:
    """The caller has locked the state. A line loses its names if a later one of these erases its key."""
    rows, erased = list(lines), set[tuple[str, str]]()
    for index, line in reversed(list(enumerate(lines))):
        if line["kind"] == "erase" and "key" in line:
            erased.add((line["rule"], line["key"]))
        if erased and (line.get("rule"), line.get("key")) in erased:
            rows[index] = {name: value for name, value in line.items() if name not in _NAMES} | {"erased": True}
            if line["kind"] == "erase":
                rows[index]["fingerprint"] = fingerprint(state.salt, line["rule"], stored(line["key"]))
    connection.execute(_INSERT, {**_columns(rows), "position": state.position, "previous": state.at})


def _columns(lines: list[Line]) -> dict[str, str]:
    """The values of the insertion."""
    values = {"separator": _SEPARATOR, "null": _NULL}
    for name in _FIELDS:
        form = _FORMS.get(name, str)
        # Without the first separator, one empty text would be no text.
        values[name] = _SEPARATOR + _SEPARATOR.join([form(line[name]) if name in line else _NULL for line in lines])
    rows = list(map(tables.row_values, lines))
    for index, name in enumerate(tables.ROW_COLUMNS):
        texts = [_NULL if row[index] is None else str(row[index]) for row in rows]
        values[name] = _SEPARATOR + _SEPARATOR.join(texts)
    labels = (line.get("labels", {}).items() for line in lines)
    return values | {"labels": _to_json([{stored(n): stored(value) for n, value in own} or None for own in labels])}
