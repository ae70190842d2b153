"""Compares Millrace's export and journal with a ledger of what the customers have received."""

from collections import Counter
from typing import NamedTuple

from gateway import KEYS, Chat

from millrace_client import Client
from mock_nodes import eventually


class Item(NamedTuple):
    team: str
    key: str
    call: str
    model: str


class Books:
    def __init__(self, limiter: Client) -> None:
        self.limiter = limiter
        self.ledger: Counter[Item] = Counter()

    def enter(self, *chats: Chat) -> None:
        for chat in chats:
            self.ledger[item_of(chat)] += chat.tokens

    def check(self) -> None:
        """Counters take a missing entry for 0, so a call that costs nothing need not be in the journal."""
        self.wait_for_commits()
        assert self.journal() == self.ledger
        teams: Counter[str] = Counter()
        for item, tokens in self.ledger.items():
            teams[item.team] += tokens
        for row in self.limiter.usage("teams"):
            teams[row.key] -= row.used
        assert teams == Counter(), "the export differs from the ledger"

    def wait_for_commits(self) -> None:
        eventually(lambda: self.reserved("acme") == self.reserved("bolt") == 0, within=30)

    def reserved(self, team: str) -> int:
        return self.limiter.key_state("teams", team).limits[0].reserved

    def journal(self) -> Counter[Item]:
        """As in the archive, a job is a reservation with its commit and its charges, and has its latest labels."""
        tokens: Counter[tuple[str, str]] = Counter()
        labels: dict[tuple[str, str], dict[str, str]] = {}
        cursor = None
        while (page := self.limiter.journal(after=cursor)).lines:
            for line in page.lines:
                if line.tokens is not None:
                    job = (str(line.key), str(line.id).partition(":")[0])
                    tokens[job] += line.tokens
                    labels[job] = labels.get(job, {}) | line.labels
            cursor = page.next
        items: Counter[Item] = Counter()
        for job, named in labels.items():
            items[Item(team=job[0], **named)] += tokens[job]
        return items


def item_of(chat: Chat) -> Item:
    key = KEYS[chat.key]
    return Item(team=key.partition("/")[0], key=key, call=chat.id, model=chat.model)
