"""Run a hub and its sites as real local clusters. This module also works without pytest.

async with Hybrid(folder, {"east": Spec(), "west": Spec(nodes=3)}) as hybrid:
    hybrid.sites["east"].proxy.cut()
"""

import asyncio
import contextlib
import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Self
from unittest import mock

import httpx2
import yaml

from molecule.cli.local.cluster_folder import CONTEXT_FILE, ClusterFolder
from molecule.cli.local.local_cluster import LocalCluster
from tests.cluster.cluster import Cluster
from tests.cluster.hybrid.proxy import LinkProxy
from tests.cluster.polling import retry_until_success, wait_for


@dataclass(frozen=True)
class Spec:
    """The size and settings of a hub or a site."""

    nodes: int = 1
    site: Mapping[str, Any] = field(default_factory=dict)
    """The `site:` section of each node's configuration."""
    labels: Mapping[str, str] = field(default_factory=dict)
    """The site's labels at the hub."""
    settings: Mapping[str, Any] = field(default_factory=dict)
    """Other top-level settings of each node."""
    timing_profile: str = "relaxed"
    witness: bool = False
    """Whether the last voter is a witness."""
    environ: Mapping[str, str] = field(default_factory=dict)
    """Additional environment variables of each node."""
    trusts_hub: bool = True
    """False is the product's default, under which a site must approve each new destination."""


class _LocalClusterWithVariables(LocalCluster):
    def __init__(self, files: ClusterFolder, environ: Mapping[str, str]) -> None:
        super().__init__(files)
        self._environ = environ

    def start(self, node):
        with mock.patch.dict(os.environ, self._environ):
            return super().start(node)


class Member(Cluster):
    """A hub or a site. It starts with nothing deployed."""

    def __init__(self, folder: Path, name: str, spec: Spec, *, is_hub: bool = False) -> None:
        super().__init__(folder, nodes=spec.nodes)
        self.cluster_name, self.spec = name, spec
        self._layout = replace(
            self._layout,
            cluster=name,
            hub=is_hub,
            labels={},
            timing_profile=spec.timing_profile,
            witness=spec.witness,
        )
        self.proxy = LinkProxy()
        """The proxy through which a site dials."""

    @property
    def context_file(self) -> Path:
        """The value of the CLI's `--context` for this cluster."""
        return self.local.files.folder / CONTEXT_FILE

    def link_address(self, node: str) -> str:
        """Return the address of a hub voter's link port."""
        return yaml.safe_load(self.place(node).config.read_text())["hub"]["address"]

    def opened(self, place: ClusterFolder) -> LocalCluster:
        for node in place.nodes:
            settings = yaml.safe_load(node.config.read_text())
            settings |= {"site": dict(self.spec.site), **self.spec.settings}
            settings["security"] = {
                "trust_hub": self.spec.trusts_hub,
                **settings.get("security", {}),
            }
            node.config.write_text(yaml.safe_dump(settings))
        return _LocalClusterWithVariables(place, self.spec.environ)

    async def apply(self) -> None:
        """Deploy nothing."""

    async def __aenter__(self) -> Self:
        await self.proxy.start()
        return await super().__aenter__()

    async def close(self) -> None:
        await super().close()
        await self.proxy.stop()

    async def request(self, method: str, path: str, *, at: str = "", **options) -> httpx2.Response:
        """Send any request. `options` are those of httpx, such as `json` and `headers`."""
        return await self._at(at, lambda url: self._client.request(method, url + path, **options))

    async def connect(self, token: str = "", **fields: Any) -> httpx2.Response:
        """Connect this site through its proxy. Without a token, it dials again at once."""
        body = {"token": token or None, "proxy": self.proxy.url, **fields}
        return await self.put("/api/v1/uplink", body)

    async def pending_promotion(self) -> str:
        """Wait until a change of the hub needs this site's approval, and return its id."""

        async def find() -> str | None:
            items = (await self.read("promotions"))["items"]
            return next((each["id"] for each in items if each["status"] == "pending"), None)

        return await wait_for(find, "a pending promotion", 60, str)


class Hybrid:
    """An async context manager that runs a hub and its connected sites."""

    def __init__(self, folder: Path, sites: Mapping[str, Spec], hub: Spec | None = None) -> None:
        self._folder = folder
        self._stack = contextlib.AsyncExitStack()
        self.hub = Member(folder / "hub", "hub", hub or Spec(), is_hub=True)
        self.sites = {name: Member(folder / name, name, spec) for name, spec in sites.items()}

    async def __aenter__(self) -> Self:
        try:
            async with asyncio.TaskGroup() as group:
                for member in (self.hub, *self.sites.values()):
                    group.create_task(self._stack.enter_async_context(member))
            for name in self.sites:
                await self.enrol(name)
        except BaseException:
            await self._stack.aclose()
            raise
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self._stack.aclose()

    async def add_site(self, name: str, spec: Spec | None = None) -> Member:
        """Start and enrol another site."""
        site = Member(self._folder / name, name, spec or Spec())
        self.sites[name] = await self._stack.enter_async_context(site)
        await self.enrol(name)
        return site

    async def token(self, name: str, labels: Mapping[str, str] | None = None) -> str:
        """Add a site at the hub if it is new, and return a new enrolment token."""
        body = {"name": name, "labels": dict(labels or {}), "renew": True}
        added = await retry_until_success(lambda: self.hub.post("/api/v1/sites", body))
        return added.json()["token"]

    async def enrol(self, name: str) -> None:
        """Enrol a running site with a new token, and wait for its link."""
        await self.reconnect(name, await self.token(name, self.sites[name].spec.labels))

    async def reconnect(self, name: str, token: str = "") -> None:
        """Restore a site's proxy, make the site dial at once, and wait for its link."""
        site, responses = self.sites[name], []
        site.proxy.restore()

        async def attempt() -> bool | None:
            responses.append(await site.connect(token))
            return responses[-1].is_success or None

        await wait_for(attempt, f"the link of {name}", 90, lambda: responses[-1].text)
