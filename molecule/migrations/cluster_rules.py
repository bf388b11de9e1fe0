"""Bring a cluster whose rules are older than `OLDEST_LIVE_RULES` up to that version.

No voter can do this offline, because it cannot know which of its last entries were committed. The
voters therefore run only Raft and the state machine. Their leader commits the remaining entries
under the old rules, and then a claim that activates the new ones. Each node restarts normally once
it has applied that claim.

Invariant: the claim is proposed only while a majority of the voters runs this release and none is
known to run another, because an older voter stops at it. A node that finds such a voter stops
before it joins Raft, so the old release can still be started on its data.
"""

import asyncio
import contextlib
import shutil
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import structlog

from molecule import __version__
from molecule.cluster.state.cluster_state import OLDEST_LIVE_RULES, RULES_VERSION
from molecule.config import NodeConfig
from molecule.model.errors import (
    Forbidden,
    InvalidConfig,
    InvalidInput,
    MoleculeError,
    NeedsFinalize,
    NoLeader,
)
from molecule.node.access.peer_access import PeerMembership
from molecule.node.certificates import node_certificate
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.replica import Replica
from molecule.node.services.refusing_service import RefusingService
from molecule.node.wiring.consensus import build_consensus
from molecule.node.wiring.startup import LaunchParameters, OpenedData
from molecule.raft.model.settings import RaftLimits
from molecule.raft.persistence import memory_log
from molecule.raft.runtime.data_directory import BEFORE_UPGRADE, DataDirectory
from molecule.rpc import errors
from molecule.rpc.peer_channels import PeerChannels
from molecule.rpc.server import PeerServer
from molecule.storage.schema import storage_errors
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import peer_pb2_grpc

_log = structlog.get_logger()

_POLL_S: Final = 0.2
_ANSWER_S_MAX: Final = 3.0
_STEP: Final = (
    "A rolling upgrade works only from release 0.8.0, after `molecule upgrade finalize`. Stop all "
    "nodes first, install this release on each of them, and then start them"
)
_WAITING: Final = (
    "this node has the data of an earlier release, and waits for a majority of the voters to "
    "start with this release"
)


async def is_needed(opened: OpenedData) -> bool:
    """Return whether a voter's data has rules under which it may only be replayed."""
    state = opened.machine.state
    if state.epoch:
        return state.rules_version < OLDEST_LIVE_RULES
    # A node that was killed before its first snapshot has its rules version only in the journal.
    claimed = await asyncio.to_thread(_first_claimed_rules, opened.folder)
    return claimed is not None and claimed < OLDEST_LIVE_RULES


def _first_claimed_rules(folder: DataDirectory) -> int | None:
    journal, files = folder.open_journal(RaftLimits())
    with contextlib.closing(files):
        claims = (
            command.claim_leadership.rules_version
            for entry, _, _ in journal.log.entries
            if entry[:1] == memory_log.COMMAND
            for command in c.Entry.FromString(entry[1:]).commands
            if command.HasField("claim_leadership")
        )
        return next(claims, None)


async def refuse_old_cluster(forwarder: Forwarder) -> None:
    """Raise `InvalidConfig` on a worker node whose cluster uses older rules than it can run.

    An old leader does not report its rules. However, it refuses a command of rules version 12,
    and this one changes nothing.
    """
    probe = c.Command(version=1, report_refusal=c.ReportRefusal())
    while True:
        try:
            await forwarder.propose([probe])
        except (InvalidInput, NeedsFinalize) as error:
            raise InvalidConfig(f"the voters run an earlier release. {_STEP}") from error
        except Forbidden:
            return  # The node was removed, which its registration reports.
        except MoleculeError:
            await asyncio.sleep(_POLL_S)
        else:
            return


class ReplayRuntime:
    """The runtime of a voter or standby replica until its state has rules that it can run."""

    def __init__(
        self,
        config: NodeConfig,
        launch: LaunchParameters,
        opened: OpenedData,
        *,
        on_fatal: Callable[[str], None],
        on_refused: Callable[[str], None],
        on_restart: Callable[[str], None],
    ) -> None:
        self._config, self._opened, self._on_restart = config, opened, on_restart
        limits = config.limits
        self._channels = PeerChannels(node_certificate.load(config), limits=limits)
        self._addresses = MemberAddresses(config)
        self._replica = Replica(opened.machine, opened.store, limits)
        self._driver, self._links = build_consensus(
            config,
            opened,
            self._replica,
            self._channels,
            NodeMetrics(software=__version__, limits=limits).raft,
            on_fatal=on_fatal,
            on_refused=on_refused,
            on_restart=on_restart,
        )
        self._driver.on_configuration(self._addresses.update)
        listen = config.rpc_listen or config.rpc
        peers = PeerMembership(lambda: self._replica.state, self._addresses)
        self._server = PeerServer(
            listen, self._channels.credentials, limits=limits, admit=peers.certificate_refusal
        )
        self._links.is_refused = lambda peer: (
            peers.is_outsider(peer)
            and self._driver.has_live_leader()
            and peer != self._driver.leader_id
        )
        self._links.register(self._server)
        self._server.register(peer_pb2_grpc.add_PeerServicer_to_server, _PeerService())
        service = RefusingService(config.id, "upgrading", _WAITING)
        self._local = service.local_server(launch.socket_path, launch.secret, limits)

    async def run(self) -> None:
        """Replay and activate the rules, then request a restart. Raises `InvalidConfig`."""
        try:
            await self._upgraded_voters()
            await asyncio.to_thread(_keep_copy, self._opened.folder)
            await self._driver.start()
            await self._server.start()
            await self._local.start()
            _log.warning("old_rules_found", rules=self._replica.state.rules_version)
            async with asyncio.TaskGroup() as group:
                group.create_task(self._links.run())
                group.create_task(self._local.run())
                await self._activate_rules()
                # The state is written only now, so the old release can open it until this point.
                group.create_task(self._flush())
                await self._replica.until_flushed()
                self._on_restart(f"rules version {self._replica.state.rules_version} is active")
        finally:
            await self._local.stop()
            await self._server.stop()
            await self._driver.stop()
            await self._channels.close()

    async def _activate_rules(self) -> None:
        state, driver = self._replica.state, self._driver
        while state.rules_version < OLDEST_LIVE_RULES:
            upgraded = await self._upgraded_voters()
            if driver.is_leader and 2 * upgraded > len(self._addresses.voters):
                with contextlib.suppress(MoleculeError):
                    # After the barrier, all entries of earlier leaders have been applied.
                    await driver.barrier()
                    if state.rules_version < OLDEST_LIVE_RULES:
                        await driver.propose(self._claim())
            await asyncio.sleep(_POLL_S)

    def _claim(self) -> bytes:
        # A finalizing command would be rejected, because the nodes are registered as old ones.
        claim = c.ClaimLeadership(
            node=self._config.id, life="replay", rules_version=OLDEST_LIVE_RULES
        )
        # Work counts as accepted under the new rules from the time of the claim on.
        at_ms = self._replica.state.time_ms + 1
        commands = [c.Command(version=1, claim_leadership=claim)]
        return c.Entry(at_ms=at_ms, commands=commands).SerializeToString()

    async def _upgraded_voters(self) -> int:
        """Count the voters that run this release. Raise `InvalidConfig` for an older one."""
        voters = self._addresses.voters
        answers = await asyncio.gather(*map(self._newest_rules_of, voters))
        running = {
            one: rules for one, rules in zip(voters, answers, strict=True) if rules is not None
        }
        if old := [voter for voter, rules in running.items() if rules < RULES_VERSION]:
            raise InvalidConfig(
                f"its data has a rules version below {OLDEST_LIVE_RULES}, and an earlier release "
                f"is still running on {', '.join(old)}. {_STEP}"
            )
        return len(running)

    async def _newest_rules_of(self, voter: str) -> int | None:
        """Return the newest rules version that a voter reports, or None if it does not answer."""
        if voter == self._config.id:
            return RULES_VERSION
        if address := self._addresses.address_of(voter):
            stub = peer_pb2_grpc.PeerStub(self._channels.channel_to(voter, address))
            with contextlib.suppress(MoleculeError), errors.translate_errors():
                reply = await stub.Members(p.MembersRequest(), timeout=_ANSWER_S_MAX)
                return int(reply.newest_rules)
        return None

    async def _flush(self) -> None:
        async for _ in self._replica.flush_loop():
            pass


class _PeerService:
    """Reports this node's release to its peers, and refuses their other calls."""

    def __init__(self) -> None:
        for method in p.DESCRIPTOR.services_by_name["Peer"].methods:
            if method.name != "Members":
                setattr(self, method.name, self._refuse)

    async def Members(  # noqa: N802
        self, _request: p.MembersRequest, _context: Any
    ) -> p.MembersReply:
        return p.MembersReply(newest_rules=RULES_VERSION)

    async def _refuse(self, _request: object, _context: object) -> None:
        raise NoLeader(_WAITING)


def _keep_copy(folder: DataDirectory) -> None:
    """Copy the journal and the state, unless an earlier start has done so."""
    copy = folder.path / BEFORE_UPGRADE
    state = Path(copy, folder.generation.state.name)
    if state.exists():
        return
    unfinished = copy / "unfinished.db"
    with storage_errors(copy):
        shutil.rmtree(copy, ignore_errors=True)
        copy.mkdir(mode=0o700)
        shutil.copytree(folder.generation.journal, copy / folder.generation.journal.name)
        # Reading the file directly would release the locks that SQLite holds on it.
        with (
            contextlib.closing(sqlite3.connect(folder.generation.state)) as source,
            contextlib.closing(sqlite3.connect(unfinished)) as target,
        ):
            source.backup(target)
        unfinished.rename(state)
