"""Joins the fields `RateLimit` and `RateLimit-Policy` of two limiters. These are lists in which no name may repeat."""

import math
import re
from typing import TypeAlias

Headers: TypeAlias = list[tuple[str, str]]

_ITEM = re.compile(r'(?:"(?:[^"\\]|\\.)*"|[^,"])+')
_REMAINING = re.compile(r"; *r=([0-9]+)")


def without_repeats(theirs: Headers, ours: Headers, *, is_refusal: bool) -> tuple[Headers, Headers]:
    """Of two items with one name, theirs stays if they have refused, and otherwise the one with fewer tokens left."""
    for field in ("ratelimit-policy", "ratelimit"):
        if (names := _items(theirs, field).keys()) and (shared := names & _items(ours, field).keys()):
            won = {name for name in shared if not is_refusal and _remaining(ours, name) < _remaining(theirs, name)}
            theirs, ours = _without(theirs, field, won), _without(ours, field, shared - won)
    return theirs, ours


def _items(headers: Headers, field: str) -> dict[str, str]:
    """By their names."""
    items = [item.strip() for name, value in headers if name.lower() == field for item in _ITEM.findall(value)]
    return {item.partition(";")[0]: item for item in items}


def _remaining(headers: Headers, name: str) -> float:
    found = _REMAINING.search(_items(headers, "ratelimit").get(name, ""))
    return float(found[1]) if found else math.inf


def _without(headers: Headers, field: str, names: set[str]) -> Headers:
    rest = []
    for header in headers:
        if header[0].lower() != field:
            rest.append(header)
        elif kept := [item for name, item in _items([header], field).items() if name not in names]:
            rest.append((header[0], ", ".join(kept)))
    return rest
