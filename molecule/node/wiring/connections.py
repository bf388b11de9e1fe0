"""Construct the handlers with which the console edits, tests and authorizes one connection."""

from collections.abc import Callable

from molecule.cluster.state.cluster_state import ClusterState
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.resources.credentials import CredentialActions
from molecule.node.design.connection_checks import ConnectionChecks
from molecule.node.design.connection_deployments import (
    ConnectionDeployer,
    ConnectionFileQueries,
)
from molecule.node.design.live_tasks import LiveTasks
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.submission.submitter import AskWorker
from molecule.node.tenants.grant_store import GrantStore


def build_connection_handlers(
    *,
    state: Callable[[], ClusterState],
    ask_worker: AskWorker,
    sources: SourceQueries,
    deployed: DeployedFiles,
    deployer: Deployer,
    credentials: CredentialActions,
    trusts_hub: bool = False,
) -> tuple[object, ...]:
    """Return the owners of the read and action handlers."""
    tasks = WorkerTasks(ask_worker)
    grants = GrantStore(deployer.records, state, sources, trusts_hub)
    return (
        ConnectionFileQueries(state, sources),
        ConnectionDeployer(
            deployer=deployer, state=state, sources=sources, deployed=deployed, tasks=tasks
        ),
        ConnectionChecks(LiveTasks(tasks, deployed, grants), credentials),
    )
