"""Finds the addresses of nodes."""

import ipaddress
import math
import socket
import threading
from concurrent.futures import Future
from typing import Any, TypeAlias

from ._http import Endpoint
from ._steps import now

Address: TypeAlias = tuple[socket.AddressFamily, tuple[Any, ...]]

KEPT_SECONDS = 2
"""This outlasts the pause before a repeat, so the repeat gets the result for which the first attempt has waited."""
AVOIDED_SECONDS = 600


class Lookup:
    """One lookup of a name. The system's lookup has no timeout, so it runs in a thread of its own."""

    def __init__(self, endpoint: Endpoint) -> None:
        self.addresses: Future[list[Address]] = Future()
        self.addresses.set_running_or_notify_cancel()  # Now no caller can cancel it for the others.
        self.kept_until = math.inf
        if _is_address(endpoint.host):
            self._run(endpoint)
            return
        try:
            threading.Thread(target=self._run, args=[endpoint], name="millrace-lookup", daemon=True).start()
        except RuntimeError:  # A program that is exiting gets no more threads.
            self._run(endpoint)

    def _run(self, endpoint: Endpoint) -> None:
        try:
            found = socket.getaddrinfo(endpoint.host, endpoint.port, type=socket.SOCK_STREAM)
        except Exception as error:
            self.kept_until = -math.inf
            self.addresses.set_exception(error)
        else:
            self.kept_until = now() + KEPT_SECONDS
            self.addresses.set_result([(family, address) for family, _, _, _, address in found])


class Lookups:
    """Callers share the lookup of a name, so a slow name server ties up one thread for each node."""

    def __init__(self) -> None:
        self._latest: dict[Endpoint, Lookup] = {}
        self._failed_at: dict[Address, float] = {}
        self._lock = threading.Lock()

    def addresses(self, endpoint: Endpoint) -> Future[list[Address]]:
        with self._lock:
            if endpoint not in self._latest or self._latest[endpoint].kept_until < now():
                self._latest[endpoint] = Lookup(endpoint)
            return self._latest[endpoint].addresses

    def avoid(self, address: Address) -> None:
        """One name may stand for several nodes, and one that has failed may still accept connections."""
        with self._lock:
            recent = {other: at for other, at in self._failed_at.items() if now() - at < AVOIDED_SECONDS}
            self._failed_at = recent | {address: now()}

    def ordered(self, addresses: list[Address]) -> list[Address]:
        """The address that has failed last comes last."""
        return sorted(addresses, key=lambda address: self._failed_at.get(address, -math.inf))


def _is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
