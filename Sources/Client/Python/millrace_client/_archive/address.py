"""Reads the argument that names the database."""

import os
import re
from dataclasses import dataclass
from urllib.parse import unquote

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo

from .failure import Exit, Failure

# Without these, a database that has vanished would be noticed after two hours.
_DEFAULTS = {
    "connect_timeout": "10",
    "keepalives_idle": "30",
    "keepalives_interval": "10",
    "keepalives_count": "3",
    "tcp_user_timeout": "60000",
    "fallback_application_name": "millrace-archive",
}
_SCHEMA = re.compile(r"(?<=[?&])schema=([^&@]+)(&|$)")


@dataclass(frozen=True, slots=True)
class Address:
    conninfo: str
    schema: str | None
    """None leaves the choice to the role's search path."""


def address_of(text: str, *, writes: bool) -> Address:
    schema = _SCHEMA.search(text)
    try:
        given = conninfo_to_dict(_SCHEMA.sub("", text))
    except psycopg.Error as error:
        # Other messages may quote a password.
        if unknown := re.search(r'invalid URI query parameter: "(\w+)"', str(error)):
            raise Failure(Exit.USAGE, f"PostgreSQL has no parameter '{unknown[1]}': take it out of the URL") from None
        raise Failure(Exit.USAGE, "name the database as postgresql://USER@HOST/NAME, or as 'dbname=NAME'") from None
    # One host is taken as it is: PgBouncer goes on calling a standby read-only after its promotion.
    has_several_hosts = "," in str(given.get("host") or given.get("hostaddr") or os.environ.get("PGHOST"))
    choice = {"target_session_attrs": "read-write"} if writes and has_several_hosts else {}
    conninfo = make_conninfo("", **{**_DEFAULTS, **choice, **given, "client_encoding": "UTF8"})
    return Address(conninfo, unquote(schema[1]) if schema else None)
