"""One read or action that a caller requests through the gateway."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from molecule.model.operations.declaration.base import Operation
from molecule.wire.v1 import door_pb2 as d


@dataclass(frozen=True, slots=True)
class ApiCall:
    """A request before its caller has been authenticated."""

    operation: Operation
    name: str
    """The name of the resource, or an empty string."""
    arguments: Mapping[str, Any]
    """The arguments of an action, or the query parameters of a read."""
    credentials: d.Credentials
