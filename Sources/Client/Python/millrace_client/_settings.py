"""The arguments with which a client is made."""

import os
import ssl
from collections.abc import Sequence
from typing import ClassVar

from ._backlog import Backlog
from ._calls import Calls
from ._cluster import DEFAULT_TIMEOUT, Cluster
from ._credentials import Trust, token_from, trust_in
from ._encoding import checked_seconds
from ._errors import InvalidCall
from ._exchange import Node
from ._http import Endpoint
from ._places import DEFAULT_BOUND, Bound
from ._releaser import Releaser
from ._renewer import Renewer
from ._undo import Means


class BaseClient:
    """The settings that the blocking and the async client share."""

    _blocks: ClassVar[bool]

    def __init__(
        self,
        nodes: str | Sequence[str],
        *,
        token: str | os.PathLike[str] | None = None,
        ca: str | os.PathLike[str] | ssl.SSLContext | None = None,
        exactly_once: bool = False,
        timeout: float = DEFAULT_TIMEOUT,
        attempt_timeout: float = 2,
        max_in_flight: int = DEFAULT_BOUND,
    ) -> None:
        """Makes a client, and connects to no node yet.

        Args:
            nodes: The nodes' HTTP addresses, as HOST:PORT or as URLs. One text may have several, with commas.
            token: The access token, if the nodes ask for one, or the `Path` of a file that has it.
            ca: The PEM file of the cluster's own certificate authority. With it, all nodes are called over TLS.
                If you replace this file or the token's, the client uses the new one after at most a second.
            exactly_once: Makes each `acquire` exact under guards too, which then need the log. Under a meter, only
                allowed calls are billed, once, whatever this says.
            timeout: For how many seconds a call is repeated, beyond its `wait`.
            attempt_timeout: For how many seconds a node may be silent, beyond the call's `wait`. An attempt never
                gets more than a third of the call's timeout. Lists and `set_keys` always get that third.
            max_in_flight: How many calls one process or event loop sends at a time. Calls with a `wait` do not count.
                Unless you set it, the calls that share requests have 1,024 places of their own.
                A further call waits for a place for up to its timeout, which then begins anew. If no timeout is set,
                it waits for up to two minutes while the calls before it get verdicts.
        """
        addresses = nodes.split(",") if isinstance(nodes, str) else nodes
        members = [Endpoint(address.strip(), "http" if ca is None else "https") for address in addresses]
        if not members:
            raise InvalidCall("name at least one node")
        if ca is not None and not all(node.has_tls for node in members):
            raise InvalidCall("with 'ca', no node's address may begin with http://")
        access = None if token is None else token_from(token)
        times = checked_seconds("timeout", timeout), checked_seconds("attempt_timeout", attempt_timeout)
        if not isinstance(max_in_flight, int) or isinstance(max_in_flight, bool) or max_in_flight < 1:
            raise InvalidCall(f"'max_in_flight' is {max_in_flight!r}: use an int of 1 or more")
        tls = trust_in(ca) if any(node.has_tls for node in members) else None
        bound = Bound(max_in_flight, len(members))
        cluster = Cluster([Node(member) for member in members], access, *times, bound)
        self._backlog = Backlog(tls)
        self._releaser = Releaser(cluster, tls)
        self._renewer = Renewer(tls)
        self._calls = Calls(Means(cluster, self._backlog, self._releaser, self._blocks), self._renewer, exactly_once)
        self._open(tls, bound)

    def _open(self, tls: Trust | None, bound: Bound) -> None:
        """Makes the driver."""
        raise NotImplementedError
