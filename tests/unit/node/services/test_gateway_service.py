"""How the gateway service reports submissions that may have been accepted."""

import asyncio
import contextlib
from types import MappingProxyType
from typing import Any

import pytest

from molecule.access.policy import ADMIN, Actor
from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.model.errors import (
    DeadlineExceeded,
    InMaintenance,
    MoleculeError,
    NoLeader,
    NotFound,
    OutcomeUnknown,
    Overloaded,
    StorageFull,
    Unavailable,
)
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.executions import GET_EXECUTION
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.request_guard import RequestGuard
from molecule.node.actions.router import ActionRouter
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.services.gateway_service import GatewayService
from molecule.node.services.submission_pipeline import SubmissionPipeline
from molecule.node.submission.results import SubmissionResult, refused_result
from molecule.wire.v1 import door_pb2 as d
from tests.fakes.raft_view import FakeRaftView


class Parts:
    """What the door asks, as far as these tests need it: it accepts everything as `e1`."""

    handlers = MappingProxyType({})

    def __init__(self) -> None:
        self.refusals: list[MoleculeError | None] = []
        self.reading: MoleculeError | None = None
        self.said: list[str] = []
        self.state = ClusterState()
        self.is_behind = False
        self.results = [SubmissionResult("e1")]
        self.is_volatile = False
        self.catch_up_error: MoleculeError | None = None

    def add_listener(self, _listener: object) -> None:
        return

    async def authenticate(self, _credentials: d.Credentials) -> Actor:
        return ADMIN

    def operation(self, _resource: str) -> Operation:
        return GET_EXECUTION

    async def submit(self, *_request: Any, within_s: float) -> tuple[list[SubmissionResult], int]:
        self.said.append("submit")
        if self.refusals and (refusal := self.refusals.pop(0)) is not None:
            raise refusal
        return self.results, 1

    async def run_volatile(self, *_request: Any) -> list[SubmissionResult] | None:
        return self.results if self.is_volatile else None

    async def catch_up(self) -> None:
        self.said.append("read_behind")
        if self.catch_up_error is not None:
            raise self.catch_up_error

    async def until_applied(self, _index: int) -> None:
        self.said.append("until_applied")
        if self.is_behind:
            await asyncio.Event().wait()

    async def read(self, *_what: Any) -> dict[str, Any]:
        if self.reading is not None:
            raise self.reading
        return {"state": "ASSIGNED"}

    read_resource = read

    def waiter(
        self, _execution: str, *, or_answered: bool = False
    ) -> contextlib.AbstractContextManager[None]:
        raise Overloaded("waiters_max")


def make_service(parts: Parts, *, age_s: float | None = 0.0) -> GatewayService:
    anything: Any = parts
    barrier = ReadBarrier(parts.catch_up, 5.0)
    guard = RequestGuard(anything, Authorizer())
    freshness = FakeRaftView(age_s, is_leader_live=age_s is not None).freshness()
    pipeline = SubmissionPipeline(
        freshness=freshness,
        guard=guard,
        submitter=anything,
        repairs=anything,
        queries=anything,
        replica=anything,
        store=anything,
        payloads=anything,
        barrier=barrier,
        until_applied=parts.until_applied,
        limits=Limits(),
        volatile=parts.run_volatile,
    )
    return GatewayService(
        guard=guard,
        pipeline=pipeline,
        actions=ActionRouter((), barrier=barrier, read=parts.read),
        queries=anything,
        replica=anything,
        health=dict,
        metrics=lambda _form: b"",
        freshness=freshness,
    )


async def submitted(parts: Parts) -> d.SubmitReply:
    return await make_service(parts).submit(d.SubmitRequest(process="echo", wait_ms=1000), 30.0)


@pytest.mark.parametrize(
    "refusal", [NotFound("no process echo"), StorageFull("full"), InMaintenance("closed")]
)
async def test_a_refused_submission_is_retried_after_catching_up(
    refusal: MoleculeError,
) -> None:
    """A process, or a key: who asks again would hear for certain that nothing was accepted."""
    parts = Parts()
    parts.refusals = [refusal]
    reply = await submitted(parts)
    assert reply.results[0].execution == "e1"
    assert parts.said[:3] == ["submit", "read_behind", "submit"]


async def test_an_accepted_submission_is_returned_even_when_no_waiter_slot_is_free() -> None:
    reply = await submitted(Parts())
    assert (reply.results[0].execution, reply.results[0].state) == ("e1", "ASSIGNED")


async def test_a_lagging_replica_does_not_hide_an_accepted_execution() -> None:
    parts = Parts()
    parts.is_behind = True
    asked = d.SubmitRequest(process="echo", wait_ms=1000)
    async with asyncio.timeout(10):
        reply = await make_service(parts).submit(asked, 0.25)
    assert reply.results[0].execution == "e1"


@pytest.mark.parametrize("refusal", [Overloaded("too many open executions"), NoLeader("no leader")])
async def test_a_refusal_that_a_lagging_replica_cannot_cause_is_not_retried(
    refusal: MoleculeError,
) -> None:
    parts = Parts()
    parts.refusals = [refusal]
    with pytest.raises(type(refusal)):
        await submitted(parts)
    assert parts.said == ["submit"]


async def test_a_refusal_after_catching_up_is_final() -> None:
    parts = Parts()
    parts.refusals = [NotFound("no process echo"), StorageFull("full")]
    with pytest.raises(StorageFull):
        await submitted(parts)
    assert parts.said == ["submit", "read_behind", "submit"]


@pytest.mark.parametrize("catch_up_error", [None, OutcomeUnknown("the link broke")])
async def test_a_partly_accepted_batch_is_reported_if_its_second_attempt_accepts_nothing(
    catch_up_error: MoleculeError | None,
) -> None:
    parts = Parts()
    parts.results.append(SubmissionResult(refusal=StorageFull("full")))
    parts.refusals, parts.catch_up_error = [None, NoLeader("no leader")], catch_up_error
    results = (await submitted(parts)).results
    assert [(one.execution, one.refused_code) for one in results] == [
        ("e1", ""),
        ("", StorageFull.code),
    ]


async def test_a_partly_refused_volatile_batch_does_not_run_again() -> None:
    parts = Parts()
    expected = [
        d.SubmitResult(execution="v1", state="COMPLETED", volatile=True),
        refused_result(InMaintenance("closed"), volatile=True),
    ]
    parts.results, parts.is_volatile = [SubmissionResult(volatile=one) for one in expected], True
    assert list((await submitted(parts)).results) == expected
    assert parts.said == []


async def test_a_failure_after_acceptance_is_never_definite() -> None:
    parts = Parts()
    parts.reading = Unavailable("its result lies on a voter that is down")
    with pytest.raises(OutcomeUnknown):
        await submitted(parts)


async def test_a_read_tells_how_old_the_copy_is_and_a_fresh_one_is_not() -> None:
    service = make_service(Parts(), age_s=1.25)
    asked = d.ReadRequest(resource="execution", id="e1")
    assert (await service.read(asked)).age_ms == 1250
    asked.fresh = True
    assert (await service.read(asked)).age_ms == 0


async def test_without_any_leader_a_read_is_as_old_as_the_newest_entry() -> None:
    parts = Parts()
    parts.state.time_ms = wall_ms() - 60_000
    reply = await make_service(parts, age_s=None).read(
        d.ReadRequest(resource="execution", allow_stale=True)
    )
    assert reply.age_ms >= 60_000


@pytest.mark.parametrize("lost", [OutcomeUnknown("the link broke"), DeadlineExceeded("too late")])
async def test_a_failed_read_barrier_is_a_definite_error(lost: MoleculeError) -> None:
    """People pause, drain or decide behind it, and were told that it may have happened."""

    async def read_behind() -> None:
        raise lost

    with pytest.raises(NoLeader) as refused:
        await ReadBarrier(read_behind, 5.0).catch_up()

    assert refused.value.definite
