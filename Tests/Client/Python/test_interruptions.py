"""Wherever an exception interrupts a call, the bill is what the application was told.

Each line of the client that a call passes is interrupted once. $SEED chooses in which of its visits.
"""

import asyncio
import dis
import gc
import itertools
import linecache
import os
import random
import sys
import threading
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

import millrace_client
from millrace_client import AsyncClient, Client, _backlog
from mock_nodes import CHARGED, PATIENT, REFUSED, REMEMBERED, SETTLED, UNDECIDED, UNDONE, eventually

PACKAGE = str(Path(millrace_client.__file__).parent)
SEED = os.environ.get("SEED", "1")
RESERVED, USED = 5, 7
CARRIERS = ("_pool.py", "_joiner.py", "_joining.py", "_http.py", "_lookups.py", "_exchange.py", "_encoding.py")
"""These treat all calls alike, so only the first story raises exceptions there."""


class Interruption(KeyboardInterrupt):
    pass


def interrupt():
    raise Interruption


class Tracer:
    """Counts the lines that this thread passes, and calls `action` in one visit of one of them."""

    def __init__(self, goal=None, action=None):
        self.visits = Counter()
        self.has_acted = False
        self._goal, self._action = goal, action

    @contextmanager
    def tracing(self):
        sys.settrace(self._enter)
        try:
            yield
        finally:
            sys.settrace(None)

    def _enter(self, frame, event, _):
        code = frame.f_code
        is_wanted = self._goal[0][0] is code if self._goal else code.co_filename.startswith(PACKAGE)
        return self._pass if is_wanted and not is_in_a_finalizer(frame) else None

    def _pass(self, frame, event, _):
        if event == "line" and can_be_interrupted(frame):
            self.visits[line := (frame.f_code, frame.f_lineno)] += 1
            if (line, self.visits[line]) == self._goal:
                self.has_acted = True
                self._action()
        return self._pass


def is_in_a_finalizer(frame):
    """An exception there does not reach the call."""
    while frame and frame.f_code.co_name != "__del__" and frame.f_code.co_qualname != "finalize.__call__":
        frame = frame.f_back
    return frame is not None


def can_be_interrupted(frame):
    """Python handles no signal at `try:`, and none between the end of a `with` block and its exit."""
    is_with = linecache.getline(frame.f_code.co_filename, frame.f_lineno).lstrip().startswith("with ")
    operation = dis.opname[frame.f_code.co_code[frame.f_lasti]]
    return operation != "NOP" and not (is_with and operation not in ("LOAD_FAST", "LOAD_GLOBAL"))


class Books:
    """Lets the mocks bill like a meter. Each key has one call, and its name says how that is answered."""

    def __init__(self, mock):
        self._entries = {}
        self._undone = set()
        self._asked = set()
        self._lock = threading.Lock()
        mock.answers, mock.undo_answers, mock.ready = [self._answer], [self._undo], {0, 1, 2}

    def bill(self, key):
        return 0 if key in self._undone else sum(self._entries.get(key, {}).values())

    def _undo(self, request):
        self._undone.add(request.body["key"])
        return UNDONE

    def _answer(self, request):
        with self._lock:
            if request.path.startswith("/v1/reserve/"):
                key = request.path.split("/")[3]
                self._entries[key]["call"] = (request.body or {}).get("actual", 0)
                return SETTLED
            key, cost = request.body["key"], request.body["cost"]
            entries = self._entries.setdefault(key, {})
            if request.path == "/v1/charge":
                entries[request.id] = cost
                return CHARGED
            entries.setdefault("call", cost)
            is_first = key not in self._asked
            self._asked.add(key)
            if key.startswith("lost") and is_first:
                return UNDECIDED
            if key.startswith("lost-and-refused"):
                return REFUSED
            return (200, {**REMEMBERED[1], "id": key}) if request.path == "/v1/reserve" else REMEMBERED


def call(limiter, key, told):
    if key.startswith("reserved"):
        with limiter.reserve("api", key, RESERVED) as reservation:
            told[key] = {0, USED}  # The commit may be interrupted before it has begun.
            reservation.commit(USED)
            told[key] = {USED}
    elif limiter.acquire("api", key, RESERVED).allowed:
        told[key] = {RESERVED}


async def call_async(limiter, key, told):
    if key.startswith("reserved"):
        async with limiter.reserve("api", key, RESERVED) as reservation:
            told[key] = {0, USED}
            await reservation.commit(USED)
            told[key] = {USED}
    elif (await limiter.acquire("api", key, RESERVED)).allowed:
        told[key] = {RESERVED}


def is_worth_an_exception(story, file):
    return story == "allowed" or not file.endswith(CARRIERS)


def interrupt_everywhere(story, run, action, is_wanted=is_worth_an_exception):
    """`run` makes one call with a key and a tracer. Returns the line that was interrupted for each key."""
    chance, keys = random.Random(SEED), (f"{story}-{number}" for number in itertools.count())
    run(next(keys), Tracer())  # The first call also connects, and starts threads.
    run(next(keys), survey := Tracer())
    lines = {}
    for line, visits in survey.visits.items():
        if is_wanted(story, line[0].co_filename):
            run(key := next(keys), tracer := Tracer((line, chance.randint(1, visits)), action))
            if tracer.has_acted:
                lines[key] = f"{Path(line[0].co_filename).name}:{line[1]}"
    assert len(lines) >= 50
    return lines


def wrong_bills(books, lines, told):
    """The client must not need its closing for this."""
    gc.collect()
    eventually(lambda: not any(any(crew.entries.values()) for crew in _backlog._open_crews()))
    return {line: books.bill(key) for key, line in lines.items() if books.bill(key) not in told.get(key, {0})}


STORIES = pytest.mark.parametrize("story", ["allowed", "lost-and-refused", "reserved"])


@STORIES
def test_an_exception_at_any_line_of_a_blocking_call(mock, story):
    def run(key, tracer):
        is_interrupted = False
        try:
            with tracer.tracing():
                call(limiter, key, told)
        except Interruption:
            is_interrupted = True
        assert is_interrupted == tracer.has_acted

    books, told = Books(mock), {}
    nodes = mock.addresses if story.startswith("lost") else mock.addresses[0]  # Calls then pass the same lines.
    with Client(nodes, max_in_flight=1, **PATIENT) as limiter:  # No call may take its place with it.
        lines = interrupt_everywhere(story, run, interrupt)
        assert wrong_bills(books, lines, told) == {}, f"SEED={SEED}"


@STORIES
@pytest.mark.filterwarnings("ignore:coroutine .* was never awaited")
def test_an_exception_at_any_line_of_an_async_call_which_ends_its_event_loop(mock, story):
    async def main(key, tracer):
        with tracer.tracing():
            await call_async(limiter, key, told)
        await limiter._driver.close()

    def run(key, tracer):
        with suppress(Interruption):
            asyncio.run(main(key, tracer))

    books, told, limiter = Books(mock), {}, AsyncClient(mock.addresses, **PATIENT)
    lines = interrupt_everywhere(story, run, interrupt)
    assert wrong_bills(books, lines, told) == {}, f"SEED={SEED}"


@STORIES
def test_a_cancellation_at_any_line_of_an_async_call(mock, story):
    async def main(key, tracer):
        tasks.append(asyncio.create_task(call_async(limiter, key, told)))
        with tracer.tracing():
            await asyncio.wait(tasks[-1:])
        assert tasks[-1].cancelled() or tasks[-1].exception() is None

    books, told, tasks = Books(mock), {}, []
    limiter = AsyncClient(mock.addresses, max_in_flight=1, **PATIENT)
    with asyncio.Runner() as runner:
        lines = interrupt_everywhere(
            story,
            lambda key, tracer: runner.run(main(key, tracer)),
            lambda: tasks[-1].cancel(),
            lambda _, file: "_asyncio" in file,  # It takes effect only at the next `await`.
        )
        runner.run(limiter.aclose())
    assert wrong_bills(books, lines, told) == {}, f"SEED={SEED}"


def test_an_interrupted_call_hands_its_place_to_the_next_caller(mock):
    def answer(request):
        if request.body["key"] != "next":
            waiting.append(threads.submit(limiter.acquire, "api", "next"))
            eventually(lambda: limiter._driver._state().room.alone._subjects)
        return REMEMBERED

    def run(key, tracer):
        with suppress(Interruption), tracer.tracing():
            limiter.acquire("api", key)
        assert all(call.result(60) for call in waiting)

    mock.answers, waiting = [answer], []
    with Client(mock.addresses, max_in_flight=1, **PATIENT) as limiter, ThreadPoolExecutor(1) as threads:
        run("first", survey := Tracer())
        lines = [line for line in survey.visits if line[0].co_name in ("give_back", "leave", "_serve", "_next_line")]
        assert len(lines) >= 10
        for line in lines:
            run("later", tracer := Tracer((line, 1), interrupt))
            assert tracer.has_acted
