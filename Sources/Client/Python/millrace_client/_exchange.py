"""A call and its answer, as the logic sees them."""

import json
import re
from dataclasses import dataclass, field
from json.encoder import encode_basestring_ascii as _quoted
from typing import Any, Final, Literal
from urllib.parse import quote, unquote

from ._encoding import idempotency_field, milliseconds, target
from ._errors import InvalidCall
from ._http import REPLAYED_FIELD, Endpoint
from ._kinds import Subject

PROBLEM_PREFIX = "urn:millrace:problem:"
TOO_LARGE = (413, 414, 431)
"""With these statuses, a proxy says that the body, the URL or the head is too large. A repeat would be too."""
FULL = ("journal-full", "ids-full")
"""These problems have the status 503, but are the whole cluster's verdict. Another node would say the same."""
OVERLOADED = "overloaded"
"""With this problem and the status 503, a healthy node says that the attempt has counted nothing."""
PROMPT_SECONDS = 0.25
"""A slower answer may hide that a proxy has repeated the request, whose first copy is still in some network."""

_to_json = json.JSONEncoder(separators=(",", ":")).encode
_VERBS = {target(verb): f'"do":"{verb}"' for verb in ("acquire", "reserve", "charge", "undo")}
_MAY_BE_SHED = {target(verb) for verb in ("acquire", "reserve", "slots")}
_OF_A_RESERVATION = re.compile("/v1/reserve/([^/]+)/(commit|cancel|progress|renew)")


class Health:
    """Best first. This and `Lane` are no enums, whose members Python 3.11 finds slowly."""

    GOOD: Final = 0
    UNDECIDED: Final = 1
    """The node answers, but gave no verdict."""
    SILENT: Final = 2


class Node:
    """A node's address, and what its last request has shown.

    Threads share this without a lock. The worst that a race can cause is one needless probe or attempt.
    """

    def __init__(self, endpoint: Endpoint) -> None:
        self.endpoint = endpoint
        self.health: int = Health.GOOD
        self.leads = False
        """Its last answer to a lone call that needs the log came from the leader, and it has not failed since."""
        self.has_proxy = False
        """Its last response came from a proxy that names itself."""
        self.probe_at = 0.0
        self.attempts: set[object] = set()
        """Those under way. Unlike a number, a set needs no lock."""


class Lane:
    """How a call gets its place among the calls in flight. A call that may wait for its turn needs none."""

    ORDINARY: Final = "ordinary"
    FIRST: Final = "first"
    """It ends a reservation or a slot, or undoes a call. Behind a flood of new calls, that would come too late."""
    RENEWAL: Final = "renewal"
    """It needs no place. Its timeout is the end of a lease, which does not wait for a busy caller."""


@dataclass(slots=True)
class Call:
    method: str
    target: str
    expects: tuple[str, ...]
    """A success has one of these fields. That tells it from the answer of some other server."""
    body: dict[str, Any] | None = None
    idempotency_key: str | None = None
    wait: float | None = None
    """How long the call may wait for its turn or for notices, in all its attempts together."""
    may_be_delayed: bool = False
    """Without a `wait`, the rule's `onLimit` may still let it wait for its turn."""
    is_large: bool = False
    """A healthy node may need longer for it than `attempt_timeout`."""
    lane: Literal["ordinary", "first", "renewal"] = Lane.ORDINARY
    fails_fast: bool = False
    """It is not sent while the cluster is known to be unavailable."""
    attempt: str | None = None
    """Tells this invocation from others with the same idempotency key."""
    is_in_doubt: bool = False
    """An attempt may have reached a node, and has no verdict."""
    has_left: bool = False
    """Its latest attempt may have reached a node."""
    automatic_id: str | None = None
    """Only a meter uses it, unless the idempotency key has the same text. It needs no escaping."""
    is_metered: bool = False
    """Its rule is known to use the automatic id."""
    may_be_ignored: bool = False
    """Even a node that is cut off may answer it with a success, as it does the undo of a guard's automatic id."""
    requests: int = 0
    """How many attempts have begun, apart from those that a node has refused for overload."""
    has_met_overload: bool = False
    """A node has refused it for overload, or its rule is known to be overloaded."""
    had_slow_refusal: bool = False
    """A refusal for overload was not prompt."""
    goes_apart: bool = False
    """It shares requests only with calls of the same `subject`."""
    backs_off: bool = False
    """Its rule is overloaded, so it uses neither the places nor the requests of other rules' calls."""
    key: str | None = None
    """The key that it shows or changes. That may be a credential, so it goes into a header field and into no URL."""

    def request(self, node: Node, fields: str, wait: float, timeout: float) -> bytes:
        """An attempt that may still wait for this long. `fields` are the header lines that all calls have."""
        if self.may_be_delayed and self.wait is None:
            fields += f"Millrace-Patience: {patience_ms(timeout)}\r\n"
        target, body = self.target, self.body
        if self.wait is not None and body is not None:
            body = {**body, "waitMs": milliseconds(wait)}
        elif self.wait is not None:
            target += f"{'&' if '?' in target else '?'}waitMs={milliseconds(wait)}"
        if self.key is not None:
            fields += f"Millrace-Key: {quote(self.key, safe='')}\r\n"
        if self.idempotency_key is not None:
            fields += f"Idempotency-Key: {idempotency_field(self.idempotency_key)}\r\n"
        if self.automatic_id is not None:
            fields += f"Millrace-Call: {self.automatic_id}\r\n"
        if self.attempt is not None:
            fields += f"Millrace-Attempt: {self.attempt}\r\n"
        if body is None:
            return node.endpoint.request(self.method, target, fields, b"")
        fields += "Content-Type: application/json\r\n"
        return node.endpoint.request(self.method, target, fields, f"{{{_members_of(body)[1:]}}}".encode())

    def entry(self) -> str | None:
        """The call as an item of a batch, in ASCII. None if a batch takes no such call."""
        if (members := _VERBS.get(self.target)) is None:
            if (path := _OF_A_RESERVATION.fullmatch(self.target)) is None:
                return None
            members = f'"do":"{path[2]}","id":{_quoted(unquote(path[1]))}'
        if (key := self.idempotency_key) is not None:
            # A node drops one pair of quotes around it.
            members += ',"idempotencyKey":' + _quoted(f'"{key}"' if key[0] == '"' else key)
        if self.automatic_id is not None:
            members += f',"automaticId":"{self.automatic_id}"'
        if self.attempt is not None:
            members += f',"attempt":"{self.attempt}"'
        if self.wait is not None:
            members += ',"waitMs":0'
        return f"{{{members}{_members_of(self.body or {})}}}"

    def only_looks(self) -> bool:
        return {permit["cost"] for permit in self.permits()} == {0}

    def needs_log(self) -> bool:
        return self.is_metered or self.idempotency_key is not None

    def prefers(self, node: Node) -> bool:
        """Whether a request of its own should go there. Any other node would pass the call on to the leader."""
        return node.leads and self.needs_log()

    def subject(self) -> Subject | None:
        """The rules whose overload concerns it. None for calls that nodes always take, such as commits."""
        if self.body is None or self.target not in _MAY_BE_SHED:
            return None
        permits = self.body.get("permits")
        return str(self.body["rule"]) if permits is None else tuple(str(permit["rule"]) for permit in permits)

    def permits(self) -> list[dict[str, Any]]:
        """Empty unless it is a call for tokens."""
        return self.body.get("permits", [self.body]) if self.body and self.target in _VERBS else []


@dataclass(slots=True)
class Answer:
    """A node's verdict: a success, a refusal, or a problem with the call."""

    status: int
    headers: dict[str, str]
    """The names have their usual spelling."""
    body: dict[str, Any]
    node: Node
    sent_at: float
    is_from_leader: bool | None = None
    """None unless the request was for a lone call that needs the log. Only then does a node name the leader."""
    is_collateral: bool = False
    """The node has refused the call's whole batch for overload, and another rule is to blame."""
    problem: str | None = field(init=False, default=None)

    def __post_init__(self) -> None:
        if isinstance(kind := self.body.get("type"), str) and kind.startswith(PROBLEM_PREFIX):
            self.problem = kind.removeprefix(PROBLEM_PREFIX)
        elif self.status in TOO_LARGE:
            self.problem = "request-too-large"
            self.body = {
                "detail": f"{self.node.endpoint.name} has refused the request as too large, with status {self.status}",
                "remedy": "use a shorter key or a smaller call, or raise the limit of the proxy",
            }

    def checked(self) -> dict[str, Any]:
        """The body, unless it describes a problem."""
        if self.problem is not None:
            raise InvalidCall(self.complaint, self.problem, self.status, self.body.get("reason"))
        return self.body

    @property
    def complaint(self) -> str:
        """What its problem is, and what to do."""
        return f"{self.body.get('detail')}; {self.body.get('remedy')}"

    def is_prompt(self, now: float) -> bool:
        return now - self.sent_at < PROMPT_SECONDS

    def is_the_only_one(self, call: Call) -> bool:
        """Whether the client knows of no other copy of the call that could count."""
        return call.requests == 1 and REPLAYED_FIELD not in self.headers

    def may_hide_a_copy(self, call: Call, now: float) -> bool:
        return call.had_slow_refusal or not self.is_prompt(now)

    def is_verdict_on(self, call: Call) -> bool:
        if self.problem in FULL or (self.status in (200, 429) and not self.body.keys().isdisjoint(call.expects)):
            return True
        return 400 <= self.status < 500 and self.status != 408 and self.problem is not None


def _members_of(body: dict[str, Any]) -> str:
    """Each member in JSON, after a comma. Starting the encoder would take longer than all of this."""
    members = ""
    for name, value in body.items():
        kind = type(value)
        members += f",{_quoted(name)}:{_quoted(value) if kind is str else value if kind is int else _to_json(value)}"
    return members


def patience_ms(timeout: float) -> int:
    """A node names a longer delay of the rule instead of waiting, which would look like its failure."""
    return int(timeout * 1000 / 2)


def json_object(content: bytes) -> dict[str, Any]:
    try:
        body = json.loads(content.decode())
    except (ValueError, RecursionError):
        return {}
    return body if isinstance(body, dict) else {}
