"""Three voters and a worker node as the chart starts them; one is stopped as Kubernetes does."""

import asyncio
from pathlib import Path
from typing import Final

import httpx2
import pytest

from molecule.cli.client.polling import poll_until
from molecule.cli.local import ca_files, node_processes
from molecule.model.runtime.execution_states import PARKED, TERMINAL
from molecule.rpc.pki import certificate_authorities
from tests.helm.chart import render
from tests.helm.pods import Pod, Pods

pytestmark = [pytest.mark.server, pytest.mark.cluster]

WORK: Final = 20
WITHIN_S: Final = 300
VALUES: Final = {
    # More than it takes, for machines that run tests are slow.
    "drainSeconds": 120,
    "workers": {"replicas": 1},
    "settings": {"timing_profile": "relaxed"},
}
SLOW: Final = """molecule: 2
process: slow
trigger: {type: manual}
steps:
  - {id: one, type: wait, for: 1s}
  - {id: two, type: wait, for: 1s}
  - {id: three, type: wait, for: 1s}
"""
FILES: Final = {"processes/slow.yaml": SLOW, "environments/test.yaml": "environment: test\n"}


async def ready(pods: list[Pod], client: httpx2.AsyncClient) -> None:
    async def look() -> bool | None:
        found = [await pod.probe("readinessProbe", client) for pod in pods]
        return all(found) or None

    await poll_until(look, what="all pods to be ready", within_s=WITHIN_S)


async def registered(node: str, client: httpx2.AsyncClient) -> None:
    async def look() -> bool | None:
        answer = await client.get(f"/api/v1/nodes/{node}")
        return (answer.is_success and bool(answer.json()["up"])) or None

    await poll_until(look, what=f"{node} to be registered", within_s=WITHIN_S)


async def submitted(client: httpx2.AsyncClient) -> list[str]:
    answer = await client.post(
        "/api/v1/apply", params={"environment": "test"}, json={"files": FILES}
    )
    assert answer.is_success, answer.text
    items = [{"idempotency_key": f"k{number}", "input": {}} for number in range(WORK)]
    body = {"process": "slow", "submissions": items}
    answer = await client.post("/api/v1/executions:batch", json=body)
    assert answer.is_success, answer.text
    return [each["execution"] for each in answer.json()["results"]]


async def holds_work(node: str, client: httpx2.AsyncClient) -> None:
    async def look() -> bool | None:
        return (await client.get(f"/api/v1/nodes/{node}")).json()["held"] > 0 or None

    await poll_until(look, what=f"{node} to hold work", within_s=WITHIN_S)


async def ended(execution: str, client: httpx2.AsyncClient) -> str:
    async def look() -> str | None:
        state = str((await client.get(f"/api/v1/executions/{execution}")).json()["state"])
        return state if state in TERMINAL | PARKED else None

    return await poll_until(look, what=f"the end of {execution}", within_s=WITHIN_S)


async def votes(pod: Pod, client: httpx2.AsyncClient) -> None:
    async def look() -> bool | None:
        return pod.name in (await client.get("/api/v1/cluster")).json()["voters"] or None

    await poll_until(look, what=f"{pod.name} to vote", within_s=WITHIN_S)


async def comes_back_with_an_empty_volume(pod: Pod, client: httpx2.AsyncClient) -> None:
    pod.pods.state["formed"] = "true"
    await pod.lose_volume()
    await asyncio.to_thread(pod.start)
    await ready([pod], client)
    await votes(pod, client)


async def renews(pod: Pod, signer: str, workers: set[str]) -> None:
    """Until its certificates, and those that worker nodes showed it, are of this authority."""

    async def look() -> bool | None:
        async with pod.client() as client:
            body = (await client.get("/api/v1/certificates")).json()
        shown = {one["signed_by"] for one in body["items"] if one["kind"] != "authority"}
        seen = {one["node"]: one["signed_by"] for one in body["seen"]}
        return shown | {seen.get(worker, signer) for worker in workers} == {signer} or None

    await poll_until(look, what=f"{pod.name} to renew its certificates", within_s=WITHIN_S)


async def change_of_authority(voters: list[Pod], worker: Pod) -> None:
    """As docs/operations/kubernetes.md tells it: its secret changes, and no pod restarts."""
    pods = voters[0].pods
    ca, key = pods.folder / "ca.pem", pods.folder / "ca.key"
    ca.write_bytes(pods.secrets[pods.authority]["tls.crt"])
    key.write_bytes(pods.secrets[pods.authority]["tls.key"])
    for name in ("trust", "sign", "forget"):
        step = ca_files.next_rotation_step(ca, key)
        assert step.name == name
        ca_files.apply_rotation_step(step, ca, key)
        pods.secrets[pods.authority] = {"tls.crt": ca.read_bytes(), "tls.key": key.read_bytes()}
        for pod in (*voters, worker):
            pod.mount()
        signer = certificate_authorities.to_pem(certificate_authorities.parse(ca.read_bytes())[:1])
        for pod in voters:
            await renews(pod, certificate_authorities.fingerprint(signer), {worker.name})


async def test_a_stopped_pod_is_empty_before_it_ends_and_nothing_is_lost(folder: Path) -> None:
    pods = Pods.of(folder, render(VALUES))
    voters = [pods.pod(name, "StatefulSet") for name in pods.ports]
    worker = pods.pod("molecule-workers-5d8f-x2x", "Deployment")
    try:
        await asyncio.gather(*(asyncio.to_thread(pod.start) for pod in (*voters, worker)))
        victim, other = voters[0], voters[1]
        async with victim.client() as client:
            await ready(voters, client)
            assert await victim.probe("startupProbe", client)
            assert await victim.probe("livenessProbe", client)
            await registered(worker.name, client)
            await asyncio.to_thread(other.execute, "molecule cluster status")
            await ready([worker], client)
            assert await worker.probe("startupProbe", client)
            assert await worker.probe("livenessProbe", client)
            metrics = (await client.get(f"http://{pods.health_address}/metrics")).text
            assert 'molecule_node_slots{state="free"} 146' in metrics
            assert 'molecule_certificate_expiry_timestamp_seconds{kind="node"}' in metrics
            assert 'molecule_node_resident_memory_bytes{role="node"}' in metrics
            await change_of_authority(voters, worker)
        async with victim.client() as client, other.client() as elsewhere:
            executions = await submitted(client)
            await holds_work(victim.name, client)

            result = await asyncio.to_thread(victim.pre_stop)

            assert f"{victim.name} is drained" in result
            assert not await victim.probe("readinessProbe", client)
            # Until a service has taken it out, callers still come.
            answer = await client.get("/api/v1/cluster")
            assert answer.json()["leader"] not in ("", victim.name)

            victim.stop()
            assert victim.mark is not None
            grace_s = victim.spec["terminationGracePeriodSeconds"]
            await node_processes.wait_until_exited(victim.mark, within_s=grace_s)
            states = [await ended(execution, elsewhere) for execution in executions]
            assert states == ["COMPLETED"] * WORK

            await comes_back_with_an_empty_volume(victim, elsewhere)
    finally:
        for pod in (*voters, worker):
            pod.kill()
