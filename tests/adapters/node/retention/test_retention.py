"""Retention on a real store: purges, status reports and rejections when the disk is full."""

import asyncio
from collections.abc import Sequence
from pathlib import Path

import pytest
from structlog.testing import capture_logs

from molecule.access.policy import ADMIN
from molecule.cluster.state.command_outcome import Outcome
from molecule.model.errors import InvalidInput, Purged, StorageFull
from molecule.model.naming.ids import NodeId
from molecule.model.operations.executions import GET_EXECUTION, GET_TIMELINE
from molecule.model.runtime.disk_usage import DiskReport
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.model.settings.storage_settings import Headroom, Retention
from molecule.node.queries.executions.completion_waiter import CompletionWaiter
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.storage_rows import snapshot_batch
from molecule.node.retention.disk_monitor import DiskMonitor
from molecule.node.retention.operator_api import RetentionApi
from molecule.node.retention.purger import Purger
from molecule.node.retention.row_sweeper import RowSweeper
from molecule.storage.disk_reserve import DiskReserve
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import door_pb2 as d
from tests.adapters.node.one_node import WITHIN_S, OneNode
from tests.fakes.triggers import empty_trigger_health

HOUR_MS = 3_600_000


class RetentionFixture:
    """The parts of `Keeping` around one node, each step by hand."""

    def __init__(self, node: OneNode, folder: Path) -> None:
        self.node = node
        self.refused: list[tuple[str, str]] = []
        self.alarms = 0
        self.purged: list[tuple[str, int]] = []
        self.heard = (0, "")
        self.settings = Retention()
        self.disk_monitor = DiskMonitor(
            node="n1",
            reserve=DiskReserve(folder, Headroom(reserve_bytes_min=65_536, reserve_percent=0)),
            settings=Headroom(),
            leader_report=lambda: self.heard,
            on_rejected=lambda reason, door: self.refused.append((reason, door)),
            on_alarm=self._alarmed,
        )
        self.purges = Purger(
            state=lambda: node.state,
            store=node.store,
            propose=self._propose,
            now_ms=lambda: node.at_ms,
            settings=self.settings,
            limits=node.limits,
        )
        self.sweeper = RowSweeper(
            state=lambda: node.state,
            store=node.store,
            is_disk_low=lambda: False,
            on_full=lambda: None,
            on_purged=lambda name, count: self.purged.append((name, count)),
            limits=node.limits,
        )
        self.disks: dict[NodeId, DiskReport] = {}
        self.api = RetentionApi(
            state=lambda: node.state,
            store=node.store,
            purger=self.purges,
            disk_monitor=self.disk_monitor,
            disks=lambda: self.disks,
            document_usage=lambda: asyncio.sleep(0, []),
            settings=self.settings,
        )
        self.reads = QueryRouter(
            config=node.config,
            state=lambda: node.state,
            store=node.store,
            payloads=node.payloads,
            leader=lambda: "n1",
            members=lambda: {"voters": ["n1"], "learners": []},
            triggers=empty_trigger_health(),
        )

    def _alarmed(self) -> None:
        self.alarms += 1

    async def _propose(self, commands: Sequence[c.Command]) -> Sequence[Outcome]:
        return (await self.node.forwarder.propose_with_retry(commands, within_s=WITHIN_S)).outcomes

    async def flush(self) -> None:
        machine = self.node.replica._machine  # a flush by hand
        self.node.store.stage(snapshot_batch(machine.take_dirty()))
        await self.node.store.flush()

    async def complete(self, name: str) -> None:
        token = await self.node.start(name)
        payload = c.Payload(inline=b"[]")
        await self.node.commit_command(
            end_attempt=c.EndAttempt(execution=name, token=token, state="COMPLETED", result=payload)
        )
        await self.flush()

    async def sweep(self) -> None:
        await self.flush()
        await self.sweeper.sweep()


@pytest.fixture
def retention(node: OneNode, tmp_path: Path) -> RetentionFixture:
    return RetentionFixture(node, tmp_path)


async def test_a_purge_that_was_asked_for_removes_rows_of_its_class(
    retention: RetentionFixture,
) -> None:
    await retention.complete("e1")
    retention.node.at_ms += 10
    await retention.node.submit("e2")
    asked = {"classes": ["completed_documents"], "older_than_ms": 0}
    result = await retention.api.purge(ADMIN, asked)
    assert result["classes"][0]["executions"] == 1
    await retention.sweep()
    assert retention.purged == [("completed_documents", 1)]
    assert await retention.node.store.payload("e1", "result") is None
    assert await retention.node.store.payload("e2", "input") is not None
    assert (await retention.reads.read(GET_EXECUTION, "e1", {}))["state"] == "COMPLETED"


async def test_a_plan_counts_and_changes_nothing(retention: RetentionFixture) -> None:
    await retention.complete("e1")
    retention.node.at_ms += 10
    await retention.node.submit("e2")
    result = await retention.api.purge(ADMIN, {"older_than_ms": 0, "plan": True})
    assert {item["class"]: item["executions"] for item in result["classes"]} == {
        "completed_documents": 1,
        "failed_documents": 0,
        "timelines": 1,
        "history": 1,
    }
    assert set(retention.node.state.horizons.values()) == {0}


async def test_a_class_that_nobody_knows_is_refused_by_name(retention: RetentionFixture) -> None:
    with pytest.raises(InvalidInput, match="no retention class everything"):
        await retention.api.purge(ADMIN, {"classes": ["everything"]})


async def test_a_purged_timeline_says_that_it_was_purged(retention: RetentionFixture) -> None:
    await retention.complete("e1")
    retention.node.at_ms += 10
    await retention.node.submit("e2")
    await retention.api.purge(ADMIN, {"classes": ["timelines"], "older_than_ms": 0})
    await retention.sweep()
    with pytest.raises(Purged):
        await retention.reads.read(GET_TIMELINE, "e1", {})


async def test_a_purged_execution_says_that_it_was_purged(retention: RetentionFixture) -> None:
    # An id that holds a time before the horizon.
    name = "e" + "0" * 20
    await retention.complete(name)
    retention.node.at_ms += 10
    await retention.node.submit("e2")
    await retention.api.purge(ADMIN, {"older_than_ms": 0})
    await retention.sweep()
    with pytest.raises(Purged):
        await retention.reads.read(GET_EXECUTION, name, {})


async def test_a_key_that_outlives_its_execution_tells_how_that_ended(
    retention: RetentionFixture,
) -> None:
    """Called pending, its caller would wait for an end that nobody can tell any more."""
    node = retention.node
    ends = CompletionWaiter(
        replica=node.replica,
        reads=retention.reads,
        store=node.store,
        payloads=node.payloads,
        limits=node.limits,
    )
    await retention.complete("e1")
    node.at_ms += 10
    await node.submit("e2")
    await retention.api.purge(ADMIN, {"older_than_ms": 0})
    await retention.sweep()
    result = d.SubmitResult(execution="e1", repeated_key=True)
    await ends.wait([result], 0, accepted=True)
    assert (result.state, result.error_code) == ("COMPLETED", "purged")


async def test_the_leader_purges_by_age_alone(retention: RetentionFixture) -> None:
    await retention.complete("e1")
    retention.node.at_ms += retention.settings.completed_documents_ms + HOUR_MS
    await retention.node.submit("e2")
    due = await retention.purges.due_cutoffs(retention.disk_monitor.admission().level)
    assert set(due) == {RetentionClass.COMPLETED_DOCUMENTS}


async def test_a_process_with_retain_goes_whole_and_says_so(retention: RetentionFixture) -> None:
    """Its history goes with its documents, though the cluster keeps that of others for longer."""
    node = retention.node
    name = "e" + "0" * 20
    await retention.complete(name)
    (deployment,) = node.state.deployments.values()
    version = c.PutVersion(
        process=deployment.process,
        version="brief",
        options=c.VersionOptions(retain_ms=2 * HOUR_MS),
        package=c.Payload(inline=b"package"),
    )
    await node.commit_command(put_version=version)
    active = c.ActivateVersion(
        environment=deployment.environment, process=deployment.process, version="brief"
    )
    await node.commit_command(activate_version=active)
    assert await retention.purges.due_process_cutoffs() == []
    node.at_ms += 2 * HOUR_MS + 10
    processes = await retention.purges.due_process_cutoffs()
    command = c.PurgeEnded(epoch=node.state.epoch, processes=processes)
    await retention.purges.purge(command, {})
    await retention.sweep()
    assert await node.store.payload(name, "result") is None
    with pytest.raises(Purged):
        await retention.reads.read(GET_EXECUTION, name, {})


async def test_show_tells_classes_and_disks(retention: RetentionFixture) -> None:
    await retention.complete("e1")
    await retention.disk_monitor.measure(release_reserve=False)
    result = await retention.api.status()
    rows = {item["class"]: item["rows"] for item in result["classes"]}
    assert rows["history"] == 1
    assert rows["completed_documents"] == 2
    assert result["disks"][0]["node"] == "n1"
    assert 0 < result["disks"][0]["available_bytes"] <= result["disks"][0]["total_bytes"]


async def test_show_does_not_list_the_disk_of_a_node_that_left(retention: RetentionFixture) -> None:
    await retention.disk_monitor.measure(release_reserve=False)
    disk = retention.disk_monitor.disk
    assert disk is not None
    retention.disks = {NodeId("n1"): disk, NodeId("n9"): disk}
    assert [each["node"] for each in (await retention.api.status())["disks"]] == ["n1"]


@pytest.mark.parametrize(
    ("level", "has_documents", "limit"),
    [
        (2, True, "documents_refused_percent"),
        (3, True, "submissions_refused_percent"),
        (3, False, "submissions_refused_percent"),
    ],
)
async def test_admission_is_refused_by_the_disk_level_of_the_fullest_voter(
    retention: RetentionFixture, level: int, has_documents: bool, limit: str
) -> None:
    retention.heard = (level, "n3")
    with pytest.raises(StorageFull) as refused:
        retention.disk_monitor.check_submission(has_documents=has_documents, entry_point="token")
    assert refused.value.facts == {"limit": limit, "node": "n3"}
    assert retention.refused == [(limit, "token")]


@pytest.mark.parametrize(("level", "has_documents"), [(0, True), (1, True), (2, False)])
async def test_a_submission_is_admitted_while_the_disk_has_room_for_it(
    retention: RetentionFixture, level: int, has_documents: bool
) -> None:
    retention.heard = (level, "n3")
    retention.disk_monitor.check_submission(has_documents=has_documents, entry_point="token")


async def test_each_level_that_is_reached_is_alarmed_once(retention: RetentionFixture) -> None:
    alarms = []
    for level in (0, 1, 1, 2, 1, 0, 3):
        retention.heard = (level, "n3")
        await retention.disk_monitor.measure(release_reserve=False)
        alarms.append(retention.alarms)
    assert alarms == [0, 1, 1, 2, 2, 2, 3]


async def test_the_log_tells_which_level_was_reached(retention: RetentionFixture) -> None:
    with capture_logs() as logs:
        for level in (2, 0):
            retention.heard = (level, "n3")
            await retention.disk_monitor.measure(release_reserve=False)
    # Every line of the log has the field `level`: how grave it is.
    assert logs == [
        {
            "event": "disk_level",
            "log_level": grave,
            "now": now,
            "before": before,
            "node": node,
        }
        for grave, now, before, node in (
            ("warning", "no_documents", "roomy", "n3"),
            ("info", "roomy", "no_documents", "n1"),
        )
    ]


async def test_the_first_heartbeat_tells_the_disk(retention: RetentionFixture) -> None:
    beat = retention.disk_monitor.heartbeat_report()
    assert beat is not None
    assert 0 < beat.available_bytes <= beat.total_bytes
