"""Keeps labels within what a call can have."""

from collections.abc import Mapping

from ._encoding import checked_labels
from ._errors import InvalidCall

MAXIMUM_LABELS = 8
MAXIMUM_LABEL_BYTES = 512


def check_together(labels: Mapping[str, str]) -> None:
    """Checks the labels of a reservation and its commit as a node would."""
    try:
        size = sum(len(text.encode()) for pair in labels.items() for text in pair)
    except UnicodeEncodeError:
        raise InvalidCall("a label is not valid text: remove its lone surrogates") from None
    if "" in labels:
        raise InvalidCall("a label has no name: give it one")
    if len(labels) > MAXIMUM_LABELS or size > MAXIMUM_LABEL_BYTES:
        raise InvalidCall(
            f"the reservation and its commit have {len(labels)} labels with {size} bytes together, and a call can have "
            f"at most {MAXIMUM_LABELS}, with at most {MAXIMUM_LABEL_BYTES} bytes: commit with fewer or shorter labels"
        )


def fitted(labels: Mapping[str, str | None] | None) -> dict[str, str] | None:
    """Omits values that are None, and cuts the longest ones until names and values fit into a call.

    This is for the labels of a request, whose values visitors may decide.
    """
    if isinstance(labels, Mapping):
        labels = {name: value for name, value in labels.items() if value is not None}
    if (texts := checked_labels(labels)) is None:
        return None
    values = {name: value.encode(errors="replace") for name, value in texts.items()}
    room = max(0, MAXIMUM_LABEL_BYTES - sum(len(name.encode()) for name in values))
    for done, name in enumerate(sorted(values, key=lambda name: (len(values[name]), name))):
        texts[name] = values[name][: room // (len(values) - done)].decode(errors="ignore")
        room -= len(texts[name].encode())
    return texts
