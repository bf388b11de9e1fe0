"""Which packages travel before an order: the version's and its environment's, from this node."""

import asyncio
import hashlib

import pytest

from molecule.model.errors import DamagedData, NoLeader, NotFound
from molecule.node.documents.package_cache import PackageCache, StoredPackages, with_remote_fallback
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.one_node import ENVIRONMENT, PACKAGE, SETTINGS, SETTINGS_DIGEST, OneNode

OTHERS = b"others"
OTHERS_DIGEST = hashlib.sha256(OTHERS).hexdigest()

NEEDED = [
    w.PutPackage(version="v1", content=PACKAGE),
    w.PutPackage(version=f"environment:{ENVIRONMENT}", content=SETTINGS),
]


def packages(node: OneNode) -> PackageCache:
    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    return PackageCache.for_voter(stored, node.limits)


RUN = w.RunExecution(
    process="orders",
    version="v1",
    environment=ENVIRONMENT,
    environment_digest=SETTINGS_DIGEST,
)
RUN_TRIGGER = w.RunTrigger(
    process="orders",
    version="v1",
    environment=ENVIRONMENT,
    environment_digest=SETTINGS_DIGEST,
)


async def put_others(node: OneNode) -> None:
    put = c.PutEnvironment(
        environment=ENVIRONMENT, digest=OTHERS_DIGEST, settings=c.Payload(inline=OTHERS)
    )
    await node.commit_command(put_environment=put)


@pytest.mark.parametrize("order", [w.ToWorker(run=RUN), w.ToWorker(run_trigger=RUN_TRIGGER)])
async def test_order_needs_its_version_and_its_environment(
    node: OneNode, order: w.ToWorker
) -> None:
    assert await packages(node).needed_by(order) == NEEDED


async def test_an_admission_request_carries_the_current_settings_digest(node: OneNode) -> None:
    door = w.EvaluateDoor(process="orders", version="v1", environment=ENVIRONMENT)
    order = w.ToWorker(request=w.WorkerRequest(door=door))
    assert await packages(node).needed_by(order) == NEEDED
    assert order.request.door.environment_digest == SETTINGS_DIGEST


async def test_changed_settings_are_read_again_and_versions_are_not(node: OneNode) -> None:
    known = packages(node)
    run = w.RunExecution()
    run.CopyFrom(RUN)
    await known.needed_by(w.ToWorker(run=run))
    await put_others(node)
    run.environment_digest = OTHERS_DIGEST
    version, settings = await known.needed_by(w.ToWorker(run=run))
    assert (version.content, settings.content) == (PACKAGE, OTHERS)


async def test_settings_of_a_copy_that_is_behind_are_not_taken_for_the_new_ones(
    node: OneNode,
) -> None:
    """The leader may be a step ahead; what was kept under the new name would be used for ever."""
    known = packages(node)
    run = w.RunExecution()
    run.CopyFrom(RUN)
    run.environment_digest = OTHERS_DIGEST
    with pytest.raises(NotFound, match=f"environment/{ENVIRONMENT}"):
        await known.needed_by(w.ToWorker(run=run))
    await put_others(node)
    _, settings = await known.needed_by(w.ToWorker(run=run))
    assert settings.content == OTHERS


async def test_version_that_is_not_here_yet_is_not_found(node: OneNode) -> None:
    run = w.RunExecution(process="orders", version="v9", environment=ENVIRONMENT)
    with pytest.raises(NotFound, match="version/orders/v9"):
        await packages(node).needed_by(w.ToWorker(run=run))


async def test_an_order_without_a_version_needs_no_package(node: OneNode) -> None:
    stop = w.ToWorker(stop=w.StopExecution(execution="e1"))
    assert await packages(node).needed_by(stop) == []


async def test_a_damaged_package_is_fetched_from_other_voters(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Else each execution of the process that is given to this node waits for ever."""
    asked: list[str] = []

    async def damaged(owner: str, _slot: str) -> None:
        raise DamagedData(f"a row of {owner} is not what was written")

    async def elsewhere(owner: str, slot: str) -> bytes:
        asked.append(owner)
        return SETTINGS if slot == "settings" else PACKAGE

    monkeypatch.setattr(node.store, "payload", damaged)
    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    known = PackageCache.for_voter(stored, node.limits, elsewhere)
    assert await known.needed_by(w.ToWorker(run=RUN)) == NEEDED
    assert asked == ["version/orders/v1", f"environment/{ENVIRONMENT}"]


async def test_the_damage_is_reported_when_no_other_voter_can_supply_the_package() -> None:
    async def damaged(owner: str, _slot: str) -> bytes:
        raise DamagedData(f"a row of {owner} is not what was written")

    async def elsewhere(_owner: str, _slot: str) -> bytes:
        raise NoLeader("no other voter is known")

    with pytest.raises(DamagedData, match="version/orders/v1"):
        await with_remote_fallback(damaged, elsewhere)("version/orders/v1", "package")


async def test_a_copy_that_is_behind_gets_a_version_from_the_others(node: OneNode) -> None:
    async def elsewhere(owner: str, _slot: str) -> bytes:
        return {"version/orders/v2": OTHERS}[owner]

    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    order = w.ToWorker(run=RUN)
    order.run.version = "v2"

    needed = await PackageCache.for_voter(stored, node.limits, elsewhere).needed_by(order)

    assert needed == [w.PutPackage(version="v2", content=OTHERS), NEEDED[1]]


async def test_a_voter_that_is_silent_holds_up_one_order_of_a_copy_that_is_behind(
    node: OneNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("molecule.node.documents.package_cache._CATCH_UP_TIMEOUT_S", 0.0)
    monkeypatch.setattr("molecule.node.documents.package_cache._CATCH_UP_BACKOFF_S", float("inf"))
    asked: list[str] = []

    async def silent(owner: str, _slot: str) -> bytes:
        asked.append(owner)
        return await asyncio.Future[bytes]()

    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    known, order = PackageCache.for_voter(stored, node.limits, silent), w.ToWorker(run=RUN)
    order.run.version = "v2"

    for _ in range(3):
        with pytest.raises(NotFound, match="has not been replicated to this node yet"):
            await known.needed_by(order)
    assert asked == ["version/orders/v2"]


async def test_settings_that_nobody_named_are_not_taken_from_the_others(node: OneNode) -> None:
    async def elsewhere(_owner: str, _slot: str) -> bytes:
        return OTHERS

    stored = StoredPackages(state=lambda: node.state, store=node.store, payloads=node.payloads)
    door = w.EvaluateDoor(process="orders", version="v1", environment="unknown")

    with pytest.raises(NotFound, match="environment/unknown"):
        await PackageCache.for_voter(stored, node.limits, elsewhere).needed_by(
            w.ToWorker(request=w.WorkerRequest(door=door))
        )


async def test_a_resent_trigger_does_not_bring_back_old_settings(node: OneNode) -> None:
    known, trigger = packages(node), w.ToWorker(run_trigger=RUN_TRIGGER)
    await known.needed_by(trigger)
    await put_others(node)
    later = w.ToWorker(run=RUN)
    later.run.environment_digest = OTHERS_DIGEST
    await known.needed_by(later)
    with pytest.raises(NotFound):
        await known.needed_by(trigger)
