"""Find what a hub keeps under a site's name, so that a later site does not inherit it."""

from dataclasses import replace

import orjson

from molecule.hybrid.deployment import site_credentials
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.monitoring.report_store import SITE_REPORTS
from molecule.model.errors import WrongState
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.records.site_attachment_records import ATTACHMENTS
from molecule.node.access.rights_directory import GRANTS
from molecule.wire.v1 import commands_pb2 as c


def deletions(records: RecordStore, site: str) -> list[c.AccessChange]:
    """Return the changes that delete a site's report, credentials, grants and attachments."""
    changes = [SITE_REPORTS.delete(site), *site_credentials.deletions(records, site)]
    changes += (
        GRANTS.delete(name) for name, grant in records.all(GRANTS).items() if grant.site == site
    )
    for environment, attachment in records.all(ATTACHMENTS).items():
        if site in attachment.sites:
            # The stages remain, because changing them would restart a halted rollout.
            kept = replace(
                attachment, sites=tuple(each for each in attachment.sites if each != site)
            )
            version = records.version(ATTACHMENTS, environment)
            changes.append(ATTACHMENTS.put(environment, kept, expected=version))
    return changes


async def require_no_overrides(context: HybridContext, site: str) -> None:
    """Raise `WrongState` if an environment has overrides for the name.

    Deleting them would not last, because the next `apply` restores them from the files.
    """
    environments = [
        name
        for name in sorted(context.state().environments)
        if site in orjson.loads(await context.sources.settings(name) or b"{}").get("sites", {})
    ]
    if environments:
        raise WrongState(
            f"the overrides of the removed site {site} remain in {', '.join(environments)}; "
            f"delete `sites.{site}` from each environment's file and apply it, or run "
            f"`molecule site add {site} --keep-overrides` to give them to the new site"
        )
