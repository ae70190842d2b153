"""Counts what a front end does for a call, from the socket to the socket.

A node also works as time passes, and more so on a busy machine. Most of that is on other threads than the connection's.
The rest, such as renewing an allowance, only adds to a count. So the least of several rounds is steady.
"""

from callers import Load
from callgrind import CountError
from node import Node

ROUNDS: int = 5
REQUESTS: int = 200


def count(load: Load, node: Node) -> float:
    calls = REQUESTS * load.depth
    rounds: list[int] = []
    with load.connect(node.ports, load.depth) as request:
        for _ in range(1 + ROUNDS):
            admitted = sum(request() for _ in range(REQUESTS))
            if admitted != calls:
                raise CountError(f"only {admitted} of {calls} calls were admitted")
            rounds.append(max(node.take_counts()))
    # The first round gets the allowance, and has what the node did before.
    return min(rounds[1:]) / calls
