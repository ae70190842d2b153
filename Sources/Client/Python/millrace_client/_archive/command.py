"""The arguments and the exit codes of `millrace-archive`."""

import argparse
import logging
import math
import os
import re
import signal
import sqlite3
import sys
import traceback
from contextlib import closing
from datetime import UTC, datetime
from functools import partial
from typing import NoReturn

from .._blocking import Client
from .._errors import InvalidCall
from .failure import Exit, Failure
from .source import Source
from .text import counted, shown

_NOTES = """\
MILLRACE_TOKEN has the access token. 'copy' needs the scope 'journal', 'verify' also 'read', and 'replay' 'admin'.
MILLRACE_TLS_CA names a file with the authority of the nodes' certificates. PostgreSQL's variables and files, such as
PGPASSWORD, work as usual.

Exit codes: 0 done; 1 'verify' has found a difference, or 'replay' has left one; 64 wrong arguments; 70 a bug; 75 the
nodes or the database did not answer, or 'replay' must run again later; 78 wrong configuration, or the archive of
another cluster."""
_ACKNOWLEDGE_AFTER = 300


class _Parser(argparse.ArgumentParser):
    def error(self, message: str) -> NoReturn:
        raise Failure(Exit.USAGE, f"{message}; see '{self.prog} --help'")


class _Formatter(logging.Formatter):
    def format(self, record: logging.LogRecord) -> str:
        return shown(("warning: " if record.levelno >= logging.WARNING else "") + record.getMessage())


def main() -> int:
    # The program may be ended at any moment, so no signal needs a clean stop.
    signal.signal(signal.SIGINT, signal.SIG_DFL)
    handler = logging.StreamHandler()
    handler.setFormatter(_Formatter())
    logging.basicConfig(level=logging.INFO, handlers=[handler])
    try:
        return _run(_parser().parse_args())
    except (Failure, InvalidCall) as error:
        print(shown(f"error: {error}"), file=sys.stderr)
        return error.code if isinstance(error, Failure) else Exit.CONFIGURATION
    except sqlite3.OperationalError as error:
        print(f"error: the temporary file: {error}; name a folder with more room in TMPDIR", file=sys.stderr)
        return Exit.CONFIGURATION
    except BrokenPipeError:
        os._exit(128 + signal.SIGPIPE)
    except Exception:  # Python's own code for this is that of a difference.
        traceback.print_exc()
        return Exit.BUG


def _run(options: argparse.Namespace) -> Exit:
    try:
        from . import restores
        from .address import address_of
        from .copier import Copier
        from .database import Database
        from .replayer import Replayer
        from .verifier import Verifier
    except ImportError as error:
        raise Failure(
            Exit.CONFIGURATION,
            "this program needs psycopg 3: install the package with its extra, as 'millrace-client[postgres]' "
            f"({str(error).splitlines()[0]})",
        ) from None
    is_service = options.command == "copy" and not options.once
    only_reads = options.command == "verify" or (options.command == "replay" and options.dry_run)
    address = address_of(options.database, writes=not only_reads)
    with closing(Database(address, math.inf if is_service else options.timeout)) as database:
        if options.command == "accept":
            restores.accept(database)
            return Exit.DONE
        with _client(options.nodes, options.timeout) as client:
            source = Source(client)
            if options.command == "verify":
                return database.patiently(lambda: Verifier(source, database, options.since).run())
            if options.command == "replay" and options.dry_run:
                return database.patiently(lambda: Replayer(source, database).rehearse())
            if options.command == "replay":
                copier = Copier(source, database, once=True, adopt=False, delay=_ACKNOWLEDGE_AFTER)
                return database.patiently(partial(Replayer(source, database).run, copier))
            copier = Copier(source, database, once=options.once, adopt=options.adopt, delay=options.acknowledge_after)
            database.patiently(copier.run)
    print(f"copied {counted(copier.copied, 'line')}")
    return Exit.DONE


def _parser() -> argparse.ArgumentParser:
    parser = _Parser(prog="millrace-archive", description="Keeps Millrace's journal in PostgreSQL.", epilog=_NOTES)
    commands = parser.add_subparsers(dest="command", required=True)

    def command(name: str, purpose: str, *, asks_nodes: bool = True) -> argparse.ArgumentParser:
        own = commands.add_parser(name, help=purpose, description=f"This command {purpose}.", epilog=_NOTES)
        own.add_argument("database", help="such as postgresql://USER@HOST/NAME, perhaps with ?schema=NAME")
        if asks_nodes:
            own.add_argument(
                "--nodes",
                "--http",
                help="the nodes, as HOST:PORT or as URLs, with commas between them. "
                "The default is MILLRACE_URL, then MILLRACE_HTTP, then 127.0.0.1:8081",
            )
        own.add_argument(
            "--timeout",
            type=_timeout,
            default=30,
            metavar="SECONDS",
            help="for how long the nodes or the database may fail (default: 30). 'copy' without --once never gives up",
        )
        return own

    copy = command("copy", "copies each line of the journal into the table millrace_journal, and then acknowledges it")
    copy.add_argument("--once", action="store_true", help="stop once the lines that wait now are copied")
    copy.add_argument(
        "--adopt",
        action="store_true",
        help="go on with a cluster that does not know the archive's cursor, and mark the lines that it lacks as lost",
    )
    copy.add_argument(
        "--acknowledge-after",
        type=_seconds,
        default=_ACKNOWLEDGE_AFTER,
        metavar="SECONDS",
        help="for how long the nodes keep stored lines, in case the database fails over to a replica that lacks them "
        "(default: 300)",
    )
    verify = command("verify", "checks that the lines are unchanged, add up, and end at the export and the balances")
    verify.add_argument(
        "--since", type=_time, metavar="TIME", help="only windows that end after 2027-01-01, or 2027-01-01T09:30:00Z"
    )
    replay = command("replay", "puts back the usage, credits, plans and erasures that a restored cluster has lost")
    replay.add_argument("--dry-run", action="store_true", help="list what is lost, and change nothing")
    command("accept", "lets 'verify' pass in spite of the gaps and restores so far", asks_nodes=False)
    return parser


def _seconds(text: str) -> float:
    if not re.fullmatch(r"[0-9]{1,5}(\.[0-9]+)?", text):
        raise argparse.ArgumentTypeError("write a number of seconds below 100000")
    return float(text)


def _timeout(text: str) -> float:
    if _seconds(text) == 0:
        raise argparse.ArgumentTypeError("write a number of seconds above 0")
    return float(text)


def _time(text: str) -> datetime:
    try:
        time = datetime.fromisoformat(text + "T00:00Z" if re.fullmatch(r"[\d-]{10}", text) else text)
        if time.tzinfo is not None and 1970 < time.year < 2200:
            return time.astimezone(UTC)
    except ValueError:
        pass
    raise argparse.ArgumentTypeError("write a date such as 2027-01-01, or a time with a zone: 2027-01-01T09:30:00Z")


def _client(given: str | None, timeout: float) -> Client:
    """Reads the nodes and the variables as `millrace` does."""
    variable = os.environ.get
    text = given if given is not None else variable("MILLRACE_URL") or variable("MILLRACE_HTTP") or "127.0.0.1"
    nodes = [node if re.search(r"://|:\d+/?$", node) else f"{node}:8081" for node in text.replace(",", " ").split()]
    # With an authority, the client calls all nodes over TLS. The command ignores it for nodes without https://.
    ca = variable("MILLRACE_TLS_CA") if any(node.lower().startswith("https://") for node in nodes) else None
    try:
        token = variable("MILLRACE_TOKEN") or None
        return Client(nodes, token=token, ca=ca or None, timeout=timeout, attempt_timeout=timeout / 3)
    except OSError as error:
        raise Failure(Exit.CONFIGURATION, f"MILLRACE_TLS_CA: cannot read certificates from '{ca}': {error}") from None
