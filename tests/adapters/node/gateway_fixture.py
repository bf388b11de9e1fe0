"""The gateway service of a single node, for testing the operations that callers can request."""

import hashlib
from pathlib import Path
from typing import Any

import orjson

from molecule.access.policy import Actor
from molecule.cli.local.cluster_folder import new_master_key
from molecule.model.errors import MoleculeError, NoLeader
from molecule.model.runtime.disk_usage import DiskPressure
from molecule.node.access.authentication import Authenticator
from molecule.node.access.authorizer import Authorizer
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import RequestGuard
from molecule.node.actions.administration.alerts import AlertActions
from molecule.node.actions.administration.drain import DrainActions
from molecule.node.actions.administration.key_reconciliation import KeyReconciliation
from molecule.node.actions.administration.membership import MembershipActions
from molecule.node.actions.administration.upgrades import UpgradeActions
from molecule.node.actions.executions.approvals import ApprovalActions
from molecule.node.actions.executions.bulk import BulkActions
from molecule.node.actions.executions.dead_letters import DeadLetterActions
from molecule.node.actions.executions.executions import ExecutionActions
from molecule.node.actions.executions.recovery import RecoveryActions
from molecule.node.actions.executions.signals import SignalActions
from molecule.node.actions.repair.planning import Repairs
from molecule.node.actions.repair.sources import RepairSources
from molecule.node.actions.resources.connections import ConnectionActions
from molecule.node.actions.resources.credentials import CredentialActions
from molecule.node.actions.resources.operator_controls import OperatorControls
from molecule.node.actions.resources.processes import ProcessActions
from molecule.node.actions.resources.replications import ReplicationActions
from molecule.node.actions.resources.tables import TableActions
from molecule.node.actions.router import ActionRouter
from molecule.node.certificates.expiry import CertificateExpiry, ExpiryByNode
from molecule.node.documents.package_cache import StoredPackages
from molecule.node.documents.replica_locator import ReplicaLocator
from molecule.node.notifications.routes import NotificationRoutes
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.router import QueryRouter
from molecule.node.replication.member_addresses import MemberAddresses
from molecule.node.replication.read_barrier import ReadBarrier
from molecule.node.services.gateway_service import GatewayService
from molecule.node.services.submission_pipeline import SubmissionPipeline
from molecule.node.submission.submitter import Speculate, Submitter
from molecule.node.tenants.grant_store import GrantStore
from molecule.rpc.document_service import MissingDocuments
from molecule.rpc.pki.certificates import KeyPair
from molecule.vault.vault import Vault
from molecule.wire.v1 import door_pb2 as d
from molecule.wire.v1 import peer_pb2 as p
from molecule.wire.v1 import worker_pb2 as w
from tests.adapters.node.deployment_site import Site
from tests.adapters.node.one_node import OneNode
from tests.fakes.raft_view import FakeRaftView
from tests.fakes.triggers import empty_trigger_health

TOKEN = "mol_test"
ADMIN = d.Credentials(bearer=TOKEN)


def single_voter_locator(node: OneNode) -> ReplicaLocator:
    """Return a replica locator for a single voter that stores every document."""

    async def nothing_is_missing(index: int) -> tuple[int, list[str]]:
        return index, []

    async def no_other_voter(_voter: str, _index: int) -> MissingDocuments:
        raise NoLeader("there is no other voter")

    return ReplicaLocator(
        me="n1",
        voters=lambda: ["n1"],
        missing_at=no_other_voter,
        missing_here=nothing_is_missing,
        referenced=lambda: (node.state.index, len(node.state.documents)),
    )


def query_dispatcher(node: OneNode) -> QueryRouter:
    """Return the query dispatcher of the node."""
    return QueryRouter(
        config=node.config,
        state=lambda: node.state,
        store=node.store,
        payloads=node.payloads,
        leader=lambda: "n1",
        members=lambda: {"voters": ["n1"], "learners": []},
        triggers=empty_trigger_health(),
    )


def repairs_of(node: OneNode, reads: QueryRouter, submitter: Submitter) -> Repairs:
    sources = RepairSources(
        state=lambda: node.state,
        reads=reads,
        store=node.store,
        payloads=node.payloads,
        ask_worker=node.ask_worker,
        page_size=node.limits.page_size_max,
    )
    return Repairs(sources, submitter)


class GatewayFixture:
    """A node's gateway service with all its actions, and switches for injecting failures.

    Executions listed in `behind` reach the node's replica only when a read barrier runs.
    """

    leader = "n2"

    def __init__(self, node: OneNode, speculate: Speculate | None = None) -> None:
        self.node = node
        self.behind: list[str] = []
        self.deployed_behind: list[str] = []
        """Processes that reach the replica only when a read barrier runs."""
        self.caught_up = 0
        self.caught_up_to = 0
        """The log index at which the last read barrier ran."""
        self.changes: list[p.ChangeRequest] = []
        self.tested: list[w.TestConnection] = []
        self.is_partitioned = False
        self.change_fails: list[MoleculeError] = []
        """Errors that successive membership changes raise. The last one repeats forever."""
        limits = node.limits
        self.submitter = submit = Submitter(
            node="n1",
            state=lambda: node.state,
            forwarder=node.forwarder,
            payloads=node.payloads,
            ask_worker=node.ask_worker,
            limits=limits,
            speculate=speculate,
        )
        reads = query_dispatcher(node)
        self.repairs = repairs_of(node, reads, submit)
        self.approvals = ApprovalActions(
            forwarder=node.forwarder, reads=reads.approvals, limits=limits
        )
        guard = RequestGuard(
            Authenticator(hashlib.sha256(TOKEN.encode()).hexdigest()),
            Authorizer(reads.locator, self._catch_up),
        )
        actions = self._actions(node, reads, submit)
        self.raft = FakeRaftView()
        freshness = self.raft.freshness(lease_s=0.02)
        self.pipeline = SubmissionPipeline(
            freshness=freshness,
            guard=guard,
            submitter=submit,
            repairs=self.repairs,
            queries=reads,
            replica=node.replica,
            store=node.store,
            payloads=node.payloads,
            barrier=actions.barrier,
            until_applied=self._until_applied,
            limits=limits,
        )
        self.service = GatewayService(
            freshness=freshness,
            guard=guard,
            pipeline=self.pipeline,
            actions=actions,
            queries=reads,
            replica=node.replica,
            health=lambda: {"ready": True},
            metrics=lambda _form: b"molecule_build_info 1\n",
        )

    def _actions(self, node: OneNode, reads: QueryRouter, submit: Submitter) -> ActionRouter:
        site, limits, forwarder = Site(node), node.limits, node.forwarder
        self.membership = self._members(node)
        owners = (
            DeadLetterActions(repairs=self.repairs, forwarder=forwarder, limits=limits),
            RecoveryActions(self.repairs),
            KeyReconciliation(self.repairs.sources, forwarder),
            *self._controls(node, reads),
            ReplicationActions(
                forwarder=forwarder,
                state=lambda: node.state,
                test=self.test_everywhere,
                limits=limits,
            ),
            site.deploy,
            site.apply_plan,
            site.versions,
            ExecutionActions(forwarder=forwarder, state=lambda: node.state, limits=limits),
            DrainActions(
                forwarder=forwarder,
                state=lambda: node.state,
                replica_locator=single_voter_locator(node),
                limits=limits,
            ),
            TableActions(forwarder=forwarder, state=lambda: node.state, limits=limits),
            self._credentials(node),
            *self._processes(node),
            SignalActions(forwarder=forwarder, payloads=node.payloads, limits=limits),
            self.approvals,
            self.membership,
            self.upgrades(node),
            AlertActions(forwarder=forwarder, state=lambda: node.state),
        )
        barrier = ReadBarrier(self._catch_up, limits.gateway_wait_for_leader_ms / 1000)
        return ActionRouter(owners, barrier=barrier, read=reads.read)

    def _controls(self, node: OneNode, reads: QueryRouter) -> tuple[OperatorControls, BulkActions]:
        packages = StoredPackages(
            state=lambda: node.state, store=node.store, payloads=node.payloads
        )
        sources = SourceQueries(
            state=lambda: node.state, read=packages.read, ask_worker=node.ask_worker
        )
        return (
            OperatorControls(
                forwarder=node.forwarder,
                state=lambda: node.state,
                sources=sources,
                limits=node.limits,
                now_ms=node.now_ms,
            ),
            BulkActions(
                forwarder=node.forwarder,
                state=lambda: node.state,
                repairs=self.repairs,
                limits=node.limits,
                now_ms=node.now_ms,
            ),
        )

    def _credentials(self, node: OneNode) -> CredentialActions:
        self.master_key = Path(node.config.data) / "master.key"
        self.master_key.write_text(new_master_key())
        self.vault = Vault(f"file:{self.master_key}", node="n1")
        return CredentialActions(
            vault=self.vault,
            forwarder=node.forwarder,
            state=lambda: node.state,
            limits=node.limits,
        )

    def _processes(self, node: OneNode) -> tuple[ProcessActions, ConnectionActions]:
        packages = StoredPackages(
            state=lambda: node.state, store=node.store, payloads=node.payloads
        )
        sources = SourceQueries(
            state=lambda: node.state, read=packages.read, ask_worker=node.ask_worker
        )
        return (
            ProcessActions(
                forwarder=node.forwarder,
                state=lambda: node.state,
                limits=node.limits,
            ),
            ConnectionActions(
                forwarder=node.forwarder,
                limits=node.limits,
                state=lambda: node.state,
                test=self.test_everywhere,
                routes=NotificationRoutes(state=lambda: node.state, settings=sources.settings),
            ),
        )

    def _members(self, node: OneNode) -> MembershipActions:
        return MembershipActions(
            config=node.config,
            forwarder=node.forwarder,
            state=lambda: node.state,
            addresses=MemberAddresses(node.config),
            replica_locator=single_voter_locator(node),
            change=self._change,
            leader=lambda: self.leader,
        )

    def upgrades(self, node: OneNode) -> UpgradeActions:
        """Return upgrade actions whose process check raises the first of `recheck_errors`."""
        self.recheck_errors: list[MoleculeError] = []
        self.level = DiskPressure.ROOMY
        self.expiries: dict[str, CertificateExpiry | None] = {}

        async def recheck(_actor: Actor, _environment: str) -> list[str]:
            if self.recheck_errors:
                raise self.recheck_errors[0]
            return []

        async def certificates() -> ExpiryByNode:
            return self.expiries

        packages = StoredPackages(
            state=lambda: node.state, store=node.store, payloads=node.payloads
        )
        sources = SourceQueries(
            state=lambda: node.state, read=packages.read, ask_worker=node.ask_worker
        )
        records = RecordStore(lambda: node.state, node.forwarder, lambda: node.at_ms)
        return UpgradeActions(
            config=node.config,
            state=lambda: node.state,
            forwarder=node.forwarder,
            addresses=MemberAddresses(node.config),
            replica_locator=single_voter_locator(node),
            admission=lambda: (self.level, "n1"),
            recheck=recheck,
            store=node.store,
            sources=sources,
            grants=GrantStore(records, lambda: node.state, sources),
            certificates=certificates,
            now_ms=lambda: node.at_ms,
        )

    def with_authority(self, ca: KeyPair) -> None:
        """Give the node a CA certificate without the CA key."""
        folder = Path(self.node.config.data)
        (folder / "ca.pem").write_bytes(ca.certificate_pem)

    async def test_everywhere(self, order: w.TestConnection) -> p.TestReply:
        """Record the connection test and return a reply from one node."""
        self.tested.append(order)
        return p.TestReply(
            nodes=[
                p.TestReply.OfNode(
                    node="n1", told=w.ConnectionTested(seen="answered", compared=b"{}")
                )
            ]
        )

    async def act(self, action: str, name: str, /, **fields: object) -> Any:
        request = d.ActRequest(credentials=ADMIN, action=action, id=name, json=orjson.dumps(fields))
        return orjson.loads((await self.service.act(request)).json)

    async def retry(self, execution: str, key: str = "") -> str:
        """Resubmit the input of an execution and return the ID of the new execution."""
        submission = d.Submission(idempotency_key=key or f"again {execution}")
        request = d.SubmitRequest(credentials=ADMIN, retry_of=execution, submissions=[submission])
        (result,) = (await self.service.submit(request, 5.0)).results
        assert not result.refused_code, result.refused_message
        return result.execution

    async def _catch_up(self) -> None:
        if self.is_partitioned:
            raise NoLeader("no majority confirmed the read in time")
        self.caught_up += 1
        self.caught_up_to = self.node.state.index
        behind, self.behind = self.behind, []
        for name in behind:
            await self.node.submit(name)
        while self.deployed_behind:
            await self.node.deploy(self.deployed_behind.pop())

    async def _change(self, request: p.ChangeRequest) -> int:
        self.changes.append(request)
        if self.change_fails:
            raise self.change_fails.pop(0) if self.change_fails[1:] else self.change_fails[0]
        return 1

    async def _until_applied(self, _index: int) -> None:
        return

    async def read(
        self, resource: str, name: str = "", *, bearer: str = TOKEN, **query: str
    ) -> Any:
        request = d.ReadRequest(
            credentials=d.Credentials(bearer=bearer), resource=resource, id=name, query=query
        )
        return orjson.loads((await self.service.read(request)).json)
