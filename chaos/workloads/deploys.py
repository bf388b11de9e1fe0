"""A workload that redeploys all processes under load; executions keep their version."""

import itertools
from collections.abc import Mapping, Sequence
from typing import Final

import httpx2

from chaos.declared import DeclaredProcess
from chaos.outside import Deployed
from chaos.runner.client import ENVIRONMENT
from chaos.workloads.workload import Scene, Workload, repository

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

    async def run(self, scene: Scene) -> None:
        """Deploy repeatedly, each time through a random node."""
        pause_s = _FIRST_PAUSE_S
        while True:
            await scene.pause(scene.rng.uniform(*pause_s))
            if scene.stopping.is_set():
                return
            pause_s = _AGAIN_S
            files = repository(
                self._workloads,
                target=scene.site.target.url,
                servers=scene.site.servers,
                edition=next(self._editions),
            )
            node = scene.rng.choice(scene.site.nodes)
            try:
                answer = await scene.site.http.post(
                    f"{scene.site.url(node)}/api/v1/apply",
                    json={"files": files},
                    params={"environment": ENVIRONMENT},
                )
            except httpx2.TransportError:
                continue  # a fault interfered; retry soon
            if answer.is_success:
                scene.recording.add(Deployed, node=node)
            elif answer.json().get("retryable"):
                continue
            else:
                scene.trouble.append(f"a deployment was rejected: {answer.text[:500]}")
            pause_s = _PAUSE_S
