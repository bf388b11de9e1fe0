"""Wait for changes in a node's readiness."""

from typing import Any

from molecule.cli.client.polling import poll_until
from tests.cluster.cluster import Cluster


async def out_of_service(cluster: Cluster, node: str) -> str:
    """Wait until a node reports that it is out of service, and return the reason."""

    async def poll() -> Any:
        answer = await cluster.get("/readyz", at=node)
        reasons = [reason for reason in answer.json()["reasons"] if "out of service" in reason]
        return reasons[0] if reasons and answer.status_code == 503 else None

    return str(await poll_until(poll, what=f"{node} to be out of service", within_s=120))
