"""Jobs for RQ, Celery and uWSGI. They use the client of the guide's `limits.py`, and each bills three tokens."""

import time
from pathlib import Path

from limits import limiter

kept = []


def leave_open(key):
    """Only the client can end these: a stream that lives on, and a reservation that is dropped as the job ends."""
    kept.append(stream := limiter.reserve("bill", key, 100, ttl=3600))
    stream.progress(3)
    limiter.reserve("bill", key, 1000, ttl=3600)
    Path("begun").touch()


def stream_for(key, seconds):
    with limiter.reserve("bill", key, 100, ttl=3600) as stream:
        stream.progress(3)
        Path("begun").touch()
        for _ in range(10 * seconds):
            time.sleep(0.1)


def application(environ, start_response):
    key = environ["PATH_INFO"][1:]
    leave_open(key) if environ["QUERY_STRING"] == "idle" else stream_for(key, 2)
    start_response("200 OK", [])
    return [b"done"]
