"""The gRPC service between nodes, and its client.

The service is thin: it authenticates the peer, calls one handler and translates the result.

Invariant: a node only acts for itself. The node named in a message must be the node in its
certificate.
"""

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any

from molecule.config import Limits
from molecule.migrations import process_packages
from molecule.model.errors import (
    Forbidden,
    InvalidInput,
    MoleculeError,
    NoLeader,
    OutcomeUnknown,
    Unavailable,
)
from molecule.model.naming.locations import DEFAULT_LOCATION, location_name, stored_location
from molecule.node.access.peer_access import PeerAccess
from molecule.node.documents.package_cache import migrated
from molecule.node.leader.service import LeaderService
from molecule.node.leader.standby_barrier import AskStandby
from molecule.node.membership.manager import MembershipManager
from molecule.node.replication import protobuf_conversion
from molecule.node.replication.command_permissions import check_sender, is_operator_command
from molecule.node.replication.forwarder import Commands
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.proposer import GroupResult, Proposer
from molecule.node.volatile.local_runner import OnVolatileReply
from molecule.rpc import errors, identity, proposal_stream
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.proposal_stream import ProposalStreams
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import peer_pb2_grpc
from molecule.wire.v1 import worker_pb2 as w
from molecule.wire.v1.sync_links_pb2 import LinkRows, ReadLinks

ReportKeys = Callable[[], Awaitable[p.MasterKeysReply]]
RunVolatile = Callable[[p.VolatileRequest, OnVolatileReply], Awaitable[w.VolatileSaid]]
"""A callback that runs a volatile execution here, passing early responses to its second
argument.
"""


@dataclass(frozen=True, slots=True)
class PeerHandlers:
    """The handlers for requests from other nodes, mostly from those that have no replica."""

    members: Callable[[], p.MembersReply]
    package: Callable[[str, str], Awaitable[bytes]]
    group: Callable[[str, int], Awaitable[w.GroupState]]
    links: Callable[[ReadLinks], Awaitable[LinkRows]]
    gate: Callable[[w.GateAsk], Awaitable[p.GateReply]]
    dispatch: Callable[[w.DispatchAsk], Awaitable[w.WordOutcome]]
    volatile: RunVolatile
    master_keys: ReportKeys
    standby_lag: Callable[[], p.StandbyLagReply]
    auto_admit: Callable[[str, str], Awaitable[bool]]
    check_joining_keys: Callable[[str, p.MasterKeysReply], Awaitable[None]]
    standby: AskStandby


class PeerService(peer_pb2_grpc.PeerServicer):
    """Serves the requests of other nodes."""

    def __init__(
        self,
        *,
        proposer: Proposer,
        leader: LeaderService,
        membership: MembershipManager,
        is_gone: Callable[[str], bool],
        barrier: Callable[[], Awaitable[int]],
        answers: PeerHandlers,
        access: PeerAccess,
        limits: Limits,
    ) -> None:
        self._handlers = answers
        self._access = access
        self._limits = limits
        self._proposer = proposer
        self._leader = leader
        self._membership = membership
        self._is_gone = is_gone
        self._barrier = barrier

    def _caller(self) -> str:
        """Return the calling node. Raises `Forbidden` if it was removed from the cluster."""
        node = identity.caller().name
        if self._is_gone(node):
            raise Forbidden(f"{node} was removed from the cluster; it can rejoin with a join token")
        return node

    async def Proposals(  # type: ignore[override]  # noqa: N802  # see `Session`
        self, request_iterator: AsyncIterator[p.ProposeCallBatch], context: Any
    ) -> None:
        """Serve the stream of proposals from another node's forwarder."""

        async def write(answers: Sequence[p.ProposeAnswer]) -> None:
            await context.write(p.ProposeAnswerBatch(answers=answers))

        # Authorize each proposal separately, so that a removed node learns of its removal from the
        # reply to its registration.
        peer = identity.caller().name
        await proposal_stream.serve(
            request_iterator, write, self.propose, peer=peer, limits=self._limits
        )

    async def propose(self, request: p.ProposeRequest, _left_s: float = 0.0) -> p.ProposeReply:
        """Commit command groups from another node's forwarder together in the next entry."""
        node = identity.caller().name
        commands = [command for group in request.groups for command in group.commands]
        for command in commands:
            check_sender(node, command)
            if is_operator_command(node, command):
                self._membership.check_api_sender(node)
        if not commands or not all(command.HasField("register_node") for command in commands):
            self._caller()
        self._access.require_certificate(identity.caller())
        self._access.check_commands(node, commands)
        groups = [list(group.commands) for group in request.groups]
        results = await self._access.propose(node, groups, self._proposer.propose_all)
        return p.ProposeReply(
            groups=[protobuf_conversion.result_to_wire(result) for result in results]
        )

    # gRPC also accepts a coroutine that writes to the context.
    async def Session(  # type: ignore[override]  # noqa: N802
        self, request_iterator: AsyncIterator[p.FromAgent], context: Any
    ) -> None:
        """Serve an agent's session until the node is removed. Only the leader accepts it."""
        node, peer = self._caller(), identity.caller()
        is_notified = False

        async def read() -> AsyncIterator[p.FromAgent]:
            async for message in request_iterator:
                if is_notified or self._access.certificate_refusal(peer):
                    return
                yield message

        async def write(messages: Sequence[p.ToAgent]) -> None:
            nonlocal is_notified
            if self._is_gone(node) or self._access.certificate_refusal(peer):
                # An empty reply makes the agent register again, and so learn of its removal.
                messages = [
                    p.ToAgent(heartbeat=p.HeartbeatReply(number=beat.number, epoch=beat.epoch))
                    for message in messages
                    if (beat := message.heartbeat).epoch
                ]
                is_notified = is_notified or bool(messages)
            await context.write(p.ToAgentBatch(messages=messages))

        await self._leader.serve(node, read(), write)
        self._caller()

    async def ReportDeath(self, request: c.ReportNodeDeath, _context: Any) -> p.ReportDeathReply:  # noqa: N802
        """Commit a supervisor's report that an incarnation of its own node has died.

        Raises `NoLeader` on any node but the leader. The report is not forwarded, because the
        leader must verify from the certificate that the node reports on itself.
        """
        if request.node != self._caller():
            raise Forbidden(
                f"{identity.caller().name} cannot report the death of another node, {request.node}"
            )
        command = c.Command(version=1, report_node_death=request)
        result = await self._proposer.propose([command])
        return p.ReportDeathReply(
            applied=protobuf_conversion.outcome_to_wire(result.outcomes[0]).applied
        )

    async def Members(  # noqa: N802
        self, _request: p.MembersRequest, _context: Any
    ) -> p.MembersReply:
        """Return the leader and the voters, as known to this node."""
        self._caller()
        return self._handlers.members()

    async def CheckDuplicate(  # noqa: N802
        self, request: p.DuplicateRequest, _context: Any
    ) -> p.DuplicateReply:
        """Return whether another process is running under the ID of the calling node."""
        is_running = await self._leader.check_duplicate(self._caller(), request.location)
        return p.DuplicateReply(is_running=is_running)

    async def Package(self, request: p.PackageRequest, _context: Any) -> p.PackageReply:  # noqa: N802
        """Return the packaged files of a process version, or the settings of an environment."""
        if request.HasField("scope"):
            content = await self._access.read_credentials(self._caller(), request)
            return p.PackageReply(content=content)
        await self._access.require_package(self._caller(), request.owner, request.slot)
        content = await self._handlers.package(request.owner, request.slot)
        is_pinned, cascades = process_packages.marks_of(content)
        return p.PackageReply(
            content=process_packages.as_built(content),
            has_language_defaults=not is_pinned,
            checks_cascades=not cascades,
            has_current_keys=not process_packages.has_former_keys(content),
        )

    async def Group(self, request: p.GroupRequest, _context: Any) -> p.GroupReply:  # noqa: N802
        """Return the progress of the executions that one trigger event created.

        The result reflects everything committed before the call.
        """
        node = self._caller()
        # Read first, so that a trigger that has moved gets `StaleToken`.
        group = await self._handlers.group(request.group, request.token)
        await self._access.require_group(node, request.group)
        return p.GroupReply(group=group)

    async def Links(self, request: ReadLinks, _context: Any) -> LinkRows:  # noqa: N802
        """Return rows of the links of a sync that runs on the calling node."""
        await self._access.require_process(self._caller(), request.environment, request.process)
        return await self._handlers.links(request)

    async def Gate(self, request: w.GateAsk, _context: Any) -> p.GateReply:  # noqa: N802
        """Return whether a connection gate admits a call from an execution on the calling node."""
        await self._access.require_execution(self._caller(), request)
        return await self._handlers.gate(request)

    async def AwaitStandby(self, request: w.StandbyAsk, _context: Any) -> w.StandbyAnswer:  # noqa: N802
        """Wait until the standby has stored a checkpoint of an execution on the calling node."""
        self._caller()
        return await self._handlers.standby(request)

    async def Dispatch(self, request: w.DispatchAsk, _context: Any) -> w.WordOutcome:  # noqa: N802
        """Start an execution on behalf of one that runs on the calling node."""
        await self._access.require_execution(self._caller(), request)
        return await self._handlers.dispatch(request)

    async def Triggers(  # noqa: N802
        self, _request: p.TriggersRequest, _context: Any
    ) -> p.TriggersReply:
        """Return the health of the triggers, as their nodes reported it to this leader."""
        await self._access.require_member(self._caller(), "list triggers")
        return self._leader.triggers()

    async def Sessions(  # noqa: N802
        self, request: p.SessionsRequest, _context: Any
    ) -> p.SessionsReply:
        """Return the sessions of a connection, as the nodes reported them to this leader."""
        await self._access.require_member(self._caller(), "list sessions")
        return self._leader.sessions(request.connection)

    async def Tests(self, request: w.TestConnection, _context: Any) -> p.TestReply:  # noqa: N802
        """Test a connection from every node that is in contact with this leader."""
        self._membership.check_api_sender(self._caller())
        return await self._leader.test_connection(request)

    async def Join(self, request: p.JoinRequest, _context: Any) -> p.ChangeReply:  # noqa: N802
        """Add the calling node as a learner, so that it receives the log."""
        node = self._caller()
        await self._handlers.check_joining_keys(node, request.master_keys)
        index = await self._membership.admit(
            node,
            birth=request.birth,
            address=request.address,
            location=location_name(request.location),
            is_auto_admitted=await self._handlers.auto_admit(node, request.birth),
        )
        return p.ChangeReply(index=index)

    async def MasterKeys(  # noqa: N802
        self, _request: p.MasterKeysRequest, _context: Any
    ) -> p.MasterKeysReply:
        """Return the IDs of this node's master keys."""
        await self._access.require_member(self._caller(), "list master keys")
        return await self._handlers.master_keys()

    async def StandbyLag(  # noqa: N802
        self, _request: p.StandbyLagRequest, _context: Any
    ) -> p.StandbyLagReply:
        """Return how far this replica is behind."""
        await self._access.require_member(self._caller(), "read the lag of a standby")
        return self._handlers.standby_lag()

    async def Change(self, request: p.ChangeRequest, _context: Any) -> p.ChangeReply:  # noqa: N802
        """Carry out a membership change that an operator requested on the calling node."""
        node = self._caller()
        if request.remove != node:
            self._membership.check_api_sender(node)
        return p.ChangeReply(index=await change_members(self._membership, request))

    async def Volatile(  # type: ignore[override]  # noqa: N802  # see `Session`
        self, request: p.VolatileRequest, context: Any
    ) -> None:
        """Run a volatile execution for the calling node, and stream its responses."""
        await self._access.require_member(self._caller(), "run volatile executions here")
        replies: asyncio.Queue[w.VolatileSaid | MoleculeError | None] = asyncio.Queue()

        async def run() -> None:
            try:
                replies.put_nowait(await self._handlers.volatile(request, replies.put_nowait))
            except MoleculeError as error:
                replies.put_nowait(error)
            replies.put_nowait(None)

        refused: MoleculeError | None = None
        async with asyncio.TaskGroup() as group:
            group.create_task(run())
            while (reply := await replies.get()) is not None:
                if isinstance(reply, MoleculeError):
                    refused = reply
                else:
                    await context.write(reply)
        if refused is not None:
            raise refused

    async def ReadIndex(self, _request: p.ReadIndexRequest, _context: Any) -> p.ReadIndexReply:  # noqa: N802
        """Return a log index that includes everything committed before the call."""
        if self._is_gone(node := identity.caller().name):
            # Its API stays open until it is stopped, and its callers should try another node.
            raise NoLeader(f"{node} was removed from the cluster: use another node")
        return p.ReadIndexReply(index=await self._barrier())


async def change_members(membership: MembershipManager, request: p.ChangeRequest) -> int:
    """Carry out a membership change on the leader, and return the configuration's log index."""
    match request.WhichOneof("kind"):
        case "remove":
            return await membership.remove(request.remove)
        case "transfer":
            return membership.transfer(request.transfer)
        case _:
            raise InvalidInput(
                "this version does not support the requested kind of membership change"
            )


class PeerClients:
    """The client for calls to other nodes, which are addressed by node id."""

    def __init__(
        self,
        addresses: MemberAddresses,
        channels: PeerChannels,
        limits: Limits,
        own_keys: ReportKeys | None = None,
        location: str = DEFAULT_LOCATION,
    ) -> None:
        self._location = stored_location(location)
        self._own_keys = own_keys
        self._addresses = addresses
        self._channels = channels
        self._limits = limits
        self._proposals = ProposalStreams(self._stub, limits)

    def _stub(self, node: str) -> Any:
        address = self._addresses.address_of(node)
        if address is None:
            raise NoLeader(f"the address of node {node} is unknown")
        return peer_pb2_grpc.PeerStub(self._channels.channel_to(node, address))

    async def run(self) -> None:
        """Run the proposal streams until cancelled."""
        await self._proposals.run()

    async def propose(self, node: str, groups: Sequence[Commands]) -> list[GroupResult]:
        """Commit command groups through the leader `node`."""
        request = p.ProposeRequest(groups=[p.CommandGroup(commands=group) for group in groups])
        reply = await self._proposals.propose(node, request)
        return [protobuf_conversion.result_from_wire(group) for group in reply.groups]

    async def members(self, node: str) -> p.MembersReply:
        """Return the leader and the voters, as known to `node`."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply: p.MembersReply = await self._stub(node).Members(
                p.MembersRequest(), timeout=within_s
            )
        return reply

    async def package(self, node: str, request: p.PackageRequest) -> bytes:
        """Fetch a packaged process version or an environment's settings from the voter `node`."""
        within_s = self._limits.document_get_ms_max / 1000
        with errors.translate_errors():
            reply = await self._stub(node).Package(request, timeout=within_s)
        content = bytes(reply.content)
        if request.slot != "package":
            return content
        is_pinned, cascades = not reply.has_language_defaults, not reply.checks_cascades
        return await migrated(
            process_packages.with_marks(
                content,
                is_pinned=is_pinned,
                cascades=cascades,
                has_former_keys=not reply.has_current_keys,
            )
        )

    async def package_of_any(self, voters: Iterable[str], request: p.PackageRequest) -> bytes:
        """Fetch a packaged process version or an environment's settings from any voter.

        The voters are tried in order. If none has it, the last error is raised.
        """
        refused: MoleculeError = NoLeader("no other voter is known")
        for voter in voters:
            try:
                return await self.package(voter, request)
            except MoleculeError as error:
                refused = error
        raise refused

    async def group(self, node: str, name: str, token: int) -> w.GroupState:
        """Ask the voter `node` for the progress of the executions of one trigger event."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            request = p.GroupRequest(group=name, token=token)
            reply = await self._stub(node).Group(request, timeout=within_s)
        group_state: w.GroupState = reply.group
        return group_state

    async def links(self, node: str, request: ReadLinks) -> LinkRows:
        """Ask the voter `node` for rows of a sync's links."""
        within_s = self._limits.document_get_ms_max / 1000
        with errors.translate_errors():
            rows: LinkRows = await self._stub(node).Links(request, timeout=within_s)
        return rows

    async def await_standby(self, node: str, request: w.StandbyAsk) -> w.StandbyAnswer:
        """Ask the leader `node` to wait until the standby has stored a checkpoint."""
        within_s = (self._limits.standby_wait_ms_max + self._limits.read_index_ms_max) / 1000
        with errors.translate_errors():
            answer: w.StandbyAnswer = await self._stub(node).AwaitStandby(request, timeout=within_s)
        return answer

    async def gate(self, node: str, request: w.GateAsk) -> p.GateReply:
        """Ask the voter `node` whether a connection gate admits a call now."""
        within_s = self._limits.gate_wait_ms_max / 1000
        with errors.translate_errors():
            reply: p.GateReply = await self._stub(node).Gate(request, timeout=within_s)
        return reply

    async def dispatch(self, node: str, request: w.DispatchAsk) -> w.WordOutcome:
        """Start an execution through the voter `node`, on behalf of one that runs here."""
        within_s = self._limits.worker_command_ms_max / 1000
        with errors.translate_errors():
            reply: w.WordOutcome = await self._stub(node).Dispatch(request, timeout=within_s)
        return reply

    async def test_connection(self, node: str, order: w.TestConnection) -> p.TestReply:
        """Ask the leader `node` to test a connection from every node."""
        with errors.translate_errors():
            within_s = self._limits.gateway_wait_for_leader_ms / 1000
            reply: p.TestReply = await self._stub(node).Tests(order, timeout=within_s)
        return reply

    async def triggers(self, node: str) -> p.TriggersReply:
        """Return the health of the triggers from the leader `node`."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply: p.TriggersReply = await self._stub(node).Triggers(
                p.TriggersRequest(), timeout=within_s
            )
        return reply

    async def sessions(self, node: str, connection: str) -> p.SessionsReply:
        """Return the sessions of the connection ENVIRONMENT/NAME from the leader `node`."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply: p.SessionsReply = await self._stub(node).Sessions(
                p.SessionsRequest(connection=connection), timeout=within_s
            )
        return reply

    async def volatile(
        self, node: str, request: p.VolatileRequest, on_reply: OnVolatileReply, *, within_s: float
    ) -> w.VolatileSaid:
        """Run a volatile execution on `node`. A definite error means that it did not start."""
        last: w.VolatileSaid | None = None
        with errors.translate_errors():
            async for reply in self._stub(node).Volatile(request, timeout=within_s):
                if reply.HasField("answer"):
                    on_reply(reply)
                else:
                    last = reply
        if last is None:
            raise OutcomeUnknown(
                f"node {node} closed the call without reporting the execution's result"
            )
        return last

    async def join(self, node: str, *, birth: str, address: str) -> int:
        """Ask the leader `node` to add this joining node as a learner."""
        keys = await self._own_keys() if self._own_keys else None
        request = p.JoinRequest(
            birth=birth, address=address, master_keys=keys, location=self._location
        )
        within_s = self._limits.change_members_ms_max / 1000
        with errors.translate_errors():
            reply = await self._stub(node).Join(request, timeout=within_s)
        return int(reply.index)

    async def master_keys(self, node: str) -> p.MasterKeysReply:
        """Return the IDs of the master keys of the voter or learner `node`."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply: p.MasterKeysReply = await self._stub(node).MasterKeys(
                p.MasterKeysRequest(), timeout=within_s
            )
        return reply

    async def standby_lag(self, node: str) -> p.StandbyLagReply:
        """Return how far the standby replica `node` is behind."""
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply: p.StandbyLagReply = await self._stub(node).StandbyLag(
                p.StandbyLagRequest(), timeout=within_s
            )
        return reply

    async def change(self, node: str, request: p.ChangeRequest) -> int:
        """Ask the leader `node` for a membership change."""
        within_s = self._limits.change_members_ms_max / 1000
        with errors.translate_errors():
            reply = await self._stub(node).Change(request, timeout=within_s)
        return int(reply.index)

    async def read_index(self, node: str) -> int:
        """Return the leader's commit index, confirmed by a majority."""
        # A quorum round trip takes milliseconds. If it takes longer, `node` is not an effective
        # leader.
        within_s = self._limits.read_index_ms_max / 1000
        with errors.translate_errors():
            reply = await self._stub(node).ReadIndex(p.ReadIndexRequest(), timeout=within_s)
        return int(reply.index)

    def session(self, node: str) -> RemoteSession:
        """Return a session with the leader `node`, which opens with its first message."""
        return RemoteSession(self._stub(node).Session())


class RemoteSession:
    """The agent's end of a session with a remote leader."""

    def __init__(self, call: Any) -> None:
        self._call = call
        self._write_lock = asyncio.Lock()
        """Serializes writes, because concurrent writes break a gRPC stream."""

    async def send(self, message: p.FromAgent) -> None:
        """Send a message. Raises a `MoleculeError` if the session is broken."""
        with errors.translate_errors():
            try:
                async with self._write_lock:
                    await self._call.write(message)
            except asyncio.InvalidStateError as ended:
                # The stream closed between two heartbeats. Only a read reveals why.
                raise Unavailable("the session has ended") from ended

    async def incoming(self) -> AsyncIterator[p.ToAgent]:
        """Yield the leader's messages until the session breaks."""
        with errors.translate_errors():
            async for batch in self._call:
                for message in batch.messages:
                    yield message
        raise Unavailable("the leader ended the session")

    async def run(self) -> None:
        """Wait forever: gRPC drives the stream itself, and `incoming` reports its end."""
        await asyncio.Event().wait()

    def close(self) -> None:
        """Close the stream."""
        self._call.cancel()
