"""List the destinations that a deployment would use, for the outbound allow list to check."""

import contextlib

from molecule.component.registry import Registry
from molecule.config import Limits
from molecule.definition import package as packages
from molecule.definition.resources import destinations, environment_codec
from molecule.model.alerting.notification_routes import routes_from_settings
from molecule.model.errors import InvalidProcess, NotFound
from molecule.model.settings.outbound_list import Destination


def collect(
    package: bytes, settings: bytes, registry: Registry, limits: Limits
) -> list[tuple[str, Destination]]:
    """Return the destinations of a package and of all routes, each with the setting that names it.

    `package` may be empty. A package or route that cannot be opened connects to nothing.
    """
    found: list[tuple[str, Destination]] = []
    if package:
        with contextlib.suppress(InvalidProcess):
            opened = packages.open_package(package, settings, registry, limits)
            for name, connection in opened.connections.items():
                used = destinations.of_connection(connection)
                found += ((f"connections.{name}", destination) for destination in used)
    environment = environment_codec.decode(settings)
    for route in routes_from_settings(environment.name, environment.routes):
        used = []
        with contextlib.suppress(InvalidProcess, NotFound):
            _, connection = environment_codec.open_route(settings, route.name, registry, limits)
            used = destinations.of_connection(connection)
        if route.credential and (secret := destinations.of_secret(route.credential)):
            used.append(secret)
        found += ((f"routes.{route.name}", destination) for destination in used)
    return found
