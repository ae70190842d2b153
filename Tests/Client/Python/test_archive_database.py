"""`millrace-archive` behind a pooler, beside a standby, under time limits and among other roles."""

import os
import signal
import subprocess
import uuid

import psycopg
import pytest

from archives import Archive, Pooler, Postgres, sql
from mock_journal import JANUARY, MockJournal
from mock_nodes import eventually
from real_nodes import ROOT

pytestmark = pytest.mark.system

RELATIONS = ["millrace_archive", "millrace_items", "millrace_journal", "millrace_pages"]


@pytest.fixture
def journal(mock):
    mock.answers = [MockJournal().start()]
    return mock.answers[0]


@pytest.fixture
def archive(mock, database):
    return Archive(database, mock.addresses)


@pytest.fixture(scope="module")
def pair():
    """A primary and its standby."""
    with Postgres() as primary, primary.standby() as standby:
        yield primary, standby


def name_of(database):
    return database.rpartition("/")[2]


def new_role(database, options=""):
    sql(database, f"CREATE ROLE {(name := f'role_{uuid.uuid4().hex}')} LOGIN {options}")
    return name


def readable(database, role):
    query = "SELECT relname FROM pg_class WHERE relname = ANY(%s) AND has_table_privilege(%s, oid, 'SELECT') ORDER BY 1"
    return [name for (name,) in sql(database, query, RELATIONS, role)]


def test_other_clients_of_a_pooler_inherit_nothing(journal, database, mock, postgres):
    sql(database, f"ALTER DATABASE {name_of(database)} SET synchronous_commit = off")
    session = """
        SELECT pg_backend_pid(),
            (SELECT array_agg(setting ORDER BY name) FROM pg_settings WHERE name <> 'application_name'),
            (SELECT count(*) FROM pg_class WHERE relpersistence = 't'), (SELECT count(*) FROM pg_prepared_statements),
            (SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid())"""
    with Pooler(postgres) as pooler:
        before = sql(pooler.url(database), session)
        archive = Archive(pooler.url(database) + "?schema=billing", mock.addresses)
        for _ in range(2):
            journal.call("ann")
            archive.copy()
            archive.verify()
        assert sql(pooler.url(database), session) == before
    assert sql(database, "SELECT count(*) FROM billing.millrace_journal") == [(3,)]


def test_a_schema_of_its_own_needs_no_other_right(journal, database, mock):
    role = new_role(database)
    sql(database, f'CREATE SCHEMA "Our Bills" AUTHORIZATION {role}')
    url = database.replace("postgres@", f"{role}@")
    assert "permission denied" in Archive(url + "?schema=other", mock.addresses).copy(code=78)
    archive = Archive(url + "?application_name=bills&schema=Our%20Bills&sslmode=prefer", mock.addresses)
    archive.copy()
    archive.verify()
    query = "SELECT DISTINCT relnamespace::regnamespace::text FROM pg_class WHERE relname LIKE 'millrace%'"
    assert sql(database, query) == [('"Our Bills"',)]


def test_copy_finds_the_primary_and_verify_is_content_with_the_standby(journal, mock, pair):
    primary, standby = pair
    name = name_of(primary.new_database())
    standby.catch_up(primary)
    both = Archive(f"host={standby.folder},{primary.folder} user=postgres dbname={name}", mock.addresses)
    journal.call("ann", 5)
    both.copy()
    standby.catch_up(primary)
    on_standby = Archive(standby.url(name), mock.addresses)
    assert on_standby.verify() == "checked 2 lines and 1 row of the export: no difference\n"
    assert on_standby.losses() == []
    on_standby.sql("SELECT pg_wal_replay_pause()")
    try:
        eventually(lambda: on_standby.sql("SELECT pg_get_wal_replay_pause_state()") == [("paused",)])
        journal.call("ann", 5)
        both.copy()
        assert "1 line behind" in on_standby.verify()
        both.copy("--acknowledge-after", "0")
        assert "it is a standby, and lacks lines" in on_standby.verify("--timeout", "5", code=75)
    finally:
        on_standby.sql("SELECT pg_wal_replay_resume()")
    on_standby.verify("--timeout", "180")


def crowd(journal):
    """Fills the outbox to 60 %, in pages of ten lines."""
    journal.capacity, journal.page_size = 100, 10
    while len(journal.lines) - journal.freed < 60:
        journal.call("ann")


def test_a_crowded_outbox_keeps_the_lines_that_a_standby_lacks(journal, mock):
    with Postgres() as primary, primary.standby() as standby:
        name = name_of(primary.new_database())
        archive = Archive(f"host={primary.folder},{standby.folder} user=postgres dbname={name}", mock.addresses)
        standby.catch_up(primary)
        with archive.running("copy", stderr=subprocess.PIPE, text=True) as copier:
            crowd(journal)
            eventually(lambda: journal.freed > 20 and archive.count() == 60, within=180)
            standby.catch_up(primary)

            # It is connected, and gets nothing. Then it is not even connected.
            ((sender,),) = archive.sql("SELECT pid FROM pg_stat_replication")
            os.kill(sender, signal.SIGSTOP)
            try:
                for _ in range(50):
                    journal.call("bob")
                eventually(lambda: journal.freed == 60 and archive.count() == 110, within=180)
                standby.fall_behind()
            finally:
                os.kill(sender, signal.SIGCONT)
            eventually(lambda: not archive.sql("TABLE pg_stat_replication"))
            for count in (111, 112):
                journal.call("bob")
                eventually(lambda count=count: archive.count() == count, within=180)
            assert journal.freed == 60
            assert any("the standby 'walreceiver' may lack" in line for line in copier.stderr)

            primary.crash()
            standby.promote()
            eventually(lambda: journal.freed > 72 and archive.count() == 112, within=180)
        assert archive.select("number") == list(range(1, 113))
        assert archive.select("number", "kind = 'gap'") == []


def test_a_standby_that_the_role_cannot_see_may_lack_every_line(journal, mock, pair):
    primary, standby = pair
    database = primary.new_database()
    sql(database, f"GRANT CREATE ON SCHEMA public TO {(role := new_role(database))}")
    standby.catch_up(primary)
    archive = Archive(database.replace("postgres@", f"{role}@"), mock.addresses)
    crowd(journal)
    assert "grant pg_read_all_stats" in archive.copy()
    assert journal.freed == 0
    sql(database, f"GRANT pg_read_all_stats TO {role}")
    eventually(lambda: archive.copy() and journal.freed > 20, within=180)


def test_the_slot_of_a_standby_that_is_away_keeps_the_lines_for_a_while(journal, archive):
    with psycopg.connect(archive.database, autocommit=True) as connection:
        connection.execute("SELECT pg_create_physical_replication_slot('away', true)")
        try:
            crowd(journal)
            assert "the standby 'slot away' may lack\n" in archive.copy()
            assert journal.freed == 0
            # No page becomes old enough, so only a copier that has given up on the slot acknowledges any.
            connection.execute("UPDATE millrace_pages SET stored_at = 'infinity'")
            with archive.running("copy", "--acknowledge-after", "1"):
                eventually(lambda: journal.freed > 20, within=180)
        finally:
            connection.execute("SELECT pg_drop_replication_slot('away')")


def test_verify_goes_on_when_its_connection_is_ended(journal, archive):
    journal.call("ann", 5)
    archive.copy()
    query = "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE datname = current_database()"
    journal.before["usage"] = lambda: archive.sql(query + " AND application_name = 'millrace-archive'")
    output = archive.verify("--timeout", "180")
    assert "waiting for the database" in output
    assert "checked 2 lines and 1 row of the export: no difference" in output


def test_it_waits_for_a_free_connection(journal, database, mock):
    role = new_role(database, "CONNECTION LIMIT 1")
    sql(database, f"GRANT CREATE ON SCHEMA public TO {role}")
    archive = Archive(database.replace("postgres@", f"{role}@"), mock.addresses)
    with (
        psycopg.connect(archive.database) as other,
        archive.running("copy", "--once", "--timeout", "180", stderr=subprocess.PIPE, text=True) as copier,
    ):
        assert "too many connections" in copier.stderr.readline()
        other.close()
        assert copier.wait(180) == 0
    assert Archive(database, []).count() == 1


def limit_rows(archive, limit):
    """A trigger ends each statement or transaction that writes over 50 rows, as a time limit would."""
    count, end = {
        "statement_timeout": ("0", "RAISE query_canceled"),
        "transaction_timeout": (
            "coalesce(nullif(current_setting('test.rows', true), '')::int, 0)",
            "PERFORM pg_terminate_backend(pg_backend_pid()), pg_sleep(60)",
        ),
    }[limit]
    archive.sql(f"""
        CREATE FUNCTION limit_rows() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            IF set_config('test.rows', ({count} + (SELECT count(*) FROM written))::text, true)::int > 50 THEN
                {end};
            END IF;
            RETURN NULL;
        END $$;
        CREATE TRIGGER inserts AFTER INSERT ON millrace_journal REFERENCING NEW TABLE AS written
            EXECUTE FUNCTION limit_rows();
        CREATE TRIGGER updates AFTER UPDATE ON millrace_journal REFERENCING NEW TABLE AS written
            EXECUTE FUNCTION limit_rows()""")


@pytest.mark.parametrize("limit", ["statement_timeout", "transaction_timeout"])
def test_pages_erasures_and_restores_get_through_a_time_limit(journal, archive, mock, limit):
    archive.copy()
    limit_rows(archive, limit)
    journal.call("cy", id="kept")
    backup = journal.backup()
    for key in 80 * ["ann", "bob"]:
        journal.call(key)
    assert archive.copy().endswith("copied 161 lines\n")
    journal.erase("ann")
    journal.call("ann")
    assert archive.copy().endswith("copied 2 lines\n")
    assert archive.select("key", "kind = 'call'") == ["cy", *80 * [None, "bob"], "ann"]
    assert archive.select("position", "previous_at IS NULL OR previous_at >= at") == [1]
    assert archive.sql("SELECT amendments FROM millrace_archive") == [([],)]
    archive.verify()
    mock.answers = [backup.restored()]
    assert "has lost 162 lines" in archive.copy()
    assert archive.select("id", "lost_at IS NULL AND kind = 'call'") == ["kept"]


def test_an_erasure_that_is_left_half_done_holds_up_verify_until_a_copier_has_finished_it(journal, archive):
    for _ in range(120):
        journal.call("ann")
    archive.copy()
    limit_rows(archive, "statement_timeout")
    archive.sql("""
        CREATE FUNCTION fail() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RAISE insufficient_privilege; END';
        CREATE CONSTRAINT TRIGGER at_commit AFTER UPDATE ON millrace_journal INITIALLY DEFERRED
            FOR EACH ROW WHEN (old.position = 2) EXECUTE FUNCTION fail()""")
    journal.erase("ann")
    archive.copy(code=78)
    assert 0 < len(archive.select("key", "key = 'ann'")) < 120
    archive.sql("DROP TRIGGER at_commit ON millrace_journal")
    assert "has yet to finish an erasure" in archive.verify("--timeout", "1", code=75)
    assert archive.copy() == "copied 0 lines\n"
    assert archive.select("key", "key IS NOT NULL") == []
    archive.verify()


@pytest.mark.parametrize("limit", ["statement_timeout", "the pooler's query_timeout"])
def test_a_real_time_limit_shrinks_the_statements_of_all_commands(journal, database, mock, postgres, limit):
    """A policy makes each row take 20 ms, so that 80 rows do not fit into a second."""
    role = new_role(database)
    Archive(database, mock.addresses).copy()
    for _ in range(80):
        journal.call("ann")
    sql(
        database,
        f"""
        GRANT ALL ON ALL TABLES IN SCHEMA public TO {role};
        ALTER TABLE millrace_journal ENABLE ROW LEVEL SECURITY;
        CREATE FUNCTION slow(bigint) RETURNS boolean LANGUAGE plpgsql
            AS 'BEGIN PERFORM pg_sleep(0.02); RETURN true; END';
        CREATE POLICY slow ON millrace_journal USING (slow(number));
        ALTER DATABASE {name_of(database)} SET role = {role};
        ALTER DATABASE {name_of(database)} SET statement_timeout = {1000 * (limit == "statement_timeout")}""",
    )
    with Pooler(postgres, query_timeout=int(limit != "statement_timeout")) as pooler:
        archive = Archive(pooler.url(database), mock.addresses)
        archive.copy("--timeout", "180")
        output = archive.verify("--timeout", "180")
    assert "checked 81 lines and 1 row of the export: no difference" in output
    assert "behind" not in output


def test_only_the_owner_reads_the_tables(journal, archive):
    anonymous = new_role(archive.database)
    archive.sql(f"ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO {anonymous}, PUBLIC")
    archive.copy()
    assert readable(archive.database, anonymous) == []
    archive.sql(f"GRANT SELECT ON millrace_items TO {anonymous}")
    archive.copy()
    assert readable(archive.database, anonymous) == ["millrace_items"]


def story_of_the_fixture(copy):
    """`copy` is called with the cluster whenever 0.5.0 has copied its lines."""
    journal = MockJournal()
    journal.name = "first"
    journal.start().call("ann", 0, 500, kind="credits", id="order-1", by="shop")
    journal.call("ann", 30, -20, id="chat-1", labels={"model": "large"})
    journal.call("eve", 7)
    backup = journal.backup()
    journal.call("ann", 0, 100, kind="credits", id="order-2")
    copy(journal)
    journal = backup.restored()
    journal.name = "second"
    journal.erase("eve")
    journal.call("bob", 4, id="chat-2")
    copy(journal)
    return journal


def test_an_old_dump_of_release_0_5_0_leaves_the_real_archive_its_reader(database, mock):
    dump = ROOT / "Tests/Fixtures/5355d903-archive.sql"
    subprocess.run(["psql", "-Xq", "-vON_ERROR_STOP=1", "-f", dump, database], check=True, timeout=120)
    mock.answers = [journal := story_of_the_fixture(lambda _: None)]
    for _ in range(2):
        journal.call("ann")
    journal.readers["default"] = 8
    assert "--remove default" in Archive(database, mock.addresses).copy("--acknowledge-after", "0")
    assert (journal.readers["default"], journal.freed) == (8, 8)


def test_an_archive_of_release_0_5_0_opens_whole(database, mock):
    owner, anonymous, analyst = (new_role(database) for _ in range(3))
    sql(database, f"GRANT CREATE ON SCHEMA public TO {owner}")
    sql(database, f"ALTER DEFAULT PRIVILEGES FOR ROLE {owner} GRANT ALL ON TABLES TO {anonymous}")
    as_owner = Archive(database.replace("postgres@", f"{owner}@"), mock.addresses)
    dump = ROOT / "Tests/Fixtures/5355d903-archive.sql"
    subprocess.run(["psql", "-Xq", "-vON_ERROR_STOP=1", "-f", dump, as_owner.database], check=True, timeout=120)
    sql(database, f"GRANT SELECT ON millrace_journal TO {analyst}")
    mock.answers = [journal := story_of_the_fixture(lambda _: None)]
    rows = as_owner.select("*")
    assert len(rows) == 8
    before = as_owner.verify(code=1)
    assert before.splitlines()[0] == "differs: rule api, key 'ann': after a restore, the balance is 100 credits too low"
    assert before.endswith("1 difference\n")

    journal.readers["default"] = 7
    assert Archive(database, mock.addresses).copy("--acknowledge-after", "0") == "copied 0 lines\n"
    assert as_owner.select("*") == [(*row, *11 * [None]) for row in rows]
    assert (as_owner.verify(code=1), journal.readers) == (before, {as_owner.reader(): 7})
    access = [readable(database, role) for role in (owner, anonymous, analyst)]
    assert access == [RELATIONS, [], ["millrace_journal"]]
    journal.call("ann", 0, 100, kind="credits", id="order-2")
    journal.call("ann", 4, id="chat-9", plan="pro")
    assert as_owner.copy() == "copied 2 lines\n"
    as_owner.verify()
    query = (
        f"SELECT job, plan, tokens, from_credits FROM millrace_items WHERE key = 'ann' AND window_start = '{JANUARY}'"
    )
    assert sorted(as_owner.sql(query)) == [("chat-1", None, 30, 20), ("chat-9", "pro", 4, 0)]


def story_with_plans(copy):
    """`copy` is called with the cluster whenever 0.6.0 has copied its lines."""
    journal = MockJournal()
    journal.name = "first"
    journal.start().call("ann", 0, 500, kind="credits", id="order-1", by="shop")
    journal.write("terms", rule="api", key="ann", terms={"plan": "pro", "cap": 100})
    journal.call("ann", 30, -20, id="chat-1", plan="pro", labels={"model": "large"})
    journal.call("eve", 7, plan=None)
    backup = journal.backup()
    journal.call("ann", 5, id="chat-2", plan="pro")
    journal.erase("eve")
    copy(journal)
    journal = backup.restored()
    journal.name = "second"
    journal.call("bob", 4, id="chat-3", plan=None)
    copy(journal)
    return journal


def test_an_archive_of_release_0_6_0_opens_whole(database, archive, mock):
    dump = ROOT / "Tests/Fixtures/9ccee4b0-archive.sql"
    subprocess.run(["psql", "-Xq", "-vON_ERROR_STOP=1", "-f", dump, database], check=True, timeout=120)
    mock.answers = [journal := story_with_plans(lambda _: None)]
    former = archive.reader()
    journal.call("ann", 2, id="chat-4", plan="pro")
    output = archive.copy()
    assert f"--remove {former}" in output
    assert output.endswith("copied 1 line\n")
    assert archive.select("terms", "kind = 'terms'") == [{"plan": "pro", "cap": 100}]
    items = "SELECT job, plan, tokens, from_credits, labels FROM millrace_items WHERE key IS NOT NULL ORDER BY job"
    assert archive.sql(items) == [
        ("chat-1", "pro", 30, 20, {"model": "large"}),
        ("chat-3", "", 4, 0, None),
        ("chat-4", "pro", 2, 0, None),
    ]
    assert archive.losses() == [
        "key 'eve': a restore has undone its erasure",
        f"key 'ann', window {JANUARY}: after a restore, the row of the plan 'pro' is 5 tokens too low",
    ]
    assert archive.verify(code=1).endswith("3 differences\n")  # The export still has Eve, too.
