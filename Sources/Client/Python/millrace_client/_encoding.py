"""Turns arguments into the parts of a request, and refuses those that would change on the way."""

import math
import operator
import os
import re
from collections.abc import Mapping
from contextlib import suppress
from datetime import date, datetime, timedelta
from typing import Any
from urllib.parse import quote

from ._errors import InvalidCall

MAXIMUM_KEY_BYTES = 4096
MAXIMUM_ID_BYTES = 255
MAXIMUM_DURATION = 30 * 366 * 86400
"""In seconds. A greater number is probably a Unix time."""

_SHOWN_ID = re.compile("[0-9a-f]{8}-[0-9a-f]{4}-8a1d-8[0-9a-f]{3}-[0-9a-f]{12}")


def _is_text(value: object, maximum_bytes: int) -> bool:
    try:
        return isinstance(value, str) and 1 <= len(value.encode()) <= maximum_bytes
    except UnicodeEncodeError:  # UTF-8 has no lone surrogates. Replacing them would make keys share a limit.
        return False


def checked_key(key: str) -> str:
    if not _is_text(key, MAXIMUM_KEY_BYTES):
        raise InvalidCall(
            f"a key must be a str of 1 to {MAXIMUM_KEY_BYTES} bytes in UTF-8, without lone surrogates", "invalid-key"
        )
    return key


def checked_labels(labels: Mapping[str, str] | None) -> dict[str, str] | None:
    """A copy, or None if there are none. The node checks their number and size."""
    if labels is None:
        return None
    if not isinstance(labels, Mapping) or not all(isinstance(text, str) for pair in labels.items() for text in pair):
        raise InvalidCall("""'labels' must be a dict whose names and values are str, such as {"model": "large"}""")
    return dict(labels) or None


def checked_count(name: str, count: Any, *, may_be_negative: bool = False) -> int:
    """A number of tokens. It may also be a whole float, or an integer of a library such as NumPy."""
    if type(count) is int and count >= 0:
        return count
    with suppress(TypeError):
        whole = int(count) if isinstance(count, float) and count.is_integer() else operator.index(count)
        if (whole >= 0 or may_be_negative) and not isinstance(count, bool):
            return whole
    raise InvalidCall(f"'{name}' is {count!r}: use an int{'' if may_be_negative else ' of 0 or more'}")


def checked_flag(name: str, flag: object) -> bool:
    """The text "false", as it comes from the environment, would count as true."""
    if not isinstance(flag, bool):
        raise InvalidCall(f"'{name}' is {flag!r}: use True or False")
    return flag


def time_text(name: str, time: str | date | None) -> str | None:
    """The node checks a text, and decides when a date begins."""
    if time is None or isinstance(time, str):
        return time
    if not isinstance(time, date) or (isinstance(time, datetime) and time.utcoffset() is None):
        raise InvalidCall(f"'{name}' is {time!r}: use a str, a date, or a datetime with a time zone")
    return time.isoformat()


def time_from(text: str | None) -> datetime | None:
    return None if text is None else datetime.fromisoformat(text)


def duration_text(name: str, duration: str | float | timedelta | None) -> str | None:
    """The node checks a text."""
    if duration is None or isinstance(duration, str):
        return duration
    seconds = duration.total_seconds() if isinstance(duration, timedelta) else duration
    if isinstance(seconds, bool) or not (isinstance(seconds, int | float) and 0 < seconds <= MAXIMUM_DURATION):
        raise InvalidCall(f"'{name}' is {duration!r}: use a str, or a timedelta or seconds above 0 and up to 30 years")
    return f"{milliseconds(seconds)}ms"


def call_id(given: str | None) -> str:
    """The caller's idempotency key, or a random UUID."""
    if given is None:
        text = os.urandom(16).hex()  # The module `uuid` takes several times as long.
        return f"{text[:8]}-{text[8:12]}-4{text[13:16]}-8{text[17:20]}-{text[20:]}"
    if not _is_text(given, MAXIMUM_ID_BYTES):
        raise InvalidCall(
            f"an idempotency key must be a str of 1 to {MAXIMUM_ID_BYTES} bytes in UTF-8, without lone surrogates"
        )
    return given


def shown_id() -> str:
    """An automatic id that an error may show to the application: a UUID of version 8, which `is_shown_id` knows."""
    text = os.urandom(14).hex()
    return f"{text[:8]}-{text[8:12]}-8a1d-8{text[13:16]}-{text[16:]}"


def is_shown_id(text: str) -> bool:
    return _SHOWN_ID.fullmatch(text) is not None


def idempotency_field(text: str) -> str:
    """The idempotency key itself if a header field keeps it as it is, or else its percent-encoded form."""
    if text.isascii() and text.isprintable() and text[0] not in ' "' and text[-1] != " ":
        return text
    return f'"";text=%"%{text.encode().hex("%")}"'


def checked_seconds(name: str, seconds: float, *, may_be_zero: bool = False) -> float:
    """The upper bound keeps a time within what sockets accept."""
    if not (isinstance(seconds, int | float) and 0 <= seconds <= 1e6 and (may_be_zero or seconds > 0)):
        lowest = "0 or more" if may_be_zero else "above 0"
        raise InvalidCall(f"'{name}' is {seconds!r}: use a number of seconds that is {lowest}, and at most a million")
    return seconds


def milliseconds(seconds: float) -> int:
    return math.ceil(round(seconds * 1000, 3))


def present(**fields: Any) -> dict[str, Any]:
    """The fields that are not None."""
    return {name: value for name, value in fields.items() if value is not None}


def _escaped(value: object) -> str:
    text = str(value)
    return text if text.isascii() and text.isalnum() else quote(text, safe="", errors="surrogatepass")


def target(*segments: str, **query: object) -> str:
    """A path below /v1, with the parameters that are not None. Proxies rewrite paths, so a key is never a segment."""
    parameters = "&".join(f"{name}={_escaped(value)}" for name, value in present(**query).items()) if query else ""
    return "/v1/" + "/".join(map(_escaped, segments)) + (parameters and "?" + parameters)


def rule_segment(rule: str) -> str:
    """A proxy would turn the path of the rule "api/../llm" into that of "llm"."""
    if not isinstance(rule, str) or not re.fullmatch(r"[\w.-]+", rule, re.ASCII) or rule in (".", ".."):
        raise InvalidCall(
            f"{rule!r} cannot be the name of a rule in a path: use a-z, 0-9, '.', '_' and '-'", "unknown-rule"
        )
    return rule


def key_from_list(listed: str) -> str:
    r"""The key as its caller has sent it. In lists, `\x5c` stands for a backslash.

    A key that is not UTF-8, as Redis clients can send one, keeps its escapes.
    """
    try:
        return re.sub(rb"\\x([0-9a-fA-F]{2})", lambda match: bytes([int(match[1], 16)]), listed.encode()).decode()
    except UnicodeDecodeError:
        return listed
