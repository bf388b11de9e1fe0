"""Find the clusters that run an environment or a process."""

from collections.abc import Collection, Sequence

from molecule.access.grants import Resource
from molecule.hybrid.fanout.replies import name_list
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.moves import dropped_sites
from molecule.hybrid.records import SITES
from molecule.model.errors import Conflict, MoleculeError, NotFound, SiteRequired
from molecule.model.hybrid.deployment import HAS_RELEASE, READ_ROLLOUT, RolloutQuery
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.connections import OVERRIDE_CONNECTION
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.processes import (
    FREEZE_PROCESS,
    PAUSE_PROCESS,
    RESUME_PROCESS,
    STOP_PROCESS,
)
from molecule.model.operations.tables_queues_triggers import PAUSE_TRIGGER, RESUME_TRIGGER
from molecule.model.responses.fanout import SiteResult
from molecule.node.access.api_call import ApiCall
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.moves import site_holds
from molecule.node.submission.submitter import find_deployment


class Topology:
    """The hub's sites and attachments. A site that has never enrolled runs nothing."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    def sites(self) -> list[str]:
        """Return all enrolled sites."""
        records = self._context.records.all(SITES)
        return sorted(name for name, site in records.items() if site.enrolment)

    def running(self, environment: str, process: str = "") -> list[str]:
        """Return the clusters that run an environment, or one of its processes. `HUB` is first."""
        records, state = self._context.records, self._context.state()
        attachment = records.all(ATTACHMENTS).get(environment)
        if attachment is None:
            return [HUB]
        known = records.all(SITES)
        sites = [name for name in self.sites() if attachment.includes(name, known[name].labels)]
        sites = [name for name in sites if state.runs_at(environment, process, name)]
        return [HUB, *sites] if state.runs_here(environment, process) else sites

    def dropped(self, environment: str, process: str = "") -> list[str]:
        """Return the sites that have left the attachment, but still run it or this process."""
        found = dropped_sites.of(self._context.records, environment) if environment else []
        return [each.site for each in found if not process or process in each.processes]

    def held(self, environment: str) -> list[str]:
        """Return the sites that know more than this hub. They need not be attached."""
        return [site for site, _, _ in site_holds.holds(self._context.state(), environment)]

    def dropped_targets(self, call: ApiCall, resource: Resource) -> list[str]:
        """Return the dropped sites that a request must reach, because it stops work.

        A resume does not reach them: it would restart the work that has moved elsewhere.
        """
        is_pause = call.operation is OVERRIDE_CONNECTION and call.arguments.get("lever") == "pause"
        if is_pause:
            return self.dropped(resource.environment)
        if call.operation in (PAUSE_PROCESS, FREEZE_PROCESS, STOP_PROCESS, PAUSE_TRIGGER):
            return self.dropped(resource.environment, resource.process)
        return []

    def not_resumed(self, call: ApiCall, resource: Resource) -> list[SiteResult]:
        """Return a result for each dropped site that a resume leaves out."""
        is_resume = (
            call.operation is OVERRIDE_CONNECTION and call.arguments.get("lever") == "resume"
        )
        if not is_resume and call.operation not in (RESUME_PROCESS, RESUME_TRIGGER):
            return []
        error = "the site is dropped, so only a resume with --site reaches it"
        return [
            SiteResult(site=site, outcome="not_applied", error_code=Conflict.code, error=error)
            for site in self.dropped(resource.environment, "" if is_resume else resource.process)
        ]

    async def unconfirmed(self, environment: str, besides: Collection[str]) -> list[str]:
        """Return the other attached sites that may still run an earlier deployment."""
        others = [name for name in self.running(environment) if name != HUB and name not in besides]
        if not others:
            return []
        query = RolloutQuery(environment=environment)
        try:
            rollout = await self._context.calls.call_leader(READ_ROLLOUT, query)
        except MoleculeError:
            return others
        confirmed = {one["site"] for one in rollout.view["sites"] if one["state"] in HAS_RELEASE}
        return [name for name in others if name not in confirmed]

    def using(self, environment: str, connection: str) -> list[str]:
        """Return the clusters that run a process with this connection. `HUB` is first."""
        state = self._context.state()
        users = {
            cluster
            for each in state.deployed_in(environment)
            for gate in state.versions[each.process, each.version].gates
            if gate.connection == connection
            for cluster in self.running(environment, each.process)
        }
        return [name for name in self.running(environment) if name in users or not users]

    def searched(self, environment: str) -> list[str]:
        """Return the sites that a list covers. They keep the history of a process that moved."""
        if environment not in self._context.state().environments:
            return self.sites()
        return [name for name in self.running(environment) if name != HUB]

    def attached(self, process: str = "") -> list[str]:
        """Return the attached environments, or those of them that have a process."""
        deployments = self._context.state().deployments
        names = sorted(self._context.records.all(ATTACHMENTS))
        return [one for one in names if not process or (one, ProcessName(process)) in deployments]

    def deployment(self, process: str, environment: str) -> Resource:
        """Return a process with its environment, which stays empty if it cannot be inferred."""
        if environment:
            return Resource(environment, process)
        try:
            only = find_deployment(self._context.state(), ProcessName(process), "", or_deleted=True)
        except Conflict, NotFound:
            return Resource("", process)  # The hub's handler reports it to a permitted caller.
        return Resource(only.environment, process)

    def resource(self, call: ApiCall) -> Resource:
        """Return the environment and the process that a request names."""
        first, _, rest = call.name.partition("/")
        environment = str(call.arguments.get("environment") or "")
        process = str(call.arguments.get("process") or "")
        match call.operation.scope:
            case Scope.DEPLOYMENT:
                return Resource(first, rest)
            case Scope.PROCESS | Scope.ANY_DEPLOYMENT:
                return self.deployment(first, environment)
            case Scope.ENVIRONMENT | Scope.PART_OF_ENVIRONMENT:
                return Resource(first, process)
            case _:
                return Resource(environment, process)


def only_site(sites: Sequence[str], resource: Resource) -> str:
    """Return the site for a request that must not run at several. Raises `Conflict`."""
    if not sites:
        raise runs_nowhere(resource)
    if len(sites) > 1:
        raise SiteRequired(
            f"{_describe(resource)} runs at sites {name_list(sites)}: choose one with `--site "
            "NAME` (the Molecule-Site header)",
            choices=list(sites),
        )
    return sites[0]


def runs_nowhere(resource: Resource) -> Conflict:
    """Return the error for a request that no cluster can serve."""
    return Conflict(
        f"{_describe(resource)} runs neither on this hub nor at an enrolled site; see `molecule "
        f"site rollout {resource.environment}`"
    )


def _describe(resource: Resource) -> str:
    environment = f"environment {resource.environment}"
    return f"process {resource.process} in {environment}" if resource.process else environment
