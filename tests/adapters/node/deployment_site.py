"""A node whose worker really parses packages, for testing the deployment of a repository."""

from collections.abc import Mapping
from typing import Any

from molecule.access.policy import ADMIN
from molecule.component.registry import discover
from molecule.design import tasks
from molecule.model.errors import InvalidProcess
from molecule.node.access.records.record_store import RecordStore
from molecule.node.actions.deployments.apply_plan import ApplyPlanner
from molecule.node.actions.deployments.deploy import Deployer
from molecule.node.actions.deployments.promote_rollback import VersionActions
from molecule.node.clocks.cluster_clock import wall_ms
from molecule.node.documents.package_cache import StoredPackages
from molecule.node.moves.planner import MovePlanner
from molecule.node.queries.deployed.deployed_files import DeployedFiles
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.wiring.design import build_replays
from molecule.node.wiring.quotas_and_promotions import build_tenants
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.runtime.process_cache import ProcessCache
from molecule.worker.services import node_requests
from tests.adapters.node.one_node import WITHIN_S, OneNode
from tests.fakes import accepted_repeats

REGISTRY = discover(extensions=False)

ORDERS = """\
molecule: 2
process: orders
trigger: {type: http.listen, path: /orders, reply: accepted, dedup: none}
steps:
  - {id: tell, type: http.request, connection: desk, method: POST, path: /orders, timeout: 5s}
"""
GREET = """\
molecule: 2
process: greet
steps:
  - {id: greet, type: map, to: {greeting: '"Hello " & name'}}
"""
DESK = "connection: desk\nconnector: http\n"
DEV = """\
environment: dev
connections:
  desk: {base_url: "https://desk.dev"}
triggers: {orders: on}
"""
FILES = {
    "processes/orders.yaml": ORDERS,
    "processes/greet.yaml": GREET,
    "connections/desk.yaml": DESK,
    "environments/dev.yaml": DEV,
}


class Site:
    """The deploy, plan and version actions of a node. `apply` creates the environments."""

    def __init__(self, node: OneNode, forwarder: Any = None) -> None:
        self.node = node
        packages = StoredPackages(
            state=lambda: node.state, store=node.store, payloads=node.payloads
        )
        self.sources = SourceQueries(
            state=lambda: node.state, read=packages.read, ask_worker=self.ask_worker
        )
        self.records = RecordStore(lambda: node.state, node.forwarder, wall_ms)
        self.deployed = DeployedFiles(lambda: node.state, self.sources)
        self.tenants = build_tenants(
            moves=MovePlanner(lambda: node.state, self.records, self.sources),
            ask_worker=self.ask_worker,
            replays=build_replays(
                lambda: node.state,
                node.ask_worker,
                self.sources,
                self.deployed,
                records=self.records,
                store=node.store,
                limits=node.limits,
            ),
            state=lambda: node.state,
            records=self.records,
            forwarder=node.forwarder,
            payloads=node.payloads,
            sources=self.sources,
            limits=node.limits,
        )
        self.deploy = Deployer(
            deployed=self.deployed,
            records=self.records,
            gate=self.tenants.gate,
            forwarder=node.forwarder,
            payloads=node.payloads,
            ask_worker=self.ask_worker,
            state=lambda: node.state,
            sources=self.sources,
            limits=node.limits,
        )
        self.apply_plan = ApplyPlanner(
            node="n1",
            deployer=self.deploy,
            gate=self.tenants.gate,
            sources=self.sources,
            state=lambda: node.state,
        )

        self.versions = VersionActions(
            deployer=self.deploy,
            gate=self.tenants.gate,
            node="n1",
            forwarder=forwarder or node.forwarder,
            sources=self.sources,
            state=lambda: node.state,
            limits=node.limits,
        )

    async def ask_worker(self, request: w.WorkerRequest) -> w.WorkerReply:
        cache = ProcessCache(REGISTRY, self.node.limits)
        return await node_requests.handle_request(
            request, cache, REGISTRY, self.node.limits, design=tasks.run
        )

    async def apply(
        self, environment: str = "dev", *, settings_only: bool = False, **changed: str
    ) -> dict[str, str]:
        """Deploy the sample repository and return the version of each process."""
        result = await self.deploy.apply(
            ADMIN,
            environment,
            repository(environment, changed),
            within_s=WITHIN_S,
            settings_only=settings_only,
        )
        return {one["process"]: one["version"] for one in result["processes"]}

    async def apply_files(self, files: Mapping[str, str], environment: str = "dev") -> None:
        """Deploy these files, and accept their writes that have no key."""
        content = {path: text.encode() for path, text in files.items()}
        try:
            await self.deploy.apply(ADMIN, environment, content, within_s=WITHIN_S)
        except InvalidProcess as error:
            if (accepting := accepted_repeats.after(error.message, files)) is None:
                raise
            await self.apply_files(accepting, environment)

    async def plan_of(self, files: Mapping[str, str], environment: str = "dev") -> Any:
        """Return the changes that deploying these files would make."""
        content = {path: text.encode() for path, text in files.items()}
        return await self.apply_plan.plan(ADMIN, environment, content)

    async def plan(
        self, environment: str = "dev", *, settings_only: bool = False, **changed: str
    ) -> Any:
        """Return the changes that `apply` would make with the same arguments."""
        files = repository(environment, changed)
        return await self.apply_plan.plan(ADMIN, environment, files, settings_only=settings_only)


def repository(environment: str, changed: Mapping[str, str]) -> dict[str, bytes]:
    """Return the files of the sample repository.

    `changed` may replace the content of `orders`, `greet`, `desk` or `settings`. An empty string
    removes the file.
    """
    settings = DEV.replace("dev", environment)
    paths = {
        "orders": "processes/orders.yaml",
        "greet": "processes/greet.yaml",
        "desk": "connections/desk.yaml",
        "settings": f"environments/{environment}.yaml",
    }
    files = FILES | {paths["settings"]: settings}
    files |= {paths[name]: text for name, text in changed.items()}
    return {path: text.encode() for path, text in files.items() if text}
