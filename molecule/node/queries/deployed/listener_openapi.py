"""Publish the OpenAPI description of an environment's listeners.

Invariant: a caller sees only the listeners that it may call, or whose files it may read.
"""

import hashlib
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.access.policy import Actor
from molecule.cluster.rules import listener_routes
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.errors import InvalidInput, NotFound
from molecule.model.hybrid import site_header
from molecule.model.naming import http_path
from molecule.model.operations.declaration.base import SUBMIT
from molecule.model.operations.deployments import GET_OPENAPI, GET_VERSION
from molecule.node.access.records.record_store import RecordStore
from molecule.node.access.request_guard import current_caller
from molecule.node.access.roles import site_grants
from molecule.node.operation_handlers import View, handles_read
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.queries.deployed.version_cache import VersionCache


class OpenApiQueries:
    """Caches the description of each active version's listener, which never changes."""

    def __init__(
        self, state: Callable[[], ClusterState], sources: SourceQueries, records: RecordStore
    ) -> None:
        self._state, self._records = state, records
        self._parts = VersionCache(state, sources.openapi)

    @handles_read(GET_OPENAPI)
    async def _describe(self, environment: str, query: Mapping[str, str]) -> View:
        state, actor, site = self._state(), current_caller(), query.get("via_site", "")
        if site:
            if not site_header.VALUE.fullmatch(site):
                raise InvalidInput("via_site must be the name of a site")
            actor = site_grants.actor_at(self._records, actor, site)
        if not policy.allows_somewhere(actor, SUBMIT, environment):
            policy.require_somewhere(actor, GET_VERSION.permission, environment)
        if environment not in state.environments:
            raise NotFound(f"there is no environment {environment}")
        versions = [
            state.versions[deployment.process, deployment.version]
            for deployment, listener in listener_routes.active(state)
            if deployment.environment == environment
            and (listener.via_hub or not site)
            and _may_see(actor, Resource(environment, deployment.process))
        ]
        digest = hashlib.sha256("".join(version.id for version in versions).encode())
        return {
            "openapi": "3.1.0",
            "info": {"title": f"{environment} API", "version": digest.hexdigest()[:12]},
            "servers": [{"url": (f"/sites/{site}" if site else "") + f"/in/{environment}"}],
            **merge([part for version in versions if (part := await self._parts.get(version))]),
        }


def _may_see(actor: Actor, process: Resource) -> bool:
    return any(policy.allows(actor, each, process) for each in (SUBMIT, GET_VERSION.permission))


def merge(parts: Sequence[View]) -> dict[str, Any]:
    """Return the `paths` and `components` of these listeners."""
    paths: dict[str, dict[str, Any]] = {}
    components: dict[str, dict[str, Any]] = {}
    spellings: dict[str, str] = {}
    for part in parts:
        # OpenAPI forbids two paths that differ only in the names of their parameters.
        path = spellings.setdefault(http_path.canonical_form(part["path"]), part["path"])
        own, shared = http_path.parameter_names(part["path"]), http_path.parameter_names(path)
        names = dict(zip(own, shared, strict=True))
        parameters = [
            {**each, "name": names[each["name"]]} if each["in"] == "path" else each
            for each in part["operation"]["parameters"]
        ]
        paths.setdefault(path, {})[part["method"]] = {**part["operation"], "parameters": parameters}
        for kind, named in part["components"].items():
            components.setdefault(kind, {}).update(named)
    return {"paths": dict(sorted(paths.items())), "components": components}
