"""The guides that use the client do what they say."""

import pytest

from guide import Step, follow, step_with, steps_of
from mock_nodes import ALLOWED, DROP, REFUSED, UNDECIDED, problem
from real_nodes import RealNodes, free_dev_offset

DAILY_AND_MONTHLY = "rules: [{name: api, quota: 10/day, plans: {pro: {quota: 1000000/month}}}]"


@pytest.mark.system
@pytest.mark.parametrize("name", ["python", "http", "billing", "ai-gateway"])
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


@pytest.mark.system
def test_the_shop_bills_a_call_once_although_it_counts_in_two_periods(tmp_path):
    steps = [
        step_with("cat > shop.py", "billing"),
        Step("python3 shop.py choose ann pro; python3 shop.py serve ann 1500"),
        Step("millrace usage api | grep -c ^ann,", ["2"]),
        Step("python3 shop.py preview", ["ann: 500 extra calls so far"]),
    ]
    with RealNodes(tmp_path, 1, rules=DAILY_AND_MONTHLY) as nodes:
        nodes.wait_until_ready()
        follow(steps, 3 * nodes.addresses, tmp_path)


def test_the_shop_invoices_each_final_row_once(mock, tmp_path):
    ann = {"key": "ann", "plan": "pro", "per": "month", "used": 1800, "fromCredits": 200, "limit": 1000000}
    january = {**ann, "start": "2027-01-01T00:00:00Z", "end": "2027-02-01T00:00:00Z", "final": True}
    february = {**ann, "start": "2027-02-01T00:00:00Z", "end": "2027-03-01T00:00:00Z", "final": False}
    mock.answers = [(200, {"usage": [january, february], "next": None})]
    steps = [
        step_with("cat > shop.py", "billing"),
        step_with("cat > invoice.py", "billing"),
        Step("python3 invoice.py 2027-01-01", ["ann: invoice for 600 extra calls", "ann: not final yet"]),
        Step("python3 invoice.py 2027-01-01", ["ann: not final yet"]),
    ]
    follow(steps, mock.addresses, tmp_path)
    assert all("since=2027-01-01" in path for path in mock.paths)


def test_the_shop_repeats_a_call_with_its_id(mock, tmp_path):
    mock.answers = [DROP, UNDECIDED, ALLOWED]
    steps = [step_with("cat > shop.py", "billing"), Step("python3 shop.py serve ann 1", ["served, 4 left"])]
    follow(steps, mock.addresses, tmp_path)
    assert [request.id for request in mock.requests] == 3 * [mock.requests[0].id or "some id"]


@pytest.mark.parametrize(
    ("verdict", "printed"), [(ALLOWED, "allowed"), (REFUSED, "refused"), (problem(404, "unknown-rule"), "wrong call…")]
)
def test_the_loop_for_other_languages_goes_round_the_nodes_with_one_id(mock, tmp_path, verdict, printed):
    mock.answers = [DROP, UNDECIDED, DROP, verdict]
    steps = [step_with("cat > acquire.sh", "http"), Step("sh acquire.sh '{}' || true", [printed])]
    follow(steps, mock.addresses, tmp_path)
    assert [request.node for request in mock.requests] == [0, 1, 2, 0]
    assert [request.id for request in mock.requests] == 4 * [mock.requests[0].id or "some id"]
