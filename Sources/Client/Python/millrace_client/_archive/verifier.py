"""`millrace-archive verify`.

The export and the balances are read while calls go on. So the verifier notes where the archive ends, reads them, and
then reads the journal to its end: from the archive, and from the outbox what the archive lacks. Each figure must be a
value that it had in between. A scratch file sorts it all by key, so only one key is in memory at a time.
"""

import contextlib
import itertools
from collections import defaultdict
from datetime import UTC, datetime

from .audit import Audit, Break, Scope
from .database import Behind, Database
from .failure import Exit, Failure
from .figures import Figures, load_figures
from .outbox import Missed, Outbox, load_outbox
from .reader import Reader
from .report import Report, subject
from .restores import Restores
from .scratch import Scratch
from .source import Source
from .text import counted, utc

_MARGIN_SECONDS = 60
"""A row's start may be shown some seconds late."""
_MOST_SECONDS_BEHIND = 3600
"""A copier that leaves lines waiting for longer has stopped, or cannot keep up."""


class Verifier:
    """One run."""

    def __init__(self, source: Source, database: Database, since: datetime | None) -> None:
        self._source, self._database = source, database
        self._since = None if since is None else since.timestamp()
        self._scratch = Scratch()
        self._reader = Reader(database, self._scratch)
        self._state = self._reader.state()
        """The archive's end, as far as it has been read."""
        source.reader = self._state.reader
        self._report = Report({at.timestamp() for at in self._state.accepted})

    def run(self) -> Exit:
        settled = self._state.position
        figures = self._load_figures()
        lines_since = self._lines_since()
        first = 1
        if lines_since is not None:
            first = self._reader.first_position(datetime.fromtimestamp(lines_since, UTC), self._state)
        # A loss counts however old it is.
        self._reader.load(min(first, self._reader.first_position_of_losses(self._state) or first) - 1, settled)
        outbox = self._database.patiently(self._load_the_rest)
        self._check_rows(first)
        self._check_restores(settled)
        breaks = self._breaks(settled, outbox)
        for gap in breaks[None]:
            if gap.reason == "gap" and gap.position >= first:
                self._report.gap(gap)
        self._check_keys(first, settled, lines_since if first > 1 else None, breaks, figures)
        self._check_lag()
        ((lines,),) = self._scratch.run("SELECT count(*) FROM lines WHERE position >= ? AND kind <> 'gap'", first)
        self._report.finish(lines, sum(one.rows for one in figures.values()))
        if self._report.differences:
            return Exit.DIFFERENCE
        if not figures:
            raise Failure(Exit.CONFIGURATION, "no rule has a journal, so there is no export to compare")
        return Exit.DONE

    def _load_figures(self) -> dict[str, Figures]:
        figures = {}
        for rule in self._source.rules():
            own = figures[rule["name"]] = load_figures(self._source, self._scratch, rule, self._since or 0)
            if self._since is not None and own.since > self._since:
                self._report.note(f"rule {rule['name']}: the export may lack windows that ended up to {utc(own.since)}")
        return figures

    def _lines_since(self) -> float | None:
        if self._since is None:
            return None
        ((earliest,),) = self._scratch.run('SELECT min("window") FROM lines')
        return float(min(self._since, earliest or self._since) - _MARGIN_SECONDS)

    def _load_the_rest(self) -> Outbox:
        """Follows the archive until the outbox has all lines that it lacks, or those are gone for good."""
        has_missed = False
        while True:
            state = self._reader.state()
            if state.position < self._state.position:
                raise Behind("it has gone back in time, and lacks lines that it had")
            is_gap = has_missed and state == self._state
            if is_gap and self._reader.is_standby():
                raise Behind("it is a standby, and lacks lines that the nodes no longer have")
            self._reader.load(self._state.position, state.position)
            self._state = state
            with contextlib.suppress(Missed):
                return load_outbox(self._source, self._scratch, state, accepts_gaps=is_gap)
            has_missed = True

    def _check_rows(self, first: int) -> None:
        """Finds changes that no sum shows, such as another label, or a missing line of 0 tokens."""
        query = 'SELECT position, rule, key, "window" FROM lines WHERE is_changed ORDER BY position'
        for position, *names in (*self._scratch.run(query), *self._reader.strays()):
            whose = subject(*names)
            self._report.difference(f"{whose}{whose and ': '}the line at position {position} was changed")
        query = "SELECT position FROM lines WHERE position BETWEEN ? AND ? ORDER BY position"
        positions = (position for (position,) in self._scratch.run(query, first, self._state.position))
        for before, after in itertools.pairwise(itertools.chain([first - 1], positions, [self._state.position + 1])):
            if after == before + 2:
                self._report.difference(f"the line at position {before + 1} was deleted")
            elif after > before + 2:
                self._report.difference(f"the lines at positions {before + 1} to {after - 1} were deleted")

    def _check_restores(self, settled: int) -> None:
        # The copier may not have seen a restore yet, or may have marked its lines after they were read.
        query = "SELECT position, number, at FROM lines WHERE position > ? AND coalesce(reason, kind) IN (?, ?)"
        mark = "UPDATE lines SET lost_at = ? WHERE position < ? AND number >= ? AND lost_at IS NULL"
        for position, number, at in sorted(self._scratch.run(query, settled, "restore", "gap")):
            if self._scratch.run(mark, at, position, number).rowcount:
                self._report.difference(
                    "a restore has lost lines of the archive: let 'copy' mark them, and verify again"
                )
        restores = Restores(self._scratch, self._state)
        for rule, key, loss in restores.losses(self._source):
            self._report.loss(rule, key, loss)
        self._report.erasures(restores.erasures.undone(self._source), restores.erasures.nameless())

    def _breaks(self, settled: int, outbox: Outbox) -> defaultdict[str | None, list[Break]]:
        """By the rule that they concern. Those under None concern all rules."""
        query = """
            SELECT rule, position, at, kind, reason, lost_at IS NOT NULL FROM lines
            WHERE (kind = 'erase' AND lost_at IS NOT NULL) OR (key IS NULL AND lost_at IS NULL
                AND (kind = 'gap' OR (kind = 'break' AND NOT erased AND reason <> 'hashed')
                    OR (coalesce(reason, kind) IN ('erase', 'hashed') AND position > ?)))
            ORDER BY position"""
        rows = self._scratch.run(query, settled).fetchall()
        if outbox.ends_in_gap:
            rows.append((None, self._state.position + outbox.count + 1, None, "gap", None, False))
        breaks: defaultdict[str | None, list[Break]] = defaultdict(list)
        undone: set[str] = set()
        for rule, position, at, kind, reason, is_lost in rows:
            if is_lost:
                undone.add(rule)
                continue
            breaks[rule].append(one := Break(position, at, "erasure" if kind == "erase" else reason or kind))
            while undone and one.reason in ("restore", "gap"):
                breaks[undone.pop()].append(one._replace(reason="undone-erasure"))
        return breaks

    def _check_keys(
        self,
        first: int,
        settled: int,
        lines_since: float | None,
        breaks: defaultdict[str | None, list[Break]],
        figures: dict[str, Figures],
    ) -> None:
        keys = self._scratch.by_key("lost_at IS NULL AND (position >= ? OR position = 0)", first)
        for rule, own in itertools.groupby(keys, lambda key: key[0]):
            scope = Scope(sorted(breaks[None] + breaks[rule], key=lambda one: one.position), settled, lines_since)
            has_erasures = any(one.reason == "erasure" for one in scope.breaks)
            for _, key, entries in own:
                audit = Audit(scope, figures.get(rule), key)
                findings = list(audit.findings(entries))
                # Its first lines may have been read before its erasure, and the others afterwards.
                if not (findings and has_erasures and audit.first and self._reader.is_erased(audit.first)):
                    self._report.findings(rule, key, findings)

    def _check_lag(self) -> None:
        query = "SELECT count(*), min(at) FROM lines WHERE position > ? AND kind <> 'gap'"
        ((waiting, oldest),) = self._scratch.run(query, self._state.position)
        if not waiting:
            return
        text = f"the archive is {counted(waiting, 'line')} behind the cluster"
        if (seconds := int(self._source.now() - oldest)) > _MOST_SECONDS_BEHIND:
            self._report.difference(f"{text}, and lines have waited for {seconds // 60} minutes: see that 'copy' runs")
        else:
            self._report.note(text)
