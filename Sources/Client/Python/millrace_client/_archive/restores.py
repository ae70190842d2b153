"""What `verify` and `replay` need to know about restores, and `millrace-archive accept`."""

import functools
from collections.abc import Iterator
from dataclasses import replace

from . import schema, tables
from .database import Connection, Database
from .erasures import Erasures
from .losses import Loss, loss_of
from .scratch import Scratch
from .source import Source
from .tables import State


class Restores:
    """Those that have lost lines of the scratch file, and that nobody has accepted."""

    def __init__(self, scratch: Scratch, state: State) -> None:
        self._scratch = scratch
        accepted = ", ".join(str(at.timestamp()) for at in state.accepted)
        self._is_lost = f"lost_at IS NOT NULL AND lost_at NOT IN ({accepted})"
        # A second restore gives its own time to the lines of the first. They must stay apart from their repeats.
        query = f"SELECT position, number FROM lines WHERE reason = 'restore' AND {self._is_lost} ORDER BY 1 DESC"
        for position, number in scratch.run(query).fetchall():
            query = f"UPDATE lines SET lost_at = ? WHERE position < ? AND number >= ? AND {self._is_lost}"
            scratch.run(query, -position, position, number)
        self.erasures = Erasures(scratch, self._is_lost, state.salt)

    def losses(self, source: Source) -> Iterator[tuple[str, str, Loss]]:
        """With their rules and keys."""
        condition = f"""
            position > 0 AND (lost_at IS NULL OR {self._is_lost})
            AND (rule, key) IN (SELECT rule, key FROM lines WHERE {self._is_lost})"""
        last_change = functools.cache(source.last_change)
        for rule, key, lines in self._scratch.by_key(condition):
            loss = loss_of(lines)
            # A rule that was applied again may have a change that no line of this key had shown yet.
            if loss.mismatches and last_change(rule) > loss.lost_until:
                loss = replace(loss, mismatches=[])
            yield rule, key, loss


def accept(database: Database) -> None:
    def write(connection: Connection) -> int:
        accepted = set(tables.state(connection).accepted)
        schema.migrate(connection, database.schema)
        query = "SELECT at FROM millrace_journal WHERE kind IN ('break', 'gap') AND coalesce(reason, kind) = ANY(%s)"
        breaks = [at for (at,) in connection.execute(query, [["restore", "gap"]])]
        new = {*breaks, *tables.times_of_losses(connection)} - accepted
        connection.execute("UPDATE millrace_archive SET accepted = accepted || %s::timestamptz[]", [sorted(new)])
        return len(new)

    count = database.ask(write)
    print(f"accepted {count:,} {'gap or restore' if count == 1 else 'gaps and restores'}")
