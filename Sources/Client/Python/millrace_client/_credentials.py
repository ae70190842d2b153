"""The access token and the certificate authority. Their files may be replaced while the client runs."""

import codecs
import os
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import Generic, TypeAlias

from ._errors import InvalidCall, warn_once
from ._steps import T, now

LOOK_SECONDS = 1
"""A file is read at most this often, and only when it is needed."""

Token: TypeAlias = Callable[[], str]
Trust: TypeAlias = Callable[[], ssl.SSLContext]
"""Gives the context for a new connection."""


class WatchedFile(Generic[T]):
    """What a file says. While the file is missing or broken, as in the middle of its replacement, the last value stays.

    Threads share this without a lock. The worst that a race can cause is one more reading.
    """

    def __init__(self, path: str | os.PathLike[str], parse: Callable[[Path], T]) -> None:
        self._path = Path(path).absolute()  # The program may change its folder.
        self._parse = parse
        self._content = self._path.read_bytes()
        self._value = parse(self._path)
        self._read_at = now()

    def __call__(self) -> T:
        if now() - self._read_at >= LOOK_SECONDS:
            self._read_at = now()
            try:
                if (content := self._path.read_bytes()) != self._content:
                    self._value, self._content = self._parse(self._path), content
            except (OSError, InvalidCall) as error:
                warn_once(f"the client goes on with what {self._path} had before: {error}")
        return self._value


def token_from(given: str | os.PathLike[str]) -> Token:
    if not isinstance(given, str):
        return WatchedFile(given, _token_in)
    token = _checked(given)
    return lambda: token


def trust_in(ca: str | os.PathLike[str] | ssl.SSLContext | None) -> Trust:
    if isinstance(ca, str | os.PathLike):
        return WatchedFile(ca, lambda path: ssl.create_default_context(cafile=path))
    context = ca or ssl.create_default_context()
    return lambda: context


def _token_in(path: Path) -> str:
    content = path.read_bytes()
    # Notepad and PowerShell begin a file with a byte order mark.
    encoding = "utf-16" if content.startswith((codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE)) else "utf-8-sig"
    try:
        return _checked(content.decode(encoding))
    except UnicodeDecodeError:  # Its message would show a part of the token.
        raise InvalidCall("the token's file is not text") from None


def _checked(token: str) -> str:
    token = token.strip()
    if not (token and token.isprintable()):
        raise InvalidCall("the token is empty, or has a character that is not printable")
    return token
