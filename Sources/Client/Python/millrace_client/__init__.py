"""A client of Millrace, the distributed rate limiter. Begin with `Client` or `AsyncClient`."""

from ._answers import Decision, KeyState, Limit, Notice, Refund, Refusal, Refused, Settlement, Usage
from ._asgi import ASGIMiddleware
from ._asyncio import AsyncClient, AsyncReservation, AsyncSlot
from ._blocking import Client, Reservation, Slot
from ._calls import Permit
from ._changes import Change, KeyChange
from ._errors import (
    ClusterFull,
    ClusterOverloaded,
    InvalidCall,
    MillraceError,
    NoticesMissed,
    Overloaded,
    SlotLost,
    Unavailable,
    UsageMissing,
)
from ._gate import EXEMPT, Exempt
from ._journal import JournalLine, JournalPage
from ._undo import Undo
from ._visitors import address_key
from ._wsgi import WSGIMiddleware

__all__ = [
    "EXEMPT",
    "ASGIMiddleware",
    "AsyncClient",
    "AsyncReservation",
    "AsyncSlot",
    "Change",
    "Client",
    "ClusterFull",
    "ClusterOverloaded",
    "Decision",
    "Exempt",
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
    "Refusal",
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
