"""A cluster's journal and export in a few lines, for stories that need exact timing."""

import copy
import itertools
import threading
import uuid
from collections import Counter
from datetime import UTC, datetime, timedelta
from urllib.parse import parse_qsl, unquote, urlsplit

from mock_nodes import problem

JANUARY, FEBRUARY, MARCH = (f"2027-0{month}-01T00:00:00Z" for month in (1, 2, 3))
_ticks = itertools.count()
_lock = threading.Lock()


def end_of(window):
    return FEBRUARY if window == JANUARY else MARCH


class MockJournal:
    """It is an answer of `MockNodes`. It has one rule, `api`."""

    def __init__(self):
        self.name = uuid.uuid4().hex[:8]
        self.ancestors = {}
        self.lines = []
        self.freed = 0
        self.readers = {}
        """For each, the number of lines that it has acknowledged."""
        self.used, self.from_credits, self.credits = {}, {}, {}
        self.by_plan = {}
        """For a key and window, the usage under named plans."""
        self.columns = {}
        """For a key and window, the columns of the export that differ from the usual ones."""
        self.rule = {"name": "api", "journal": "month", "quota": [{"per": "month"}]}
        self.window = JANUARY
        self.page_size = 10000
        self.export_fields = {}
        self.capacity = 1_000_000
        """Of the outbox, in lines."""
        self.idle_seconds = 0
        """Since the last line."""
        self.before, self.after = {}, {}
        """For a path's last segment, what happens once before its answer is made, or before it is sent."""

    @property
    def acknowledged(self):
        return min(self.readers.values(), default=0)

    def write(self, kind, **fields):
        at = datetime.fromisoformat(self.window).astimezone(UTC) + timedelta(days=9, microseconds=next(_ticks))
        self.lines.append({"number": len(self.lines) + 1, "at": at.isoformat(), "kind": kind, **fields})

    def start(self):
        self.write("break", rule="api", reason="started")
        return self

    def call(self, key, tokens=1, credits=0, *, kind="call", window=None, silently=False, **fields):
        window = window or self.window
        used = self.used[key, window] = self.used.get((key, window), 0) + tokens
        balance = self.credits[key] = self.credits.get(key, 0) + credits
        self.from_credits[key, window] = self.from_credits.get((key, window), 0) - credits * (kind != "credits")
        if plan := fields.get("plan"):
            self.by_plan.setdefault((key, window), Counter())[plan] += tokens
        if not silently:
            figures = {"tokens": tokens, "usedAfter": used, "credits": credits, "creditsAfter": balance}
            self.write(kind, rule="api", key=key, window=window, **figures, **fields)

    def erase(self, key):
        self.used = {place: used for place, used in self.used.items() if place[0] != key}
        self.from_credits = {place: paid for place, paid in self.from_credits.items() if place[0] != key}
        self.credits.pop(key, None)
        for index, line in enumerate(self.lines):
            if line.get("key") == key:
                self.lines[index] = {n: v for n, v in line.items() if n not in ("key", "id", "labels", "terms")} | {
                    "erased": True
                }
        self.write("erase", rule="api", key=key, by="support")

    def backup(self):
        return copy.deepcopy(self)

    def restored(self):
        new = self.backup()
        new.name, new.ancestors[self.name] = uuid.uuid4().hex[:8], len(self.lines)
        new.write("break", reason="restore")
        return new

    def __call__(self, request):
        url = urlsplit(request.path)
        name, query = url.path.rsplit("/", 1)[1], dict(parse_qsl(url.query))
        self.before.pop(name, lambda: None)()
        with _lock:
            if "/readers/" in url.path:
                return self._reader(request.method, unquote(name))
            answer = getattr(self, f"_{name}")(query or request.body)
        self.after.pop(name, lambda: None)()
        return answer

    def _rules(self, _):
        return 200, {"rules": [self.rule, {"name": "other"}]}

    def _outbox(self):
        return {"outboxUsed": (len(self.lines) - self.freed) / self.capacity}

    def _readers(self, _):
        readers = [{"name": name, "waiting": len(self.lines) - count} for name, count in self.readers.items()]
        return 200, {"readers": readers, **self._outbox()}

    def _reader(self, method, name):
        if method == "PUT":
            self.readers.setdefault(name, self.freed)
        else:
            self.readers.pop(name, None)
        return 200, {"name": name}

    def _clock(self, _):
        last = datetime.fromisoformat(self.lines[-1]["at"]) + timedelta(seconds=self.idle_seconds)
        return 200, {"timeMs": int(last.timestamp() * 1000) + 1}

    def _keys(self, _):
        keys = [{"key": key.replace("\\x00", "\0"), "credits": credits} for key, credits in self.credits.items()]
        return 200, {"keys": keys, "next": None}

    def _usage(self, query):
        since = max(query["since"], self.export_fields.get("missingUntil", ""))
        if "missingUntil" in self.export_fields and "partial" not in query:
            return problem(410, "usage-incomplete")
        rows = []
        for (key, start), total in self.used.items():
            plans = self.by_plan.get((key, start), Counter())
            paid = self.from_credits[key, start]
            for plan, used in {None: total - plans.total(), **plans}.items():
                if used and end_of(start) > since:
                    name = key.replace("\\x00", "\0")
                    row = {"key": name, "plan": plan, "start": start, "end": end_of(start), "used": used}
                    row |= {"fromCredits": paid, "limit": 100, "final": False, "overage": 0}
                    rows.append(row | self.columns.get((key, start), {}))
                    paid = 0
        return 200, {"usage": rows, "next": None, **self.export_fields}

    def _journal(self, query):
        place = self.readers.get(query.get("reader", "default"), self.freed)
        name, _, count = query.get("after", f"{self.name}-{place}").partition("-")
        if name == "now":
            count = len(self.lines)
        elif name in self.ancestors:
            count = min(int(count), self.ancestors[name])
        elif name != self.name:
            return problem(422, "foreign-cursor")
        start = max(int(count), self.freed)
        lines = self.lines[start : start + min(int(query["top"]), self.page_size)]
        page = {"lines": [line | {"cursor": f"{self.name}-{line['number']}"} for line in lines]}
        missed = {"missed": True} if start > int(count) else {}
        return 200, {**page, "next": f"{self.name}-{start + len(lines)}", **missed, **self._outbox()}

    def _acknowledge(self, body):
        name, count = body["through"].split("-")
        if name != self.name:
            return problem(422, "foreign-cursor")
        self.readers[body["reader"]] = max(self.readers.get(body["reader"], 0), int(count))
        self.freed = max(self.freed, self.acknowledged)
        return 200, {"waiting": len(self.lines) - self.freed}
