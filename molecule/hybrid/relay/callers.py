"""Carry a caller's identity and rights from a hub to a site, which then limits them."""

from collections.abc import Iterable
from dataclasses import replace

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.relay import allow_list
from molecule.model.hybrid.relay import CONTROL_SITE, DESIGN_AT_SITE, RelayedCaller, RelayedRight
from molecule.model.settings.hybrid_settings import SiteSettings
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.wire.v1 import door_pb2 as d


def for_design(actor: Actor) -> Actor:
    """Return the actor for one design request, in which `site.design` counts as `site.control`.

    The hub translates the permission, because a site checks only `site.control`.
    """
    rights = tuple(
        replace(right, permissions=(*right.permissions, CONTROL_SITE))
        if right.includes(DESIGN_AT_SITE)
        else right
        for right in actor.rights
    )
    return replace(actor, rights=rights, owner=actor.owner and for_design(actor.owner))


def describe(actor: Actor, credentials: d.Credentials) -> RelayedCaller:
    """Return what the hub tells a site about a caller, who comes from `policy.at_site`."""
    return RelayedCaller(
        subject=actor.subject,
        rights=_encode(actor.rights),
        owner=actor.owner.subject if actor.owner else "",
        owner_rights=_encode(actor.owner.rights) if actor.owner else (),
        groups=(actor.owner or actor).groups,
        reason=credentials.reason,
        request=credentials.request,
    )


def site_actor(
    caller: RelayedCaller, settings: SiteSettings, *, needs: str, reads_data: bool
) -> Actor:
    """Return the actor for a relayed request, with no more rights than the site's policy allows.

    The request reaches only the processes for which the caller also has the permission `needs`.
    Without `reads_data`, the actor lacks `payload.read` whatever its rights at the hub are.
    """
    permissions = (
        *allow_list.permissions(settings.allow),
        *((READ_PAYLOADS,) if reads_data else ()),
    )
    policy_limit = tuple(Right(permissions, pattern) for pattern in settings.environments)

    def limited(subject: str, relayed: Iterable[RelayedRight], owner: Actor | None) -> Actor:
        rights = tuple(Right(each.permissions, each.environment, each.process) for each in relayed)
        reach = tuple(
            Right(("*",), right.environment, right.process)
            for right in rights
            if right.includes(needs)
        )
        limits = (policy_limit, reach)
        return Actor(
            ActorKind.HUB, subject, groups=caller.groups, rights=rights, owner=owner, limits=limits
        )

    owner = limited(caller.owner, caller.owner_rights, None) if caller.owner else None
    return limited(caller.subject, caller.rights, owner)


def _encode(rights: Iterable[Right]) -> tuple[RelayedRight, ...]:
    return tuple(
        RelayedRight(
            permissions=each.permissions, environment=each.environment, process=each.process
        )
        for each in rights
        if not each.site
    )
