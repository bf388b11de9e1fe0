"""Work that grows with the number of processes lets Raft's keep-alives run in between."""

import asyncio
import sys
from unittest.mock import AsyncMock, Mock

from molecule.access.policy import ADMIN
from molecule.node.actions.repair.covered_failures import CoveredFailures
from molecule.node.monitoring import source_changes
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.deployment_site import FILES, Site

PROCESSES = 1_200


async def most_calls_without_a_pause(work):
    """Count function calls, because they measure the work regardless of the machine's speed."""
    task, calls = asyncio.ensure_future(work), [0]

    def count(_frame, event, _argument):
        calls[-1] += event in ("call", "c_call")

    sys.setprofile(count)
    try:
        while not task.done():
            calls.append(0)
            await asyncio.sleep(0)
    finally:
        sys.setprofile(None)
    task.result()
    return max(calls)


async def test_a_large_deployment_and_the_periodic_scans_pause(node, monkeypatch):
    site, files = Site(node), {path: text.encode() for path, text in FILES.items()}
    sample = await site.deploy.build("dev", files)
    reply = w.WorkerReply(environment_settings=sample.environment_settings)
    for number in range(PROCESSES):
        built = reply.versions.add()
        built.CopyFrom(sample.versions[number % 2])
        built.process = f"process-{number}"
        if built.options.HasField("listener"):
            built.options.listener.path = f"/{number}"
    monkeypatch.setattr(site.deploy._builds, "build", AsyncMock(return_value=reply))
    planner = Mock(sources=Mock(state=lambda: node.state, store=node.store, page_size=100))

    apply = await most_calls_without_a_pause(site.deploy.apply(ADMIN, "dev", files, within_s=60))
    metrics = await most_calls_without_a_pause(
        source_changes.publish(Mock(field_histories={}), node.state)
    )
    repairs = await most_calls_without_a_pause(CoveredFailures(lambda: 1, Mock(), planner).tick())

    assert len(node.state.deployed_in("dev")) == PROCESSES
    assert apply < 55 * PROCESSES
    assert max(metrics, repairs) < 3 * PROCESSES
