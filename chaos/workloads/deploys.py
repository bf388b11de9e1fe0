"""A workload that redeploys all processes under load; executions keep their version."""

import itertools
from collections.abc import Mapping, Sequence
from typing import Final

import httpx2

from chaos.runner.client import ENVIRONMENT
from chaos.workloads.base import Workload, WorkloadContext, repository_files
from molecule.chaos.history.external_records import Deployed
from molecule.chaos.history.header import DeclaredProcess

_PAUSE_S: Final = (5.0, 15.0)
_FIRST_PAUSE_S: Final = (5.0, 8.0)
"""Short enough that even the shortest run has a deployment."""
_AGAIN_S: Final = (0.5, 1.5)


class Deploys:
    """Repeatedly deploys new versions of the other workloads' processes."""

    name = "deploys"

    def __init__(self, workloads: Sequence[Workload]) -> None:
        self._workloads = workloads
        self._editions = itertools.count(1)

    def processes(self) -> Mapping[str, str]:
        """Return no processes; this workload has none of its own."""
        return {}

    def declared(self) -> Mapping[str, DeclaredProcess]:
        """Declare no processes."""
        return {}

    def demands(self, minutes: float) -> Mapping[str, int]:
        """Require at least one accepted deployment, however many attempts hit a fault."""
        del minutes
        return {"deployments": 1}

    async def run(self, context: WorkloadContext) -> None:
        """Deploy repeatedly, each time through a random node."""
        pause_s = _FIRST_PAUSE_S
        while True:
            await context.pause(context.rng.uniform(*pause_s))
            if context.stopping.is_set():
                return
            pause_s = _AGAIN_S
            files = repository_files(
                self._workloads,
                target=context.cluster.target.url,
                servers=context.cluster.servers,
                edition=next(self._editions),
            )
            node = context.rng.choice(context.cluster.nodes)
            try:
                answer = await context.cluster.http.post(
                    f"{context.cluster.url(node)}/api/v1/apply",
                    json={"files": files},
                    params={"environment": ENVIRONMENT},
                )
            except httpx2.TransportError:
                continue  # a fault interfered; retry soon
            if answer.is_success:
                context.recorder.add(Deployed, node=node)
            elif answer.json().get("retryable"):
                continue
            else:
                context.trouble.append(f"a deployment was rejected: {answer.text[:500]}")
            pause_s = _PAUSE_S
