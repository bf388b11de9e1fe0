"""Plan how a site's labels, or its removal, change the environments that are attached to it."""

from collections.abc import Mapping

from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.moves.hub_planner import HubPlanner
from molecule.hybrid.records import SITES
from molecule.node.access.records.site_attachment_records import ATTACHMENTS, attached_clusters
from molecule.node.moves.planner import MovePlan
from molecule.node.moves.records import DROPPED
from molecule.wire.v1 import commands_pb2 as c


async def of_labels(
    context: HybridContext, site: str, labels: Mapping[str, str] | None
) -> list[MovePlan]:
    """Return a plan for each environment that the site joins or leaves. None removes the site."""
    planner, plans = HubPlanner(context), []
    known = context.records.get(SITES, site)
    for environment, attachment in context.records.all(ATTACHMENTS).items():
        is_attached = known is not None and attachment.includes(site, known.labels)
        if is_attached == (labels is not None and attachment.includes(site, labels)):
            continue
        clusters = set(attached_clusters(context.state(), environment) or ()) ^ {site}
        plans.append(await planner.of_clusters(environment, sorted(clusters)))
    return plans


async def on_removal(context: HybridContext, site: str) -> list[c.AccessChange]:
    """Return the changes that remember where triggers last ran, and forget the site's drops."""
    plans = await of_labels(context, site, None)
    changes = [each for plan in plans for each in plan.records if each.kind != DROPPED.name]
    dropped = context.records.all(DROPPED).items()
    return changes + [DROPPED.delete(name) for name, each in dropped if each.site == site]
