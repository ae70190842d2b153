"""What a restore has cost a key."""

import json
import os
import random
from collections import Counter

import pytest

from millrace_client._archive.losses import loss_of
from millrace_client._archive.scratch import Entry
from millrace_client._archive.terms import change_at
from millrace_client._archive.text import seconds

WINDOW = 1.0
LATE, REST, OTHER_REST = "a:late:e307c84d13a96867", "a:rest:e307c84d13a96867", "a:rest:7c1d0b6a52e94f38"


def entries(clusters, balance=1_000_000):
    """Takes the backup's lines, those of each lost cluster, and the present ones.

    Each is (kind, id, credits), perhaps with tokens that credits have not paid for.
    """
    lines, in_backup = [], balance + sum(line[2] for line in clusters[0])
    for index, own in enumerate(clusters):
        lost_at = index if 0 < index < len(clusters) - 1 else None
        balance = in_backup if index else balance
        for kind, name, credits, *unpaid in own:
            tokens, balance = 0 if kind == "credits" else sum(unpaid) - credits, balance + credits
            lines.append(Entry(len(lines) + 1, 0, kind, WINDOW, tokens, 0, credits, balance, name, lost_at, "pro"))
    return lines


def loss(*clusters, **options):
    return loss_of(entries(clusters, **options))


def repairs(*clusters, **options):
    """The lines that a replay would cause."""
    found = loss(*clusters, **options)
    lines = [("replay", one.job, one.credits, one.tokens + one.credits) for one in found.corrections]
    return [*(("credits", name, credits) for credits, name in found.grants), *(n if n[3] else n[:3] for n in lines)]


@pytest.mark.parametrize("name", ["a", None])
@pytest.mark.parametrize(
    ("again", "credits"),
    [(("expire", 8000), -500), (("expire", 0), 7500), (("commit", 7500), 0), (("cancel", 8000), -500)],
)
def test_a_reservation_from_the_backup_returns_its_credits_once(name, again, credits):
    before = [("reserve", name, -8000)], [("commit", name, 7500)]
    assert (loss(*before, []).is_pending, repairs(*before, [])) == (True, [])
    present = [(again[0], name, again[1]), ("reserve", None, -9)]
    assert repairs(*before, present) == [("replay", name, credits)] * bool(credits)


def test_an_open_reservation_ends_within_an_hour_of_the_restore_or_of_its_start():
    def text(lines):
        return next(loss_of(lines).differences())[1]

    restore = seconds("2027-01-05T10:00:00Z")
    reserve, commit, later = entries([[("reserve", "a", -8)], [("commit", "a", 5)], [("reserve", "b", -1)]])
    lines = [reserve._replace(at=restore - 900), commit._replace(at=restore - 890, lost_at=restore)]
    assert text(lines).endswith("by 2027-01-05T11:00:01Z at the latest")
    assert text([*lines, later._replace(at=restore + 60)]).endswith("by 2027-01-05T11:01:01Z at the latest")


def test_a_late_charge_stands_for_the_lost_commit():
    assert repairs([("reserve", "a", -80)], [("commit", "a", 30)], [("expire", "a", 70), ("charge", LATE, -40)]) == []


def test_a_commit_after_the_restore_outweighs_a_lost_expiry():
    assert repairs([("reserve", "a", -80)], [("expire", "a", 60)], [("expire", "a", 80), ("commit", "a", -50)]) == []


def test_a_lost_late_commit_waits_for_no_second_expiry():
    assert repairs([("reserve", "a", -80), ("expire", "a", 80)], [("commit", "a", -50)], []) == [("replay", "a", -50)]


def test_tokens_above_a_reservation_count_once():
    job = [("reserve", "a", -80), ("charge", REST, -5), ("commit", "a", 0)]
    assert repairs([], job, []) == [("replay", "a", -85)]
    assert repairs([], job, [job[0], ("charge", OTHER_REST, -5), job[2]]) == []
    assert repairs(job[:1], job[1:], [("expire", "a", 80)]) == [("replay", "a", -85)]
    assert repairs(job[:1], job[1:2], job[1:]) == []


def test_an_undo_is_due_at_once_unless_it_has_ended_a_reservation():
    assert repairs([("call", "a", -5)], [("undo", "a", 5)], []) == [("replay", "a", 5)]
    assert loss([("reserve", "a", -5)], [("undo", "a", 5)], []).is_pending


def test_a_reservation_that_was_lost_while_it_was_open_bills_nothing():
    lost = [("reserve", "a", -8), ("reserve", None, -9), ("call", None, -1)]
    assert repairs([], lost, []) == [("replay", None, -1)]
    assert [(line.id, line.tokens) for line in loss([], lost, []).abandoned] == [("a", 8), (None, 9)]


def test_a_job_that_runs_again_under_its_name_is_no_second_ending():
    again = [("cancel", "a", 8), ("reserve", "a", -8), ("commit", "a", 3)]
    assert repairs([("reserve", "a", -8)], [("cancel", "a", 8)], again) == []


def test_the_repeat_of_a_replayed_call_gets_back_what_it_has_paid():
    assert repairs([], [("call", "a", 0, 30)], [("replay", "a", 0, 30), ("call", "a", -30)]) == [("replay", "a", 30)]


def test_a_refund_follows_the_calls_unless_they_need_its_credits():
    lost = [("call", "a", -50), ("refund", "b", 20), ("call", "c", -30)]
    assert [line[1] for line in repairs([], lost, [], balance=80)] == ["a", "c", "b"]
    assert [line[1] for line in repairs([], lost, [], balance=60)] == ["a", "b", "c"]


def test_purchases_keep_their_ids():
    lost = [("credits", "back", -2), ("credits", "order", 9), ("credits", None, 1), ("credits", r"\xff", 3)]
    assert loss([], lost, []).grants == [(-2, "back"), (9, "order"), (4, "lost-4-1")]


def test_credits_that_were_spent_twice_are_not_taken_from_a_later_purchase():
    lost, present = [("call", "a", -100)], [("call", "b", -70), ("replay", "a", -30, 70), ("credits", "order", 500)]
    found = loss([], lost, present, balance=100)
    assert (found.needs_repair, found.spent_twice) == (False, 70)


def test_credits_that_a_reservation_holds_are_waited_for():
    lost, present = [("call", "a", -100)], [("reserve", "b", -70)]
    assert (loss([], lost, present, balance=100).is_pending, repairs([], lost, present, balance=100)) == (True, [])
    assert repairs([], lost, present, balance=170) == [("replay", "a", -100)]


def test_nothing_is_taken_back_from_an_empty_balance():
    found = loss([], [("credits", "back", -100)], [("call", "a", -100)], balance=100)
    assert (found.needs_repair, found.spent_twice) == (False, 100)


def test_it_finds_the_credits_that_a_repair_by_the_lost_sum_has_made():
    present = [("credits", "lost-2", 7500), ("expire", "a", 8000)]
    found = repairs([("reserve", "a", -8000)], [("commit", "a", 7500)], present)
    assert found == [("credits", "lost-2-2", -7500), ("replay", "a", -500)]


def test_only_calls_before_the_replay_can_have_used_a_quota_twice():
    lost, present = [("call", "a", 0, 90)], [("call", "b", -5, 40), ("replay", "a", 0, 90), ("call", "c", 0, 7)]
    found = loss([], lost, present, balance=30)
    assert ([(calls.window, calls.tokens) for calls in found.double_quota], found.balance) == ([(WINDOW, 40)], 25)
    assert loss([], lost, [*present, ("replay", "lost-quota", -30, 30)]).double_quota == []


def test_an_expiry_that_a_second_restore_has_lost_does_not_bring_the_reservations_labels_back():
    lines = entries([[("reserve", "a", -80)], [("commit", "a", 30)], [("expire", "a", 80)], [("expire", "a", 80)]])
    for place, model in ((1, "small"), (2, "large")):
        lines[place] = lines[place]._replace(detail=json.dumps({"model": model}))
    assert [one.labels for one in loss_of(lines).corrections] == [{"model": "small"}]


TRIAL = {"plan": "pro", "until": "2027-02-01T00:00:00Z", "then": "free"}


@pytest.mark.parametrize(
    ("lost", "present", "terms"),
    [
        ([TRIAL, {"cap": 5}], [], {**TRIAL, "cap": 5}),
        ([TRIAL, {"plan": "max"}], [{"blockedUntil": None}], {"plan": "max"}),
        ([TRIAL, {"cap": 5}], [{"plan": None}], {"cap": 5}),
        ([{"plan": "pro"}], [{"until": TRIAL["until"]}], {"plan": "pro", "until": TRIAL["until"]}),
        ([TRIAL], [TRIAL], {}),
    ],
)
def test_lost_terms_come_back_unless_they_have_changed_since(lost, present, terms):
    changes = [({"startDay": 3}, None), *((one, 1) for one in lost), *((one, None) for one in present)]
    lines = [
        Entry(position, 0, "terms", None, 0, 0, 0, 0, None, lost_at, None, json.dumps(change))
        for position, (change, lost_at) in enumerate(changes, 1)
    ]
    assert loss_of(lines).terms == terms


def test_a_plan_or_a_block_may_have_ended_since_it_was_lost():
    end, terms = seconds(TRIAL["until"]), {**TRIAL, "blockedUntil": TRIAL["until"]}
    assert change_at(end - 90, terms) == {**TRIAL, "blockFor": "90s"}
    assert change_at(end, terms) == {"plan": "free", "quota": None, "blockFor": None}
    assert change_at(end, TRIAL | {"thenNewWindow": True})["newWindow"]


def test_after_a_replay_each_job_has_counted_once_however_many_restores_and_repeats_there_were():
    def sums(lines):
        credits = Counter()
        for _, name, count in lines:
            credits[name] += count
        return {name: count for name, count in credits.items() if count}

    chance = random.Random(os.environ.get("SEED", "1"))
    for _ in range(2000):
        jobs = []
        for name in "abcd":
            cost = chance.randrange(1, 100)
            jobs.append(
                chance.choice(
                    [
                        [("credits", name, cost)],
                        [("call", name, -cost)],
                        [("call", name, -cost), ("undo", name, cost)],
                        [("reserve", name, -cost), ("commit", name, chance.randrange(cost))],
                        [("reserve", name, -cost), ("undo", name, cost)],
                    ]
                )
            )
        cuts = [chance.randrange(len(job) + 1) for job in jobs]
        clusters = [[line for job, cut in zip(jobs, cuts, strict=True) for line in job[:cut]]]
        clusters.append([line for job, cut in zip(jobs, cuts, strict=True) for line in job[cut:]])
        if not clusters[1]:
            continue
        for _ in range(chance.randrange(1, 4)):
            clusters.append([])
            for job, cut in zip(jobs, cuts, strict=True):
                if chance.random() < 0.5:
                    clusters[-1] += repairs(*clusters) if chance.random() < 0.3 else []
                    is_known = job[0][0] == "credits" and job[0] in clusters[-1]
                    clusters[-1] += [] if is_known else job[cut:]
                elif (job[0][0], cut) == ("reserve", 1):
                    clusters[-1].append(("expire", job[0][1], chance.choice([0, -job[0][2]])))
            clusters[-1] += repairs(*clusters)
            assert sums(clusters[0] + clusters[-1]) == sums(line for job in jobs for line in job), clusters
            assert repairs(*clusters) == [], clusters
