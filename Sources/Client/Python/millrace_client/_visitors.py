"""Who has sent a request."""

import ipaddress
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from ._encoding import checked_count
from ._errors import InvalidCall, warn_once

_PROXIES_ADVICE = (
    "write proxies=0 if visitors connect to this server directly, or proxies=1 behind one proxy that adds to "
    "X-Forwarded-For (in nginx: proxy_set_header X-Forwarded-For $proxy_add_x_forwarded_for;)"
)

_NAT64 = ipaddress.IPv6Network("64:ff9b::/96")
_LOCAL_NAT64 = ipaddress.IPv6Network("64:ff9b:1::/48")
"""A network's own translators may put the IPv4 address anywhere after this prefix."""
_WITH_PORT = re.compile(r"\[(.*)\](?::\d+)?|([\d.]+):\d+")


def address_key(request: Mapping[str, Any], proxies: int) -> str:
    """The key of a visitor's address, as /v1/check spells it: "192.0.2.7", or "2001:db8:0:1::/64" for IPv6.

    `request` is an ASGI scope or a WSGI environ. `proxies` is the number of proxies in front of the application that
    each add to X-Forwarded-For. With 2, the visitor is the second entry from the right: a visitor may have invented the
    entries before that. Raises `InvalidCall` with the code "no-address" if the request has no address in that place.
    """
    forwarded = _forwarded_for(request)
    if checked_count("proxies", proxies) == 0:
        return _key_of_connection(request, forwarded)
    entries = forwarded.split(",")
    if len(entries) < proxies or (key := _key_of(entries[-proxies].strip()[:100])) is None:
        raise no_address(f"'proxies' is {proxies}, but X-Forwarded-For does not end with that many addresses")
    return key


def address_without_key(request: Mapping[str, Any], proxies: int | None) -> str:
    """An application whose requests all have a key need not set `proxies`. A proxy need not reveal itself."""
    if proxies is None:
        raise no_address("a request without a key counts by its address, but 'proxies' is not set")
    return address_key(request, proxies)


def _key_of_connection(request: Mapping[str, Any], forwarded: str) -> str:
    if forwarded:
        warn_once("'proxies' is 0, so X-Forwarded-For is ignored. If a proxy has sent it, its visitors share one limit")
    if _is_scope(request):
        host, port = request.get("client") or ("", 0)
        if host and host in forwarded and (port == 0 or f"{host}:" in forwarded or f"{host}]:" in forwarded):
            # uvicorn has replaced the connection's address with an entry of that field. It does so for loopback.
            host = "127.0.0.1"
        elif host == "testclient":  # Starlette's TestClient has this in place of an address.
            return "testclient"
    else:
        host = request.get("REMOTE_ADDR") or ""
    if (key := _key_of(host[:100])) is None:
        raise no_address("the connection has no IP address, as on a Unix socket, so 'proxies' must be 1 or more")
    return key


def no_address(fault: str) -> InvalidCall:
    return InvalidCall(f"{fault}: {_PROXIES_ADVICE}", "no-address")


def _forwarded_for(request: Mapping[str, Any]) -> str:
    if not _is_scope(request):
        return str(request.get("HTTP_X_FORWARDED_FOR", ""))
    values = (value for name, value in request.get("headers", ()) if name == b"x-forwarded-for")
    return b",".join(values).decode("latin-1")


def _is_scope(request: Mapping[str, Any]) -> bool:
    return "type" in request


def _parsed(text: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    if match := _WITH_PORT.fullmatch(text):
        text = match[1] or match[2] or ""
    address = ipaddress.ip_address(text)
    if isinstance(address, ipaddress.IPv6Address) and (address.ipv4_mapped or address in _NAT64):
        return ipaddress.IPv4Address(address.packed[12:])
    return address


@lru_cache(maxsize=1024)
def _key_of(text: str) -> str | None:
    """Usage is stored under this text, so its spelling must not change."""
    try:
        address = _parsed(text)
    except ValueError:
        return None
    if address.version == 4:
        return str(address)
    groups = [f"{int(address) >> shift & 0xFFFF:x}" for shift in range(112, -1, -16)]
    return ":".join(groups) + "/128" if address in _LOCAL_NAT64 else ":".join(groups[:4]) + "::/64"
