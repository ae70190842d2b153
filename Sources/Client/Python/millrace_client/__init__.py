"""A client of Millrace, the distributed rate limiter. Begin with `Client` or `AsyncClient`."""

from ._answers import Decision, KeyState, Limit, Settlement, Usage
from ._asyncio import AsyncClient, AsyncReservation, AsyncSlot
from ._blocking import Client, Reservation, Slot
from ._calls import KeyChange, Permit
from ._errors import InvalidCall, MillraceError, Refused, SlotLost, Unavailable
from ._middleware import ASGIMiddleware, WSGIMiddleware

__all__ = [
    "ASGIMiddleware",
    "AsyncClient",
    "AsyncReservation",
    "AsyncSlot",
    "Client",
    "Decision",
    "InvalidCall",
    "KeyChange",
    "KeyState",
    "Limit",
    "MillraceError",
    "Permit",
    "Refused",
    "Reservation",
    "Settlement",
    "Slot",
    "SlotLost",
    "Unavailable",
    "Usage",
    "WSGIMiddleware",
]
