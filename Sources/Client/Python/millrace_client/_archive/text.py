"""Times and counts as text, and names that cannot act on a terminal."""

import functools
import hmac
import re
from datetime import UTC, datetime

NANOSECONDS = 1_000_000_000
"""In a second."""
_CONTROL = re.compile(r"[\x00-\x1f\x7f-\x9f]")


def stored(text: str) -> str:
    r"""A node's text with `\xNN` for control characters too, which stands for the same bytes."""
    return text if text.isprintable() else _CONTROL.sub(lambda match: _escaped(match[0]), text)


def raw(text: str) -> bytes:
    """The bytes that a stored text stands for."""
    return re.sub(rb"\\x([0-9a-f]{2})", lambda match: bytes.fromhex(match[1].decode()), text.encode())


def sent(text: str) -> str | None:
    """A stored text as its caller has sent it. None if that was not UTF-8."""
    try:
        return raw(text).decode()
    except UnicodeDecodeError:
        return None


def fingerprint(salt: str, rule: str, key: str) -> str:
    """It recognises a stored key without naming it."""
    return hmac.digest(salt.encode(), f"{rule} {key}".encode(), "sha256")[:16].hex()


def shown(text: str) -> str:
    """One line for a terminal, with nothing invisible in it."""
    return "".join(character if character.isprintable() else _escaped(character) for character in text)


def seconds(time: str) -> float:
    """A node's time, in seconds since 1970."""
    return datetime.fromisoformat(time).timestamp()


@functools.lru_cache(maxsize=4096)
def nanoseconds(time: str) -> int:
    """A node's time with all its digits. Two windows may begin within a microsecond."""
    whole, _, fraction = time.removesuffix("Z").partition(".")
    return int(seconds(f"{whole}Z")) * NANOSECONDS + int(fraction.ljust(9, "0"))


def exact_utc(time: int) -> str:
    """Takes nanoseconds since 1970."""
    whole, fraction = divmod(time, NANOSECONDS)
    return f"{utc(whole).removesuffix('Z')}.{fraction:09}Z"


def utc(time: float) -> str:
    return datetime.fromtimestamp(time, UTC).isoformat(timespec="seconds").replace("+00:00", "Z")


def counted(count: int, noun: str) -> str:
    return f"{count:,} {noun}{'' if count == 1 else 's'}"


def _escaped(character: str) -> str:
    return "".join(f"\\x{byte:02x}" for byte in character.encode(errors="surrogatepass"))


def plan_text(plan: str) -> str:
    return f"the plan '{plan}'" if plan else "the rule's own limits"
