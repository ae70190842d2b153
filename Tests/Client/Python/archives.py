"""PostgreSQL servers, and processes of `millrace-archive`."""

import contextlib
import itertools
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

import psycopg

from mock_nodes import eventually
from real_nodes import ENVIRONMENT

PROGRAMS = Path(__file__).resolve().parent / "bin"


class Postgres:
    def __init__(self):
        # The server's user may not enter pytest's folders.
        self._folder = Path(tempfile.mkdtemp(prefix="millrace-postgres-"))
        self._names = (f"test{number}" for number in itertools.count())
        self._process = None

    def url(self, name):
        return f"postgresql://postgres@{str(self._folder).replace('/', '%2F')}/{name}"

    def new_database(self, options=""):
        name = next(self._names)
        sql(self.url("postgres"), f"CREATE DATABASE {name} {options}")
        return self.url(name)

    def start(self):
        def is_up():
            # After a kill, a server refuses to start until the processes of the last one have ended.
            if self._process is None or self._process.poll() is not None:
                self._process = subprocess.Popen([PROGRAMS / "run-postgres", self._folder])
            return psycopg.pq.PGconn.ping(self.url("postgres").encode()) == psycopg.pq.Ping.OK

        eventually(is_up, within=180)

    def crash(self):
        """All of its processes end at once, and write nothing."""
        self._process.send_signal(signal.SIGQUIT)
        self._process.wait()

    def __enter__(self):
        self.start()
        return self

    def __exit__(self, *_):
        self.crash()
        shutil.rmtree(self._folder)


def sql(database, query, *values):
    with psycopg.connect(database, autocommit=True) as connection:
        cursor = connection.execute(query, values or None)
        return cursor.fetchall() if cursor.description else cursor.rowcount


class Archive:
    """A database, and the nodes whose journal it gets."""

    def __init__(self, database, addresses, **variables):
        self.database, self.addresses, self.variables = database, addresses, variables

    def run(self, *arguments, code=0):
        """Returns all that the program has printed."""
        with self.running(*arguments, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            output = process.communicate(timeout=600)[0]
        assert process.returncode == code, output
        return output

    def copy(self, *options, code=0):
        return self.run("copy", "--once", *options, code=code)

    def verify(self, *options, code=0):
        return self.run("verify", *options, code=code)

    @contextlib.contextmanager
    def running(self, *arguments, **streams):
        """The block ends with `kill -9`."""
        command = [PROGRAMS / "millrace-archive", *arguments, self.database]
        environment = {**ENVIRONMENT, "MILLRACE_URL": ",".join(self.addresses), **self.variables}
        with subprocess.Popen(command, env=environment, **streams) as process:
            try:
                yield process
            finally:
                process.kill()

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
