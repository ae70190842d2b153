"""Notices that the visitor of an ASGI application has hung up."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, MutableMapping
from typing import Any, TypeAlias

from ._steps import T

Message: TypeAlias = MutableMapping[str, Any]
Receive: TypeAlias = Callable[[], Awaitable[Message]]

MAXIMUM_BODY_BYTES = 65536
MAXIMUM_MESSAGES = 256


class Listener:
    """ASGI reports a hang-up only after the request's body. So this reads a small body, and keeps it for `receive`."""

    def __init__(self, receive: Receive) -> None:
        self._receive = receive
        self._messages: deque[Message] = deque()
        self._listening: asyncio.Task[None] | None = None

    async def unless_gone(self, work: Coroutine[Any, Any, T], otherwise: T) -> T:
        """Cancels the work and returns `otherwise` if the visitor hangs up first."""
        task = asyncio.create_task(work)
        self._listening = asyncio.create_task(self._listen(task))
        try:
            await asyncio.wait([task])
        finally:
            task.cancel()
        return otherwise if task.cancelled() else task.result()

    async def receive(self) -> Message:
        # A read that is under way is not cancelled, which could lose its message.
        if not self._messages and self._listening:
            await asyncio.shield(self._listening)
        return self._messages.popleft() if self._messages else await self._receive()

    def close(self) -> None:
        if self._listening:
            self._listening.cancel()

    async def _listen(self, task: asyncio.Task[Any]) -> None:
        size = 0
        while not task.done() and size <= MAXIMUM_BODY_BYTES and len(self._messages) < MAXIMUM_MESSAGES:
            self._messages.append(message := await self._receive())
            size += len(message.get("body", b""))
            if message["type"] in ("http.disconnect", "websocket.disconnect"):
                task.cancel()
                return
