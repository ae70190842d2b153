"""Three nodes with the example's rules, which ask for access tokens."""

import re
import subprocess
from pathlib import Path

from gateway import EXAMPLE

from real_nodes import BINARY, ENVIRONMENT, RealNodes


class SecuredNodes(RealNodes):
    def __init__(self, folder: Path) -> None:
        self.tokens: dict[str, str] = {}
        """By their scopes."""
        with open(folder / "tokens", "w") as lines:
            for scope in ("admin", "decide"):
                command = [BINARY, "token", "new", scope, "--scope", scope]
                made = subprocess.run(command, env=ENVIRONMENT, check=True, capture_output=True, text=True)
                lines.write(made.stdout)
                self.tokens[scope] = re.findall(r"millrace-token-\w+", made.stderr)[0]
        # `wait_until_ready` asks for the rule `api`.
        rules = (EXAMPLE / "rules.yaml").read_text() + "  - {name: api, rate: 1/s}\n"
        super().__init__(folder, 3, "--tokens", "tokens", rules=rules)

    def wait_until_ready(self) -> None:
        super().wait_until_ready({"Authorization": f"Bearer {self.tokens['admin']}"})
