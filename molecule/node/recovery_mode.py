"""Recovery mode (`molecule serve --recovery`): serve a voter's stored data read-only.

The node runs without consensus, a peer port, workers or a node certificate.

Invariant: nothing that this process does is visible to the cluster, so the node can rejoin it
afterwards.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any, Final

import orjson
import structlog

from molecule import __version__
from molecule.config import NodeConfig
from molecule.model.codec import lossless_json
from molecule.model.errors import Conflict, InvalidConfig, NoLeader, ReadOnly
from molecule.model.naming.ids import Digest
from molecule.model.operations.executions import GET_EXECUTION
from molecule.model.operations.gateway import GET_HEALTH, GET_METRICS, LIST_LISTENERS
from molecule.node.access.api_call import ApiCall
from molecule.node.access.authentication import Authenticator
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.request_guard import RequestGuard
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.queries.executions.completion_waiter import CompletionWaiter
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.replica import Replica
from molecule.node.services import gateway_calls
from molecule.node.wiring.startup import LaunchParameters, OpenedData
from molecule.raft.runtime.data_directory import CURRENT
from molecule.rpc.local.frames import GATEWAY_SERVICE
from molecule.rpc.local.server import LocalServer
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import peer_pb2 as p

_log = structlog.get_logger()

_READ_ONLY_MESSAGE: Final = (
    "this node is in read-only recovery mode (`serve --recovery`), so nothing was "
    "changed; use another node, or restart this one without --recovery"
)


def check_data_exists(config: NodeConfig) -> None:
    """Raise `InvalidConfig` if there is no data to serve, before an empty directory is set up."""
    if config.role == "worker":
        raise InvalidConfig(
            "recovery mode is not available on a worker node, because it stores no data"
        )
    if not (Path(config.data) / CURRENT).exists():
        raise InvalidConfig(
            f"{config.data} contains no voter data; specify the data directory of a voter"
        )


class RecoveryRuntime:
    """The runtime of a node process in recovery mode."""

    def __init__(self, config: NodeConfig, launch: LaunchParameters, opened: OpenedData) -> None:
        self._index = opened.machine.state.index
        service = gateway_calls.socket_service(
            ReadOnlyGatewayService(config, opened), config.limits
        )
        self._local = LocalServer(
            launch.socket_path,
            {GATEWAY_SERVICE: service},
            secret=launch.secret,
            limits=config.limits,
        )

    async def run(self) -> None:
        """Serve the gateway until cancelled."""
        try:
            await self._local.start()
            _log.warning(
                "recovery_started", index=self._index, reason="read-only: this node does not vote"
            )
            await self._local.run()
        finally:
            await self._local.stop()


class ReadOnlyGatewayService:
    """A read-only gateway service that rejects all submissions and actions."""

    def __init__(self, config: NodeConfig, opened: OpenedData) -> None:
        self._config = config
        self._state = opened.machine.state
        authenticator = Authenticator.from_file(Path(config.admin_token_file))
        self._metrics = NodeMetrics(software=__version__, limits=config.limits)
        payloads = PayloadStore(
            me=config.id,
            voters=lambda: (config.id,),
            documents=opened.documents,
            put_at=_reject_put,
            get_from=_no_remote_document,
            limits=config.limits,
        )
        voters = MemberAddresses(config).voters
        self._queries = QueryRouter(
            config=config,
            state=lambda: self._state,
            store=opened.store,
            payloads=payloads,
            leader=lambda: None,
            members=lambda: {"voters": list(voters), "learners": []},
            triggers=TriggerHealthClient(
                me=config.id, read_local=p.TriggersReply, ask=_reject_trigger_query
            ),
            age_s=lambda: None,
        )
        self._guard = RequestGuard(authenticator, Authorizer(self._queries.locator))
        self._completions = CompletionWaiter(
            replica=Replica(opened.machine, opened.store, config.limits),
            reads=self._queries,
            store=opened.store,
            payloads=payloads,
            limits=config.limits,
        )

    async def submit(self, _request: d.SubmitRequest, _left_s: float) -> d.SubmitReply:
        """Reject the submission with `ReadOnly`."""
        raise ReadOnly(_READ_ONLY_MESSAGE)

    async def act(self, _request: d.ActRequest) -> d.ReadReply:
        """Reject the action with `ReadOnly`."""
        raise ReadOnly(_READ_ONLY_MESSAGE)

    async def wait_for(self, request: d.AwaitRequest, _left_s: float) -> d.AwaitReply:
        """Return the executions' status immediately, since they make no progress here."""
        await self._guard.check_executions(
            request.credentials, GET_EXECUTION.permission, request.executions
        )
        results = [d.SubmitResult(execution=execution) for execution in request.executions]
        await self._completions.wait(results, 0, accepted=False)
        return d.AwaitReply(results=results)

    async def read(self, request: d.ReadRequest) -> d.ReadReply:
        """Return a resource from this node's stored data, with the age of that data."""
        open_to_all: Mapping[str, Mapping[str, Any]] = {
            GET_HEALTH.name: self._health(),
            GET_METRICS.name: {"text": self._metrics.render().decode()},
            LIST_LISTENERS.name: {"items": []},
        }
        if request.resource in open_to_all:
            return d.ReadReply(json=orjson.dumps(open_to_all[request.resource]))
        operation = self._queries.operation(request.resource)
        call = ApiCall(operation, request.id, dict(request.query), request.credentials)
        view = await self._guard.run(call, lambda _actor: self._read(request))
        age_ms = max(0, wall_ms() - self._state.time_ms)
        reason = f"node {self._config.id} runs in recovery mode"
        view = {**view, "stale_view": {"node": self._config.id, "age_ms": age_ms, "reason": reason}}
        return d.ReadReply(json=lossless_json.dumps(view), age_ms=age_ms)

    async def _read(self, request: d.ReadRequest) -> Mapping[str, Any]:
        if request.fresh:
            raise Conflict(
                "a fresh read needs a leader, which recovery mode does not have; omit "
                "`fresh` to read this node's stored data"
            )
        return await self._queries.read_resource(request.resource, request.id, dict(request.query))

    def _health(self) -> Mapping[str, Any]:
        return {
            "ready": False,
            "started": True,
            "draining": False,
            "role": "recovery",
            "reasons": [
                (
                    "this node is in read-only recovery mode; its data ends at log entry "
                    f"{self._state.index}"
                )
            ],
            "node": self._config.id,
            "leader": "",
        }


async def _reject_put(voter: str, _content: bytes, _execution: str, _token: int) -> None:
    raise NoLeader(f"node {voter} cannot be contacted in recovery mode")


async def _no_remote_document(_voter: str, _digest: Digest) -> bytes | None:
    return None


async def _reject_trigger_query(leader: str) -> p.TriggersReply:
    raise NoLeader(f"node {leader} cannot be contacted in recovery mode")
