"""`millrace-archive copy`, against PostgreSQL and a mock of the journal."""

import hashlib
import subprocess
import sys
import threading

import psycopg
import pytest

from archives import Archive, sql
from mock_journal import JANUARY, MockJournal
from mock_nodes import DROP, UNDECIDED, eventually, problem
from real_nodes import ROOT

pytestmark = pytest.mark.system

AT_ONCE = ("--acknowledge-after", "0")


@pytest.fixture
def journal(mock):
    mock.answers = [MockJournal().start()]
    return mock.answers[0]


@pytest.fixture
def archive(mock, database):
    return Archive(database, mock.addresses)


def calls(journal, key, *ids):
    for name in ids:
        journal.call(key, id=name)


def test_a_line_becomes_a_row_and_is_acknowledged_only_once_it_is_stored(journal, archive):
    journal.call("ann", 0, 500, kind="credits", id="order-1", by="shop")
    journal.call("ann", 30, -20, id="order-2", labels={"model": "large"})
    stored = []
    journal.before["acknowledge"] = lambda: stored.append(archive.count())
    assert archive.copy(*AT_ONCE) == "copied 3 lines\n"
    assert (stored, journal.acknowledged) == ([3], 3)
    assert archive.select(
        "number, kind, rule, key, id, labels, made_by, tokens, used_after, credits, credits_after"
    ) == [
        (1, "break", "api", *8 * [None]),
        (2, "credits", "api", "ann", "order-1", None, "shop", 0, 0, 500, 500),
        (3, "call", "api", "ann", "order-2", {"model": "large"}, None, 30, 30, -20, 480),
    ]
    assert archive.select("number", f"at = '{journal.lines[2]['at']}' AND window_start = '2027-01-01Z'") == [3]
    assert archive.copy() == "copied 0 lines\n"


def test_lines_are_acknowledged_five_minutes_after_they_were_stored(journal, archive):
    def acknowledged_after(time):
        archive.sql("UPDATE millrace_pages SET stored_at = stored_at - %s::interval", time)
        journal.call("ann")
        archive.copy()
        return journal.acknowledged

    archive.copy()
    assert [acknowledged_after(time) for time in ("3 min", "2 min", "1 day")] == [0, 1, 3]
    assert archive.sql("SELECT position FROM millrace_pages") == [(4,)]


def test_a_crowded_outbox_gives_up_its_older_lines_early(journal, archive):
    journal.capacity, journal.page_size = 100, 1
    calls(journal, "ann", *map(str, range(38)))
    archive.copy()
    assert journal.acknowledged == 0
    journal.call("ann")
    archive.copy()
    assert journal.acknowledged == 20


def test_lines_are_not_given_up_early_if_another_reader_keeps_the_outbox_crowded(journal, archive):
    journal.capacity, journal.page_size, journal.readers["forgotten"] = 100, 10, 0
    archive.copy(*AT_ONCE)
    calls(journal, "ann", *map(str, range(60)))
    archive.copy()
    assert journal.readers == {"forgotten": 0, archive.reader(): 1}


def test_each_database_is_a_reader_of_its_own_even_if_it_comes_from_a_dump(journal, archive, mock, postgres):
    said = archive.run("copy", "--once")
    assert f"the reader '{archive.reader()}'" in said
    assert archive.run("copy", "--once") == "copied 0 lines\n"
    empty, dumped = (Archive(postgres.new_database(), mock.addresses) for _ in range(2))
    dump = subprocess.run(["pg_dump", archive.database], check=True, capture_output=True, timeout=120).stdout
    subprocess.run(["psql", "-Xq", dumped.database], input=dump, check=True, capture_output=True, timeout=120)
    calls(journal, "ann", "a", "b")
    assert f"run 'millrace journal readers --remove {archive.reader()}'" in dumped.copy(*AT_ONCE)
    empty.copy(*AT_ONCE)
    assert journal.readers == {archive.reader(): 0, dumped.reader(): 3, empty.reader(): 3}
    assert (archive.copy(*AT_ONCE), journal.freed) == ("copied 2 lines\n", 3)


def test_a_renamed_database_stays_the_same_reader(journal, archive, mock, postgres):
    archive.copy()
    name, reader = archive.database.rpartition("/")[2], archive.reader()
    sql(postgres.url("postgres"), f"ALTER DATABASE {name} RENAME TO {name}_renamed")
    assert Archive(archive.database + "_renamed", mock.addresses).run("copy", "--once") == "copied 0 lines\n"
    assert list(journal.readers) == [reader]


def test_a_copier_that_runs_becomes_a_reader_again_after_a_restore(journal, archive, mock):
    backup = journal.backup()
    with archive.running("copy"):
        eventually(archive.count)
        mock.answers = [restored := backup.restored()]
        eventually(lambda: archive.reader() in restored.readers)


def test_large_pages_are_read_ahead_and_only_once(journal, archive, mock):
    journal.page_size = 1000
    calls(journal, "ann", *map(str, range(3500)))
    journal.before["acknowledge"] = lambda: eventually(lambda: sum("after=" in path for path in mock.paths) == 1)
    archive.copy(*AT_ONCE)
    assert archive.select("number") == list(range(1, 3502))
    assert sum("/journal?" in request.path and "after=now" not in request.path for request in mock.requests) == 4


def test_once_ends_although_lines_keep_coming(journal, archive, mock):
    mock.answers = [lambda request: (journal.call("ann"), journal(request))[1]]
    archive.copy()
    assert archive.count() >= 2


def test_a_copier_that_is_killed_before_its_acknowledgement_stores_nothing_twice(journal, archive, mock):
    calls(journal, "ann", "a", "b")
    mock.answers = [lambda request: DROP if request.method == "POST" else journal(request)]
    with archive.running("copy", *AT_ONCE):
        eventually(lambda: any(request.method == "POST" for request in mock.requests))
    mock.answers = [journal]
    assert (archive.copy(*AT_ONCE), archive.count(), journal.acknowledged) == ("copied 0 lines\n", 3, 3)


def test_a_page_that_another_copier_has_stored_meanwhile_is_dropped(journal, archive):
    calls(journal, "ann", "a", "b")
    journal.after["journal"] = lambda: (archive.copy(), calls(journal, "ann", "c"))
    assert archive.copy("--timeout", "600") == "copied 1 line\n"
    assert archive.select("id") == [None, "a", "b", "c"]


def test_lines_that_another_copier_has_acknowledged_are_no_gap(journal, archive):
    archive.copy()
    calls(journal, "ann", "a")
    journal.before["journal"] = lambda: (archive.copy(*AT_ONCE), calls(journal, "ann", "b"))
    archive.copy("--timeout", "600")
    assert archive.select("kind") == ["break", "call", "call"]


def test_two_copiers_go_through_kills_and_outages(journal, archive, mock, postgres):
    journal.page_size, stop = 7, threading.Event()

    def call_on():
        while not stop.wait(0.05):
            journal.call("ann")

    def make_progress():
        goal = journal.acknowledged + 10
        eventually(lambda: journal.acknowledged > goal, within=180)

    (caller := threading.Thread(target=call_on, daemon=True)).start()
    with archive.running("copy", "--timeout", "3", "--acknowledge-after", "0.5") as survivor:
        for _ in range(2):
            with archive.running("copy", *AT_ONCE):
                make_progress()
        postgres.crash()
        postgres.start()
        make_progress()
        mock.answers, failed = [UNDECIDED], len(mock.requests)
        eventually(lambda: len(mock.requests) > failed + 30)
        mock.answers = [journal]
        make_progress()
        stop.set()
        caller.join()
        assert survivor.poll() is None
    archive.copy()
    assert archive.select("number") == list(range(1, len(journal.lines) + 1))
    archive.verify()


def test_a_gap_gets_one_row(journal, archive):
    archive.copy()
    calls(journal, "ann", "a", "b")
    journal.freed = 3
    archive.copy()
    calls(journal, "ann", "c")
    assert "lines before number 4 are gone" in archive.copy()
    assert archive.select("number, kind") == [(1, "break"), (2, "gap"), (4, "call")]


def test_an_erasure_takes_the_names_and_leaves_the_sums(journal, archive):
    journal.call("ann", 5, id="ann-1", labels={"user": "ann"})
    journal.call("bob", 6, id="bob-1")
    journal.write("erase", rule="other", key="bob")
    archive.copy()
    journal.call("ann", 7, id="ann-2")
    journal.erase("ann")
    journal.call("ann", 8, id="new")
    archive.copy()
    assert archive.select("kind, key, id, labels, tokens, erased", "rule = 'api' AND number > 1") == [
        ("call", None, None, None, 5, True),
        ("call", "bob", "bob-1", None, 6, False),
        ("call", None, None, None, 7, True),
        ("erase", None, None, None, None, True),
        ("call", "ann", "new", None, 8, False),
    ]
    archive.verify()


def test_an_erasure_takes_the_terms_too(journal, archive):
    for key in ("ann", "bob"):
        journal.write("terms", rule="api", key=key, terms={"plan": "pro", "timeZone": "Asia/Tokyo"})
    archive.copy()
    journal.erase("ann")
    archive.copy()
    assert archive.select("terms", "kind = 'terms'") == [None, {"plan": "pro", "timeZone": "Asia/Tokyo"}]
    archive.verify()
    archive.sql("UPDATE millrace_journal SET terms = '{}' WHERE key = 'bob'")
    assert "position 3 was changed" in archive.verify(code=1)


def test_stored_keys_follow_when_the_cluster_hashes_a_rules_keys(journal, archive):
    secrets = {"sk-1": b"sk-1", "a:b": b"a:b", "ü\\x00\\x5cx\\": "ü\0\\x\\".encode()}
    hashed = {key: "sha256:" + hashlib.sha256(text).hexdigest()[:32] for key, text in secrets.items()}
    others = ["192.0.2.1", "2001:db8::/64", "address:192.0.2.1", "sha256:" + 32 * "a"]
    for key in (*secrets, *others):
        journal.call(key)
    journal.write("terms", rule="other", key="sk-1", terms={"plan": None})
    archive.copy()
    journal.used = {(hashed.get(key, key), start): used for (key, start), used in journal.used.items()}
    journal.from_credits = dict.fromkeys(journal.used, 0)
    journal.write("break", rule="api", reason="hashed")
    assert "has yet to follow" in archive.verify()
    archive.copy()
    assert archive.select("key", "key IS NOT NULL") == [*hashed.values(), *others, "sk-1"]
    assert "note" not in archive.verify()


def test_a_restore_marks_the_lost_lines_and_a_later_erasure_reaches_them(journal, archive, mock):
    calls(journal, "ann", "a")
    backup = journal.backup()
    calls(journal, "ann", "b", "c")
    archive.copy()
    mock.answers = [restored := backup.restored()]
    calls(restored, "ann", "d")
    assert "has lost 2 lines" in archive.copy()
    assert archive.select("id", f"lost_at = '{restored.lines[2]['at']}'") == ["b", "c"]
    assert archive.select("number, id", "lost_at IS NULL") == [(1, None), (2, "a"), (3, None), (4, "d")]
    assert archive.losses() == [f"key 'ann', window {JANUARY}: after a restore, the row is 2 tokens too low"]
    restored.erase("ann")
    archive.copy()
    assert archive.select("id", "id IS NOT NULL OR key IS NOT NULL") == []


def test_a_restore_that_undoes_an_erasure_is_reported_until_the_key_is_erased_again(journal, archive, mock):
    journal.call("ann", 5)
    backup = journal.backup()
    journal.erase("ann")
    archive.copy()
    mock.answers = [restored := backup.restored()]
    assert "key 'ann'" in archive.verify(code=1)
    assert "has lost 1 line" in archive.copy()
    assert archive.select("key", "key IS NOT NULL") == []
    assert archive.losses() == ["key 'ann': a restore has undone its erasure"]
    erasure, key, *_ = archive.verify(code=1).splitlines()
    assert "key 'ann': a restore has undone its erasure" in erasure
    assert "key 'ann'" in key
    assert "erase it again" in key
    restored.erase("ann")
    archive.copy()
    assert "note" not in archive.verify()


@pytest.mark.parametrize(("second", "kept"), [(0, ["a"]), (1, ["a", "b"])], ids=["the same backup", "a later one"])
@pytest.mark.parametrize("lines_waited", [True, False])
def test_a_second_restore_must_be_adopted(journal, archive, mock, second, kept, lines_waited):
    backups = []
    for name in "abc":
        calls(journal, "ann", name)
        journal.freed = 0 if lines_waited else len(journal.lines)
        backups.append(journal.backup())
    journal.freed = 0
    archive.copy()
    mock.answers = [first := backups[0].restored()]
    calls(first, "ann", "x", "y", "z")
    archive.copy()
    mock.answers = [last := backups[second].restored()]
    calls(last, "ann", "new")
    assert "copy --adopt" in archive.copy(code=78)
    archive.copy("--adopt")
    assert archive.select("id", "lost_at IS NULL AND kind = 'call'") == [*kept, "new"]
    assert archive.select("number", "lost_at IS NULL") == [line["number"] for line in last.lines]
    archive.run("accept")
    assert "note" not in archive.verify()


@pytest.mark.parametrize("waiting", [[], ["waiting"]])
def test_a_second_restore_leaves_an_earlier_loss_alone(journal, archive, mock, waiting):
    backup = journal.backup()
    calls(journal, "ann", "lost")
    archive.copy()
    mock.answers = [first := backup.restored()]
    calls(first, "ann", "kept")
    archive.copy()
    calls(first, "ann", *waiting)
    mock.answers = [first.restored()]
    archive.copy()
    mock.answers = [first.restored()]
    archive.copy("--adopt")
    assert archive.select("id", "lost_at IS NULL AND kind <> 'break'") == ["kept", *waiting]


def test_an_adopted_cluster_may_send_lines_that_the_archive_has(journal, archive, mock):
    calls(journal, "ann", "a", "b", "c")
    journal.page_size = 3
    backup = journal.backup()
    mock.answers = [first := backup.restored()]
    calls(first, "ann", "x")
    archive.copy()
    mock.answers = [backup.restored()]
    archive.copy("--adopt")
    assert archive.select("id, lost_at IS NULL", "kind = 'call'") == [("a", 1), ("b", 1), ("c", 1), ("x", 0)]
    archive.run("accept")
    assert "note" not in archive.verify()


def test_a_new_cluster_must_be_adopted_and_has_lost_all_lines(journal, archive, mock):
    calls(journal, "ann", "a")
    archive.copy()
    mock.answers = [new := MockJournal()]
    assert "another cluster" in archive.verify(code=78)
    assert "another cluster" in archive.copy(code=78)
    assert new.readers == {}
    archive.copy("--adopt")
    calls(new.start(), "ann", "b")
    archive.copy()
    assert archive.select("number, id, lost_at IS NULL") == [(1, None, 0), (2, "a", 0), (1, None, 1), (2, "b", 1)]
    archive.run("accept")
    assert "note" not in archive.verify()


def test_odd_names_stay_text(journal, archive):
    long = "".join(f"\\x{128 + hash((number,)) % 128:x}" for number in range(4096))
    names = {
        "a\\x00b\\xff": "a\\x00b\\xff",
        "'); DROP TABLE millrace_journal; --\"%s": "'); DROP TABLE millrace_journal; --\"%s",
        "\x1b[2J\t\n\\.\n\x9bé": "\\x1b[2J\\x09\\x0a\\.\\x0a\\xc2\\x9bé",
        "\\N": "\\N",
        long: long,
    }
    for name in names:
        journal.call(name, id=name[:255], labels={name[:60]: name[:60]})
    archive.copy()
    assert archive.select("key, id, labels", "kind = 'call'")[:4] == [(n, n, {n: n}) for n in names.values()][:4]
    assert "note" not in archive.verify()
    for name in names:
        journal.call(name, silently=True)
    output = archive.verify(code=1)
    assert all(f"key '{name}'" in output for name in names.values())
    assert output.replace("\n", "").isprintable()
    for name in names:
        journal.erase(name)
    archive.copy()
    assert archive.select("key", "key IS NOT NULL") == []


def test_an_item_has_a_jobs_further_charges_and_no_id_that_only_looks_like_one(journal, archive):
    further = [f"job:{step}:e307c84d13a96867" for step in ("rest", "late", "late-70")]
    calls(journal, "ann", "job", *further, "job:rest", "job:late:fee")
    archive.copy()
    items = archive.sql("SELECT job, tokens FROM millrace_items ORDER BY position")
    assert items == [("job", 4), ("job:rest", 1), ("job:late:fee", 1)]


def test_an_empty_key_is_not_a_missing_one(journal, archive):
    archive.copy()
    journal.call("")
    archive.copy()
    assert archive.select("key, id") == [(None, None), ("", None)]


def test_it_commits_to_disk_even_if_the_database_would_not(journal, archive):
    archive.copy()
    archive.sql(
        f"ALTER DATABASE {psycopg.conninfo.conninfo_to_dict(archive.database)['dbname']} SET synchronous_commit = off"
    )
    archive.sql("ALTER TABLE millrace_archive ADD CHECK (current_setting('synchronous_commit') = 'on') NOT VALID")
    journal.call("ann")
    assert archive.copy() == "copied 1 line\n"


def test_the_token_comes_from_the_variable(journal, archive, mock):
    archive.variables = {"MILLRACE_TOKEN": "secret\n", "MILLRACE_URL": "not a node"}
    archive.copy("--nodes", mock.addresses[1])
    assert {(request.node, request.headers["Authorization"]) for request in mock.requests} == {(1, "Bearer secret")}


def test_mistakes_get_a_message_and_a_code(journal, archive, mock, postgres):
    def on(database, **variables):
        return Archive(database, mock.addresses, **variables)

    assert "run 'millrace-archive copy' first" in archive.verify(code=78)
    assert '"absent" does not exist' in on(postgres.url("absent")).run("copy", code=78)
    assert "UTF8" in on(postgres.new_database("TEMPLATE template0 ENCODING LATIN1 LOCALE 'C'")).copy(code=78)
    assert "hush" not in on("postgres:/ann:hush@db").copy(code=64)
    assert "the database" in on(archive.database + "?port=1").copy("--timeout", "0.1", code=75)
    assert "no parameter 'pgbouncer'" in on(archive.database + "?pgbouncer=true").copy(code=64)
    assert "with a zone" in archive.verify("--since", "2027-01-01T09:30", code=64)
    with_authority = on(archive.database, MILLRACE_TLS_CA="absent.pem")
    assert "MILLRACE_TLS_CA" in with_authority.copy("--nodes", f"https://{mock.addresses[0]}", code=78)
    mock.answers = [problem(403, "forbidden")]
    assert archive.run("copy", code=78) == "error: what is wrong; what to do\n"
    mock.answers = [UNDECIDED]
    assert "no leader" in archive.copy("--timeout", "5", code=75)


def test_without_the_extra_it_says_what_to_install():
    program = "import runpy, sys; sys.modules['psycopg'] = None; runpy.run_module('millrace_client._archive')"
    command = [sys.executable, "-c", program, "copy", "postgresql:///billing"]
    result = subprocess.run(command, cwd=ROOT / "Sources/Client/Python", capture_output=True, text=True, timeout=120)
    assert result.returncode == 78
    assert "millrace-client[postgres]" in result.stderr
