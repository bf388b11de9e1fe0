"""Check that a deployment sends alerts about the cluster only where its author may read them."""

from collections.abc import Awaitable, Callable, Iterator

import orjson

from molecule.access import policy
from molecule.access.policy import Actor, ActorKind
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.errors import Forbidden
from molecule.model.operations.alerts import LIST_ALERTS


async def require(
    actor: Actor, environment: str, read_settings: Callable[[str], Awaitable[bytes]], after: bytes
) -> None:
    """Raise `Forbidden` if the settings `after` add a recipient that `actor` may not add."""
    # A hub checks its own deployers, and a site's reports already list these alerts.
    if actor.kind is ActorKind.HUB or policy.allows(actor, LIST_ALERTS.permission):
        return
    before = await read_settings(environment)
    known = {subscription for _, subscription in _subscriptions(environment, before)}
    for route, subscription in _subscriptions(environment, after):
        if subscription not in known:
            raise Forbidden(
                f"the route {route} would receive alerts about the whole cluster, and "
                f"{actor.kind.value} {actor.name} does not have the permission "
                f"{LIST_ALERTS.permission} for the cluster: add `cluster: false` to the route",
                permission=LIST_ALERTS.permission,
            )


def _subscriptions(environment: str, settings: bytes) -> Iterator[tuple[str, tuple[object, ...]]]:
    """Yield a route's name with each severity and recipient of the cluster's alerts that it has."""
    stored = orjson.loads(settings or b"{}").get("routes", {})
    routes = {route.name: route for route in routes_from_settings(environment, stored)}
    for route in routes.values():
        for each in filter(None, (route, routes.get(route.escalate_to))):
            recipient = (each.by, each.connection, each.credential, each.path, each.to)
            for severity in route.cluster_alerts:
                yield route.name, (severity, *recipient)
