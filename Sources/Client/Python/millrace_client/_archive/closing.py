"""Tells the cluster that a restore's losses are repaired, so that its exports work again."""

from datetime import datetime, timedelta

from . import tables
from .audit import SWITCHES
from .database import Connection, Database
from .report import Report
from .source import Source

_BREAKS = """
    SELECT coalesce(reason, kind), rule, number, at FROM millrace_journal
    WHERE kind IN ('break', 'gap') AND at >= %s ORDER BY position"""
_REMEDY = "Put the lost calls back from your own records, and run 'millrace close-restore'"


def close_restores(source: Source, database: Database, report: Report) -> None:
    """Call it when nothing is left to repair. It leaves the rules alone whose calls the archive may lack."""
    others = []
    for rule in source.all_rules():
        name = rule["name"]
        if not rule.get("journal"):
            others.append(name)
        elif (backup_at := source.open_restore(name)) is None:
            continue
        elif _has_all_lines(database, name, backup_at):
            source.close_restore(name)
        else:
            report.note(f"rule {name}: the archive may lack calls since the backup, so exports still fail. {_REMEDY}")
    if first := next((name for name in others if source.open_restore(name)), None):
        report.note(f"the exports of rules without a journal, such as {first}, still fail. {_REMEDY}")


def _has_all_lines(database: Database, rule: str, backup_at: datetime) -> bool:
    """Whether the rule's journal was on since the backup, and the archive has no gap there."""

    def read(connection: Connection) -> bool:
        accepted = tables.state(connection).accepted
        # The cluster has rounded that time up.
        breaks = connection.execute(_BREAKS, [backup_at - timedelta(seconds=1)]).fetchall()
        restores = {at: number for reason, _, number, at in breaks if reason == "restore"}
        if not restores or any(reason == "gap" and at not in accepted for reason, _, _, at in breaks):
            return False
        switches = [
            at
            for reason, own, number, at in breaks
            if reason in SWITCHES and own == rule and number >= min(restores.values())
        ]
        # A backup may have a rule, and not yet its break. Each cluster then writes that break first.
        owed = sum(at in restores for at in switches)
        return len(switches) <= owed + (owed > 0)

    return database.ask(read)
