"""The guides that use the client do what they say."""

import pytest

from guide import Step, follow, step_with, steps_of
from mock_nodes import ALLOWED, DROP, REFUSED, UNDECIDED, problem
from real_nodes import RealNodes, free_dev_offset


@pytest.mark.system
@pytest.mark.parametrize("name", ["python", "http"])
def test_the_guide_prints_what_it_shows(name, tmp_path):
    first, *steps = steps_of(name)
    assert first.command.startswith("millrace dev")
    # test_install.py installs the package.
    steps = [step for step in steps if not step.command.startswith("pip install")]
    with RealNodes(tmp_path, 3, rules="rules: [{name: api, rate: 1/s}]") as nodes:
        nodes.wait_until_ready()
        follow(steps, nodes.addresses, tmp_path)


@pytest.mark.system
def test_the_recipes_print_what_they_show_on_their_own_cluster(tmp_path):
    offset = free_dev_offset()
    steps = steps_of("recipes")
    for step in steps:
        step.command = step.command.replace("millrace dev", f"millrace dev --port-offset {offset}")
    follow(steps, [f"127.0.0.1:{8081 + offset}"], tmp_path)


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
    (names,) = {(request.id, request.headers.get("Millrace-Attempt")) for request in mock.requests + mock.undos}
    assert all(names)


def test_the_loop_for_other_languages_undoes_no_call_that_was_refused_at_once(mock, tmp_path):
    mock.answers = [REFUSED]
    follow([step_with("cat > acquire.sh", "http"), Step("sh acquire.sh '{}'", ["refused"])], mock.addresses, tmp_path)
    assert (mock.paths, mock.undos) == (["/v1/acquire"], [])
