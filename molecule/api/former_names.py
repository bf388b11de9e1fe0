"""Find the names that modules of `molecule.api` had in release 0.6.0, and that are now elsewhere.

`molecule/former_paths.py` makes `lookup` the `__getattr__` of those modules.
"""

import pkgutil
from importlib import import_module
from typing import Any, Final

from molecule.api.http.argument_models import body_model
from molecule.model import schemas
from molecule.model.operations.catalog import named_operations
from molecule.model.operations.declaration.base import ActionOperation
from molecule.model.operations.declaration.routes import JsonBody, Route

_OTHER_HOMES: Final = (
    "molecule.model.responses.administration.upgrades",
    "molecule.model.responses.notification_routes",
    "molecule.model.operations.declaration.parameters",
)
_RENAMED: Final = {("molecule.model.schemas.membership", "PreflightShape"): "JoinPreflightShape"}


def lookup(module: str, name: str) -> Any:
    """Return a request model, a response model or a parameter. Raises `AttributeError`."""
    name = _RENAMED.get((module, name), name)
    if name == "router" and module.startswith(schemas.__name__):
        return import_module("molecule.api.http.declared_routes").router
    if name[:1].isupper():
        for operation in named_operations().values():
            for body in (one.body for one in operation.routes if isinstance(one, Route)):
                is_named = isinstance(body, JsonBody) and body.name == name
                if is_named and isinstance(operation, ActionOperation):
                    arguments: Any = operation.arguments
                    return body_model(body, arguments)
        packaged = pkgutil.walk_packages(schemas.__path__, f"{schemas.__name__}.")
        for home in (*(one.name for one in packaged), *_OTHER_HOMES):
            if name in (names := vars(import_module(home))):
                return names[name]
    raise AttributeError(f"module {module!r} has no attribute {name!r}")
