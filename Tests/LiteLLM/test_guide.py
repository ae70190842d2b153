"""The guide docs/guides/litellm.md does what it says."""

import json
from pathlib import Path

from gateway import EXAMPLE, SETTINGS
from upstream import Upstream

from guide import Step, follow, steps_of
from ports import free_dev_offset
from real_nodes import ROOT


def test_the_guide_prints_what_it_shows(upstream: Upstream, tmp_path: Path) -> None:
    install, *steps = steps_of("litellm")
    (pin,) = (line for line in (ROOT / ".ci/requirements-litellm.txt").read_text().split() if "litellm" in line)
    assert pin in install.command
    offset = free_dev_offset()
    for step in steps:
        step.command = (
            step.command.replace("~/millrace/docs/examples/litellm", str(EXAMPLE))
            .replace("https://HOST/v1", upstream.url)
            .replace("millrace dev", f"millrace dev --nodes 1 --port-offset {offset}")
        )
    settings = Step("export " + " ".join(f"{name}='{value}'" for name, value in SETTINGS.items()))
    outbox_empties = Step("until millrace journal readers | grep -Eq '^ *file +0 '; do sleep 0.2; done")
    follow([settings, *steps[:-1], outbox_empties, steps[-1]], 3 * [f"127.0.0.1:{8081 + offset}"], tmp_path)
    lines = [json.loads(line) for line in (tmp_path / "journal.jsonl").read_text().splitlines()]
    assert [line["kind"] for line in lines if line.get("key") == "acme"] == 2 * ["reserve", "commit"]
