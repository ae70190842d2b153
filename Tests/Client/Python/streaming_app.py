"""A Flask application that bills as the reference shows. The variable NODES has the nodes' addresses."""

import os
import time

import flask

from millrace_client import Client, _backlog

# A worker that blocks while its backlog is idle would then answer nobody in time.
_backlog.IDLE_SECONDS = 3600
limiter = Client(os.environ["NODES"], exactly_once=True, timeout=90, attempt_timeout=30)
app = flask.Flask(__name__)


@app.get("/answer/<key>/<int:words>")
def answer(key, words):
    reservation = limiter.reserve("bill", key, 100_000, on_expiry="progress", ttl=3600)

    def stream():
        with reservation:
            for used in range(1, words + 1):
                time.sleep(0.2)
                reservation.progress(used)
                yield "word\n"

    return stream()


@app.get("/failure/<key>")
def failure(key):
    return limiter.acquire("bill", key).undo().outcome
