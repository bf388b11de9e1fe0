"""Construct the promotion gate, and the handlers for quotas, promotions and deployment history."""

from collections.abc import Callable
from dataclasses import dataclass

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.deployments.promotions import PromotionActions
from molecule.node.actions.deployments.sync_checks import SyncChecks
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.design.environment_switches import EnvironmentSwitches
from molecule.node.design.replay.pages import Replays
from molecule.node.design.replay.requirement import RequiredReplays
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.moves.planner import MovePlanner
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import AskWorker
from molecule.node.tenants.change_set_queries import ChangeSetQueries
from molecule.node.tenants.change_set_store import ChangeSetStore
from molecule.node.tenants.grant_store import GrantStore
from molecule.node.tenants.promotion_gate import PromotionGate
from molecule.node.tenants.quota_and_promotion_actions import EnvironmentPolicyActions


@dataclass(frozen=True, slots=True)
class TenantComponents:
    """The gate that every deployment passes, and the owners of read and action handlers."""

    gate: PromotionGate
    handlers: tuple[object, ...]


def build_tenants(
    *,
    state: Callable[[], ClusterState],
    records: RecordStore,
    forwarder: Forwarder,
    payloads: PayloadStore,
    sources: SourceQueries,
    replays: Replays,
    moves: MovePlanner,
    ask_worker: AskWorker,
    limits: Limits,
    trusts_hub: bool = False,
) -> TenantComponents:
    """Construct this node's components for environments as tenants."""
    store = ChangeSetStore(records, wall_ms)
    replay = RequiredReplays(replays, state, sources, limits)
    grants = GrantStore(records, state, sources, trusts_hub)
    gate = PromotionGate(
        grants=grants,
        store=store,
        forwarder=forwarder,
        sources=sources,
        state=state,
        replay=replay,
        moves=moves,
        limits=limits,
    )
    return TenantComponents(
        gate,
        (
            EnvironmentSwitches(state, sources, payloads, forwarder, gate, records),
            EnvironmentPolicyActions(records, state),
            ChangeSetQueries(store, grants),
            PromotionActions(
                grants=grants,
                store=store,
                forwarder=forwarder,
                payloads=payloads,
                sources=sources,
                state=state,
                replay=replay,
                moves=moves,
                sync_checks=SyncChecks(state, sources, ask_worker),
                limits=limits,
            ),
        ),
    )
