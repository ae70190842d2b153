"""The right answers that a schema cannot foresee. OpenAPITests gives this file to schemathesis."""

import schemathesis
from schemathesis import Case, HookContext, Response

# These depend on several values together, an earlier call, or the grammar of periods and times.
REFUSALS = {
    "RejectedPositiveData": (
        "labels need an 'Idempotency-Key'",
        "labels can have 512 bytes in all",
        "a cost of 0 counts nothing",
        "actual-of-wrong-length",
        "both 'window' and 'since' are given",
        "the parameter 'per' is",
        "the parameter 'since' is",
        "the parameter 'to' is missing, or is no time",
    ),
    "EnsureResourceAvailability": ('"reason":"expired"',),
}


@schemathesis.hook
def filter_failure(_context: HookContext, failure: Exception, _case: Case, response: Response) -> bool:
    return not any(text in response.text for text in REFUSALS.get(type(failure).__name__, ()))


@schemathesis.hook
def before_call(_context: HookContext, case: Case, _kwargs: dict[str, object]) -> None:
    """Shortens a valid long poll, which would outlast the time limit of a request."""
    wait = str((case.query or {}).get("waitMs"))
    if wait.isascii() and wait.isdigit() and 0 < int(wait) <= 60_000:
        case.query["waitMs"] = 1
