"""The guides that use the client do what they say."""

import asyncio
import re
from itertools import dropwhile, takewhile
from types import SimpleNamespace

import fastapi
import pytest

from guide import Step, follow, move_dev_cluster, step_with, steps_of
from millrace_client import AsyncClient
from mock_nodes import ALLOWED, DROP, REFUSED, RESERVED, SETTLED, UNDECIDED, problem
from ports import free_ports
from real_nodes import ROOT, STEADY, RealNodes


@pytest.mark.system
@pytest.mark.parametrize("name", ["python", "http"])
def test_the_guide_prints_what_it_shows(name, tmp_path):
    first, *steps = steps_of(name)
    assert first.command.startswith("millrace dev")
    # test_install.py installs the package.
    steps = [step for step in steps if not step.command.startswith("pip install")]
    with RealNodes(tmp_path, 3, *STEADY, rules="rules: [{name: api, rate: 1/s}]") as nodes:
        nodes.wait_until_ready()
        follow(steps, nodes.addresses, tmp_path)


@pytest.mark.system
def test_the_recipes_that_bill_nobody_work_on_a_secured_cluster_with_their_scopes(tmp_path):
    steps = list(takewhile(is_before_billing, steps_of("recipes")))
    ports = free_ports(6)
    for step in steps:
        step.command = re.sub(r":710([123])", lambda match: f":{ports[2 + int(match[1])]}", step.command)
    follow(steps, [f"127.0.0.1:{port}" for port in ports[:3]], tmp_path)


@pytest.mark.system
def test_the_billing_recipes_print_what_they_show_on_their_own_cluster(tmp_path):
    steps = list(dropwhile(is_before_billing, steps_of("recipes")))
    follow(steps, move_dev_cluster(steps), tmp_path)


def is_before_billing(recipe_step):
    return not recipe_step.command.startswith("millrace dev")


@pytest.mark.parametrize(
    ("verdict", "printed"), [(ALLOWED, "allowed"), (REFUSED, "refused"), (problem(404, "unknown-rule"), "wrong call…")]
)
def test_the_loop_for_other_languages_goes_round_the_nodes_with_one_id(mock, tmp_path, verdict, printed):
    mock.answers, mock.undo_answers = [DROP, UNDECIDED, DROP, verdict], [UNDECIDED, (200, {"outcome": "unknown"})]
    steps = [step_with("cat > acquire.sh", "http"), Step("sh acquire.sh '{}'", [printed])]
    follow(steps, mock.addresses, tmp_path)
    undos = [] if verdict == ALLOWED else [(0, "/v1/undo"), (1, "/v1/undo")]
    assert [(request.node, request.path) for request in mock.requests + mock.undos] == [
        *((node, "/v1/acquire") for node in (0, 1, 2, 0)),
        *undos,
    ]
    (name,) = {request.automatic_id for request in mock.requests + mock.undos}
    assert name


def test_the_loop_for_other_languages_undoes_no_call_that_was_refused_at_once(mock, tmp_path):
    mock.answers = [REFUSED]
    follow([step_with("cat > acquire.sh", "http"), Step("sh acquire.sh '{}'", ["refused"])], mock.addresses, tmp_path)
    assert (mock.paths, mock.undos) == (["/v1/acquire"], [])


def test_the_references_stream_refuses_with_429_and_bills_what_it_sends(mock):
    async def model():
        for tokens in (3, 5):
            yield SimpleNamespace(tokens_so_far=tokens, text="word ")

    async def visit():
        sent = asyncio.Queue()
        scope = {"type": "http", "method": "POST", "path": "/answer", "headers": [], "query_string": b""}
        await names["app"](scope, asyncio.Event().wait, sent.put)
        head, *parts = (sent.get_nowait() for _ in range(sent.qsize()))
        return head["status"], dict(head["headers"]).get(b"retry-after"), b"".join(part["body"] for part in parts)

    async def visit_twice():
        async with limiter:
            return [await visit(), await visit()]

    mock.answers = [REFUSED, RESERVED, SETTLED]
    limiter = AsyncClient(mock.addresses, timeout=90, attempt_timeout=30)
    code = re.search(
        r"### Streams\n.*?```python\n(.*?)```", (ROOT / "docs/reference/clients.md").read_text(), re.DOTALL
    )
    exec(code[1], names := {**vars(fastapi.responses), "FastAPI": fastapi.FastAPI, "limiter": limiter, "model": model})
    assert asyncio.run(visit_twice()) == [(429, b"3", b""), (200, None, b"word word ")]
    assert mock.requests[-1].body == {"actual": 5}
