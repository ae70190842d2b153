"""The loads of the front ends. All calls are for one busy key, which a front end decides from its allowance."""

import json
import socket
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from http.client import HTTPResponse

import grpc  # type: ignore[import-untyped]
from callgrind import CountError
from node import PATIENCE, Ports
from redis import Redis, RedisError

RULES: str = """
rules: [{name: bench, rate: 1000000/s}, {name: second, rate: 1000000/s}]
---
domain: bench
counting: buckets
descriptors: [{key: user, rate_limit: {unit: second, requests_per_unit: 1000000}}]
"""

# Sends one request, and says how many of its calls were admitted.
Request = Callable[[], int]
# What a request raises if the node answers with an error, or ends the connection.
FAILURES: tuple[type[Exception], ...] = (CountError, ConnectionError, RedisError, grpc.RpcError)


@dataclass(frozen=True)
class Load:
    # The calls in one request.
    depth: int
    connect: Callable[[Ports, int], AbstractContextManager[Request]]


@contextmanager
def throttle(ports: Ports, depth: int) -> Iterator[Request]:
    with Redis(host="127.0.0.1", port=ports.resp, protocol=2, socket_timeout=PATIENCE) as client:

        def request() -> int:
            pipeline = client.pipeline(transaction=False)
            for _ in range(depth):
                pipeline.execute_command("CL.THROTTLE", "user:1", 999_999, 1_000_000, 1)
            return sum(answer[0] == 0 for answer in pipeline.execute())

        yield request


@contextmanager
def over_http(port: int, head: str, body: str) -> Iterator[Request]:
    """A request is one write. `http.client` makes two, which the node would read at once or not, by chance."""
    text = f"{head}\r\nHost: localhost\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()
    with socket.create_connection(("127.0.0.1", port), PATIENCE) as connection:

        def request() -> int:
            connection.sendall(text)
            response = HTTPResponse(connection)
            response.begin()
            answer = response.read()
            if response.status != 200:
                raise CountError(f"the node has answered {response.status}: {answer!r}")
            return answer.count(b'"allowed":true')

        yield request


def acquire(ports: Ports, depth: int) -> AbstractContextManager[Request]:
    call = {"rule": "bench", "key": "user:1"}
    path, body = ("acquire", json.dumps(call)) if depth == 1 else ("batch", json.dumps({"calls": [call] * depth}))
    return over_http(ports.http, f"POST /v1/{path} HTTP/1.1\r\nContent-Type: application/json", body)


def check(ports: Ports, _depth: int) -> AbstractContextManager[Request]:
    return over_http(ports.http, "GET /v1/check/bench HTTP/1.1\r\nX-Forwarded-For: 192.0.2.7", "")


def chain(ports: Ports, _depth: int) -> AbstractContextManager[Request]:
    return over_http(ports.http, "GET /v1/check/bench,second HTTP/1.1\r\nX-Forwarded-For: 192.0.2.7", "")


@contextmanager
def should_rate_limit(ports: Ports, _depth: int) -> Iterator[Request]:
    # The domain `bench` with the descriptor `user: 1`, and the beginning of a response whose code is OK.
    message, ok = b"\x0a\x05bench\x12\x0b\x0a\x09\x0a\x04user\x12\x011", b"\x08\x01"
    # The probe's pings would depend on the time.
    options = [("grpc.http2.bdp_probe", 0), ("grpc.enable_http_proxy", 0)]
    with grpc.insecure_channel(f"127.0.0.1:{ports.grpc}", options) as channel:
        call = channel.unary_unary("/envoy.service.ratelimit.v3.RateLimitService/ShouldRateLimit")
        yield lambda: int(call(message, timeout=PATIENCE).startswith(ok))


LOADS: dict[str, Load] = {
    "resp": Load(1, throttle),
    "resp-deep": Load(16, throttle),
    "http": Load(1, acquire),
    "http-batch": Load(16, acquire),
    "check": Load(1, check),
    "chain": Load(1, chain),
    "grpc": Load(1, should_rate_limit),
}
