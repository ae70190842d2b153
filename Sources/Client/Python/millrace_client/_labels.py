"""Shortens the labels of a request, whose values visitors may decide."""

from collections.abc import Mapping

from ._encoding import checked_labels

MAXIMUM_LABEL_BYTES = 512


def fitted(labels: Mapping[str, str | None] | None) -> dict[str, str] | None:
    """Omits values that are None, and cuts the longest ones until names and values fit into a call."""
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
