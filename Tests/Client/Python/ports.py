"""Ports that nobody else gets while this process runs.

An idle socket stays bound to each. So the kernel gives the port to no other test and to no outgoing connection, also
while a node restarts or after a mock has closed. A server can still listen there, since servers set `SO_REUSEADDR`.
The tests in Swift and JavaScript choose ports below the kernel's range.
"""

import random
import resource
import socket
from contextlib import suppress

DEV_PORTS = [first + node for first in (6381, 7101, 7201, 8081, 9081) for node in range(3)]

_holders: list[socket.socket] = []
# The tests hold some thousand ports, and many systems begin with a limit of 1,024 files.
resource.setrlimit(resource.RLIMIT_NOFILE, 2 * resource.getrlimit(resource.RLIMIT_NOFILE)[1:])


def _reserve(port: int = 0) -> int:
    _holders.append(holder := socket.socket())
    holder.bind(("", port))
    # Before the `bind`, this option would let two processes reserve the same port.
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    return holder.getsockname()[1]


def free_ports(count: int) -> list[int]:
    return [_reserve() for _ in range(count)]


def free_dev_offset() -> int:
    """A `--port-offset` for `millrace dev` with up to three nodes."""
    for _ in range(1000):
        offset = random.SystemRandom().randrange(32768 - min(DEV_PORTS), 61000 - max(DEV_PORTS))
        with suppress(OSError):
            for port in DEV_PORTS:
                _reserve(port + offset)
            return offset
    raise OSError("no ports are free for 'millrace dev'")
