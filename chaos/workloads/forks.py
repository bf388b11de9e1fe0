"""A workload with a slow `once` payment in parallel with a slow read.

If `verify` runs while the target is still applying the payment, it reports "not done" and the
payment is made twice.
"""

import textwrap
from collections.abc import Mapping
from typing import Final

from chaos.declared import DeclaredProcess
from chaos.workloads.workload import (
    EFFECT_TIMEOUT_MAX_S,
    Scene,
    declared_once,
    head,
    once,
    together,
)

_CLIENTS: Final = 2
_PAUSE_S: Final = (2.0, 5.0)
_STEP: Final = "toilsome_pay"
_LOOK: Final = """- id: look
  type: http.request
  connection: target
  path: "/late/look/${name}"
  timeout: 40s
"""


class Forks:
    """Keeps both branches in flight for most of each execution, so that faults hit them."""

    name = "forks"

    def processes(self) -> Mapping[str, str]:
        """Return the `forks` process, which runs both requests in parallel."""
        pay = textwrap.indent(once(_STEP, timeout_s=EFFECT_TIMEOUT_MAX_S), " " * 6)
        look = textwrap.indent(_LOOK, " " * 8)
        fork = f"  - id: fork\n    type: parallel\n    paths:\n      look:\n{look}      pay:\n{pay}"
        return {"forks": head("forks") + "steps:\n" + fork}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the payment; the read has no effect."""
        return {"forks": DeclaredProcess(steps=declared_once(_STEP))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require no additional coverage beyond one completed execution."""
        del minutes
        return {}

    async def run(self, scene: Scene) -> None:
        """Run all clients."""
        names = (f"forks {number}" for number in range(_CLIENTS))
        await together(scene, self._client, names)

    async def _client(self, scene: Scene, name: str) -> None:
        client = scene.client(name)
        while not scene.stopping.is_set():
            key = scene.name("fork")
            await scene.insist(client, "forks", key, {"name": key})
            await scene.pause(client.rng.uniform(*_PAUSE_S))
