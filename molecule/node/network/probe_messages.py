"""Carry probes and their results in the messages of connection tests.

Those messages already reach every node through the leader, including worker nodes.
"""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Literal

from molecule.model.network.dependencies import Endpoint, NetworkModel
from molecule.model.network.probes import BATCH_MAX, ProbeResult, ProbeResults
from molecule.model.settings.network_settings import NetworkSettings
from molecule.node.leader.connection_tests import LocalConnectionTest
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w

Results = dict[Endpoint, dict[str, ProbeResult]]
"""Probe results by endpoint and node."""


class LeaderRequest(NetworkModel):
    """A voter's request to the leader to probe endpoints, or to return their `latest` results."""

    purpose: Literal["latest", "plan", "on_demand"]
    endpoints: tuple[Endpoint, ...]


def batches(endpoints: Iterable[Endpoint]) -> Iterator[tuple[Endpoint, ...]]:
    """Split endpoints into batches that each belong to one environment."""
    by_environment: dict[str, list[Endpoint]] = {}
    for endpoint in endpoints:
        by_environment.setdefault(endpoint.environment, []).append(endpoint)
    for group in by_environment.values():
        for start in range(0, len(group), BATCH_MAX):
            yield tuple(group[start : start + BATCH_MAX])


def encode_results(
    endpoints: Sequence[Endpoint], results: Mapping[Endpoint, Mapping[str, ProbeResult]]
) -> p.TestReply:
    """Return the reply with each node's results for the endpoints."""
    rows = [results.get(endpoint, {}) for endpoint in endpoints]
    reply = p.TestReply()
    for node in sorted({node for row in rows for node in row}):
        probed = ProbeResults(results=tuple(row.get(node) for row in rows)).model_dump_json()
        reply.nodes.add(node=node, told=w.ConnectionTested(probed=probed.encode()))
    return reply


def decode_results(endpoints: Sequence[Endpoint], reply: p.TestReply) -> Results:
    """Return the results in a reply. Those of a node that could not probe are `unknown`."""
    results: Results = {endpoint: {} for endpoint in endpoints}
    for entry in reply.nodes:
        found: Sequence[ProbeResult | None]
        try:
            found = ProbeResults.model_validate_json(entry.told.probed).results
        except ValueError:
            detail = entry.told.error or "the node sent no valid result"
            found = [ProbeResult(status="unknown", detail=detail)] * len(endpoints)
        for endpoint, result in zip(endpoints, found, strict=False):
            if result is not None:
                results[endpoint][entry.node] = result
    return results


def with_probe_switch(settings: NetworkSettings, test: LocalConnectionTest) -> LocalConnectionTest:
    """Return a tester that declines automatic probes if this node has them turned off."""

    async def test_or_decline(order: w.TestConnection) -> w.ConnectionTested:
        if order.is_automatic_probe and not settings.automatic_probes:
            error = "network.automatic_probes is off on this node"
            return w.ConnectionTested(code="unavailable", error=error)
        return await test(order)

    return test_or_decline
