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
    mock.answers = [DROP, UNDECIDED, DROP, verdict]
    steps = [step_with("cat > acquire.sh", "http"), Step("sh acquire.sh '{}' || true", [printed])]
    follow(steps, mock.addresses, tmp_path)
    assert [request.node for request in mock.requests] == [0, 1, 2, 0]
    assert [request.id for request in mock.requests] == 4 * [mock.requests[0].id or "some id"]
