"""The cases that the middlewares for JavaScript and Swift pass too, around Flask and Starlette, with a real node."""

import asyncio
import json
import re
from collections import defaultdict
from http import HTTPStatus

import flask
import pytest
from starlette.applications import Starlette
from starlette.exceptions import HTTPException
from starlette.requests import Request
from starlette.responses import Response, StreamingResponse
from starlette.routing import Route
from test_visitors import ASGI, WSGI, Reply

from millrace_client import EXEMPT, InvalidCall, Permit
from mock_nodes import UNDECIDED
from real_nodes import ROOT, RealNodes

pytestmark = pytest.mark.system

TABLE = json.loads((ROOT / "Tests/Client/middleware-cases.json").read_text())
COUNT_IF = {"below500": lambda status: status < 500, "only401": lambda status: status == 401}


class Failure(Exception):
    pass


class Timeout(BaseException):
    """As gevent's."""


def expanded(text):
    return text and re.sub(r"^(.)\*(\d+)$", lambda match: match[1] * int(match[2]), text)


def rules_of(case):
    named = {each.get("rule") for limiter in case["limiters"] for each in limiter.get("permits", [limiter])}
    return {name: limit for name, limit in TABLE["rules"].items() if name in named}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    rules = [{"name": "api", "rate": "1/s"}]
    for number, case in enumerate(TABLE["cases"]):
        for name, limit in rules_of(case).items():
            terms = {kind: f"{tokens}/720h" for kind, tokens in limit.items()}
            terms |= {"journal": "720h"} if "labels" in case else {}
            rules += [{"name": f"{kind}{number}-{name}", **terms} for kind in ("wsgi", "asgi")]
    with RealNodes(tmp_path_factory.mktemp("node"), 1, rules=json.dumps({"rules": rules})) as node:
        node.wait_until_ready()
        yield node


def chunks(handler):
    if handler != "failsBeforeFirstChunk":
        yield b"chunk"
    if handler != "streams":
        raise Failure


class WithFlask(WSGI):
    def application(self, handle):
        def view():
            visit = handle()
            match visit.get("handler"):
                case None:
                    return "", visit.get("answers", 200)
                case "throws":
                    raise Failure
                case "throws404":
                    flask.abort(404)
                case "outlastsTimeout":
                    raise Timeout
            return chunks(visit["handler"])

        app = flask.Flask(__name__)
        app.route("/", methods=["GET", "OPTIONS"])(view)
        return app

    def key_of(self, environ):
        return environ.get("HTTP_X_API_KEY")

    def call(self, app, *request):
        server = {"wsgi.url_scheme": "http", "HTTP_HOST": "test", "PATH_INFO": "/"}
        return super().call(lambda environ, start_response: app(environ | server, start_response), *request)

    def finish(self, client):
        client.close()


class WithStarlette(ASGI):
    def application(self, handle):
        async def view(request):
            visit = handle()
            match visit.get("handler"):
                case None:
                    return Response(status_code=visit.get("answers", 200))
                case "throws":
                    raise Failure
                case "throws404":
                    raise HTTPException(HTTPStatus.NOT_FOUND)
                case "outlastsTimeout":
                    request.scope["timeout"].reschedule(0)
                    await asyncio.Event().wait()
            return StreamingResponse(chunks(visit["handler"]))

        return Starlette(routes=[Route("/", view, methods=["GET", "OPTIONS"])])

    def key_of(self, scope):
        return Request(scope).headers.get("x-api-key")

    def call(self, app, *request):
        async def with_timeout(scope, _, send):
            async with asyncio.timeout(None) as timeout:
                await app(scope | {"path": "/", "timeout": timeout}, asyncio.Event().wait, send)

        return super().call(with_timeout, *request)

    def finish(self, client):
        asyncio.run_coroutine_threadsafe(client.aclose(), self.loop).result()


def options_of(limiter, web, prefix):
    def key(request):
        return EXEMPT if web.key_of(request) == "staff" else web.key_of(request)

    def permits(request):
        if key(request) is EXEMPT:
            return EXEMPT
        return [Permit(prefix + each["rule"], key(request), each["cost"]) for each in limiter["permits"]]

    translations = {
        "rule": lambda name: {"rule": prefix + name},
        "hasKey": lambda _: {"key": key},
        "permits": lambda _: {"permits": permits},
        "proxies": lambda count: {"proxies": count},
        "cost": lambda cost: {"cost": cost},
        "countIf": lambda name: {"count_if": COUNT_IF[name]},
        "failOpen": lambda value: {"fail_open": value},
        "labels": lambda labels: {"labels": lambda _: {name: expanded(text) for name, text in labels.items()}},
    }
    return {name: option for field, value in limiter.items() for name, option in translations[field](value).items()}


def check(visit, web, app, prefix):
    address = visit.get("from", "127.0.0.2")
    headers = {name: expanded(value) for name, value in visit.get("headers", {}).items()}
    error = ""
    try:
        reply = web.call(app, None if address == "unix" else address, headers, visit.get("method", "GET"))
    except (Timeout, TimeoutError):
        reply = Reply(504, [], b"")
    except (Failure, InvalidCall) as failure:
        reply, error = Reply(500, [], b""), str(failure)
    assert reply.status == visit.get("status", reply.status), error
    assert visit["error"] in error if "error" in visit else not error
    for name, value in visit.get("fields", {}).items():
        assert reply.values(name) == [value]
    if "retryAfter" in visit:
        assert bool(reply.values("Retry-After")) == visit["retryAfter"]
    if "policies" in visit:
        assert sorted(re.findall(f'"{prefix}(\\w+)"', str(reply.values("RateLimit")))) == visit["policies"]
    if "problem" in visit:
        assert json.loads(reply.body.decode().replace(prefix, "")).items() >= visit["problem"].items()


@pytest.mark.parametrize("kind", ["wsgi", "asgi"])
@pytest.mark.parametrize("case", TABLE["cases"], ids=lambda case: case["name"])
def test_the_case_holds(case, kind, node, mock, loop, make_client):
    web, prefix = WithFlask() if kind == "wsgi" else WithStarlette(loop), f"{kind}{TABLE['cases'].index(case)}-"
    mock.answers = [UNDECIDED]
    if case.get("isClusterAway"):
        client = web.client(mock.addresses, timeout=0.1)
    else:
        client = web.client(node.addresses, timeout=90, attempt_timeout=30)
    served = []

    def start():
        app = web.application(lambda: served.append(visit) or visit)
        for limiter in reversed(case["limiters"] * case.get("mounts", 1)):
            app = web.middleware(app, client, **options_of(limiter, web, prefix))
        return app

    if "startError" in case:
        with pytest.raises(InvalidCall, match=case["startError"]):
            start()
        return
    app = start()
    for visit in case["requests"]:
        for _ in range(visit.get("times", 1)):
            check(visit, web, app, prefix)
    web.finish(client)

    reader, bill = make_client("blocking", node.addresses), defaultdict(dict)
    for name, limit in rules_of(case).items():
        for row in reader.usage(prefix + name) if "quota" in limit else ():
            if row.used:
                bill[name][row.key] = row.used
    assert (len(served), bill) == (case["served"], case["billed"])
    if "labels" in case:
        (labels,) = (line.labels for line in reader.journal().lines if line.tokens and line.rule.startswith(prefix))
        assert labels == {name: expanded(text) for name, text in case["labels"].items()}
