"""Says which team an API key belongs to, so that LiteLLM needs no database, and what its requests may have."""

from typing import Any

from fastapi import HTTPException, Request
from litellm.proxy._types import UserAPIKeyAuth
from litellm.proxy.common_utils.http_parsing_utils import read_request_body

# Use your own database here. The key's name appears in Millrace, and the key itself never does.
TEAM_AND_NAME = {"sk-ann": ("acme", "ann"), "sk-bob": ("acme", "bob"), "sk-dan": ("bolt", "dan")}

# LiteLLM leaves it to this function which routes a key may call. Others, such as /health, call models without a bill.
ROUTES = {"/chat/completions", "/models"}

# LiteLLM takes many more fields and headers, and some escape the reservation: `extra_body` replaces `max_tokens` at the
# provider, and `num_retries` repeats the call. Add a name only if billing.py reserves all that it can cost.
FIELDS = {
    *("model", "messages", "stream", "stream_options", "max_tokens", "max_completion_tokens", "n", "user"),
    *("tools", "tool_choice", "parallel_tool_calls", "functions", "function_call", "response_format"),
    *("temperature", "top_p", "stop", "seed", "presence_penalty", "frequency_penalty", "reasoning_effort"),
    *("logit_bias", "logprobs", "top_logprobs"),
}
LITELLM_HEADERS = {"x-litellm-api-key", "x-litellm-call-id"}
TYPES = {"text", "refusal", "image_url", "function"}
"""Of tools, and of the parts of a message. The cost of others, such as a search or a file, is not known beforehand."""


async def authenticate(request: Request, api_key: str) -> UserAPIKeyAuth:
    if api_key not in TEAM_AND_NAME:
        raise HTTPException(401, "The API key is unknown.")
    if request.scope["path"].removeprefix("/v1") not in ROUTES:
        raise HTTPException(403, "This gateway serves only chat completions.")
    if unknown := unknown_names(request, await read_request_body(request)):
        raise HTTPException(400, f"This gateway does not accept '{unknown[0][:64]}'.")
    team, name = TEAM_AND_NAME[api_key]
    return UserAPIKeyAuth(api_key=api_key, team_id=team, key_alias=name)


def unknown_names(request: Request, body: dict[str, Any]) -> list[str]:
    headers = [name for name in request.headers if name.startswith("x-litellm-") and name not in LITELLM_HEADERS]
    parts = [part for message in objects_in(body.get("messages")) for part in objects_in(message.get("content"))]
    types = [str(one.get("type")) for one in parts + objects_in(body.get("tools"))]
    return [*request.query_params, *headers, *sorted(body.keys() - FIELDS), *sorted(set(types) - TYPES)]


def objects_in(value: object) -> list[dict[str, Any]]:
    return [item for item in value if isinstance(item, dict)] if isinstance(value, list) else []
