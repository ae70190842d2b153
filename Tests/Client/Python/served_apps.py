"""Applications for real servers. The variable LIMIT has the middleware's arguments, as JSON."""

import json
import os
from pathlib import Path

import fastapi
import flask
from fastapi.middleware import Middleware
from fastapi.middleware.cors import CORSMiddleware

from millrace_client import ASGIMiddleware, AsyncClient, Client, WSGIMiddleware

options = json.loads(os.environ["LIMIT"])
nodes, settings = options.pop("nodes"), options.pop("settings")

served = Path("served").open("ab", buffering=0)  # noqa: SIM115
LIMIT = Middleware(ASGIMiddleware, client=AsyncClient(nodes, **settings), **options)
CORS = Middleware(CORSMiddleware, allow_origins=["*"], allow_headers=["*"], max_age=0)


async def home():
    served.write(b".")
    return "served"


async def greet(socket: fastapi.WebSocket):
    await socket.accept()
    await socket.close()


def application(*outermost_first):
    app = fastapi.FastAPI(middleware=outermost_first)
    app.get("/")(home)
    app.websocket("/")(greet)
    return app


asgi, with_cors = application(LIMIT), application(CORS, LIMIT)


def broken_stream():
    raise RuntimeError("the model is away")
    yield


def wsgi(**more):
    app = flask.Flask(__name__)
    app.get("/", endpoint="home")(lambda: "served")
    app.get("/broken")(broken_stream)
    return WSGIMiddleware(app, Client(nodes, **settings), **options, **more)


def wsgi_by_status():
    return wsgi(count_if=lambda status: status < 500)
