"""`millrace-archive verify`, against PostgreSQL and a mock of the journal."""

import pytest

from archives import Archive
from millrace_client._archive.tables import COLUMNS, ROW_COLUMNS
from mock_journal import FEBRUARY, JANUARY, MARCH, MockJournal

pytestmark = pytest.mark.system


@pytest.fixture
def journal(mock):
    mock.answers = [MockJournal()]
    return mock.answers[0]


@pytest.fixture
def archive(mock, database):
    return Archive(database, mock.addresses)


@pytest.fixture
def february(journal, archive):
    """The journal has begun in January, so that its start excuses nothing in February."""
    journal.start().call("ann", 10, 100, kind="credits")
    journal.window = FEBRUARY
    journal.call("ann", 20, -5)
    journal.call("ann", -4, kind="commit", window=JANUARY)
    journal.call("bob", 30)
    archive.copy()
    return journal


def test_lines_that_add_up_pass(february, archive):
    assert archive.verify() == "checked 5 lines and 3 rows of the export: no difference\n"


def test_it_names_each_key_and_window_that_differs(february, archive):
    february.call("ann", 1, silently=True, window=JANUARY)
    february.call("ann", 2, 7, silently=True)
    february.call("ann", 3)
    february.call("bob", -30, silently=True)
    february.call("cy", 4, silently=True)
    archive.copy()
    assert archive.verify(code=1).splitlines() == [
        f"differs: rule api, key 'ann', window {FEBRUARY}: the line at position 6 begins at 22, after a usage of 20",
        "differs: rule api, key 'ann': the line at position 6 begins at 102, after a balance of 95",
        f"differs: rule api, key 'ann', window {JANUARY}: the export has 7, and the lines end at 6",
        f"differs: rule api, key 'bob', window {FEBRUARY}: the export has 0, and the lines end at 30",
        f"differs: rule api, key 'cy', window {FEBRUARY}: the export has 4, and the lines end at 0",
        "checked 6 lines and 3 rows of the export: 5 differences",
    ]


@pytest.mark.parametrize(
    ("columns", "text"),
    [
        ({"overage": 31}, "an overage of 31, and the lines have 30"),
        ({"fromCredits": 1}, "1 from credits, and the lines have 0"),
        ({"limit": 90, "final": True}, "a limit of 90, and the lines have 100"),
        ({"end": "2027-02-27T00:00:00Z"}, f"the end 2027-02-27T00:00:00Z, and the lines have {MARCH}"),
        ({"limit": 110, "overage": 19}, "an overage of 19, and the lines have 30"),
        ({"limit": 110, "overage": 20}, None),
    ],
)
def test_it_compares_each_column_but_lets_an_open_row_follow_its_rule(february, archive, columns, text):
    february.call("cy", 130, plan=None, overage=30, fromCredits=0, limit=100, windowEnd=MARCH)
    february.columns["cy", FEBRUARY] = {"overage": 30}
    archive.copy()
    assert "note" not in archive.verify()
    february.columns["cy", FEBRUARY] |= columns
    note = "note: rule api: its plans or quotas have changed since the last line of 1 key"
    expected = f"differs: rule api, key 'cy', window {FEBRUARY}: the export has {text}" if text else note
    assert archive.verify(code=int(bool(text))).splitlines()[0] == expected


@pytest.mark.parametrize("column", ROW_COLUMNS)
def test_a_changed_column_of_a_row_is_found(february, archive, column):
    february.call("cy", 9, plan=None, overage=0, fromCredits=0, limit=100, windowEnd=MARCH)
    archive.copy()
    archive.sql(f"UPDATE millrace_journal SET {column} = 7 WHERE position IN (5, 6)")
    assert archive.verify(code=1).count("was changed") == 2


def test_it_compares_each_plans_row_if_all_lines_name_their_plan(february, archive):
    for key in ("bob", "cy"):  # Bob's first line is of an earlier release.
        february.call(key, 5, plan=None)
        february.call(key, 7, plan="pro")
    archive.copy()
    february.after["usage"] = lambda: february.call("cy", 1, plan="pro")
    archive.verify()
    for key in ("bob", "cy"):
        february.by_plan[key, FEBRUARY]["pro"] += 2
    subject = f"differs: rule api, key 'cy', window {FEBRUARY}"
    assert archive.verify(code=1).splitlines()[:-2] == [
        f"{subject}: the export has 3 under the rule's own limits, and the lines have 5",
        f"{subject}: the export has 10 under the plan 'pro', and the lines have 8",
    ]
    assert archive.select("plan", "key = 'bob'") == [None, "", "pro"]


@pytest.mark.parametrize(("plan", "changed"), [("pro", "'free'"), ("pro", "NULL"), (None, "NULL")])
def test_a_change_of_a_lines_plan_fails(journal, archive, plan, changed):
    journal.call("ann", 0, plan=plan)
    archive.copy()
    archive.sql(f"UPDATE millrace_journal SET plan = {changed}")
    assert "position 1 was changed" in archive.verify(code=1)


def test_it_compares_balances_and_what_credits_have_paid(february, archive):
    february.credits |= {"ann": 96, "cy": 7}
    february.from_credits["bob", FEBRUARY] = 3
    assert archive.verify(code=1).splitlines()[:3] == [
        "differs: rule api, key 'ann': the balance is 96, and the lines end at 95",
        f"differs: rule api, key 'bob', window {FEBRUARY}: the export has 3 from credits, and the lines have 0",
        "note: rule api: 1 balance changed while the journal was off, or had another period",
    ]
    del february.credits["ann"]
    assert "the balance is 0, and the lines end at 95" in archive.verify("--since", "2027-02-01", code=1)


@pytest.mark.parametrize(("periods", "code"), [(["day", "month"], 1), (["month", "year"], 0), (["12h"], 0)])
def test_rows_need_not_show_credits_that_a_plan_spends_in_another_period(february, archive, periods, code):
    february.rule["plans"] = {"other": {"quota": [{"per": per} for per in periods]}}
    february.from_credits["ann", FEBRUARY] = 0
    archive.verify(code=code)


def test_its_requests_do_not_grow_with_the_customers(journal, archive, mock):
    for number in range(500):
        journal.call(f"key-{number}", 5, 10, kind="credits")
    archive.copy()
    mock.requests.clear()
    archive.verify()
    assert [path.partition("?")[0].rpartition("/")[2] for path in mock.paths] == ["rules", "usage", "keys", "journal"]


def test_a_change_of_any_column_fails(journal, archive):
    values = {"position": "99", "labels": "'{}'", "erased": "true"}
    values |= dict.fromkeys(("at", "window_start", "lost_at"), "'2027-01-02Z'")
    for _ in COLUMNS:
        journal.call("ann", id="a", labels={"model": "large"})
    archive.copy()
    for position, column in enumerate(COLUMNS, 1):
        archive.sql(f"UPDATE millrace_journal SET {column} = {values.get(column, '77')} WHERE position = {position}")
    changed = [f"position {position} was changed" for position in (99, *range(2, len(COLUMNS) + 1))]
    output = archive.verify(code=1)
    assert [text for text in changed if text not in output] == []
    # An erasure rewrites the checksums, and must not hide the changes.
    journal.erase("ann")
    archive.copy()
    output = archive.verify(code=1)
    assert [text for text in changed if text not in output] == []


def test_a_deleted_line_fails_although_no_sum_needs_it(journal, archive):
    journal.start()
    for _ in range(5):
        journal.call("ann", 0, kind="expire")
    archive.copy()
    archive.sql("DELETE FROM millrace_journal WHERE position IN (1, 3, 4, 6)")
    assert archive.verify(code=1).splitlines()[:3] == [
        "differs: the line at position 1 was deleted",
        "differs: the lines at positions 3 to 4 were deleted",
        "differs: the line at position 6 was deleted",
    ]


@pytest.mark.parametrize("copies", [True, False], ids=["a copier runs", "the copier is behind"])
def test_calls_and_erasures_during_the_check_are_no_difference(february, archive, copies):
    def go_on(erased):
        for key in ("ann", erased, "new"):
            february.call(key, 3, 1)
        february.erase(erased)
        february.call(erased, 1)
        if copies:
            archive.copy("--acknowledge-after", "0")

    def after_the_export():
        go_on("bob")
        february.call("ann")
        february.after["journal"] = lambda: go_on("new")

    february.page_size = 2
    february.before["usage"] = lambda: go_on("cy")
    february.after["usage"] = after_the_export
    output = archive.verify("--timeout", "600")
    assert ("behind the cluster" in output) != copies
    assert "gap" not in output


def test_a_key_that_is_erased_after_its_lines_were_read_is_no_difference(february, archive):
    def erase():
        february.erase("ann")
        archive.copy("--acknowledge-after", "0")

    february.before["usage"] = lambda: february.call("ann", 3, -1)
    february.before["journal"] = erase
    assert "ann" not in archive.verify("--timeout", "600")


def test_it_checks_the_lines_that_wait_and_leaves_them_waiting(february, archive):
    february.call("ann", 1, silently=True)
    february.call("ann", 1)
    assert "begins at 21, after a usage of 20" in archive.verify(code=1)
    assert february.acknowledged == 0


def test_it_ends_although_lines_keep_coming(february, archive, mock):
    mock.answers = [lambda request: (february.call("ann"), february(request))[1]]
    archive.verify()


def test_usage_from_before_the_journal_is_a_note(journal, archive):
    for key in ("ann", "bob", "cy"):
        journal.call(key, 100, 50, silently=True)
    journal.start().call("ann", 1)
    archive.copy()
    journal.after["usage"] = lambda: journal.call("bob", 1)
    assert archive.verify().splitlines()[1:3] == [
        "note: rule api: 3 balances changed while the journal was off, or had another period",
        "note: rule api: 3 windows changed while the journal was off, or had another period",
    ]


@pytest.mark.parametrize("follows", ["nothing", "a waiting line", "a stored line"])
def test_a_gap_is_a_difference(february, archive, follows):
    february.call("ann", 1, 1)
    february.call("cy", 1)
    february.freed = len(february.lines)
    if follows != "nothing":
        february.call("ann", 1)
    if follows == "a stored line":
        archive.copy()
    output = archive.verify(code=1)
    assert f"differs: rule api, key 'cy', window {FEBRUARY}: the export has 1, and the lines end at 0 (pos" in output
    assert "differs: lines are missing in a gap at position 6" in output
    assert f"checked {5 if follows == 'nothing' else 6} lines" in output
    assert ("is 1 line behind" in output) == (follows == "a waiting line")


@pytest.mark.parametrize("tokens", [7, 0], ids=["a sum shows it", "no sum shows it"])
def test_a_gap_fails_until_its_windows_are_no_longer_checked(journal, archive, tokens):
    journal.start().call("ann", 10, 100)
    archive.copy()
    journal.call("ann", tokens, -tokens, kind="commit")
    journal.freed = len(journal.lines)
    journal.call("bob")
    journal.window = FEBRUARY
    journal.call("ann")
    archive.copy()
    assert "gap at position 3" in archive.verify("--since", "2027-01-31", code=1)
    assert archive.verify("--since", "2027-02-01") == "checked 2 lines and 1 row of the export: no difference\n"


def test_a_gap_can_be_accepted_and_the_next_one_fails_again(february, archive):
    for _ in range(2):
        february.call("ann", 1)
        february.freed = len(february.lines)
        february.call("ann", 1)
        archive.copy()
        archive.verify(code=1)
        assert archive.run("accept") == "accepted 1 gap or restore\n"
        assert "note: lines are missing in a gap at position 6" in archive.verify()


def test_a_copier_may_be_an_hour_behind(february, archive):
    february.call("ann")
    february.idle_seconds = 3600
    assert "note: the archive is 1 line behind the cluster" in archive.verify()
    february.idle_seconds = 3660
    assert "differs: the archive is 1 line behind the cluster, and lines have waited for 61" in archive.verify(code=1)
    archive.copy()
    archive.verify()


def test_a_break_excuses_only_what_lies_across_it(february, archive):
    february.call("ann", 1, silently=True)
    february.write("break", reason="clock")
    february.call("ann", 1)
    february.call("bob", 1)
    february.write("break", rule="other", reason="stopped")
    february.call("bob", 1, silently=True)
    archive.copy()
    note, difference, _ = archive.verify(code=1).splitlines()
    assert note.startswith("note: rule api, key 'ann'")
    assert note.endswith("(position 6: the cluster's clock was set)")
    assert difference.startswith("differs: rule api, key 'bob'")


def test_a_clock_that_is_set_back_moves_usage_to_the_window_before(february, archive):
    february.call("bob", -30, silently=True)
    february.window = JANUARY
    february.call("bob", 30, silently=True)
    february.write("break", reason="clock")
    archive.copy()
    assert archive.verify().count("the cluster's clock was set") == 2


def test_two_windows_that_began_in_one_second_are_a_note(february, archive):
    february.write("break", rule="api", key="ann", reason="window")
    february.call("ann", 5, window="2027-02-01T00:00:01Z", silently=True)
    february.write(**{**february.lines[2], "number": 7, "tokens": 5, "usedAfter": 5, "credits": 0})
    archive.copy()
    *notes, _ = archive.verify().splitlines()
    assert [note.endswith("(position 6: two windows began in one second)") for note in notes] == [True, True]
    february.call("ann", 1, silently=True, window=JANUARY)
    february.call("ann", 1, silently=True, window="2027-02-01T00:00:03Z")
    assert archive.verify(code=1).endswith("2 differences\n")


def test_windows_that_are_no_longer_kept_are_not_compared(february, archive):
    february.export_fields = {"missingUntil": FEBRUARY}
    assert archive.verify() == "checked 5 lines and 2 rows of the export: no difference\n"
    assert f"may lack windows that ended up to {FEBRUARY}" in archive.verify("--since", "2027-01-01")


def test_since_reads_whole_windows_and_lets_older_lines_go(journal, archive):
    journal.start()
    for _ in range(3):
        journal.call("ann", 10, 100)
    journal.window = FEBRUARY
    journal.call("ann", 20, -5)
    journal.call("ann", -4, kind="commit", window=JANUARY)
    archive.copy()
    archive.sql("DELETE FROM millrace_journal WHERE position < 4")
    assert archive.verify("--since", "2027-02-20") == "checked 3 lines and 1 row of the export: no difference\n"
    archive.sql("DELETE FROM millrace_journal WHERE position = 5")
    assert "position 5 was deleted" in archive.verify("--since", "2027-02-20", code=1)


@pytest.mark.parametrize("remains", ["nothing", "the first line"])
@pytest.mark.parametrize("deleted", ["before the next copy", "afterwards"])
def test_the_last_line_before_the_checked_windows_may_go(journal, archive, remains, deleted):
    def delete_january():
        archive.sql(f"DELETE FROM millrace_journal WHERE at < '{FEBRUARY}' AND position > {int(remains != 'nothing')}")

    journal.start().call("ann", 10, 100)
    journal.call("ann", 10)
    archive.copy()
    if deleted != "afterwards":
        delete_january()
        assert archive.verify("--since", "2027-02-01") == "checked 0 lines and 0 rows of the export: no difference\n"
    journal.window = FEBRUARY
    journal.call("ann", 0, 50, kind="credits")
    journal.call("ann", 20, -5)
    archive.copy()
    delete_january()
    assert archive.verify("--since", "2027-02-01") == "checked 2 lines and 1 row of the export: no difference\n"
    # No sum needs this purchase.
    archive.sql("DELETE FROM millrace_journal WHERE position = 4")
    output = archive.verify("--since", "2027-02-01", code=1)
    assert "to 4 were deleted" in output
    assert f"checked {archive.count()} line" in output
    archive.sql("DELETE FROM millrace_journal")
    assert "1 to 5 were deleted" in archive.verify("--since", "2027-02-01", code=1)


def test_a_cluster_without_a_journal_does_not_pass(journal, archive, mock):
    archive.copy()
    mock.answers = [(200, {"rules": []}), journal]
    assert "no rule has a journal" in archive.verify(code=78)
