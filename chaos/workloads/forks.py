"""A workload with a slow `once` payment in parallel with a slow read.

If `verify` runs while the target is still applying the payment, it reports "not done" and the
payment is made twice.
"""

import textwrap
from collections.abc import Mapping
from typing import Final

from chaos.workloads.base import (
    EFFECT_TIMEOUT_MAX_S,
    WorkloadContext,
    declare_once,
    once_step,
    process_header,
    run_clients,
)
from molecule.chaos.history.header import DeclaredProcess

_CLIENTS: Final = 2
_PAUSE_S: Final = (2.0, 5.0)
_STEP: Final = "toilsome_pay"
_READ_STEP: Final = """- id: look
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
        pay = textwrap.indent(once_step(_STEP, timeout_s=EFFECT_TIMEOUT_MAX_S), " " * 6)
        read_step = textwrap.indent(_READ_STEP, " " * 8)
        fork = (
            "  - id: fork\n    type: parallel\n    paths:\n"
            f"      look:\n{read_step}      pay:\n{pay}"
        )
        return {"forks": process_header("forks") + "steps:\n" + fork}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare the payment; the read has no effect."""
        return {"forks": DeclaredProcess(steps=declare_once(_STEP))}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require no additional coverage beyond one completed execution."""
        del minutes
        return {}

    async def run(self, context: WorkloadContext) -> None:
        """Run all clients."""
        names = (f"forks {number}" for number in range(_CLIENTS))
        await run_clients(context, self._client, names)

    async def _client(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        while not context.stopping.is_set():
            key = context.unique_name("fork")
            await context.submit_with_retries(client, "forks", key, {"name": key})
            await context.pause(client.rng.uniform(*_PAUSE_S))
