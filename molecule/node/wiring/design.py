"""Construct the handlers of the design API."""

from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.node.design.components import ComponentQueries
from molecule.node.design.editing import EditingActions
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.queries.deployed_files import DeployedFiles
from molecule.node.submission.submitter import AskWorker


def build_design_handlers(
    *, state: Callable[[], ClusterState], ask_worker: AskWorker, deployed: DeployedFiles
) -> tuple[object, ...]:
    """Return the owners of the design API's read and action handlers."""
    tasks = WorkerTasks(ask_worker)
    return (ComponentQueries(tasks, state), EditingActions(tasks, deployed))
