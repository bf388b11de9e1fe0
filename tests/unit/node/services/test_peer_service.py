"""Which requests the peer service accepts from other nodes, including removed ones."""

import itertools
from typing import Any
from unittest.mock import AsyncMock, Mock

import pytest

from molecule.cluster.state.command_outcome import Rejected
from molecule.config import Limits
from molecule.migrations import process_packages
from molecule.model.errors import Draining, Forbidden, Overloaded
from molecule.node.replication.command_permissions import check_sender, is_operator_command
from molecule.node.replication.proposer import GroupResult
from molecule.node.services.peer_service import (
    PeerClients,
    PeerHandlers,
    PeerService,
    RunVolatile,
)
from molecule.node.volatile.local_runner import OnVolatileReply
from molecule.node.workers.request_handler import WORKER_COMMANDS
from molecule.rpc import identity
from molecule.rpc.identity import Identity
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.sync_links_pb2 import ReadLinks
from tests.fakes.peer_access import OpenAccess


class Parts:
    """Stands for the parts that a refused call must not reach."""

    def __init__(self) -> None:
        self.reached: list[str] = []

    async def admit(
        self, node: str, *, birth: str, address: str, location: str, is_auto_admitted: bool
    ) -> int:
        assert location == "primary"
        self.reached.append(f"{node} {birth} {address}")
        return 9


async def _package(_owner: str, _slot: str) -> bytes:
    return b"package"


async def _dispatch(_asked: w.DispatchAsk) -> w.WordOutcome:
    return w.WordOutcome()


async def _gate(_asked: w.GateAsk) -> p.GateReply:
    return p.GateReply()


async def _volatile(_asked: p.VolatileRequest, _more: OnVolatileReply) -> w.VolatileSaid:
    return w.VolatileSaid()


async def _group(_name: str, _token: int) -> w.GroupState:
    return w.GroupState(known=False)


async def _master_keys() -> p.MasterKeysReply:
    return p.MasterKeysReply()


async def _auto_admit(_node: str, _birth: str) -> bool:
    return False


async def _check_joining_keys(node: str, keys: p.MasterKeysReply) -> None:
    if keys.error:
        raise Forbidden(f"{node} cannot join")


async def _barrier() -> int:
    return 1


def service(parts: Any, *, gone: bool) -> PeerService:
    return PeerService(
        proposer=parts,
        leader=parts,
        membership=parts,
        is_gone=lambda _node: gone,
        barrier=_barrier,
        access=OpenAccess(),
        answers=PeerHandlers(
            standby=None,
            auto_admit=_auto_admit,
            members=p.MembersReply,
            package=_package,
            group=_group,
            links=_group,
            gate=_gate,
            dispatch=_dispatch,
            volatile=_volatile,
            master_keys=_master_keys,
            standby_lag=p.StandbyLagReply,
            check_joining_keys=_check_joining_keys,
        ),
        limits=Limits(),
    )


@pytest.fixture(autouse=True)
def caller() -> None:
    identity.set_caller(Identity("local", identity.NODE, "n4"))


@pytest.mark.parametrize(
    ("method", "request_"),
    [
        ("propose", p.ProposeRequest()),
        ("Join", p.JoinRequest()),
        ("Change", p.ChangeRequest(transfer="n1")),
        ("MasterKeys", p.MasterKeysRequest()),
        ("Members", p.MembersRequest()),
        ("Package", p.PackageRequest()),
        ("Group", p.GroupRequest()),
        ("Links", ReadLinks()),
    ],
)
async def test_a_node_that_left_is_refused_whatever_it_asks(method: str, request_: Any) -> None:
    parts = Parts()
    with pytest.raises(Forbidden, match="n4 was removed"):
        await getattr(service(parts, gone=True), method)(request_, None)
    assert parts.reached == []


class Leading(Parts):
    """A leader that n4 is no member of any more."""

    def check_api_sender(self, node: str) -> None:
        raise Draining(f"{node} is no longer a member of this cluster: use another node")

    async def propose_all(self, groups: list[list[c.Command]]) -> list[GroupResult]:
        self.reached += [str(one.WhichOneof("kind")) for group in groups for one in group]
        return [GroupResult(7, (Rejected("removed"),)) for _ in groups]


def said(*commands: c.Command) -> p.ProposeRequest:
    return p.ProposeRequest(groups=[p.CommandGroup(commands=commands)])


async def test_a_node_that_left_is_told_so_when_it_registers_and_sends_people_to_others() -> None:
    """It would else ask for ever, and people who came to it would be refused for good."""
    parts = Leading()
    registers = c.Command(register_node=c.RegisterNode(node="n4", life="2"))
    result = await service(parts, gone=True).propose(said(registers))
    assert result.groups[0].outcomes[0].code == "removed"
    with pytest.raises(Draining, match="use another node"):
        await service(parts, gone=True).propose(
            said(c.Command(cancel_execution=c.CancelExecution()))
        )
    with pytest.raises(Forbidden, match="n4 was removed"):
        await service(parts, gone=True).propose(
            said(registers, c.Command(end_attempt=c.EndAttempt()))
        )
    assert parts.reached == ["register_node"]


async def test_a_joining_node_whose_keys_are_refused_is_not_added() -> None:
    parts = Parts()
    request = p.JoinRequest(master_keys=p.MasterKeysReply(error="the key file is empty"))
    with pytest.raises(Forbidden, match="n4 cannot join"):
        await service(parts, gone=False).Join(request, None)
    assert parts.reached == []


async def test_a_newcomer_is_admitted_under_the_name_of_its_certificate() -> None:
    parts = Parts()
    reply = await service(parts, gone=False).Join(p.JoinRequest(birth="b", address="a:4"), None)
    assert (reply.index, parts.reached) == (9, ["n4 b a:4"])


@pytest.mark.parametrize(
    "command",
    [
        c.Command(claim_leadership=c.ClaimLeadership(node="n4")),
        c.Command(expire_node=c.ExpireNode(node="n1")),
        c.Command(assign_execution=c.AssignExecution(execution="e1")),
        c.Command(release_execution=c.ReleaseExecution(execution="e1")),
        c.Command(fail_execution=c.FailExecution(execution="e1")),
        c.Command(end_hold=c.EndHold(execution="e1")),
        c.Command(assign_trigger=c.AssignTrigger(process="orders")),
        c.Command(note_watchdog=c.NoteWatchdog(node="n1")),
        c.Command(register_node=c.RegisterNode(node="n1")),
        c.Command(report_node_death=c.ReportNodeDeath(node="n1")),
        c.Command(report_worker_death=c.ReportWorkerDeath(node="n1")),
        c.Command(drain_node=c.DrainNode(node="n1", life="1")),
    ],
    ids=lambda command: str(command.WhichOneof("kind")),
)
async def test_a_node_cannot_propose_leader_commands_or_those_of_another_node(
    command: c.Command,
) -> None:
    parts = Parts()
    request = p.ProposeRequest(groups=[p.CommandGroup(commands=[command])])
    with pytest.raises(Forbidden):
        await service(parts, gone=False).propose(request)
    assert parts.reached == []


def test_every_command_that_carries_an_epoch_is_a_leaders_or_asked_for_by_people() -> None:
    carrying = {
        kind.name
        for kind in c.Command.DESCRIPTOR.oneofs_by_name["kind"].fields
        if kind.message_type is not None and "epoch" in kind.message_type.fields_by_name
    }
    refused = set()
    for kind in carrying:
        command = c.Command()
        getattr(command, kind).SetInParent()
        try:
            check_sender("n4", command)
        except Forbidden:
            refused.add(kind)
    assert carrying - refused == {"purge_ended"}


class OfVoters(Parts):
    """A group that n4 is no member of."""

    def check_api_sender(self, node: str) -> None:
        raise Forbidden(f"{node} is a worker node")


@pytest.mark.parametrize(
    "command",
    [
        c.Command(create_join_token=c.CreateJoinToken(role="voter")),
        c.Command(set_credential=c.SetCredential(environment="dev")),
        c.Command(drain_node=c.DrainNode(node="n1")),
        # The log would be cut off in the belief that it lies elsewhere.
        c.Command(record_archived=c.RecordArchived(node="n4", index=10**9)),
        c.Command(record_backup=c.RecordBackup(node="n4", name="none")),
        c.Command(submit_execution=c.SubmitExecution(actor=c.Actor(kind="token", name="admin"))),
        c.Command(
            submit_execution=c.SubmitExecution(
                actor=c.Actor(kind="trigger", name="a/b"),
                redrive=c.Redrive(letter=c.LetterRef(id="7.0")),
            )
        ),
        c.Command(
            dispatch_execution=c.DispatchExecution(
                submission=c.SubmitExecution(redrive=c.Redrive(letter=c.LetterRef(id="7.0")))
            )
        ),
    ],
    ids=lambda command: str(command.WhichOneof("kind")),
)
async def test_a_worker_node_does_not_speak_for_people(command: c.Command) -> None:
    parts = OfVoters()
    request = p.ProposeRequest(groups=[p.CommandGroup(commands=[command])])
    with pytest.raises(Forbidden, match="n4 is a worker node"):
        await service(parts, gone=False).propose(request)
    with pytest.raises(Forbidden, match="n4 is a worker node"):
        await service(parts, gone=False).Change(p.ChangeRequest(remove="n1"), None)
    with pytest.raises(Forbidden, match="n4 is a worker node"):
        await service(parts, gone=False).Tests(w.TestConnection(delivery=w.Delivery()), None)
    assert parts.reached == []


def test_commands_of_worker_nodes_are_not_operator_commands() -> None:
    own = [
        *(c.Command(**{kind: {}}) for kind in sorted(WORKER_COMMANDS)),  # type: ignore[arg-type]
        *(c.Command(**{kind: {}}) for kind in ("register_node", "report_worker_death")),  # type: ignore[arg-type]
        *(c.Command(**{kind: {}}) for kind in ("record_group", "record_calls")),  # type: ignore[arg-type]
        c.Command(drain_node=c.DrainNode(node="n4", life="1")),
        c.Command(forget_node=c.ForgetNode(node="n4")),
        c.Command(submit_execution=c.SubmitExecution(actor=c.Actor(kind="trigger", name="a/b"))),
    ]
    assert [command for command in own if is_operator_command("n4", command)] == []


class Stream:
    """What the service wrote to its caller."""

    def __init__(self) -> None:
        self.written: list[w.VolatileSaid] = []

    async def write(self, said: w.VolatileSaid) -> None:
        self.written.append(said)


def running(run: RunVolatile, package: Any = _package) -> PeerService:
    unused: Any = None
    answers = PeerHandlers(
        standby=None,
        auto_admit=_auto_admit,
        members=p.MembersReply,
        package=package,
        group=_group,
        links=_group,
        gate=_gate,
        dispatch=_dispatch,
        volatile=run,
        master_keys=_master_keys,
        standby_lag=p.StandbyLagReply,
        check_joining_keys=_check_joining_keys,
    )
    return PeerService(
        proposer=unused,
        leader=unused,
        membership=unused,
        is_gone=lambda _node: False,
        access=OpenAccess(),
        barrier=_barrier,
        answers=answers,
        limits=Limits(),
    )


async def test_a_volatile_response_is_streamed_before_the_final_result() -> None:
    async def run(asked: p.VolatileRequest, more: OnVolatileReply) -> w.VolatileSaid:
        assert asked.at_once
        more(w.VolatileSaid(answer=c.HttpAnswer(status=202)))
        return w.VolatileSaid(state="COMPLETED")

    stream = Stream()
    await running(run).Volatile(p.VolatileRequest(at_once=True), stream)
    assert [result.state for result in stream.written] == ["", "COMPLETED"]
    assert stream.written[0].answer.status == 202


async def test_a_volatile_execution_that_did_not_begin_is_refused_as_it_was() -> None:
    async def run(_asked: p.VolatileRequest, _more: OnVolatileReply) -> w.VolatileSaid:
        raise Overloaded("volatile_executions_max")

    with pytest.raises(Overloaded, match="volatile_executions_max"):
        await running(run).Volatile(p.VolatileRequest(), Stream())


async def test_a_package_keeps_its_marks_between_nodes(monkeypatch) -> None:
    built, request = (
        b'{"file":"p","files":{"processes/p.yaml":"molecule: 1 # sql.replace, dedup ??"}}',
        p.PackageRequest(slot="package"),
    )
    unused: Any = None
    clients = PeerClients(unused, unused, Limits())

    async def received(reply: p.PackageReply) -> bytes:
        monkeypatch.setattr(clients, "_stub", lambda _: Mock(Package=AsyncMock(return_value=reply)))
        return await clients.package("n1", request)

    monkeypatch.setattr(PeerService, "_caller", lambda _: "n2")
    for is_pinned, cascades, keys in itertools.product((False, True), repeat=3):
        stored = process_packages.with_marks(
            built, is_pinned=is_pinned, cascades=cascades, has_former_keys=keys
        )
        read = process_packages.migrate(stored)
        reply = await running(unused, AsyncMock(return_value=read)).Package(request, None)
        assert read != stored
        assert (reply.content, await received(reply)) == (built, read)
