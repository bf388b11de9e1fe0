"""A single-node cluster with real state and stores, but no network or journal.

Each proposal is applied immediately as the next log entry. The worker is a fake that returns the
replies queued by the test.
"""

import asyncio
import contextlib
import hashlib
from collections.abc import AsyncIterator, Awaitable, Callable
from dataclasses import dataclass, field
from pathlib import Path

import orjson

from molecule.cluster.apply import StateMachine
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState
from molecule.cluster.state.command_outcome import Outcome
from molecule.config import Limits, NodeConfig, Timing, TlsFiles
from molecule.model.errors import NoLeader
from molecule.model.naming.ids import Digest
from molecule.model.runtime.versions.repair_profile import RepairProfile, StepProfile
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader import decisions
from molecule.node.replication.forwarder import Forwarder
from molecule.node.replication.proposer import GroupResult, Proposer
from molecule.node.replication.replica import Replica
from molecule.node.submission.dispatch_step_handler import Dispatcher
from molecule.node.submission.submitter import Submitter
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

NOW_MS = 1_700_000_000_000
ENVIRONMENT = "test"
PACKAGE = b"package of orders"
SETTINGS = b'{"environment":"test","values":{},"connections":{},"triggers":{}}'
SETTINGS_DIGEST = hashlib.sha256(SETTINGS).hexdigest()
WITHIN_S = 60.0
_STEPS = ("pay", "each/tell", "tell", "send", "keep", "store")
PROFILE = RepairProfile(
    steps={path: StepProfile(path=path, index=at) for at, path in enumerate(_STEPS)}
)


@dataclass
class OneNode:
    """A leader with one deployed process. Create it with `one_node`."""

    limits: Limits
    store: StateStore
    documents: DocumentStore
    config: NodeConfig
    replies: list[w.WorkerReply] = field(default_factory=list)
    """The replies that the fake worker returns next."""
    worker_requests: list[w.WorkerRequest] = field(default_factory=list)
    at_ms: int = NOW_MS
    profile: RepairProfile = PROFILE
    """What the fake worker reports about every version."""

    def now_ms(self) -> int:
        """Return the cluster time."""
        return self.at_ms

    def set_forward_ms(self) -> int:
        """Return 0, because only the test moves the clock."""
        return 0

    def __post_init__(self) -> None:
        self.replica = Replica(StateMachine(), self.store, self.limits)
        self.replica.state.keyed.disk = self.store.keyed
        self.proposer = Proposer(
            commit=self._commit,
            clock=self,
            has_time=lambda: True,
            limits=self.limits,
        )
        self.forwarder = Forwarder(
            me="n1",
            leader=lambda: "n1",
            proposer=self.proposer,
            send=self._send_nowhere,
            limits=self.limits,
        )
        self.payloads = PayloadStore(
            me="n1",
            voters=lambda: ("n1",),
            documents=self.documents,
            put_at=self._put_nowhere,
            get_from=self._nowhere,
            limits=self.limits,
        )

    @property
    def state(self) -> ClusterState:
        return self.replica.state

    async def ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        if request.door.describes_repair:
            return w.WorkerReply(description=orjson.dumps(self.profile))
        self.worker_requests.append(request)
        return self.replies.pop(0)

    async def commit_command(self, **kind: object) -> Outcome:
        """Commit one command."""
        command = c.Command(version=1, **kind)  # type: ignore[arg-type]  # one kind, by its name
        return (await self.forwarder.propose_with_retry([command], within_s=WITHIN_S)).outcomes[0]

    async def submit(self, name: str, **fields: object) -> None:
        """Submit an execution with an empty input."""
        submission = c.SubmitExecution(
            execution=name,
            idempotency_key=f"key of {name}",
            body_digest="body",
            environment=ENVIRONMENT,
            process="orders",
            input=c.Payload(inline=b"[]"),
        )
        submission.MergeFrom(c.SubmitExecution(**fields))  # type: ignore[arg-type]  # its fields
        await self.commit_command(submit_execution=submission)

    async def start(self, name: str, **fields: object) -> int:
        """Submit an execution, assign it to this node and return its fencing token."""
        await self.submit(name, **fields)
        node = self.state.nodes[self.state.leader]
        outcome = await self.commit_command(
            assign_execution=c.AssignExecution(
                epoch=self.state.epoch,
                execution=name,
                node="n1",
                incarnation=node.incarnation,
            )
        )
        return int(getattr(outcome, "value", 0))

    async def deploy(self, process: str, **options: object) -> None:
        """Make version v1 of the process active."""
        await self.commit_command(
            put_version=c.PutVersion(
                process=process,
                version="v1",
                options=c.VersionOptions(**options),  # type: ignore[arg-type]  # its fields
                package=c.Payload(inline=PACKAGE),
            )
        )
        await self.commit_command(
            activate_version=c.ActivateVersion(
                environment=ENVIRONMENT, process=process, version="v1"
            )
        )

    async def _commit(self, entry: bytes) -> tuple[int, tuple[Outcome, ...]]:
        return self.replica.apply(self.state.index + 1, 1, entry)

    async def _send_nowhere(self, _node: str, _groups: object) -> list[GroupResult]:
        raise NoLeader("there is no other node")

    async def _put_nowhere(self, _voter: str, _content: bytes, _execution: str, _t: int) -> None:
        raise NoLeader("there is no other node")

    async def _nowhere(self, _voter: str, _digest: Digest) -> bytes | None:
        return None


async def _nothing_is_behind() -> None:
    return


def make_dispatcher(
    node: OneNode,
    read_behind: Callable[[], Awaitable[None]] = _nothing_is_behind,
    *,
    room: Callable[..., None] = lambda **_: None,
) -> Dispatcher:
    """Return the dispatcher that starts executions on behalf of this node's workers."""
    submit = Submitter(
        node="n1",
        state=lambda: node.state,
        forwarder=node.forwarder,
        payloads=node.payloads,
        ask_worker=node.ask_worker,
        limits=node.limits,
        check_disk=room,
    )
    return Dispatcher(
        submit=submit,
        forwarder=node.forwarder,
        read_barrier=read_behind,
        limits=node.limits,
    )


@contextlib.asynccontextmanager
async def one_node(folder: Path, limits: Limits | None = None) -> AsyncIterator[OneNode]:
    """Run a node with its data in `folder`, and close it on exit."""
    limits = limits or Limits()
    store = await StateStore.create(folder / "state.db", limits=limits)
    documents = await DocumentStore.open(folder / "documents", limits=limits, clock_ms=lambda: 0)
    config = NodeConfig(
        id="n1",
        data=str(folder),
        tls=TlsFiles(ca=str(folder / "ca.pem"), certificate="", key=""),
        admin_token_file="",
        limits=limits,
    )
    node = OneNode(limits, store, documents, config)
    running = asyncio.create_task(node.proposer.run())
    try:
        bounds = decisions.shared_bounds(Timing(), limits)
        claim = c.ClaimLeadership(node="n1", bounds=bounds, rules_version=RULES_VERSION)
        await node.commit_command(claim_leadership=claim)
        await node.commit_command(
            register_node=c.RegisterNode(node="n1", life="1", slots=4, voter=True)
        )
        await node.commit_command(
            put_environment=c.PutEnvironment(
                environment=ENVIRONMENT, digest=SETTINGS_DIGEST, settings=c.Payload(inline=SETTINGS)
            )
        )
        await node.deploy("orders")
        yield node
    finally:
        running.cancel()
        await asyncio.gather(running, return_exceptions=True)
        await store.close()
        await documents.close()
