"""Says which team an API key belongs to, so that LiteLLM needs no database."""

from fastapi import HTTPException, Request
from litellm.proxy._types import UserAPIKeyAuth

# Use your own database here. The key's name appears in Millrace, and the key itself never does.
TEAM_AND_NAME = {"sk-ann": ("acme", "ann"), "sk-bob": ("acme", "bob"), "sk-dan": ("bolt", "dan")}

# LiteLLM leaves it to this function which routes a key may call. Others, such as /health, call models without a bill.
ROUTES = {"/chat/completions", "/models"}


async def authenticate(request: Request, api_key: str) -> UserAPIKeyAuth:
    if api_key not in TEAM_AND_NAME:
        raise HTTPException(401, "The API key is unknown.")
    if request.scope["path"].removeprefix("/v1") not in ROUTES:
        raise HTTPException(403, "This gateway serves only chat completions.")
    team, name = TEAM_AND_NAME[api_key]
    return UserAPIKeyAuth(api_key=api_key, team_id=team, key_alias=name)
