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


def application(*outermost_first):
    app = fastapi.FastAPI(middleware=outermost_first)
    app.get("/")(home)
    return app


asgi, cors_outside, cors_inside = application(LIMIT), application(CORS, LIMIT), application(LIMIT, CORS)

wsgi = flask.Flask(__name__)
wsgi.get("/")(lambda: "served")
wsgi.wsgi_app = WSGIMiddleware(wsgi.wsgi_app, Client(nodes, **settings), **options)
