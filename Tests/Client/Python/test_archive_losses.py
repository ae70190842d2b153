"""What a restore has cost a key."""

import os
import random

import pytest

from millrace_client._archive.losses import Loss, loss_of
from millrace_client._archive.scratch import Entry

WINDOW = 1.0
LATE = "a:late:e307c84d13a96867"


def loss(*clusters):
    """Takes the backup's lines, those of each lost cluster, and the present ones, each as (kind, id, credits)."""
    entries = []
    for index, lines in enumerate(clusters):
        lost_at = index if 0 < index < len(clusters) - 1 else None
        for kind, name, credits in lines:
            tokens = 0 if kind == "credits" else -credits
            entries.append(Entry(len(entries) + 1, 0, kind, WINDOW, tokens, 0, credits, 0, name, lost_at, "pro"))
    return loss_of(entries)


@pytest.mark.parametrize("name", ["a", None])
@pytest.mark.parametrize(
    ("again", "credits"),
    [(("expire", 8000), -500), (("expire", 0), 7500), (("commit", 7500), 0), (("cancel", 8000), -500)],
)
def test_a_reservation_from_the_backup_returns_its_credits_once(name, again, credits):
    before = [("reserve", name, -8000)], [("commit", name, 7500)]
    assert loss(*before, []) == Loss(is_pending=True)
    expected = Loss([(credits, "lost-2-1")], {(WINDOW, "pro"): -credits}) if credits else Loss()
    assert loss(*before, [(again[0], name, again[1]), ("reserve", None, -9)]) == expected


def test_a_late_charge_stands_for_the_lost_commit():
    assert loss([("reserve", "a", -80)], [("commit", "a", 30)], [("expire", "a", 70), ("charge", LATE, -40)]) == Loss()


def test_an_undo_is_due_at_once_unless_it_has_ended_a_reservation():
    assert loss([("call", "a", -5)], [("undo", "a", 5)], []) == Loss([(5, "lost-2-1")], {(WINDOW, "pro"): -5})
    assert loss([("reserve", "a", -5)], [("undo", "a", 5)], []).is_pending


def test_a_job_that_runs_again_under_its_name_is_no_second_ending():
    again = [("cancel", "a", 8), ("reserve", "a", -8), ("commit", "a", 3)]
    assert loss([("reserve", "a", -8)], [("cancel", "a", 8)], again) == Loss()


def test_purchases_keep_their_ids_and_come_before_what_is_taken_back():
    lost = [("credits", "back", -2), ("call", "a", -5), ("credits", "order", 9), ("credits", None, 1)]
    assert loss([], lost, []).grants == [(9, "order"), (-2, "back"), (-4, "lost-4-1")]


def test_a_grant_that_has_fallen_short_gets_another_id():
    assert loss([], [("call", "a", -5)], [("credits", "lost-1-1", -3)]).grants == [(-2, "lost-1-2")]


def test_it_finds_the_credits_that_a_repair_by_the_lost_sum_has_made():
    present = [("credits", "lost-2", 7500), ("expire", "a", 8000)]
    assert loss([("reserve", "a", -8000)], [("commit", "a", 7500)], present).grants == [(-8000, "lost-2-2")]


def test_after_the_grants_each_job_has_counted_once_however_many_restores_and_repeats_there_were():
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
                    clusters[-1] += job[cut:]
                elif (job[0][0], cut) == ("reserve", 1):
                    clusters[-1].append(("expire", job[0][1], chance.choice([0, -job[0][2]])))
            clusters[-1] += [("credits", name, credits) for credits, name in loss(*clusters).grants]
            assert sum(line[2] for line in clusters[0] + clusters[-1]) == sum(line[2] for job in jobs for line in job)
            assert loss(*clusters).grants == [], clusters
