"""Limits and bills the chat completions of a LiteLLM proxy. docs/guides/litellm.md explains it."""

import asyncio
import json
import logging
import os
import weakref
from collections.abc import AsyncGenerator
from dataclasses import dataclass
from typing import Any

import anyio
import litellm
from fastapi import HTTPException
from litellm.integrations.custom_logger import CustomLogger
from litellm.proxy import proxy_server
from litellm.proxy._types import UserAPIKeyAuth
from litellm.proxy.shutdown.graceful_shutdown_manager import GracefulShutdownManager

from millrace_client import AsyncClient, AsyncReservation, MillraceError, Permit, Unavailable

DEFAULT_MAX_TOKENS = 1000
"""The longest answer for a request that names no limit."""
TTL_SECONDS = 600
"""How long a reservation lasts. No answer should take longer."""
COMMIT_SECONDS = 10
"""How much of LiteLLM's time to stop is kept for the last commits."""

log = logging.getLogger("billing")
limiter = AsyncClient(os.environ["MILLRACE_URL"].split(","), token=os.environ.get("MILLRACE_TOKEN") or None)


@dataclass
class Call:
    """One request to the proxy, from its reservation to its commit."""

    reservation: AsyncReservation
    requested_model: str
    answering_model: str
    prompt_tokens: int
    """An estimate, from LiteLLM's tokenizer."""
    delivered: int = 0
    """The tokens to bill so far. The prompt counts once a part of the answer is on its way."""
    is_ended: bool = False
    """Its commit has begun, so it can bill no more."""

    def note(self, answer: Any) -> None:
        """Takes the model and the provider's own count from an answer or a chunk, if it has them."""
        self.refuse_if_ended()
        headers = answer._hidden_params.get("additional_headers") or {}
        self.answering_model = headers.get("x-litellm-model-group") or self.answering_model
        if usage := getattr(answer, "usage", None):
            self.delivered = usage.total_tokens or self.delivered

    def note_chunk(self, chunk: Any) -> None:
        self.refuse_if_ended()
        # The provider's count comes last, so a stream that ends early has only this estimate.
        if text := text_of(chunk):
            tokens = litellm.token_counter(self.answering_model, text=text)
            self.delivered = (self.delivered or self.prompt_tokens) + tokens
        self.note(chunk)
        self.reservation.progress(self.costs())

    def refuse_if_ended(self) -> None:
        if self.is_ended:
            raise HTTPException(503, "The gateway is stopping.", {"Retry-After": "1"})

    def costs(self) -> list[int]:
        """For the team, the key and the requested model. A call that fails is still one of the key's requests."""
        return [self.delivered, 1, self.delivered if self.answering_model == self.requested_model else 0]

    async def commit(self) -> None:
        if self.is_ended:
            return
        self.is_ended = True
        # After a hang-up, the server cancels each `await` of the request that is not shielded.
        with anyio.CancelScope(shield=True):
            try:
                await self.reservation.commit(self.costs(), labels={"model": self.answering_model})
                if self.delivered and self.answering_model != self.requested_model:
                    await limiter.charge("models", self.answering_model, self.delivered)
            except MillraceError as error:
                # The caller gets the answer anyway. In an outage, the client repeats the commit in the background.
                log.warning("%d tokens of %s may not be counted: %s", self.delivered, self.answering_model, error)


class Hooks(CustomLogger):
    """Reserves before a call, and commits in whichever hook sees its end first."""

    def __init__(self) -> None:
        super().__init__()
        # Each request has a `UserAPIKeyAuth` of its own, and all hooks get it, so its identity finds the call.
        # LiteLLM's call id would not do: callers can choose it, and two of them could choose the same.
        self.calls: dict[int, Call] = {}
        self.watcher: asyncio.Task[None] | None = None

    async def async_setup_proxy(self) -> None:
        self.watcher = asyncio.create_task(self.commit_before_the_stop())

    async def commit_before_the_stop(self) -> None:
        """After SIGTERM, LiteLLM waits for open calls as long as Kubernetes does, which leaves no time for commits."""
        stop = GracefulShutdownManager
        while not stop.is_shutting_down() or stop.remaining() > COMMIT_SECONDS:  # noqa: ASYNC110 (it has no event)
            await asyncio.sleep(0.25)
        await asyncio.gather(*(call.commit() for call in list(self.calls.values())))

    async def async_pre_call_hook(
        self, user_api_key_dict: UserAPIKeyAuth, cache: object, data: dict[str, Any], call_type: str
    ) -> dict[str, Any]:
        if call_type != "acompletion":
            raise HTTPException(403, "This gateway serves only chat completions.")
        self.calls[id(user_api_key_dict)] = await reserve(user_api_key_dict, data)
        # If no hook sees the end, this drops the reservation, and the client gives its tokens back.
        weakref.finalize(user_api_key_dict, self.calls.pop, id(user_api_key_dict), None)
        return data

    async def async_post_call_success_hook(
        self, data: dict[str, Any], user_api_key_dict: UserAPIKeyAuth, response: Any
    ) -> None:
        if call := self.calls.pop(id(user_api_key_dict), None):
            call.note(response)
            await call.commit()

    async def async_post_call_streaming_iterator_hook(
        self, user_api_key_dict: UserAPIKeyAuth, response: Any, request_data: dict[str, Any]
    ) -> AsyncGenerator[object, None]:
        call = self.calls[id(user_api_key_dict)]
        try:
            call.note(response)
            async for chunk in response:
                call.note_chunk(chunk)
                yield chunk
        finally:
            self.calls.pop(id(user_api_key_dict), None)
            await call.commit()

    async def async_post_call_failure_hook(
        self,
        request_data: dict[str, Any],
        original_exception: Exception,
        user_api_key_dict: UserAPIKeyAuth,
        traceback_str: str | None = None,
    ) -> None:
        if call := self.calls.pop(id(user_api_key_dict), None):
            await call.commit()

    async def async_close_proxy(self) -> None:
        await limiter.aclose()


async def reserve(caller: UserAPIKeyAuth, request: dict[str, Any]) -> Call:
    """Holds the most that the request can cost, or raises the response that refuses it."""
    model, router = request.get("model"), proxy_server.llm_router
    # LiteLLM also takes a deployment's id, or several models with commas. Those would escape the model's rate.
    if not isinstance(model, str) or router is None or model not in router.registry().names():
        raise HTTPException(400, "The model is unknown. /v1/models lists the models.")
    # A huge prompt must not hold up the other callers' streams.
    prompt_tokens = await asyncio.to_thread(estimate_prompt, model, request)
    most = prompt_tokens + limit_answer(request)
    team, key = str(caller.team_id), f"{caller.team_id}/{caller.key_alias}"
    permits = [Permit("teams", team, most), Permit("keys", key, 1), Permit("models", model, most)]
    labels = {"key": key, "model": model, "call": request["litellm_call_id"][:64]}
    try:
        reservation = await limiter.reserve_all(permits, ttl=TTL_SECONDS, labels=labels, fail_fast=True)
    except Unavailable as error:
        raise HTTPException(503, "The limits cannot be checked now.", {"Retry-After": "1"}) from error
    if not (decision := reservation.decision):
        raise HTTPException(429, decision.detail or f"The limit for {decision.rule} is reached.", decision.headers)
    return Call(reservation, requested_model=model, answering_model=model, prompt_tokens=prompt_tokens)


def estimate_prompt(model: str, request: dict[str, Any]) -> int:
    messages, schema = request.get("messages"), request.get("response_format")
    try:
        functions = [{"type": "function", "function": function} for function in request.get("functions") or []]
        tools: Any = [*(request.get("tools") or []), *functions]
        # Otherwise LiteLLM would download each image, to learn its size.
        tokens = litellm.token_counter(model, messages=messages, tools=tools, use_default_image_token_count=True)
        if schema:
            tokens += litellm.token_counter(model, text=json.dumps(schema, ensure_ascii=False))
        return int(tokens)
    except Exception as error:  # The tokenizer has no error type of its own.
        raise HTTPException(400, "'messages', 'tools' or 'functions' is not valid.") from error


def limit_answer(request: dict[str, Any]) -> int:
    """Returns the most tokens that the answer can have. A request without a limit gets one."""
    names = ("max_tokens", "max_completion_tokens", "n")
    given = {name: request[name] for name in names if request.get(name) is not None}
    for name, value in given.items():
        if type(value) is not int or not 1 <= value <= 10_000_000:
            raise HTTPException(400, f"'{name}' must be a whole number from 1 to 10,000,000.")
    choices: int = given.pop("n", 1)
    if not given:
        given["max_tokens"] = request["max_tokens"] = DEFAULT_MAX_TOKENS
    return choices * int(max(given.values()))


def text_of(chunk: Any) -> str:
    """What the model has written in a chunk: text, reasoning, a refusal, and the arguments of tools and functions."""
    parts = []
    for choice in chunk.choices:
        delta = choice.delta
        parts += [getattr(delta, name, None) for name in ("content", "reasoning_content", "refusal")]
        functions = [delta.function_call, *(call.function for call in delta.tool_calls or [])]
        parts += [function.arguments for function in functions if function]
    return "".join(part for part in parts if part)


hooks = Hooks()
