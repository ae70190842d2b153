"""A client of Millrace, the distributed rate limiter. Begin with `Client` or `AsyncClient`."""

from ._answers import Decision, KeyState, Limit, Notice, Refund, Settlement, Usage
from ._asyncio import AsyncClient, AsyncReservation, AsyncSlot
from ._blocking import Client, Reservation, Slot
from ._calls import Permit
from ._changes import KeyChange
from ._errors import InvalidCall, MillraceError, NoticesMissed, Overloaded, Refused, SlotLost, Unavailable, UsageMissing
from ._journal import JournalLine, JournalPage
from ._middleware import ASGIMiddleware, WSGIMiddleware
from ._undo import Undo
from ._visitors import address_key

__all__ = [
    "ASGIMiddleware",
    "AsyncClient",
    "AsyncReservation",
    "AsyncSlot",
    "Client",
    "Decision",
    "InvalidCall",
    "JournalLine",
    "JournalPage",
    "KeyChange",
    "KeyState",
    "Limit",
    "MillraceError",
    "Notice",
    "NoticesMissed",
    "Overloaded",
    "Permit",
    "Refund",
    "Refused",
    "Reservation",
    "Settlement",
    "Slot",
    "SlotLost",
    "Unavailable",
    "Undo",
    "Usage",
    "UsageMissing",
    "WSGIMiddleware",
    "address_key",
]
