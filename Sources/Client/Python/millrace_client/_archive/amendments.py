"""Changes the stored rows, when a line says that a key was erased, keys were hashed, or the cluster was restored.

Such a change may be too large for the database's time limits. So the transaction that stores the line also notes the
change in `millrace_archive`, and further ones work it off. After a crash or a failover, the note says what is left.
"""

from collections import defaultdict
from dataclasses import replace
from functools import partial

from psycopg.types.json import Jsonb

from . import tables
from .database import Connection, Database, log
from .source import Line
from .stride import Stride
from .tables import Amendment, AmendmentKind, State
from .text import counted, stored

_BLANK = {"key": "NULL::text", "id": "NULL::text", "labels": "NULL::jsonb", "terms": "NULL::jsonb", "erased": "true"}
_IS_ERASED = "key = ANY(%(keys)s) AND (rule, key) IN (SELECT * FROM unnest(%(rules)s::text[], %(keys)s::text[]))"
_HASHED = {
    "key": r"""(
        SELECT 'sha256:' || left(encode(sha256(
            string_agg(coalesce(decode(part[1], 'hex'), convert_to(part[2], 'UTF8')), '' ORDER BY place)), 'hex'), 32)
        FROM regexp_matches(key, '\\x([0-9a-f]{2})|([^\\]+|.)', 'g') WITH ORDINALITY AS parts (part, place))"""
}
"""The name that the cluster gives a key that is a credential: the hash of its bytes."""
_IS_SECRET = r"key !~ '^(sha256:[0-9a-f]{32}|address:.*|(([0-9a-fA-F]*:){2,8}[0-9a-fA-F.]*|\d+(\.\d+){3})(/\d+)?)?$'"
_CHANGES: dict[AmendmentKind, tuple[dict[str, str], str]] = {
    "erase": (_BLANK, _IS_ERASED),
    "hash": (_HASHED, f"rule = ANY(%(rules)s) AND {_IS_SECRET}"),
    "lose": ({"lost_at": "%(at)s::timestamptz"}, "lost_at IS NULL"),
    "regain": ({"lost_at": "NULL::timestamptz"}, "lost_at = %(at)s::timestamptz"),
}
"""For each kind, the new values of the columns, and the condition for the rows."""
_LAST_KEPT = """
    SELECT position FROM millrace_journal
    WHERE position > %s AND position <= %s AND lost_at IS NULL AND number < %s ORDER BY position DESC LIMIT 1"""


def of_names(lines: list[Line], state: State) -> list[Amendment]:
    """For the keys that these lines erase or hash."""
    found: list[Amendment] = []
    if rules := [line["rule"] for line in lines if line.get("reason") == "hashed"]:
        found.append(_amendment("hash", 0, state.position, rules=rules))
    if erased := [line for line in lines if line["kind"] == "erase" and "key" in line]:
        rules, keys = [line["rule"] for line in erased], [stored(line["key"]) for line in erased]
        found.append(_amendment("erase", 0, state.position, rules=rules, keys=keys))
    return found


def of_loss(first: Line, state: State) -> Amendment:
    """The cluster gives out a number again, so it has lost the line that had it, and all later ones."""
    return _amendment("lose", 0, state.position, at=first["at"], number=first["number"])


def of_second_restore(connection: Connection, first: Line, state: State) -> list[Amendment]:
    """A second restore may come from a later backup, which has lines that the first one has lost."""
    former = state.former_position or 0
    ((lost_at,),) = connection.execute("SELECT max(lost_at)::text FROM millrace_journal WHERE position = %s", [former])
    return [
        _amendment("regain", 0, former, at=lost_at),
        _amendment("lose", former, state.position, at=first["at"], number=0),
    ]


def _amendment(kind: AmendmentKind, after: int, through: int, **values: object) -> Amendment:
    return Amendment(kind=kind, after=after, through=through, values=values, changed=0)


class Amender:
    def __init__(self, database: Database) -> None:
        self._database = database
        self._strides: defaultdict[AmendmentKind, Stride] = defaultdict(Stride)

    def finish(self, state: State) -> State:
        """Works off the state's amendments. Another copier may do the same, or go on to later lines."""
        while state.amendments:
            first = state.amendments[0]
            size = max(1, first["through"] - first["after"])
            state = next(self._strides[first["kind"]].walk(0, size, partial(self._step, state)))
            self._database.note_progress()
        return state

    def _step(self, state: State, after: int, through: int) -> State:
        with self._database.transaction() as connection:
            if (present := tables.state(connection, lock=True)) != state:
                return present
            first, *others = state.amendments
            rest = amend(connection, first, through - after)
            left = [rest, *others] if rest["through"] > rest["after"] else others
            connection.execute("UPDATE millrace_archive SET amendments = %s", [Jsonb(left)])
        if left is others:
            announce(rest)
        return replace(state, amendments=left)


def amend(connection: Connection, amendment: Amendment, size: int | None = None) -> Amendment:
    """Changes the rows at the last `size` positions, or at all, and returns the rest. The caller has locked the state.

    A row whose checksum was wrong before still has a wrong one.
    """
    end, through, values = amendment["after"], amendment["through"], amendment["values"]
    after = end if size is None else max(end, through - size)
    if amendment["kind"] == "lose":
        for (kept,) in connection.execute(_LAST_KEPT, (after, through, values["number"])):
            after = end = kept
    columns, which = _CHANGES[amendment["kind"]]
    query = f"""
        UPDATE millrace_journal SET {", ".join(f"{name} = {value}" for name, value in columns.items())},
            checksum = checksum # {tables.checksum()} # {tables.checksum(**columns)}
        WHERE position > %(after)s AND position <= %(through)s AND {which}"""
    changed = connection.execute(query, {**values, "after": after, "through": through}).rowcount
    return {**amendment, "after": end, "through": after, "changed": amendment["changed"] + changed}


def announce(finished: Amendment) -> None:
    """Call it once the amendment's last transaction is committed."""
    if finished["kind"] == "lose" and finished["changed"]:
        log.warning(
            "the cluster has lost %s of the archive; their lost_at is %s. Run 'millrace-archive replay'",
            *(counted(finished["changed"], "line"), finished["values"]["at"]),
        )
