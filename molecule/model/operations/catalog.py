"""Find the declared operations, so that no other module has to list them."""

import functools
import importlib
import pkgutil
from collections.abc import Mapping

from molecule.model import operations
from molecule.model.operations.declaration.base import Operation


@functools.cache
def named_operations() -> Mapping[str, Operation]:
    """Return every operation by the name of its constant, in the order of the declarations."""
    named: dict[str, Operation] = {}
    for topic in pkgutil.walk_packages(operations.__path__, f"{operations.__name__}."):
        for name, value in vars(importlib.import_module(topic.name)).items():
            if isinstance(value, Operation) and named.setdefault(name, value) is not value:
                raise ValueError(f"two operations are called {name}")
    return named


def all_operations() -> set[Operation]:
    """Return every operation that the gateway can request."""
    return set(named_operations().values())


@functools.cache
def tool_operations() -> Mapping[str, Operation]:
    """Return the operations that are MCP tools, by the tool's name."""
    tools: dict[str, Operation] = {}
    for operation in named_operations().values():
        if operation.tool and tools.setdefault(operation.tool.name, operation) is not operation:
            raise ValueError(f"two tools are called {operation.tool.name}")
    return dict(sorted(tools.items()))


@functools.cache
def relayed_operations() -> Mapping[str, Operation]:
    """Return the operations that a hub can send to a site, by name."""
    ordered = sorted(all_operations(), key=lambda operation: operation.name)
    return {operation.name: operation for operation in ordered if operation.relay}
