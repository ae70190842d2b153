"""PostgreSQL servers, their standbys and poolers, and processes of `millrace-archive`."""

import contextlib
import itertools
import os
import re
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import psycopg

import forked_archive
from mock_nodes import eventually
from real_nodes import ENVIRONMENT

PROGRAMS = Path(__file__).resolve().parent / "bin"
# No test crashes the machine, and none has enough rows for a vacuum.
FRUGAL = ("--fsync=off", "--full_page_writes=off", "--autovacuum=off", "--shared_buffers=32MB")


class Postgres:
    def __init__(self, settings=FRUGAL):
        self._settings = settings
        # The server's user may not enter pytest's folders.
        self.folder = Path(tempfile.mkdtemp(prefix="millrace-postgres-"))
        self._names = (f"test{number}" for number in itertools.count())
        self._process = None

    def url(self, name):
        return f"postgresql://postgres@{str(self.folder).replace('/', '%2F')}/{name}"

    def new_database(self, options=""):
        name = next(self._names)
        sql(self.url("postgres"), f"CREATE DATABASE {name} {options}")
        return self.url(name)

    def drop_database(self, url):
        """Its files are much quicker to delete before they have reached the disk."""
        sql(self.url("postgres"), f"DROP DATABASE IF EXISTS {url.rpartition('/')[2]} WITH (FORCE)")

    def start(self):
        def is_up():
            # After a kill, a server refuses to start until the processes of the last one have ended.
            if self._process is None or self._process.poll() is not None:
                self._process = subprocess.Popen([PROGRAMS / "run-postgres", self.folder, *self._settings])
            return psycopg.pq.PGconn.ping(self.url("postgres").encode()) == psycopg.pq.Ping.OK

        eventually(is_up, within=180)

    def standby(self):
        """A server that follows this one. It has yet to be started."""
        standby = Postgres(self._settings)
        data = standby.folder / "data"
        command = ["pg_basebackup", "-d", self.url("postgres"), "-D", data, "-R", "--no-sync", "--checkpoint=fast"]
        subprocess.run(command, check=True, timeout=180)
        subprocess.run(["chown", "-R", "--reference", self.folder, data], check=True, timeout=180)
        return standby

    def catch_up(self, primary):
        ((end,),) = sql(primary.url("postgres"), "SELECT pg_current_wal_flush_lsn()")
        eventually(lambda: sql(self.url("postgres"), "SELECT WHERE pg_last_wal_replay_lsn() >= %s", end))

    def fall_behind(self):
        """This standby gets no further change."""
        sql(self.url("postgres"), "ALTER SYSTEM SET primary_conninfo = ''")
        sql(self.url("postgres"), "SELECT pg_reload_conf()")
        eventually(lambda: not sql(self.url("postgres"), "TABLE pg_stat_wal_receiver"))

    def promote(self):
        assert sql(self.url("postgres"), "SELECT pg_promote(true, 180)") == [(True,)]

    def crash(self):
        """All of its processes end at once, and write nothing."""
        self._process.send_signal(signal.SIGQUIT)
        self._process.wait()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.crash()
        shutil.rmtree(self.folder)


class Pooler:
    """PgBouncer in transaction mode. All its clients share one session for each database. It opens no port."""

    def __init__(self, server, **settings):
        self._folder = Path(tempfile.mkdtemp(prefix="millrace-pooler-"))
        self._settings = {"pool_mode": "transaction", "default_pool_size": 1, "server_login_retry": 1, **settings}
        self._settings |= {"auth_type": "any", "unix_socket_dir": self._folder, "listen_port": 5432}
        self._write_settings(server)

    def url(self, database):
        """Takes the URL that the database has at its server."""
        return f"postgresql://postgres@{str(self._folder).replace('/', '%2F')}/{database.rpartition('/')[2]}"

    def switch_to(self, server):
        self._write_settings(server)
        self._process.send_signal(signal.SIGHUP)

    def _write_settings(self, server):
        lines = ["[databases]", f"* = host={server.folder} user=postgres", "[pgbouncer]"]
        lines += [f"{name} = {value}" for name, value in self._settings.items()]
        (self._folder / "pgbouncer.ini").write_text("\n".join(lines) + "\n")

    def __enter__(self):
        user = ["--user", "nobody"] if os.getuid() == 0 else []  # It refuses to run as root.
        if user:
            shutil.chown(self._folder, "nobody")
        self._process = subprocess.Popen(["/usr/sbin/pgbouncer", *user, self._folder / "pgbouncer.ini"])
        eventually((self._folder / ".s.PGSQL.5432").exists)
        return self

    def __exit__(self, *_):
        self._process.kill()
        self._process.wait()
        shutil.rmtree(self._folder)


def sql(database, query, *values):
    with psycopg.connect(database, autocommit=True, prepare_threshold=None) as connection:
        cursor = connection.execute(query, values or None)
        return cursor.fetchall() if cursor.description else cursor.rowcount


class Archive:
    """A database, and the nodes whose journal it gets."""

    def __init__(self, database, addresses, **variables):
        self.database, self.addresses, self.variables = database, addresses, variables

    def run(self, *arguments, code=0):
        """Returns all that the program has printed."""
        status, output = forked_archive.run([*arguments, self.database], self._environment())
        assert status == code, output
        return output

    def copy(self, *options, code=0):
        """Omits the line with the reader's name."""
        return re.sub("this archive is the reader .*\n", "", self.run("copy", "--once", *options, code=code))

    def verify(self, *options, code=0):
        return self.run("verify", *options, code=code)

    def replay(self, *options, code=0):
        """Omits the progress, which only a slow run prints."""
        return re.sub(r"(?m)^after \d+ s: .*\n", "", self.run("replay", *options, code=code))

    def losses(self):
        """What a dry run lists."""
        return re.findall("differs: rule api, (.*)", self.replay("--dry-run"))

    def reader(self):
        return self.sql("SELECT reader FROM millrace_archive")[0][0]

    @contextlib.contextmanager
    def running(self, *arguments, **streams):
        """The block ends with `kill -9`."""
        command = [PROGRAMS / "millrace-archive", *arguments, self.database]
        with subprocess.Popen(command, env=self._environment(), **streams) as process:
            try:
                yield process
            finally:
                process.kill()

    def _environment(self):
        return {**ENVIRONMENT, "MILLRACE_URL": ",".join(self.addresses), **self.variables}

    def sql(self, query, *values):
        return sql(self.database, query, *values)

    def select(self, columns, where="true"):
        rows = self.sql(f"SELECT {columns} FROM millrace_journal WHERE {where} ORDER BY position")
        return [row[0] if len(row) == 1 else row for row in rows]

    def count(self):
        try:
            return self.sql("SELECT count(*) FROM millrace_journal")[0][0]
        except psycopg.errors.UndefinedTable:
            return 0
