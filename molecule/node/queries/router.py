"""Route each read from the gateway to the method that handles it.

Reads use this node's replica. The gateway service decides whether to catch it up first.
"""

from collections.abc import Callable, Iterable, Mapping

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import NodeConfig
from molecule.model.errors import NotFound
from molecule.model.operations.declaration.base import SIGNED_IN, Operation, ReadOperation
from molecule.model.operations.declaration.placement import Local
from molecule.node.access.payloads.declared_queues import DeclaredQueues
from molecule.node.access.resource_locator import ResourceLocator
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.dead_letter_reader import DeadLetterReader
from molecule.node.documents.package_cache import StoredPackages
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.leader.trigger_health import TriggerHealthClient
from molecule.node.operation_handlers import (
    View,
    find_handlers,
)
from molecule.node.queries.alerts import AlertQueries
from molecule.node.queries.approvals import ApprovalQueries
from molecule.node.queries.change_feed import TopicQueries
from molecule.node.queries.cluster_status import ClusterQueries
from molecule.node.queries.connection_sessions import SessionsClient
from molecule.node.queries.dead_letters import DeadLetterQueries
from molecule.node.queries.deployed.deployments import DeploymentQueries
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.environments import EnvironmentQueries
from molecule.node.queries.executions.balances import BalanceQueries
from molecule.node.queries.executions.in_doubt_requests import InDoubtRequestQueries
from molecule.node.queries.executions.load_progress import ProgressQueries
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.node.queries.executions.outcomes import OutcomeQueries
from molecule.node.queries.executions.steps import StepQueries
from molecule.node.queries.list_pages import page_of
from molecule.node.queries.next_steps import NextSteps
from molecule.node.queries.partners import PartnerQueries
from molecule.node.queries.queues import QueueQueries
from molecule.node.queries.record_names import RecordNames
from molecule.node.queries.records.rejections import Rejections
from molecule.node.queries.records.search import RecordSearch
from molecule.node.queries.records.tracer import TraceSources
from molecule.node.queries.replications import ReplicationQueries
from molecule.node.queries.sync_history import SyncHistoryQueries
from molecule.node.queries.syncs import SyncQueries
from molecule.node.queries.tables import TableQueries
from molecule.node.queries.triggers_bulk_changes import OperatorControlQueries
from molecule.node.queries.why_and_failover_reports import ExplanationQueries
from molecule.scheduler.slow_start import SlowStart
from molecule.scheduler.stalled_voters import StalledVoters
from molecule.storage.state_store import StateStore


class QueryRouter:
    """Calls the `@handles_read` methods of the query classes and of `extra_owners`.

    The query classes need only the replica and the store, so they also work in recovery mode.
    """

    def __init__(
        self,
        *,
        config: NodeConfig,
        state: Callable[[], ClusterState],
        store: StateStore,
        payloads: PayloadStore,
        leader: Callable[[], str | None],
        members: Callable[[], View],
        triggers: TriggerHealthClient,
        sessions: SessionsClient | None = None,
        age_s: Callable[[], float | None] = lambda: 0.0,
        extra_owners: Iterable[object] = (),
        slow_start: SlowStart | None = None,
        sources: SourceQueries | None = None,
        stalled: Callable[[], StalledVoters] = dict,
    ) -> None:
        self._age_s, self._config, self._leader = age_s, config, leader
        self.state = state
        page_size_max = config.limits.page_size_max
        packages = StoredPackages(state=state, store=store, payloads=payloads)
        self.locator = ResourceLocator(state, store, DeclaredQueues(state, packages.read))
        self.executions = ExecutionQueries(state=state, store=store, page_size_max=page_size_max)
        deployments = DeploymentQueries(
            state=state,
            triggers=triggers,
            sessions=sessions,
            confirmed_leader=self._confirmed_leader,
        )
        next_steps = NextSteps(state=state, store=store, payloads=payloads, sources=sources)
        explanations = ExplanationQueries(
            next_steps=next_steps,
            state=state,
            store=store,
            payloads=payloads,
            locator=self.locator,
            execution=self.executions.get,
            limits=config.limits,
            leader=self._confirmed_leader,
        )
        explanations.slow_start = slow_start
        balances = BalanceQueries(
            state=state, store=store, execution=self.executions.get, now_ms=wall_ms
        )
        self.dead_letters = DeadLetterQueries(
            unread_count=balances.unread_rows,
            next_steps=next_steps,
            state=state,
            store=store,
            payloads=payloads,
            execution=self.executions.get,
            page_size_max=page_size_max,
        )
        self.record_names = RecordNames(self.executions.get, self.dead_letters.row, next_steps)
        self.approvals = ApprovalQueries(
            state=state, store=store, payloads=payloads, page_size_max=page_size_max
        )
        rejections = Rejections(state, DeadLetterReader(state, store, payloads), page_size_max)
        owners = (
            RecordSearch(
                TraceSources(state, store.records, self.executions, rejections, balances),
                is_hub=config.hub is not None,
                page_size_max=page_size_max,
            ),
            self.executions,
            StepQueries(state=state, store=store, payloads=payloads, executions=self.executions),
            OutcomeQueries(
                state=state,
                store=store,
                retries=self.executions.retries,
                page_size_max=page_size_max,
                now_ms=wall_ms,
            ),
            self.dead_letters,
            self.approvals,
            deployments,
            explanations,
            ClusterQueries(
                config=config,
                state=state,
                leader=leader,
                members=members,
                is_current=self._is_current,
                stalled=stalled,
            ),
            TableQueries(state=state, page_size_max=page_size_max),
            PartnerQueries(state=state, page_size_max=page_size_max),
            QueueQueries(state=state, page_size_max=page_size_max),
            OperatorControlQueries(
                record_name=self.record_names.of_item,
                execution=self.executions.get,
                has_left_out_all=balances.has_left_out_all,
                state=state,
                locator=self.locator,
                processes=deployments.with_trigger,
                page_size_max=page_size_max,
            ),
            ReplicationQueries(state=state, store=store, read=self.read),
            SyncQueries(state, self.read),
            SyncHistoryQueries(state),
            balances,
            AlertQueries(state),
            TopicQueries(),
            InDoubtRequestQueries(store=store, payloads=payloads, execution=self.executions.get),
            ProgressQueries(
                store=store,
                payloads=payloads,
                execution=self.executions.get,
                balance=balances.of_execution,
            ),
            EnvironmentQueries(state),
            *extra_owners,
        )
        self.handlers = find_handlers(ReadOperation, owners)

    def operation(self, resource: str) -> Operation:
        """Return the operation for a name from the wire. Reading an unknown one finds nothing."""
        handler = self.handlers.get(resource)
        return (
            handler.operation
            if handler
            else ReadOperation(resource, permission=SIGNED_IN, runs=Local.GATEWAY)
        )

    async def read(self, operation: ReadOperation, name: str, query: Mapping[str, str]) -> View:
        """Return the resource as plain JSON. Raises `NotFound`, naming what is missing."""
        return await self.read_resource(operation.name, name, query)

    async def read_resource(self, resource: str, name: str, query: Mapping[str, str]) -> View:
        """Like `read`, but for an operation name from the wire, which may be unknown here."""
        handler = self.handlers.get(resource)
        if handler is None:
            raise NotFound(f"there is no resource {resource}")
        view = await handler.method(name, query)
        if isinstance(handler.operation, ReadOperation) and handler.operation.whole_list:
            return page_of(view["items"], query)
        return view

    def _confirmed_leader(self) -> str | None:
        """Return the leader, or None if no majority has confirmed it within one lease."""
        return self._leader() if self._is_current() else None

    def _is_current(self) -> bool:
        age_s = self._age_s()
        return age_s is not None and age_s * 1000 < self._config.effective_timing.lease_ms
