"""Draining a busy node moves its work without repeating effects or leaving them in doubt."""

import asyncio

import pytest

from molecule.cli.client.polling import poll_until
from molecule.connectors.mllp.framing import frame
from molecule.model.schemas.membership import DrainPlanShape
from tests.cluster.cluster import Cluster
from tests.cluster.members import drain, drained, wait_until_draining
from tests.cluster.placement import several_held_at
from tests.cluster.polling import retry_until_final, retry_until_success
from tests.ports import free_port

pytestmark = pytest.mark.asyncio(loop_scope="session")

WORK = 20


async def undrain(cluster: Cluster, node: str) -> None:
    await retry_until_success(lambda: cluster.post(f"/api/v1/nodes/{node}/undrain", {}))
    await cluster.local.wait_until_ready(cluster.place(node))


async def test_a_drained_node_gives_its_work_back_and_each_effect_happens_once(
    cluster: Cluster,
) -> None:
    node = await cluster.follower()
    name = cluster.name("drain")
    with cluster.recorder.hold(f"{name}.") as hold:
        executions = await several_held_at(cluster, node, "patient", name, hold, count=WORK)
        plan = await cluster.read(f"nodes/{node}/drain-plan")
        assert not plan["refused"], plan
        assert plan["held"] == sum(plan["moves"].values()) > 0
        await drain(cluster, node)
        # Let go before, all would end here in peace.
        await wait_until_draining(cluster, node)
    await drained(cluster, node)
    await cluster.all_completed(executions)
    body = (await cluster.get("/readyz", at=node)).json()
    assert (body["ready"], body["draining"]) == (False, True), body
    assert set(cluster.recorder.counts(name).values()) == {1}
    assert not [each for each in cluster.recorder.questions if each.startswith(name)]
    handed = [
        row["facts"]["reason"]
        for execution in executions
        for row in await cluster.timeline(execution)
        if row["kind"] == "pending"
    ]
    assert "drained" in handed
    await undrain(cluster, node)
    await cluster.conserved()


async def test_an_execution_that_outlasts_the_drain_timeout_resumes_on_another_node(
    cluster: Cluster,
) -> None:
    node = await cluster.follower()
    name = cluster.name("slow")
    with cluster.recorder.hold(name) as hold:
        execution = await cluster.accepted("reads", name, at=node)
        await hold.reached()
        shown = await cluster.show(execution)
        holder = shown["node"]
        await drain(cluster, holder, timeout_ms=0)
        await cluster.leaves(execution, holder)
    assert (await cluster.ended(execution))["state"] == "COMPLETED"
    await undrain(cluster, holder)


async def test_a_node_that_is_stopped_hands_its_work_back(cluster: Cluster) -> None:
    node = await cluster.follower()
    name = cluster.name("stop")
    names = [f"{name}.{number}" for number in range(WORK)]
    executions = [await cluster.accepted("ten", each, at=node) for each in names]
    await cluster.stop(node)
    await cluster.all_completed(executions)
    assert set(cluster.recorder.counts(name).values()) == {1}
    reasons = {
        row["facts"]["reason"]
        for execution in executions
        for row in await cluster.timeline(execution)
        if row["kind"] == "pending"
    }
    # What is not given back in the time that a stop may take moves like the work of a dead node.
    assert not reasons or "drained" in reasons
    await cluster.start(node)


async def test_a_node_that_is_stopped_acknowledges_its_mllp_message_in_flight(
    own_cluster: Cluster,
) -> None:
    port = free_port()
    files = {
        "processes/admit.yaml": "molecule: 2\nprocess: admit\nowner: me\n"
        "trigger: {type: mllp.listen, connection: ward}\nsteps: [{id: end, type: stop}]",
        "connections/ward.yaml": "connection: ward\nconnector: mllp",
        "environments/hospital.yaml": "environment: hospital\ntriggers: {admit: on}\n"
        f"connections: {{ward: {{listen: '127.0.0.1:{port}', tls: 'off'}}}}",
    }
    await own_cluster.deployed(files, "hospital")

    async def connect():
        try:
            return await asyncio.open_connection("127.0.0.1", port)
        except OSError:
            return None

    idle, idle_writer = await poll_until(connect, what="the listener", within_s=60)
    busy, writer = await connect()
    node = (await own_cluster.read("processes/admit"))["deployments"][0]["trigger_node"]
    first, second = (frame(b"MSH|^~\\&|A|N|B|N|20260301||ADT^A01|%d|P|2.5\r" % n) for n in (1, 2))
    writer.write(first + second[:20])
    async with asyncio.timeout(120), asyncio.TaskGroup() as group:
        assert b"MSA|AA|1" in await busy.readuntil(b"\x1c\r")
        group.create_task(own_cluster.stop(node))
        assert await idle.read() == b""
        writer.write(second[20:])
        assert b"MSA|AA|2" in await busy.read()
    writer.close()
    idle_writer.close()


async def test_a_drained_node_stays_drained_when_it_starts_again(cluster: Cluster) -> None:
    node = await cluster.follower()
    await drain(cluster, node)
    await cluster.stop(node)
    await cluster.start(node)
    shown = await cluster.read(f"nodes/{node}", fresh="true")
    assert (shown["up"], shown["drained"]) == (True, True)
    await undrain(cluster, node)


async def test_a_drain_that_leaves_documents_with_too_few_voters_is_refused(
    cluster: Cluster,
) -> None:
    node = await cluster.follower()
    leader = await cluster.leader()
    (third,) = {"n1", "n2", "n3"} - {node, leader}
    name = cluster.name("large")
    await cluster.accepted("nothing", name, text="x" * 50_000)
    await cluster.kill(third)
    answer = await retry_until_final(
        lambda: cluster.post(f"/api/v1/nodes/{node}/drain", {}, at=leader)
    )
    assert answer.status_code == 409, answer.text
    assert "less than a majority" in answer.json()["detail"]
    plan = await cluster.read(f"nodes/{node}/drain-plan", at=leader)
    assert DrainPlanShape.model_validate(plan).node == node
    assert plan["refused"]
    assert plan["documents_endangered"] > 0
