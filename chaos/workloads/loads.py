"""A workload whose list is held in batches, which a new owner must fetch from the cluster."""

import textwrap
from collections.abc import Mapping
from typing import Final

from chaos.runner.recording_target import ROWS
from chaos.workloads.base import (
    RETRY,
    STEP_TIMEOUT_S,
    WorkloadContext,
    declare_idempotent,
    declare_once,
    idempotent_step,
    once_step,
    process_header,
    run_clients,
)
from molecule.chaos.history.header import DeclaredProcess

_PAUSE_S: Final = (2.0, 4.0)
_READ: Final = f"""  - id: read
    type: http.paginate
    connection: target
    path: "/rows/${{name}}"
    items: rows
    timeout: {STEP_TIMEOUT_S}s
    retry: {RETRY}
  - id: even
    type: decision
    if: n % 2 = 0
    then:
      - {{id: mark, type: map, merge: true, to: {{score: n * 10}}}}
"""
_SCORES: Final = [n if n % 2 else n * 10 for n in reversed(range(ROWS))]
_SORT: Final = """    else: [{id: keep, type: map, merge: true, to: {score: n}}]
  - {id: order, type: sort, by: [{by: n, order: descending}]}
"""
_CHECK: Final = f"""  - {{id: scores, type: aggregate, list: {{scores: score}}}}
  - {{id: complete, type: assert, that: "scores = {_SCORES}"}}
"""


class Loads:
    """Routes and sorts a list, and fails the execution if a row is lost, repeated or misplaced."""

    name = "loads"

    def processes(self) -> Mapping[str, str]:
        """Return the `loads` process. Each effect selects one row, as the checkers require."""
        routed = textwrap.indent(idempotent_step("slow_stage") + "    when: n = 4\n", " " * 4)
        post = once_step("slow_post") + "    when: n = 3\n"
        steps = _READ + routed + _SORT + post + _CHECK
        return {"loads": process_header("loads") + "steps:\n" + steps}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare both effects."""
        steps = (*declare_idempotent("slow_stage"), *declare_once("slow_post"))
        return {"loads": DeclaredProcess(steps=steps)}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require no additional coverage beyond one completed execution."""
        del minutes
        return {}

    async def run(self, context: WorkloadContext) -> None:
        """Run the client."""
        await run_clients(context, self._client, ["loads 0"])

    async def _client(self, context: WorkloadContext, name: str) -> None:
        client = context.client(name)
        while not context.stopping.is_set():
            key = context.unique_name("load")
            await context.submit_with_retries(client, "loads", key, {"name": key})
            await context.pause(client.rng.uniform(*_PAUSE_S))
