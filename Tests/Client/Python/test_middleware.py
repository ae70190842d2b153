"""The middleware in real frameworks, behind real servers."""

import asyncio
import http.client
import socket
import threading
from contextlib import closing, contextmanager

import django.conf
import django.core.wsgi
import django.http
import django.urls
import fastapi
import flask
import pytest
import uvicorn
import werkzeug.serving
from starlette.applications import Starlette
from starlette.middleware import Middleware
from starlette.responses import PlainTextResponse
from starlette.routing import Route

from millrace_client import ASGIMiddleware, AsyncClient, Client, InvalidCall, WSGIMiddleware
from mock_nodes import ALLOWED, UNDECIDED, problem
from real_nodes import RealNodes


def text(request_data):
    decision = request_data.get("millrace.decision")
    return f"{decision.remaining} left" if decision else "unchecked"


urlpatterns = [django.urls.path("", lambda request: django.http.HttpResponse(text(request.META)))]


def with_fastapi(nodes, **options):
    app = fastapi.FastAPI()
    app.add_middleware(
        ASGIMiddleware,
        AsyncClient(nodes, attempt_timeout=30),
        key=lambda scope: fastapi.Request(scope).headers.get("x-user"),
        **options,
    )

    @app.get("/")
    def home(request: fastapi.Request):
        return PlainTextResponse(text(request.scope))

    return serve_asgi(app)


def with_starlette(nodes, **options):
    async def user(scope):
        return fastapi.Request(scope).headers.get("x-user")

    routes = [Route("/", lambda request: PlainTextResponse(text(request.scope)))]
    limit = Middleware(ASGIMiddleware, client=AsyncClient(nodes, attempt_timeout=30), key=user, **options)
    return serve_asgi(Starlette(routes=routes, middleware=[limit]))


def with_flask(nodes, **options):
    app = flask.Flask(__name__)
    app.get("/")(lambda: text(flask.request.environ))
    app.wsgi_app = limited(app.wsgi_app, nodes, options)
    return serve_wsgi(app)


def with_django(nodes, **options):
    if not django.conf.settings.configured:
        django.conf.settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"], LOGGING_CONFIG=None)
    return serve_wsgi(limited(django.core.wsgi.get_wsgi_application(), nodes, options))


def limited(app, nodes, options):
    limiter = Client(nodes, attempt_timeout=30)
    return WSGIMiddleware(app, limiter, key=lambda environ: environ.get("HTTP_X_USER"), **options)


@contextmanager
def serve_asgi(app):
    server = uvicorn.Server(uvicorn.Config(app, log_config=None, lifespan="on"))
    with socket.create_server(("127.0.0.1", 0)) as listener:
        thread = threading.Thread(target=server.run, args=[[listener]], daemon=True)
        thread.start()
        try:
            yield listener.getsockname()[1]
        finally:
            server.should_exit = True
            thread.join()


@contextmanager
def serve_wsgi(app):
    with werkzeug.serving.make_server("127.0.0.1", 0, app, threaded=True) as server:
        threading.Thread(target=server.serve_forever, args=[0.005], daemon=True).start()
        try:
            yield server.port
        finally:
            server.shutdown()


def get(port, user, **headers):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=120)) as connection:
        connection.request("GET", "/", headers=headers if user is None else {"X-User": user, **headers})
        response = connection.getresponse()
        return response.status, response.read().decode(), response.headers


@pytest.mark.system
@pytest.mark.parametrize("serve", [with_fastapi, with_starlette, with_flask, with_django])
def test_the_fourth_request_is_refused_although_all_have_the_visitors_id(serve, cluster, key):
    with serve(cluster.addresses[0], rule="three", timeout=90) as port:
        answers = [get(port, key, **{"Idempotency-Key": "free-ride"}) for _ in range(4)]
        assert get(port, key + "2")[:2] == (200, "2 left")
    assert [status for status, _, _ in answers] == [200, 200, 200, 429]
    assert answers[0][2]["RateLimit"].startswith('"three";r=2;')
    assert answers[0][2]["RateLimit-Policy"] == '"three";q=3;w=86400'
    assert "Retry-After" not in answers[0][2]
    assert '"refusedBy": "rate"' in answers[3][1]
    seconds = answers[3][2]["Retry-After"]
    assert answers[3][2]["RateLimit"] == f'"three";r=0;t={seconds};a=0;w={seconds}'


@pytest.mark.system
@pytest.mark.parametrize("serve", [with_fastapi, with_flask])
def test_a_request_waits_for_the_turn_that_its_rule_gives_it(serve, tmp_path):
    rules = "rules: [{name: api, rate: 1/4s, burst: 1, onLimit: {delay: 60s}}]"
    with RealNodes(tmp_path, 1, rules=rules) as node:
        node.wait_until_ready()
        with serve(node.addresses, rule="api", timeout=3) as port:
            assert [get(port, user)[0] for user in ("ann", "ann", "bob")] == [200, 200, 200]


@pytest.mark.parametrize("serve", [with_fastapi, with_flask])
class TestWithMocks:
    def test_the_application_chooses_cost_and_plan(self, serve, mock):
        mock.answers = [ALLOWED, problem(422, "cost-above-burst")]
        with serve(
            mock.addresses, rule="api", cost=lambda _: 7, plan=lambda _: "pro", priority="critical", timeout=90
        ) as port:
            assert get(port, "ann")[:2] == (200, "4 left")
            status, _, headers = get(port, "ann")
        assert (status, headers["Retry-After"]) == (429, None)
        assert mock.requests[0].body == {"rule": "api", "key": "ann", "cost": 7, "plan": "pro", "priority": "critical"}

    def test_the_application_labels_its_requests(self, serve, mock):
        with serve(mock.addresses, rule="api", labels=lambda _: {"route": "/"}, timeout=90) as port:
            assert get(port, "ann")[0] == 200
        assert (mock.requests[0].body["labels"], bool(mock.requests[0].id)) == ({"route": "/"}, True)

    def test_the_application_chooses_what_happens_without_a_verdict(self, serve, mock, caplog):
        mock.answers = [UNDECIDED]
        with serve(mock.addresses, rule="api", timeout=0.1) as port:
            status, body, headers = get(port, "ann")
        assert (status, headers["Retry-After"], "127.0.0.1" in body) == (503, "1", False)
        with serve(mock.addresses, rule="api", timeout=0.1, fail_open=True) as port:
            assert get(port, "ann")[:2] == (200, "unchecked")
        assert "passes without a verdict" in caplog.text

    def test_a_full_cluster_does_not_open_the_limit(self, serve, mock):
        mock.answers = [problem(503, "journal-full"), problem(503, "ids-full"), ALLOWED]
        with serve(mock.addresses, rule="api", fail_open=True, timeout=90) as port:
            assert [get(port, "ann")[0] for _ in range(3)] == [503, 503, 200]

    def test_neither_a_bad_key_nor_a_wrong_rule_opens_the_limit(self, serve, mock):
        mock.answers = [problem(404, "unknown-rule")]
        with serve(mock.addresses, rule="apo", fail_open=True, timeout=90) as port:
            assert [get(port, user)[0] for user in ("x" * 5000, "ann")] == [400, 500]

    def test_a_request_without_a_key_counts_by_its_address(self, serve, mock):
        with serve(mock.addresses, rule="api", proxies=0, timeout=90) as port:
            assert get(port, None)[:2] == (200, "4 left")
        assert mock.requests[0].body["key"] == "address:127.0.0.1"


@pytest.mark.parametrize(("middleware", "wrong"), [(WSGIMiddleware, AsyncClient), (ASGIMiddleware, Client)])
def test_the_wrong_kind_of_client_fails_at_once(middleware, wrong, mock):
    with pytest.raises(InvalidCall, match=f"and not an? {wrong.__name__}"):
        middleware(None, wrong(mock.addresses), rule="api", key=lambda _: "ann")


@pytest.mark.parametrize("found", [42, b"ann", ("127.0.0.1", 50000)], ids=repr)
def test_a_key_of_another_type_is_not_blamed_on_the_visitor(found, mock):
    options = {"rule": "api", "key": lambda _: found, "fail_open": True}
    with pytest.raises(InvalidCall, match=f"and not {type(found).__name__}"):
        WSGIMiddleware(None, Client(mock.addresses), **options)({}, None)
    with pytest.raises(InvalidCall, match=f"and not {type(found).__name__}"):
        asyncio.run(ASGIMiddleware(None, AsyncClient(mock.addresses), **options)({"type": "http"}, None, None))
    assert mock.requests == []
