"""The fields of a change of a key."""

from collections.abc import Mapping
from datetime import date, timedelta
from typing import Any, Required, TypedDict

from ._encoding import checked_key, duration_text, time_text
from ._errors import InvalidCall


class KeyChange(TypedDict, total=False):
    """A change of a key. None removes a value, and what is omitted stays as it is."""

    plan: str | None
    """Without `until`, a plan also cancels the planned end."""
    until: str | date | float | timedelta | None
    """When the plan ends: after "14d", seconds or a timedelta, at a datetime, or at the longest quota's "windowEnd"."""
    then: str | None
    """The plan that follows at `until`. By default the key has no stored plan then."""
    then_new_window: bool | None
    """Whether a new window begins at `until`. By default it does, so the next plan has its whole quota."""
    new_window: bool
    """Ends the key's open windows now, keeps their rows for the bill, and begins whole ones."""
    block_for: str | float | timedelta | None
    """A duration, such as "1h", seconds or a timedelta."""
    start_day: int | None
    start_month: int | None
    """The month in which the key's years begin, from 1 to 12. With it, `start_day` counts for years too."""
    time_zone: str | None
    quota: str | list[str] | None
    """The key's own quotas, such as "50000/month"."""
    cap: int | None
    """The most overage that the key may use in a window. It only lowers the plan's, and outlives plans."""
    used: int | dict[str, int]
    """Replaces the usage of its only quota, or of each period, as in {"month": 1234}."""
    credits: int
    """Replaces the credits that it has left."""


class Change(KeyChange, total=False):
    """One part of `change`: a rule and a key, with either the fields of a `KeyChange` or `"erase": True`."""

    rule: Required[str]
    key: Required[str]
    erase: bool


_JSON_NAMES = {
    "block_for": "blockFor",
    "new_window": "newWindow",
    "start_day": "startDay",
    "start_month": "startMonth",
    "then_new_window": "thenNewWindow",
    "time_zone": "timeZone",
}


def fields_of(change: KeyChange) -> dict[str, Any]:
    """The node refuses names that it does not know."""
    fields = {_JSON_NAMES.get(name, name): value for name, value in change.items()}
    if change.get("then_new_window") is None:
        fields.pop("thenNewWindow", None)
    if "until" in change:
        until = change["until"]
        fields["until"] = time_text("until", until) if isinstance(until, date) else duration_text("until", until)
    if "block_for" in change:
        fields["blockFor"] = duration_text("block_for", change["block_for"])
    return fields


def entry_for(change: Change) -> dict[str, Any]:
    """An entry of the list for /v1/changes."""
    if not (isinstance(change, Mapping) and "rule" in change and "key" in change):
        raise InvalidCall("""'changes' must be a list of dicts, such as {"rule": "api", "key": "ann", "plan": "pro"}""")
    checked_key(change["key"])
    return fields_of(change)
