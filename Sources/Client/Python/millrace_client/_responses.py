"""What the middleware tells visitors. They never see the errors' own texts, which name nodes."""

import json
import math
from collections.abc import Iterable
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any

from ._answers import Decision
from ._encoding import present
from ._limit_lists import Headers, without_repeats

_PROBLEM_TYPES = {
    HTTPStatus.TOO_MANY_REQUESTS: "https://iana.org/assignments/http-problem-types#quota-exceeded",
    HTTPStatus.SERVICE_UNAVAILABLE: "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity",
}
_SINGLE_FIELDS = ("x-ratelimit-limit", "x-ratelimit-remaining", "x-ratelimit-reset")


@dataclass(frozen=True, slots=True)
class Rejection:
    """The response to a request that does not reach the application."""

    status: HTTPStatus
    headers: Headers
    body: bytes


def problem(status: HTTPStatus, detail: str, headers: dict[str, str], **members: Any) -> Rejection:
    kind = _PROBLEM_TYPES.get(status, "about:blank")
    document = {"type": kind, "title": status.phrase, "status": status.value, "detail": detail, **members}
    body = json.dumps(document).encode()
    headers = {**headers, "Content-Type": "application/problem+json", "Content-Length": str(len(body))}
    return Rejection(status, list(headers.items()), body)


def refusal(decision: Decision, rule: str) -> Rejection:
    members = present(
        refusedBy=decision.refused_by,
        per=decision.per,
        capped=decision.capped or None,
        needsCredits=decision.needs_credits or None,
    )
    members["violated-policies"] = decision.violated_policies or [decision.rule or rule]
    return problem(HTTPStatus.TOO_MANY_REQUESTS, "the request is over the limit", decision.headers, **members)


def with_limit(headers: Iterable[tuple[str, str]], decision: Decision, is_refusal: bool) -> Headers:
    """The application's header fields, with those of a decision that has admitted the request.

    `RateLimit` and `RateLimit-Policy` are lists, with an item for each limit. The `X-RateLimit` fields can describe
    only one limit: the one that has refused, or else the one with fewer tokens left.
    """
    theirs, ours = without_repeats(list(headers), list(decision.headers.items()), is_refusal=is_refusal)
    left = _remaining(theirs)
    if left < math.inf and (is_refusal or left <= _remaining(ours)):
        return theirs + _without_single_fields(ours)
    if _remaining(ours) < math.inf:
        return _without_single_fields(theirs) + ours
    return theirs + ours


def _remaining(headers: Headers) -> float:
    for name, value in headers:
        if name.lower() == "x-ratelimit-remaining":
            try:
                return float(value)
            except ValueError:
                break
    return math.inf


def _without_single_fields(headers: Headers) -> Headers:
    return [(name, value) for name, value in headers if name.lower() not in _SINGLE_FIELDS]
