"""List the destinations of processes at each site, for a plan.

Only a process's connections differ between sites. Each connection is therefore resolved once for
each distinct set of settings, and each process is compiled once, instead of once for each site.
"""

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Self

import orjson

from molecule.definition.resources.process_settings import connections_in
from molecule.model.network.dependencies import Endpoint
from molecule.model.settings import destination_changes, site_overrides
from molecule.model.settings.credential_bindings import CredentialUse
from molecule.model.settings.outbound_list import Destination
from molecule.model.settings.site_overrides import Settings
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants.destination_checks import Uses

_Receivers = list[tuple[str, Destination]]
_ConnectionKey = tuple[str, tuple[tuple[str, str], ...]]
"""A connection's name, and the files that define it. Versions may have different copies."""


@dataclass(frozen=True, slots=True)
class _Connection:
    receivers: _Receivers
    uses: Uses
    endpoints: list[Endpoint]

    @classmethod
    def decode(cls, name: str, described: Mapping[str, Any]) -> Self:
        setting = f"connections.{name}"
        destinations = ((setting, Destination(**each)) for each in described["destinations"])
        credentials = (
            CredentialUse(setting, reference, Destination(**each))
            for reference, each in described["credential_uses"]
        )
        return cls(
            [(setting, Destination(**each)) for each in described["receivers"]],
            Uses(tuple(destinations), tuple(credentials)),
            [Endpoint.model_validate(each) for each in described["endpoints"]],
        )


@dataclass(slots=True)
class SiteDestinations:
    """The destinations of some packages with one version of an environment's settings.

    A package with a connection that is invalid at a site connects to nothing there.
    """

    sources: SourceQueries
    settings: Mapping[str, Settings]
    """By site."""
    _keys: dict[bytes, list[_ConnectionKey]] = field(default_factory=dict)
    _connections: dict[_ConnectionKey, dict[str, _Connection | None]] = field(default_factory=dict)
    _steps: dict[bytes, _Receivers] = field(default_factory=dict)
    _route_uses: dict[bytes, Uses] = field(default_factory=dict)

    @classmethod
    async def load(
        cls,
        sources: SourceQueries,
        packages: Iterable[bytes],
        stored: Settings,
        sites: Sequence[str],
    ) -> Self:
        """Have a worker resolve the packages' connections with the settings of each site."""
        loaded = cls(sources, {site: site_overrides.for_site(stored, site) for site in sites})
        for package in packages:
            loaded._keys[package] = keys = _connection_keys(package)
            for key in keys:
                if key not in loaded._connections:
                    loaded._connections[key] = await loaded._resolve(stored["environment"], key)
            await asyncio.sleep(0)
        return loaded

    async def _resolve(
        self, environment: str, key: _ConnectionKey
    ) -> dict[str, _Connection | None]:
        name, files = key
        sharing = defaultdict[bytes, list[str]](list)
        for site, settings in self.settings.items():
            sharing[orjson.dumps(settings["connections"].get(name, {}))].append(site)
        results = await self.sources.connection_needs(environment, name, dict(files), list(sharing))
        resolved: dict[str, _Connection | None] = {}
        for sites, each in zip(sharing.values(), results, strict=True):
            resolved |= dict.fromkeys(sites, _Connection.decode(name, each) if each else None)
        return resolved

    def _connections_at(self, site: str, package: bytes) -> list[_Connection] | None:
        found = [self._connections[key][site] for key in self._keys[package]]
        return list(filter(None, found)) if all(found) else None

    async def _of_steps(self, site: str, package: bytes) -> _Receivers:
        """Return the sites to which the package sends. `site` is any one at which it is valid."""
        if package not in self._steps:
            settings = self._narrowed(site, [name for name, _ in self._keys[package]])
            self._steps[package] = [
                (setting, Destination(**destination))
                for setting, destination in await self.sources.receivers(package, settings)
                if not setting.startswith("connections.")
            ]
        return self._steps[package]

    def _narrowed(self, site: str, connections: Iterable[str]) -> bytes:
        """Return the settings without what cannot matter, so that sites share cached results."""
        settings = self.settings[site]
        own = {name: settings["connections"].get(name, {}) for name in connections}
        return orjson.dumps({**settings, "values": {}, "triggers": {}, "connections": own})

    def _for_routes(self, site: str) -> bytes:
        return self._narrowed(site, connections_in(self.settings[site].get("route_files", {})))

    async def receivers(self, site: str, package: bytes) -> _Receivers:
        """Return where a package may send data, or the notification routes if it is empty."""
        if not package:
            listed = await self.sources.receivers(b"", self._for_routes(site))
            return [(setting, Destination(**destination)) for setting, destination in listed]
        if (connections := self._connections_at(site, package)) is None:
            return []
        own = [receiver for each in connections for receiver in each.receivers]
        return own + await self._of_steps(site, package)

    async def uses(self, site: str, packages: Iterable[bytes]) -> Uses:
        """Return what a site's allow list and bindings must permit, including the routes."""
        parts: dict[int, Uses] = {}
        steps: _Receivers = []
        for package in packages:
            if (connections := self._connections_at(site, package)) is not None:
                parts |= {id(each): each.uses for each in connections}
                steps += await self._of_steps(site, package)
        if (routes := self._for_routes(site)) not in self._route_uses:
            self._route_uses[routes] = await Uses.of_packages(self.sources, (), routes)
        every = (*parts.values(), self._route_uses[routes])
        destinations = chain(
            filter(destination_changes.is_checked_at_deployment, steps),
            *(each.destinations for each in every),
        )
        credentials = chain.from_iterable(each.credentials for each in every)
        return Uses(tuple(dict.fromkeys(destinations)), tuple(dict.fromkeys(credentials)))

    def of_connections(self, site: str) -> Uses:
        """Return the uses of all valid connections, with the hosts in an extension's settings."""
        valid = [each for by_site in self._connections.values() if (each := by_site[site])]
        return Uses(
            tuple(chain.from_iterable((*e.uses.destinations, *e.receivers) for e in valid)),
            tuple(chain.from_iterable(each.uses.credentials for each in valid)),
        )

    def is_valid_somewhere(self, package: bytes) -> bool:
        """Return whether each connection of a package is valid with the settings of some site."""
        return all(any(self._connections[key].values()) for key in self._keys[package])

    def endpoints(self, site: str, package: bytes) -> list[Endpoint]:
        """Return the hosts and ports that a package needs."""
        connections = self._connections_at(site, package) or ()
        return [endpoint for each in connections for endpoint in each.endpoints]


def _connection_keys(package: bytes) -> list[_ConnectionKey]:
    files: dict[str, str] = orjson.loads(package)["files"]
    connectors = sorted(file for file in files.items() if file[0].startswith("connectors/"))
    return [
        (name, ((path, text), *connectors))
        for path, text in files.items()
        for name in connections_in([path])
    ]
