"""Counts what a front end does for a call, from the socket to the socket.

A node also works as time passes, and more so on a busy machine. Most of that is on threads that are not counted.
The rest, such as renewing an allowance, only adds to a count. So the least of several rounds is steady.
"""

import time

from callers import FAILURES, Load
from callgrind import CountError
from node import PATIENCE, Node

ROUNDS: int = 5
REQUESTS: int = 200


def count(load: Load, node: Node) -> float:
    # Valgrind translates code when it first runs. That takes so long that the node's first answers may be timeouts.
    end = time.monotonic() + PATIENCE
    rounds: list[float] = []
    while len(rounds) < ROUNDS:
        try:
            rounds.append(count_round(load, node))
        except FAILURES as failure:
            if time.monotonic() > end:
                raise CountError(f"the node does not admit all calls: {failure}") from failure
    return min(rounds)


def count_round(load: Load, node: Node) -> float:
    calls = REQUESTS * load.depth
    with load.connect(node.ports, load.depth) as request:
        # The first request opens the connection, which is not counted.
        request()
        node.take_count()
        admitted = sum(request() for _ in range(REQUESTS))
        if admitted != calls:
            raise CountError(f"only {admitted} of {calls} calls were admitted")
        return node.take_count() / calls
