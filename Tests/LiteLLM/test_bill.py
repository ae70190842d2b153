"""The example docs/examples/litellm bills what was delivered. The fixture `books` checks that after each test."""

import random
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any, get_args

import pytest
from books import Books, Item, item_of
from gateway import ESTIMATED_PROMPT_TOKENS, Chat, Gateway
from secured_nodes import SecuredNodes
from upstream import End, Field, Script

from archives import Archive, Postgres, sql
from mock_nodes import eventually

both_ways = pytest.mark.parametrize("stream", [False, True], ids=["plain", "stream"])


@pytest.mark.parametrize(
    "options",
    [
        {},
        {"temperature": 0.5, "top_p": 1, "stop": ["."], "user": "ann", "response_format": {"type": "json_object"}},
        {"tools": [{"type": "function", "function": {"name": "f"}}], "tool_choice": "auto"},
        {"messages": [{"role": "user", "content": [{"type": "text", "text": "Hello"}]}]},
        {"stream": True},
        {"stream": True, "stream_options": {"include_usage": True}},
        {"stream": True, "stream_options": {"include_usage": False}},
    ],
    ids=str,
)
def test_a_whole_answer_bills_the_providers_count(gateway: Gateway, books: Books, options: dict[str, Any]) -> None:
    chat = Chat(gateway, Script(20), **options).read()
    assert (chat.words, chat.tokens, chat.error) == (20, 70, None)
    books.enter(chat)


@pytest.mark.parametrize(
    ("options", "most"), [({}, 1000), ({"max_tokens": 70}, 70), ({"max_completion_tokens": 70, "n": 3}, 210)], ids=str
)
def test_a_call_holds_its_longest_answer(gateway: Gateway, books: Books, options: dict[str, Any], most: int) -> None:
    chat = Chat(gateway, Script(20, gate=(gate := threading.Event())), **options)
    eventually(lambda: chat.large.request)
    reserved = books.reserved("acme")
    gate.set()
    books.enter(chat.read())
    assert reserved == ESTIMATED_PROMPT_TOKENS + most
    assert chat.large.request
    assert chat.large.request.items() >= (options or {"max_tokens": 1000}).items()


@both_ways
@pytest.mark.parametrize("max_tokens", [100, 20], ids=["within the reservation", "above it"])
def test_a_fallback_bills_the_model_that_has_answered(
    gateway: Gateway, books: Books, stream: bool, max_tokens: int
) -> None:
    chat = Chat(gateway, Script(end="reject"), Script(20), stream=stream, max_tokens=max_tokens).read()
    assert (chat.model, chat.tokens) == ("small", 70)
    books.enter(chat)


@pytest.mark.parametrize("end", ["error", "drop"])
def test_a_stream_that_breaks_before_its_first_word_falls_back(gateway: Gateway, books: Books, end: End) -> None:
    chat = Chat(gateway, Script(0, end), Script(20), stream=True).read()
    assert (chat.model, chat.tokens) == ("small", 70)
    books.enter(chat)


@both_ways
@pytest.mark.parametrize("end", ["reject", "drop"])
def test_a_call_that_no_model_answers_is_free(gateway: Gateway, books: Books, stream: bool, end: End) -> None:
    chat = Chat(gateway, Script(0, end), Script(0, end), stream=stream).read()
    assert chat.error
    assert chat.tokens == 0


@pytest.mark.parametrize("end", ["error", "drop", "quit"])
@pytest.mark.parametrize("falls_back", [False, True], ids=["large", "small"])
def test_a_stream_that_breaks_bills_its_words(gateway: Gateway, books: Books, end: End, falls_back: bool) -> None:
    script = Script(7, end, gate=(gate := threading.Event()))
    scripts = (Script(end="reject"), script) if falls_back else (script, Script(20))
    chat = Chat(gateway, *scripts, stream=True).read(7)
    gate.set()
    assert chat.read().error
    assert chat.tokens == 15
    books.enter(chat)


@pytest.mark.parametrize("field", get_args(Field))
def test_a_caller_who_hangs_up_pays_for_the_words_so_far(gateway: Gateway, books: Books, field: Field) -> None:
    chat = Chat(gateway, Script(7, "stall", field), stream=True).read(7)
    chat.hang_up()
    eventually(lambda: chat.large.is_over)
    assert chat.tokens == 15
    books.enter(chat)


def test_a_hang_up_after_a_fallback_bills_the_model_that_has_answered(gateway: Gateway, books: Books) -> None:
    chat = Chat(gateway, Script(end="reject"), Script(7, "stall"), stream=True).read(7)
    chat.hang_up()
    assert (chat.model, chat.tokens) == ("small", 15)
    books.enter(chat)


@both_ways
def test_a_hang_up_before_the_first_word_is_free(gateway: Gateway, books: Books, stream: bool) -> None:
    chat = Chat(gateway, Script(0, "stall"), stream=stream)
    eventually(lambda: chat.large.request)
    chat.hang_up()
    eventually(lambda: chat.large.is_over)


def test_a_hang_up_at_full_speed_also_bills_the_words_in_transit(gateway: Gateway, books: Books) -> None:
    chat = Chat(gateway, Script(900, "stall", pause=0.002), stream=True).read(30)
    chat.hang_up()
    eventually(lambda: chat.large.is_over)
    books.wait_for_commits()
    billed = books.ledger[item_of(chat)] = books.journal()[item_of(chat)]
    assert 30 <= billed - ESTIMATED_PROMPT_TOKENS <= chat.large.sent < 900


def test_two_calls_with_the_same_id_are_both_billed(gateway: Gateway, books: Books) -> None:
    gate = threading.Event()
    chats = [Chat(gateway, Script(words, gate=gate), call_id="same") for words in (10, 20)]
    eventually(lambda: all(chat.large.request for chat in chats))
    gate.set()
    books.enter(*(chat.read() for chat in chats))
    assert [chat.tokens for chat in chats] == [60, 70]


def test_the_bill_of_many_calls_is_exact_while_each_node_is_killed(
    gateway: Gateway, books: Books, nodes: SecuredNodes
) -> None:
    def call(seed: int) -> Chat:
        chance = random.Random(seed)
        words, stream = chance.randint(1, 12), chance.random() < 0.7
        ends: list[End] = ["finish", "finish", "reject", "error", "drop", "stall"]
        end = chance.choice(ends if stream else ends[:3])
        script = Script(words, end, pause=0.02)
        scripts = (Script(end="reject"), script) if chance.random() < 0.3 else (script, None)
        chat = Chat(gateway, *scripts, key=chance.choice(["sk-ann", "sk-bob", "sk-dan"]), stream=stream)
        chat.read(words if end == "stall" else None).hang_up()
        assert chat.response.status == (500 if end == "reject" else 200), f"seed {seed}: {chat.error}"
        return chat

    with ThreadPoolExecutor(8) as pool:
        for node in range(3):
            calls = [pool.submit(call, 50 * node + index) for index in range(50)]
            calls[10].result()
            nodes.kill(node)
            books.enter(*(each.result() for each in calls))
            nodes.start(node)
            nodes.wait_until_ready()


def test_an_outage_refuses_new_calls_and_bills_a_stream_later(
    gateway: Gateway, books: Books, nodes: SecuredNodes
) -> None:
    script = Script(7, gate=(gate := threading.Event()))
    running = Chat(gateway, Script(end="reject"), script, stream=True).read(7)
    for node in range(3):
        nodes.kill(node)
    try:
        gate.set()
        refused = Chat(gateway, Script(5)).read()
        books.enter(running.read())
    finally:
        for node in range(3):
            nodes.start(node)
        nodes.wait_until_ready()
    assert (refused.response.status, refused.large.request) == (503, None)
    assert (running.tokens, running.error) == (57, None)

    def is_served() -> bool:
        time.sleep(0.2)
        books.enter(chat := Chat(gateway, Script(5)).read())
        return chat.is_complete

    eventually(is_served)


def test_a_proxy_bills_its_open_streams_before_kubernetes_would_kill_it(gateway: Gateway, books: Books) -> None:
    silent = Chat(gateway, Script(end="reject"), Script(7, "stall"), stream=True).read(7)
    # LiteLLM itself ends a stream after 100 equal chunks.
    endless = Chat(gateway, Script(99, "stall", pause=0.5), stream=True).read(1)
    short = Chat(gateway, Script(7, gate=(short_gate := threading.Event())), stream=True).read(7)
    late = Chat(gateway, Script(7, gate=(late_gate := threading.Event())))
    eventually(lambda: late.large.request)
    killer = threading.Timer(29.5, gateway.kill)
    gateway.process.terminate()
    killer.start()
    try:
        time.sleep(1)
        short_gate.set()
        books.enter(short.read(), endless.read())
        late_gate.set()
        books.enter(late.read(), silent)
    finally:
        killer.join()
        gateway.start()
    assert (short.tokens, silent.model, silent.tokens, late.response.status) == (57, "small", 15, 503)
    assert "The gateway is stopping" in str(endless.error)


def test_the_archive_has_the_same_items(gateway: Gateway, books: Books, nodes: SecuredNodes) -> None:
    books.enter(Chat(gateway, Script(end="reject"), Script(20), max_tokens=20).read())
    query = """SELECT key, labels->>'key', labels->>'call', labels->>'model', sum(tokens) FROM millrace_items
        GROUP BY 1, 2, 3, 4 HAVING sum(tokens) <> 0"""
    with Postgres() as server:
        archive = Archive(server.new_database(), nodes.addresses, MILLRACE_TOKEN=nodes.tokens["admin"])
        archive.copy()
        archive.verify()
        assert {Item(*names): tokens for *names, tokens in sql(archive.database, query)} == +books.ledger
