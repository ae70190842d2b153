"""Checks limiter libraries against Redis ports on 127.0.0.1.

    check.py PORT,PORT,PORT all | SETUP...    each refuses at the right count, resets and expires
    check.py PORT,PORT,PORT failover PID      kills the leader, and expects that no count is lost or repeated

A set-up runs in two processes, at different ports. Each reads lines of `hit KEY SECONDS` and `reset KEY SECONDS`,
limits a key to 5 in those seconds, and answers 1 if it admits, otherwise 0.
"""

import os
import signal
import subprocess
import sys
import threading
import time
import uuid
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from limiters import LIMIT, LONG, SETUPS, SHORT

FOLDER = Path(__file__).parent
PROGRAMS: dict[str, list[str | Path]] = {
    **{name: [sys.executable, FOLDER / "limiters.py"] for name in SETUPS},
    **{name: ["ruby", FOLDER / "rack-attack.rb"] for name in ("rack-redis", "rack-rails")},
    **{name: ["php", FOLDER / "laravel.php"] for name in ("laravel-cache", "laravel-duration")},
}


def eventually(goal: str, condition: Callable[[], bool]) -> None:
    deadline = time.monotonic() + 60
    while not condition():
        assert time.monotonic() < deadline, f"waited in vain until {goal}"
        time.sleep(0.02)


def check(name: str, ports: list[str]) -> None:
    def start(port: str) -> subprocess.Popen[str]:
        return subprocess.Popen([*PROGRAMS[name], name, port], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)

    with start(ports[0]) as first, start(ports[-1]) as second:
        key = uuid.uuid4().hex

        def ask(turn: int, verb: str, seconds: int) -> bool:
            process = (first, second)[turn % 2]
            print(verb, f"{key}-{seconds}", seconds, file=process.stdin, flush=True)
            answer = process.stdout.readline()
            assert answer in ("0\n", "1\n"), f"{name} answers {answer!r}"
            return answer == "1\n"

        for turn in range(2):
            answers = [ask(i, "hit", LONG) for i in range(LIMIT + 2)]
            assert answers == [True] * LIMIT + [False] * 2, f"{name}, after {turn} resets: {answers}"
            ask(turn + 1, "reset", LONG)
        eventually(f"{name} refuses", lambda: not all(ask(i, "hit", SHORT) for i in range(LIMIT + 1)))
        eventually(f"{name} admits again", lambda: ask(1, "hit", SHORT))
    print(name, "works")


def failover(ports: list[str], leader: int) -> None:
    """`limits` follows the primary by Sentinel, while other clients send INCR to all nodes."""
    import limits
    import redis

    nodes = ",".join(f"127.0.0.1:{port}" for port in ports)
    storage = limits.storage.storage_from_string(f"redis+sentinel://{nodes}/millrace", socket_timeout=10)
    limiter, limit = limits.strategies.FixedWindowRateLimiter(storage), limits.parse("5/hour")
    numbers: list[int] = []
    done = threading.Event()

    def count(port: str) -> None:
        client = redis.Redis("127.0.0.1", int(port), socket_timeout=10, retry=None)
        while not done.is_set():
            confirmed = max(numbers[-20:], default=0)
            try:
                number = client.incr("shared")
            except redis.RedisError:
                time.sleep(0.05)
                continue
            assert number > confirmed, f"INCR gave {number} after {confirmed}"
            numbers.append(number)

    with ThreadPoolExecutor(2 * len(ports)) as pool:
        callers = [pool.submit(count, port) for port in 2 * ports]
        try:
            eventually("INCR works", lambda: len(numbers) > 200 and storage.check())
            assert all(limiter.hit(limit, "ann") for _ in range(3))
            os.kill(leader, signal.SIGKILL)
            before = len(numbers)
            eventually("INCR works again", lambda: len(numbers) > before + 200 and storage.check())
        finally:
            done.set()
    for caller in callers:
        caller.result()
    assert len(set(numbers)) == len(numbers), "INCR gave a number twice"
    assert [limiter.hit(limit, "ann") for _ in range(3)] == [True, True, False]
    assert limiter.get_window_stats(limit, "ann").remaining == 0


def main(ports: list[str], names: list[str]) -> None:
    if names[0] == "failover":
        return failover(ports, int(names[1]))
    with ThreadPoolExecutor(3) as pool:
        list(pool.map(lambda name: check(name, ports), PROGRAMS if names == ["all"] else names))


if __name__ == "__main__":
    main(sys.argv[1].split(","), sys.argv[2:])
