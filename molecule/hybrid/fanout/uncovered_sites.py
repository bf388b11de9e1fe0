"""Name the sites that a hub's own response does not cover."""

from collections.abc import Sequence

from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.replies import HIDDEN, name_list
from molecule.hybrid.fanout.topology import Topology
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.hybrid.relay import READ_SITE
from molecule.model.operations.declaration.coverage import HubOnly
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.responses.fanout import UncoveredSites
from molecule.node.access.api_call import ApiCall
from molecule.node.access.records.site_attachment_records import has_sites


def uncovered_sites(
    context: HybridContext, call: ApiCall, coverage: HubOnly, clusters: Clusters | None
) -> list[UncoveredSites]:
    """Return an entry for each environment of a successful request that is attached to sites.

    Without `clusters`, the caller's rights are unknown, so no site and no further environment is
    named.
    """
    topology, operation = Topology(context), call.operation
    resource = topology.resource(call)
    named = resource.environment
    if operation.scope is Scope.CLUSTER:
        named = call.name.partition("/")[0]  # A tenant's admin must not lift the tenant's limits.
    environments = [named]
    if not named:
        environments = [
            one
            for one in topology.attached(resource.process)
            if clusters and clusters.permits(HUB, operation.permission, one)
        ]
    entries = []
    for environment in environments:
        running = topology.running(environment, resource.process)
        sites = [one for one in running if one != HUB]
        is_pinned_to_hub = resource.process and running == [HUB]
        if is_pinned_to_hub or not (sites or has_sites(context.state(), environment)):
            continue
        visible = [one for one in sites if clusters and clusters.permits(one, READ_SITE)]
        visible += [HIDDEN] * (len(visible) < len(sites))
        command = coverage.command.format(environment=environment)
        is_relayed = operation.relay is not None
        entries.append(
            UncoveredSites(
                environment=environment,
                sites=visible,
                runs_at_hub=HUB in running,
                subject=coverage.subject,
                message=_message(coverage, environment, visible, runs_at_hub=HUB in running),
                command=f"{command} --site SITE" if command and is_relayed else command,
                run_at="hub" if is_relayed else "site",
            )
        )
    return entries


def _message(
    coverage: HubOnly, environment: str, sites: Sequence[str], *, runs_at_hub: bool
) -> str:
    names = [one for one in sites if one != HIDDEN]
    groups = [f"{'site' if len(names) == 1 else 'sites'} {name_list(names)}"] if names else []
    groups += ["sites that you may not see"] * (HIDDEN in sites)
    missed = " or ".join(groups) or "the sites that will enrol"
    where = "also runs at sites" if runs_at_hub else "runs only at sites"
    text = (
        f"{coverage.subject} covers only the hub, not {missed}. Environment {environment} {where}."
    )
    return f"{text} {coverage.note}".rstrip()
