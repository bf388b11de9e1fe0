"""Describe the credentials that a site's processes use, and that neither it nor the hub has."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Any

from molecule.hybrid.deployment.site_placement import list_sites
from molecule.model.hybrid.deployment import PlanReply, PlanRequest
from molecule.model.naming.credential_references import is_name


def at_site(name: str, environment: str) -> str:
    """Return a site's warning about a credential that its deployed processes lack."""
    return (
        f"the credential {name} is missing, so the processes that use it fail: run `molecule "
        f"credential set {name} --environment {environment}` at the hub or at the site"
    )


def in_rollout(environment: str, sites: Iterable[Mapping[str, Any]]) -> list[str]:
    """Return a warning for each credential that the views of these sites show as missing."""
    lacking = defaultdict[str, list[str]](list)
    for site in sites:
        for each in site["credentials"]:
            if each["state"] == "missing":
                lacking[each["credential"]].append(site["site"])
    return [
        f"{list_sites(lacking[name])}: {at_site(name, environment)}" for name in sorted(lacking)
    ]


def not_at_hub(request: PlanRequest, at_hub: Collection[str]) -> list[str]:
    """Return the credentials that a site's processes would use, and that the hub lacks."""
    used = {use.credential for use in request.credentials if is_name(use.credential)}
    return sorted(used.difference(at_hub))


def in_plan(request: PlanRequest, reply: PlanReply | str, at_hub: Collection[str]) -> Iterator[str]:
    """Yield what a plan says about a site. `reply` is a string if the site could not be asked."""
    reported = None if isinstance(reply, str) else reply.missing_credentials
    for name in not_at_hub(request, at_hub):
        command = f"molecule credential set {name} --environment {request.environment}"
        if reported is None:
            yield f"may lack the credential {name}, which the hub does not have: {command}"
        elif name in reported:
            yield f"will lack the credential {name}, which the hub does not have either: {command}"
