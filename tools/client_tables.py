"""Generate the client's route table and the console's relay tables from the declared operations.

The client does not import the declarations, because their models would slow every command's start.
"""

import json
import subprocess
import sys
from collections import defaultdict
from typing import Final

from molecule.api.http.openapi import response_models
from molecule.model import responses
from molecule.model.operations.catalog import named_operations, relayed_operations
from molecule.model.operations.declaration.base import SUBMIT, ActionOperation, Operation
from molecule.model.operations.declaration.routes import BaseRoute
from tools.published_routes import published_routes
from tools.repository import ROOT

_ROUTES: Final = "molecule/client/routes.py"
_MARKER: Final = "# `./dev docs` generates the rest of this file from molecule/model/operations.\n"
_WORKER_WAIT_S: Final = 60


def files() -> dict[str, str]:
    """Return the content of the generated files, by path."""
    return {
        _ROUTES: _route_table(),
        "console/src/api/relayedPermissions.json": json.dumps(_permissions(), indent=2) + "\n",
        "console/src/api/relayedOptIns.json": json.dumps(_opt_ins(), indent=2) + "\n",
    }


def _route_table() -> str:
    lines = []
    imports: dict[str, set[str]] = defaultdict(set)
    for constant, operation in named_operations().items():
        for route in operation.routes:
            if route is not operation.route and not route.client_name:
                continue
            entry = published_routes()[route.method, route.template].entry
            content = next(iter(entry["responses"].values())).get("content", {})
            target = route.client_name or constant
            if model := _shared_model(content.get("application/json", {}).get("schema", {})):
                imports[model.__module__].add(model.__name__)
                target += f": Route[{model.__name__}]"
            is_download = bool(content) and "application/json" not in content
            lines.append(f"{target} = {_route(operation, route, is_download=is_download)}\n")
    head = (ROOT / _ROUTES).read_text("utf-8").partition(_MARKER)[0]
    imported = (
        f"    from {module} import {', '.join(sorted(names, key=str.lower))}\n"
        for module, names in sorted(imports.items())
    )
    source = "".join([head, _MARKER, "if TYPE_CHECKING:\n", *imported, "\n", *lines])
    command = [sys.executable, "-m", "ruff", "format", "--stdin-filename", _ROUTES]
    return subprocess.check_output(command, input=source, text=True, cwd=ROOT)


def _shared_model(schema: dict[str, str]) -> type | None:
    name = schema.get("$ref", "").rpartition("/")[2]
    shared = (each for each in response_models() if each.__module__.startswith(responses.__name__))
    # The client returns dictionaries, so only a `TypedDict` describes its result.
    return next((each for each in shared if each.__name__ == name and issubclass(each, dict)), None)


def _route(operation: Operation, route: BaseRoute, *, is_download: bool) -> str:
    arguments = [repr(route.method), repr(route.template.removeprefix("/"))]
    repeatable = route.repeatable
    if repeatable is None and isinstance(operation, ActionOperation):
        repeatable = operation.idempotent or bool(operation.idempotent_with)
    if repeatable is False:
        arguments.append("is_repeatable=False")
    if route.wait_s or operation.needs_worker:
        arguments.append(f"wait_s={route.wait_s or _WORKER_WAIT_S}")
    if is_download:
        arguments.append("is_download=True")
    return f"Route({', '.join(arguments)})"


def _permissions() -> dict[str, list[str]]:
    """Return the relayed permissions, by the permission that relaying adds to them."""
    reads, actions = {"payload.read"}, {SUBMIT}
    for operation in relayed_operations().values():
        (actions if isinstance(operation, ActionOperation) else reads).add(operation.permission)
    return {"site.read": sorted(reads), "site.control": sorted(actions)}


def _opt_ins() -> dict[str, str]:
    """Return the entry of `site.allow` for each permission that is useless without one."""
    needed: dict[str, set[str]] = defaultdict(set)
    for operation in relayed_operations().values():
        if operation.relay:
            needed[operation.permission].add(operation.relay.opt_in or "")
    return {name: min(opt_ins) for name, opt_ins in sorted(needed.items()) if "" not in opt_ins}
