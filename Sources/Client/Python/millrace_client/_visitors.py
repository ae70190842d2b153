"""Who has sent a request."""

import ipaddress
import re
from collections.abc import Mapping
from functools import lru_cache
from typing import Any

from ._encoding import checked_count
from ._errors import InvalidCall, warn_once

NO_ADDRESS = (
    "the request has no IP address, as on a Unix socket: let your proxy add the visitor's address to X-Forwarded-For, "
    "and set 'proxies' to the number of proxies in front of the application. A 'key' of your own can call address_key"
)

_NAT64 = ipaddress.IPv6Network("64:ff9b::/96")
_LOCAL_NAT64 = ipaddress.IPv6Network("64:ff9b:1::/48")
"""A network's own translators may put the IPv4 address anywhere after this prefix."""
_WITH_PORT = re.compile(r"\[(.*)\](?::\d+)?|([\d.]+):\d+")


def address_key(request: Mapping[str, Any], proxies: int = 0) -> str:
    """The key of a visitor's address, as /v1/check spells it: "192.0.2.7", or "2001:db8:0:1::/64" for IPv6.

    `request` is an ASGI scope or a WSGI environ. `proxies` is the number of proxies in front of the application that
    each add to X-Forwarded-For. With 2, the visitor is the second entry from the right: a visitor may have invented the
    entries before that. Raises `InvalidCall` with the code "no-address" if the request has no address.
    """
    forwarded = field_of(request, "x-forwarded-for")
    entries = [entry.strip() for entry in forwarded.split(",")] if forwarded else []
    proxies = checked_count("proxies", proxies)
    is_forwarded = 0 < proxies <= len(entries)
    address = entries[-proxies] if is_forwarded else peer_of(request)
    if address == "testclient" and not is_forwarded:  # Starlette's TestClient has this in place of an address.
        return address
    if (key := _key_of(address[:100])) is None:
        raise InvalidCall(NO_ADDRESS, "no-address")
    if proxies == 0 and entries and address not in entries and _parsed(address).is_private:
        warn_once(
            "requests come from a private address and have X-Forwarded-For, so all visitors of a proxy may share one "
            "limit: set 'proxies' to the number of proxies in front of the application"
        )
    # uvicorn names the port 0 if it has taken the address from that field.
    if proxies == 0 and address in entries and _is_scope(request) and request["client"][1] == 0:
        warn_once(
            "your server takes addresses from X-Forwarded-For, so visitors can invent theirs unless your proxy adds to "
            "that field: make sure that it does, and set 'proxies' to the number of proxies in front of the application"
        )
    return key


def peer_of(request: Mapping[str, Any]) -> str:
    """The address that the server names. It is empty on a Unix socket."""
    return str((request.get("client") or [""])[0] if _is_scope(request) else request.get("REMOTE_ADDR") or "")


def is_preflight(request: Mapping[str, Any]) -> bool:
    """Whether a browser asks if a script of another origin may send a request. Such a question has no body."""
    return (
        request.get("method" if _is_scope(request) else "REQUEST_METHOD") == "OPTIONS"
        and all(field_of(request, name) for name in ("origin", "access-control-request-method"))
        and field_of(request, "content-length") in ("", "0")
        and not field_of(request, "transfer-encoding")
    )


def field_of(request: Mapping[str, Any], name: str) -> str:
    """The values of a header field, with commas between them. The name is in lower case."""
    if _is_scope(request):
        wanted = name.encode()
        return b",".join(value for found, value in request.get("headers", ()) if found == wanted).decode("latin-1")
    variable = name.upper().replace("-", "_")
    return str(request.get(variable if variable == "CONTENT_LENGTH" else "HTTP_" + variable, ""))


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
