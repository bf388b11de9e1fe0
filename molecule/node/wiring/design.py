"""Construct the handlers of the design API."""

from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.node.access.records.record_store import RecordStore
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.design.draft_keys import DraftKeys
from molecule.node.design.draft_store import DraftStore
from molecule.node.design.draft_writes import DraftWrites
from molecule.node.design.drafts import DraftHandlers
from molecule.node.design.editing import ComponentQueries, EditingActions
from molecule.node.design.execution_cases import ExecutionCaseQueries
from molecule.node.design.guides import GuideQueries
from molecule.node.design.live_tasks import LiveTasks
from molecule.node.design.mcp_tools import ToolHandlers
from molecule.node.design.replay.candidates import Candidates
from molecule.node.design.replay.pages import Replays
from molecule.node.design.webhook_captures import WebhookCaptureHandlers
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.documents.payload_store import PayloadStore
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.listener_openapi import OpenApiQueries
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.executions.lookup import ExecutionQueries
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import AskWorker
from molecule.node.tenants.change_set_store import ChangeSetStore
from molecule.node.tenants.grant_store import GrantStore
from molecule.storage.state_store import StateStore


def build_replays(
    state: Callable[[], ClusterState],
    ask_worker: AskWorker,
    sources: SourceQueries,
    deployed: DeployedFiles,
    *,
    records: RecordStore,
    store: StateStore,
    limits: Limits,
) -> Replays:
    """Return the runner of replays, for the design API or the promotion gate."""
    tasks = WorkerTasks(ask_worker)
    candidates = Candidates(
        state, sources, deployed, ChangeSetStore(records, wall_ms), tasks, limits=limits
    )
    return Replays(candidates, store, tasks, lambda: max(state().time_ms, wall_ms()))


def build_design_handlers(
    *,
    state: Callable[[], ClusterState],
    ask_worker: AskWorker,
    sources: SourceQueries,
    deployed: DeployedFiles,
    records: RecordStore,
    store: StateStore,
    payloads: PayloadStore,
    forwarder: Forwarder,
    limits: Limits,
    trusts_hub: bool = False,
) -> tuple[object, ...]:
    """Return the owners of the design API's read and action handlers."""
    tasks = WorkerTasks(ask_worker)
    live = LiveTasks(tasks, deployed, GrantStore(records, state, sources, trusts_hub))
    executions = ExecutionQueries(state=state, store=store, page_size_max=1)
    return (
        build_replays(
            state, ask_worker, sources, deployed, records=records, store=store, limits=limits
        ),
        ComponentQueries(tasks, state),
        GuideQueries(),
        EditingActions(tasks, deployed),
        live,
        DraftWrites(live, tasks, records, DraftKeys(state, forwarder), wall_ms),
        DraftHandlers(DraftStore(records, state), wall_ms),
        ExecutionCaseQueries(state, executions, sources, store, payloads, tasks),
        WebhookCaptureHandlers(records, wall_ms),
        ToolHandlers(state, sources, tasks),
        OpenApiQueries(state, sources, records),
    )
