"""Decide from an operation's declaration whether a hub may request it at a site.

Invariant: a local operation is refused, and so is a parameter without a sensitivity.
"""

from collections.abc import Collection, Mapping
from typing import Any

from molecule.model.errors import Forbidden
from molecule.model.hybrid.policy_refusals import not_allowed, not_shared
from molecule.model.operations.catalog import relayed_operations
from molecule.model.operations.declaration.base import SUBMIT, USE_CONNECTION, Operation
from molecule.model.operations.deployments import APPLY, GET_VERSION
from molecule.model.operations.processes import DELETE_PROCESS
from molecule.model.operations.request_fields import used_fields
from molecule.model.settings.hybrid_settings import Allowed, Shared


def lookup(name: str) -> Operation:
    """Return an operation that can be relayed. Raises `Forbidden` for any other."""
    operation = relayed_operations().get(name)
    if operation is None:
        raise not_relayed("this request")
    return operation


def permissions(allowed: Collection[Allowed]) -> tuple[str, ...]:
    """Return the permissions that a hub's callers can have at a site with these opt-ins.

    Handlers check further permissions, as a bulk action does for its items, so the permission of an
    operation that the site has not allowed must be absent.
    """
    usable = {
        operation.permission
        for operation in relayed_operations().values()
        if operation.relay and operation.relay.is_allowed_by(allowed)
    }
    if "design" in allowed:
        # A draft runs only for a caller who could deploy it. Deploying itself is never relayed.
        usable |= {
            USE_CONNECTION,
            *(one.permission for one in (APPLY, DELETE_PROCESS, GET_VERSION)),
        }
    return tuple(sorted({SUBMIT, *usable}))


def check_request(
    operation: Operation,
    parameters: Mapping[str, Any],
    *,
    shared: Collection[Shared],
    allowed: Collection[Allowed],
    has_files: bool = False,
    environment: str = "",
) -> None:
    """Raise `Forbidden` unless a site with these opt-ins accepts the request from its hub."""
    relay = operation.relay
    if relay is None:
        raise not_relayed("this request")
    if relay.opt_in and not relay.is_allowed_by(allowed):
        raise not_allowed("this request", relay.opt_in, environment)
    if relay.name_needs and relay.name_needs not in shared:
        raise not_shared("this request", relay.name_needs, environment)
    if has_files:
        if relay.files is None:
            raise not_relayed("undeployed files")
        if relay.files not in allowed:
            raise not_allowed("sending undeployed files", relay.files, environment)
    for field in used_fields(operation, parameters):
        what = f"the parameter `{field.name}`"
        if field.sensitivity is None:
            raise not_relayed(what)
        if field.opt_in and field.opt_in not in allowed:
            raise not_allowed(f"this value of {what}", field.opt_in, environment)
        # A search by a value confirms a guess about it, so it needs the same opt-in as reading it.
        for kind in field.sensitivity.opt_ins:
            if kind not in shared:
                raise not_shared(what, kind, environment)


def not_relayed(what: str) -> Forbidden:
    """Return the error for a request that no hub may make."""
    return Forbidden(
        f"{what} cannot be relayed to a site; run it at the site itself, or omit --site (the "
        "Molecule-Site header) to address the hub"
    )
