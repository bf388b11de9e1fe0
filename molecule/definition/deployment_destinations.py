"""List the destinations that a deployment would use, for the outbound allow list and for plans."""

import contextlib

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import destinations, environment_codec
from molecule.definition.resources.build_results import Connection
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.errors import InvalidProcess, NotFound
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.settings.destination_changes import ANY_SITE, VIA_HUB, is_checked_at_deployment
from molecule.model.settings.outbound_list import ANY_URL, Destination


def receivers(
    package: bytes, settings: bytes, registry: Registry, limits: Limits
) -> list[tuple[str, Destination]]:
    """Return where a package may send data, or the notification routes if `package` is empty.

    Unlike `collect`, this omits secrets and certificate files, and includes the hosts in the
    settings of extension connectors.
    """
    connections, sites = (
        _of_package(package, settings, registry, limits)
        if package
        else (_of_routes(settings, registry, limits), [])
    )
    return [
        (setting, destination)
        for setting, connection in connections.items()
        for destination in destinations.receivers(connection)
    ] + sites


def collect(
    package: bytes, settings: bytes, registry: Registry, limits: Limits
) -> tuple[list[tuple[str, Destination]], list[tuple[str, str, Destination]]]:
    """Return the destinations of a package and of all routes, and those of their secrets.

    Each item starts with the setting that names it. `package` may be empty. A package or route that
    cannot be opened connects to nothing.
    """
    found: list[tuple[str, Destination]] = []
    secrets: list[tuple[str, str, Destination]] = []
    if package:
        connections, sites = _of_package(package, settings, registry, limits)
        found += filter(is_checked_at_deployment, sites)
        for setting, connection in connections.items():
            found += ((setting, each) for each in destinations.of_connection(connection))
            secrets += ((setting, *use) for use in destinations.of_credentials(connection))
    environment = environment_codec.decode(settings)
    routes = _of_routes(settings, registry, limits)
    for route in routes_from_settings(environment.name, environment.routes):
        setting = f"routes.{route.name}"
        if opened := routes.get(setting):
            found += ((setting, each) for each in destinations.of_connection(opened))
            uses = destinations.of_credentials(opened, route.credential)
            secrets += ((setting, *use) for use in uses)
        if route.credential and (secret := destinations.of_secret(route.credential)):
            found.append((setting, secret))
    return found, secrets


def _of_package(
    package: bytes, settings: bytes, registry: Registry, limits: Limits
) -> tuple[dict[str, Connection], list[tuple[str, Destination]]]:
    """Return the package's connections, and where else its trigger and steps send data."""
    try:
        opened = packages.open_package(package, settings, registry, limits)
    except InvalidProcess:
        return {}, []
    listening = opened.definition.trigger.listening
    sites = [(VIA_HUB, Destination("site", HUB))] if listening and listening.via_hub else []
    for step in opened.definition.all_steps():
        if step.capabilities.uses_site_outbox:
            site = step.config.template("site")
            name = str(site.shape) if site.fixed else ANY_SITE
            sites.append((f"steps.{step.path}", Destination("site", name)))
        elif step.capabilities.downloads and "url" in step.config and step.config.has("url"):
            sites.append((f"steps.{step.path}", ANY_URL))
    return {f"connections.{name}": each for name, each in opened.connections.items()}, sites


def _of_routes(settings: bytes, registry: Registry, limits: Limits) -> dict[str, Connection]:
    environment = environment_codec.decode(settings)
    connections = {}
    for route in routes_from_settings(environment.name, environment.routes):
        with contextlib.suppress(InvalidProcess, NotFound):
            _, connection = environment_codec.open_route(settings, route.name, registry, limits)
            connections[f"routes.{route.name}"] = connection
    return connections
