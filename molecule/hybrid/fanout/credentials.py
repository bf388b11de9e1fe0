"""Add to the hub's credentials which value each site uses. No site is asked."""

from collections.abc import Iterable

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.hybrid.fanout.clusters import Clusters
from molecule.hybrid.fanout.replies import Json
from molecule.hybrid.routing import CallRouter
from molecule.model.errors import LinkDown
from molecule.model.hybrid.deployment import READ_ROLLOUT, RolloutQuery
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.operations.hybrid.sites import LIST_SITES
from molecule.node.access.api_call import ApiCall


async def list_with_sites(
    calls: CallRouter, clusters: Clusters, call: ApiCall, attached: Iterable[str]
) -> Json:
    """Return the credentials. One that only sites have gets a row with the version 0."""
    replies = await clusters.read(call.operation, call.name, {HUB: call.arguments})
    replies.require_hub()
    rows = {(row["environment"], row["credential"]): row for row in replies.views[HUB]["items"]}
    for environment in attached:
        may_list = policy.allows(clusters.actor, call.operation.permission, Resource(environment))
        if not may_list or call.arguments.get("environment", "") not in ("", environment):
            continue
        rollout = await calls.call_leader(READ_ROLLOUT, RolloutQuery(environment=environment))
        for site in rollout.view["sites"]:
            name = site["site"]
            if not clusters.permits(name, LIST_SITES.permission, environment):
                continue
            if not site["connected"]:
                replies.errors[name] = LinkDown(f"site {name} is not connected")
            for credential in site["credentials"]:
                key = (environment, credential["credential"])
                use = {"site": name, "source": _source(credential), "state": credential["state"]}
                rows.setdefault(key, _without_value(*key)).setdefault("sites", []).append(use)
    return {"items": [rows[key] for key in sorted(rows)], "next": None, **replies.omissions()}


def _source(credential: Json) -> str:
    if credential["state"] == "local":
        return "site"
    return "hub_for_site" if credential["only_this_site"] else "hub"


def _without_value(environment: str, name: str) -> Json:
    unset = {"version": 0, "set_at_ms": 0, "actor": "", "master_key": ""}
    return {"environment": environment, "credential": name, **unset}
