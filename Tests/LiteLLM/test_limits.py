"""The example docs/examples/litellm refuses calls before they reach a model, and bills nothing for them."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from books import Books
from gateway import Chat, Gateway
from upstream import Script

from millrace_client import Client


@contextmanager
def plan(limiter: Client, rule: str, key: str, name: str) -> Iterator[None]:
    """The key has this plan and a full bucket."""
    limiter.set_key(rule, key, plan=name)
    limiter.reset(rule, key)
    try:
        yield
    finally:
        limiter.set_key(rule, key, plan=None)


def seconds_to_wait(chat: Chat, rule: str) -> int:
    assert (chat.read().response.status, chat.large.request, chat.small.request) == (429, None, None)
    assert chat.error == f"The limit for {rule} is reached."
    return int(chat.response.headers["Retry-After"])


@pytest.mark.parametrize("stream", [False, True], ids=["plain", "stream"])
def test_the_keys_of_a_team_share_its_budget(gateway: Gateway, books: Books, limiter: Client, stream: bool) -> None:
    budget = limiter.key_state("teams", "acme").limits[0]
    holder = Chat(gateway, Script(1, "stall"), stream=True, max_tokens=budget.remaining - 500).read(1)
    try:
        seconds = seconds_to_wait(Chat(gateway, Script(5), key="sk-bob", stream=stream), "teams")
        shorter = Chat(gateway, Script(5), key="sk-bob", max_tokens=400).read()
        other_team = Chat(gateway, Script(5), key="sk-dan").read()
    finally:
        holder.hang_up()
    books.enter(holder, shorter, other_team)
    assert 540 <= seconds <= 600, "the holder's reservation expires then"
    assert (shorter.words, other_team.words) == (5, 5)


def test_a_budget_that_is_used_up_refuses_until_next_month(gateway: Gateway, books: Books, limiter: Client) -> None:
    budget = limiter.key_state("teams", "bolt").limits[0]
    limiter.set_key("teams", "bolt", quota=f"{budget.used + 100}/month")
    try:
        books.enter(Chat(gateway, Script(40), key="sk-dan", max_tokens=40).read())
        seconds = seconds_to_wait(Chat(gateway, Script(40), key="sk-dan", max_tokens=40), "teams")
    finally:
        limiter.set_key("teams", "bolt", quota=None)
    assert seconds == pytest.approx(budget.reset_after, abs=60)


def test_a_keys_rate_also_counts_calls_that_fail(gateway: Gateway, books: Books, limiter: Client) -> None:
    with plan(limiter, "keys", "acme/bob", "trial"):
        chats = [Chat(gateway, script, key="sk-bob").read() for script in (Script(5), Script(end="reject"))]
        assert 1 <= seconds_to_wait(Chat(gateway, Script(5), key="sk-bob"), "keys") <= 30
        chats.append(Chat(gateway, Script(5), key="sk-ann").read())
    books.enter(*chats)
    assert [chat.response.status for chat in chats] == [200, 500, 200]


def test_all_teams_share_a_models_rate(gateway: Gateway, books: Books, limiter: Client) -> None:
    with plan(limiter, "models", "large", "scarce"):
        books.enter(Chat(gateway, Script(4000), max_tokens=4500).read())
        assert 1 <= seconds_to_wait(Chat(gateway, Script(5), key="sk-dan", max_tokens=4500), "models") <= 60


def test_a_fallback_counts_under_the_rate_of_its_model(gateway: Gateway, books: Books, limiter: Client) -> None:
    with plan(limiter, "models", "large", "scarce"), plan(limiter, "models", "small", "scarce"):
        books.enter(Chat(gateway, Script(end="reject"), Script(4000), max_tokens=4500).read())
        seconds_to_wait(Chat(gateway, Script(5), model="small", max_tokens=4500), "models")
        books.enter(chat := Chat(gateway, Script(5), max_tokens=4500).read())
    assert chat.words == 5


LONG_SCHEMA = {"name": "f", "description": 150_000 * " word"}


@pytest.mark.parametrize(
    "options",
    [
        {"max_tokens": 200_000},
        {"tools": [{"type": "function", "function": LONG_SCHEMA}]},
        {"functions": [LONG_SCHEMA]},
        {"response_format": {"type": "json_schema", "json_schema": LONG_SCHEMA}},
    ],
    ids=lambda options: next(iter(options)),
)
def test_a_call_above_the_whole_budget_has_no_time_to_retry(
    gateway: Gateway, books: Books, options: dict[str, Any]
) -> None:
    chat = Chat(gateway, Script(5), **options).read()
    assert (chat.response.status, chat.response.headers["Retry-After"], chat.large.request) == (429, None, None)
    assert "above the 100000 tokens" in str(chat.error)


@pytest.mark.parametrize(
    "options",
    [
        {"model": "huge"},
        {"model": "large,small"},
        {"model": "openai/large"},
        {"max_tokens": -5},
        {"max_tokens": "many"},
        {"max_completion_tokens": 10_000_001},
        {"n": 0},
        {"messages": None},
        {"messages": "Hello"},
        {"messages": [5]},
        {"functions": 5},
        {"max_tokens": 1, "extra_body": {"max_tokens": 150_000}},
        {"max_tokens": 1, "best_of": 100},
        {"num_retries": 100},
        {"fallbacks": ["small"]},
        {"metadata": {"model_group": "small"}},
        {"no-log": True},
        {"tools": [{"type": "web_search"}]},
        {"messages": [{"role": "user", "content": [{"type": "file", "file": {"file_id": "file-1"}}]}]},
        {"headers": {"x-litellm-num-retries": "100"}},
    ],
    ids=str,
)
def test_a_wrong_request_reaches_no_model(gateway: Gateway, books: Books, options: dict[str, Any]) -> None:
    chat = Chat(gateway, Script(5), **options).read()
    assert (chat.response.status, chat.large.request, chat.small.request) == (400, None, None)


def test_only_known_keys_and_billed_routes_are_served(gateway: Gateway, books: Books) -> None:
    assert Chat(gateway, Script(5), key="sk-eve").read().response.status == 401
    assert gateway.status_of("POST", "/v1/embeddings", {"model": "large", "input": "Hello"}) == 403
    assert gateway.status_of("GET", "/health") == 403
    hello = {"model": "large", "messages": [{"role": "user", "content": "Hello"}]}
    assert gateway.status_of("POST", "/v1/chat/completions?model=small", hello) == 400
