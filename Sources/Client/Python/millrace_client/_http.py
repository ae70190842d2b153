"""Requests and responses as bytes. `httptools` parses the responses.

Whole HTTP clients cost twice as much for each call: see the benchmarks.
"""

import ssl
from dataclasses import dataclass
from urllib.parse import urlsplit

from httptools import HttpParserCallbackError, HttpParserError, HttpParserUpgrade, HttpResponseParser

from ._errors import InvalidCall

MAXIMUM_RESPONSE_BYTES = 256 << 20
MAXIMUM_IDLE_CONNECTIONS = 100
"""For each node."""
MAXIMUM_IDLE_SECONDS = 60
"""By default, a node closes a connection that was idle for 620 seconds."""
LIMIT_FIELDS = frozenset(
    ("RateLimit-Policy", "RateLimit", "X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset", "Retry-After")
)
REPLAYED_FIELD = "Idempotent-Replayed"
_USUAL_NAMES = {name.lower(): name for name in (*LIMIT_FIELDS, REPLAYED_FIELD)}


class Endpoint:
    """Where a node listens."""

    def __init__(self, address: str, default_scheme: str) -> None:
        try:
            url = urlsplit(address if "://" in address else f"{default_scheme}://{address}")
            host, port = (url.hostname or "").encode("idna").decode(), url.port
            has_more = "@" in url.netloc or url.path.strip("/") or url.query or url.fragment or " " in address
            is_valid = host and url.scheme in ("http", "https") and address.isprintable() and not has_more
        except ValueError:
            is_valid = False
        if not is_valid:  # The message omits the address, which may contain a password.
            raise InvalidCall("a node's address must be HOST:PORT, http://HOST:PORT or https://HOST:PORT")
        self.name = url.netloc
        self.has_tls = url.scheme == "https"
        self.host = host
        self.certified_name = host.removesuffix(".")
        """A final dot stops the search in other domains, and certificates omit it."""
        self.port = (443 if self.has_tls else 80) if port is None else port
        self._authority = (f"[{host}]" if ":" in host else host) + ("" if port is None else f":{port}")

    def request(self, method: str, target: str, fields: str, body: bytes) -> bytes:
        """`fields` are whole lines. The caller has checked that no value in them contains a line break."""
        length = "" if method == "GET" else f"Content-Length: {len(body)}\r\n"
        return f"{method} {target} HTTP/1.1\r\nHost: {self._authority}\r\n{fields}{length}\r\n".encode() + body


@dataclass(slots=True)
class Response:
    status: int
    headers: dict[str, str]
    """The names are in lower case."""
    content: bytes

    def usual_headers(self) -> dict[str, str]:
        """The fields that the client reads, spelt as in the answers of a batch."""
        return {_USUAL_NAMES[name]: value for name, value in self.headers.items() if name in _USUAL_NAMES}

    def is_from_proxy(self) -> bool:
        """A node sends neither of these fields. Nor do some proxies."""
        return "server" in self.headers or "via" in self.headers

    def is_from_leader(self) -> bool:
        return "here" in self.headers.get("millrace-leader", "").split(";")


class ResponseReader:
    """Collects the responses on one connection. Its methods raise `OSError` if there will be no response."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.is_reusable = False
        """Whether the connection can take another request."""
        self._endpoint = endpoint
        self._parser = HttpResponseParser(self)
        self._is_new = True
        self._size = 0
        self._response: Response | None = None
        self.on_message_begin()

    def feed(self, data: bytes) -> Response | None:
        """Returns the response once it is complete."""
        self._is_new = False
        self._size += len(data)
        if self._size > MAXIMUM_RESPONSE_BYTES:
            raise OSError("the answer is too large")
        try:
            self._parser.feed_data(data)
        except HttpParserCallbackError as error:  # A signal's handler has raised an exception there.
            raise error.__context__ or error from None
        except (HttpParserError, HttpParserUpgrade):
            self.is_reusable = False
            if self._response is None:
                raise OSError("the answer is not HTTP: is this the node's port for HTTP?") from None
        response, self._response = self._response, None
        return response

    def end(self) -> Response:
        """The other side has closed the connection. That completes a response which names no length."""
        if self._status >= 200 and not self._headers.keys() & {"content-length", "transfer-encoding"}:
            return Response(self._status, self._headers, b"".join(self._parts))
        raise self.broken()

    def broken(self) -> OSError:
        reason = "the connection ended before the answer"
        if self._is_new and not self._endpoint.has_tls:
            reason += f": if the node speaks TLS, pass 'ca' or write https://{self._endpoint.name}"
        return OSError(reason)

    # The parser calls the following methods.

    def on_message_begin(self) -> None:
        self.is_reusable = False
        self._status = 0
        self._headers: dict[str, str] = {}
        self._parts: list[bytes] = []

    def on_header(self, name: bytes, value: bytes) -> None:
        self._headers[name.decode("latin-1").lower()] = value.decode("latin-1")

    def on_headers_complete(self) -> None:
        self._status = self._parser.get_status_code()

    def on_body(self, part: bytes) -> None:
        self._parts.append(part)

    def on_message_complete(self) -> None:
        if self._status >= 200 and self._response is None:
            self._response = Response(self._status, self._headers, b"".join(self._parts))
            self.is_reusable = self._parser.should_keep_alive()
        self._status, self._size, self._parts = 0, 0, []


def reason_of(error: OSError) -> str:
    """Why a node gave no response."""
    if isinstance(error, ssl.SSLError) and getattr(error, "reason", None) == "WRONG_VERSION_NUMBER":
        return "the port does not speak TLS"
    return str(error) or ("timed out" if isinstance(error, TimeoutError) else type(error).__name__)
