"""Pair each published REST route with the operation that declares it."""

import functools
from typing import Any, Final, NamedTuple, cast

from molecule.api.application import build
from molecule.api.http.node_client import NodeClient
from molecule.config import Limits
from molecule.model.operations.catalog import all_operations
from molecule.model.operations.declaration.base import Operation

_PREFIX: Final = "/api/v1"


class PublishedRoute(NamedTuple):
    """A route's entry in the OpenAPI document. A submission has no operation."""

    entry: dict[str, Any]
    operation: Operation | None

    @property
    def purpose(self) -> str:
        """The first paragraph of the description, on one line."""
        return " ".join(self.entry["description"].partition("\n\n")[0].split())


@functools.cache
def published_routes() -> dict[tuple[str, str], PublishedRoute]:
    """Return the routes by method and path, in the order of their paths."""
    declared = {
        (route.method, route.template): operation
        for operation in all_operations()
        for route in operation.routes
    }
    # Describing the routes sends no request, so it needs no node.
    paths = build(cast("NodeClient", None), Limits()).openapi()["paths"]
    entries = {
        (method.upper(), path.removeprefix(_PREFIX)): entry
        for path in sorted(paths)
        if path.startswith(_PREFIX)
        for method, entry in sorted(paths[path].items())
    }
    return {key: PublishedRoute(entry, declared.get(key)) for key, entry in entries.items()}
