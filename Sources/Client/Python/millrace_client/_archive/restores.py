"""`millrace-archive losses` and `accept`, and what `verify` needs to know about restores."""

import csv
import sys
from collections import Counter
from collections.abc import Iterator

from . import schema, tables
from .database import Connection, Database, log
from .losses import Loss, loss_of
from .reader import Reader
from .scratch import Scratch
from .tables import State
from .text import counted, utc

PENDING = "a reservation from the backup is still open, so the loss is known only once that has ended"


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

    def losses(self) -> Iterator[tuple[str, str, Loss]]:
        """With their rules and keys."""
        condition = f"""
            position > 0 AND (lost_at IS NULL OR {self._is_lost})
            AND (rule, key) IN (SELECT rule, key FROM lines WHERE {self._is_lost})"""
        for rule, key, lines in self._scratch.by_key(condition):
            yield rule, key, loss_of(lines)

    def undone_erasures(self) -> list[str]:
        """The archive has no names for them, so each later erasure in the same rule counts as a repeat."""
        query = f"""
            SELECT rule, lost_at IS NOT NULL FROM lines
            WHERE kind = 'erase' AND (lost_at IS NULL OR {self._is_lost}) ORDER BY position"""
        undone: Counter[str] = Counter()
        for rule, is_lost in self._scratch.run(query):
            undone[rule] = max(0, undone[rule] + (1 if is_lost else -1))
        return [
            f"rule {rule}: a restore has undone {counted(count, 'erasure')}; erase those keys again"
            for rule, count in sorted((+undone).items())
        ]


def print_losses(database: Database) -> None:
    reader = Reader(database, scratch := Scratch())
    state = reader.state()
    if (first := reader.first_position_of_losses(state)) is not None:
        reader.load(first - 1, state.position)
    restores, table = Restores(scratch, state), csv.writer(sys.stdout, lineterminator="\n")
    table.writerow(("rule", "key", "credits", "id", "window", "tokens", "plan"))
    for rule, key, loss in restores.losses():
        table.writerows((rule, key, *grant, None, None, None) for grant in loss.grants)
        table.writerows(
            (rule, key, None, None, utc(window), tokens, plan) for (window, plan), tokens in loss.tokens.items()
        )
        if loss.is_pending:
            log.warning("rule %s, key '%s': %s", rule, key, PENDING)
    for text in restores.undone_erasures():
        log.warning("%s", text)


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
