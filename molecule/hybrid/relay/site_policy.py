"""Apply a site's policy to a relayed request, to its caller and to its errors.

Invariant: a request that gets an environment's own opt-ins has no rights in other environments, so
naming one environment never reaches the data of another.
"""

import contextlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any, Final, get_args

from molecule.access.grants import Right
from molecule.access.policy import Actor
from molecule.hybrid.feature_interface import HybridContext
from molecule.hybrid.relay import allow_list, callers
from molecule.hybrid.relay.response_filter import Disclosure
from molecule.hybrid.residency import Residency
from molecule.model.errors import (
    Denied,
    Forbidden,
    MoleculeError,
    NotFound,
    Purged,
    WrongState,
)
from molecule.model.hybrid import policy_refusals
from molecule.model.hybrid.relay import CONTROL_SITE, READ_SITE, RelayedCaller
from molecule.model.hybrid.report import NAME_PATTERN
from molecule.model.operations.declaration.base import Operation, ReadOperation
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.deployments import GET_VERSION
from molecule.model.runtime.execution_states import ExecutionState
from molecule.model.runtime.versions.version_traits import REPLICATES
from molecule.model.settings.hybrid_settings import Allowed
from molecule.node.access import authorizer
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit import request_environment
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.resource_locator import ResourceLocator
from molecule.wire.v1 import door_pb2 as d

_BULK: Final = (Scope.BULK_SELECTION, Scope.BULK_ACTION)
_SPANNING: Final = (Scope.FILTERED, Scope.ANY_DEPLOYMENT, *_BULK)
"""The scopes whose responses can have rows from several environments."""


class SitePolicy:
    """Runs the hub's requests with limited rights, and filters their errors."""

    def __init__(self, context: HybridContext, alias_key: bytes) -> None:
        self._context, self._alias_key = context, alias_key
        self._residency = context.residency
        self._locator = ResourceLocator(context.state, context.store)

    async def environment_of(self, scope: Scope, name: str, given: Mapping[str, Any]) -> str:
        """Return the one environment that a request concerns, or else an empty string."""
        if scope in (Scope.CLUSTER, Scope.SITES, Scope.ANY_DEPLOYMENT):
            return ""
        operation = Operation("", permission="", scope=scope, runs=Local.ACCESS)
        call = ApiCall(operation, name, given, d.Credentials())
        try:
            environment = await request_environment.environment_of(self._locator, call)
        except MoleculeError:
            return ""  # The request itself reports a damaged row, through the error filter.
        # The name becomes the pattern of a right, so it must not contain a wildcard.
        is_name = re.fullmatch(NAME_PATTERN, environment)
        return environment if is_name and self._residency.includes(environment) else ""

    async def replications(self, scope: Scope, name: str) -> tuple[set[str], bool]:
        """Return the processes that replicate tables, and whether a request may concern one."""
        versions = self._context.state().versions.values()
        processes = {str(one.process) for one in versions if REPLICATES in one.traits}
        if not processes or scope not in (Scope.EXECUTION, Scope.DEAD_LETTER, *_BULK):
            return processes, False  # The response names the process of each key.
        try:
            located = await authorizer.locate(self._locator, scope, name)
        except MoleculeError:
            return processes, True
        return processes, any(not one.process or one.process in processes for one in located)

    def allowed(self, operation: Operation | None, environment: str) -> frozenset[Allowed]:
        """Return the entries of `site.allow` that a request has."""
        allowed = self._residency.allowed(environment)
        if (opt_in := _list_opt_in(operation, environment)) and self._patterns_allowing(opt_in):
            return allowed | {opt_in}
        return allowed

    def disclosure(self, environment: str = "", scope: Scope = Scope.CLUSTER) -> Disclosure:
        """Return the policy for filtering one response."""
        uplink = self._context.uplink()
        # A large response is filtered in a thread, which must not read the replica.
        residency = Residency(self._residency.settings)
        return Disclosure(
            uplink.site if uplink else "",
            residency.shared(environment),
            self._alias_key,
            shared_in=residency.shared if residency.settings.per_environment else None,
            spans_environments=not environment and scope in _SPANNING,
        )

    @contextlib.contextmanager
    def acting_for(
        self,
        caller: RelayedCaller,
        target: str,
        *,
        is_change: bool,
        reads_data: bool = True,
        environment: str = "",
        operation: Operation | None = None,
    ) -> Iterator[d.Credentials]:
        """Yield the caller's credentials at this site. `target` names the resource for errors."""
        if is_change:
            self._residency.require_control()
        settings = self._residency.settings
        needs = CONTROL_SITE if is_change else READ_SITE
        actor = self._actor(caller, operation, environment, needs=needs, reads_data=reads_data)
        try:
            with self._context.api.acting_as(actor, caller.reason) as credentials:
                credentials.request = caller.request
                yield credentials
        except MoleculeError as error:
            raise self._filter_error(error, target or "the resource", environment) from None
        if self._residency.is_narrower_than(settings):
            raise policy_refusals.narrowed_meanwhile(is_change=is_change)

    def _actor(
        self,
        caller: RelayedCaller,
        operation: Operation | None,
        environment: str,
        *,
        needs: str,
        reads_data: bool,
    ) -> Actor:
        residency, allowed = self._residency, self.allowed(operation, environment)
        settings, shared = residency.settings, residency.shared(environment)
        sharing = [name for name, each in settings.per_environment.items() if each.share]
        actor = callers.site_actor(
            caller,
            settings.model_copy(update={"allow": tuple(allowed)}),
            needs=needs,
            reads_data=reads_data and bool(shared or sharing),
        )
        limits = list(actor.limits)
        if sharing and not shared:
            readable = (Right((READ_PAYLOADS,), pattern) for pattern in sharing)
            limits.append((Right(allow_list.permissions(allowed), "*"), *readable))
        if (shared, allowed) != (residency.shared(), residency.allowed()):
            opt_in = _list_opt_in(operation, environment)
            patterns = self._patterns_allowing(opt_in) if opt_in else [environment]
            # A replay may take its definition, which is not data, from another environment.
            definitions = Right((GET_VERSION.permission,), "*")
            limits.append((definitions, *(Right(("*",), pattern) for pattern in patterns)))
        return replace(actor, limits=tuple(limits))

    def _patterns_allowing(self, opt_in: Allowed) -> list[str]:
        per_environment = self._residency.settings.per_environment
        return [pattern for pattern, each in per_environment.items() if opt_in in each.allow]

    def _filter_error(self, error: MoleculeError, target: str, environment: str) -> MoleculeError:
        """Return an error for the hub. Common errors get a message that is built from metadata."""
        site, state = self.disclosure().site, error.facts.get("state")
        residency = self._residency
        if policy_refusals.is_refusal(error):
            return error
        if isinstance(error, Forbidden) and (field := error.facts.get("approval_field")):
            return Forbidden(
                f"`{field}` of the approval does not let you decide: ask another approver"
            )
        if isinstance(error, Denied):
            permission = str(error.facts.get("permission", ""))
            setting, entry = self._missing_entry(permission, environment)
            return Forbidden(
                f"site {site} denied {permission or 'the request'} for {target}; check your grants "
                f"at the hub, and the site's setting `{setting}`, which "
                f"{policy_refusals.command(setting, entry)} changes at the site",
                permission=permission,
            )
        if not residency.shares("error_messages", environment):
            if isinstance(error, Purged):
                return Purged(f"{target} has been purged at site {site}")
            if type(error) is NotFound:
                return NotFound(f"{target} was not found at site {site}")
            if isinstance(error, WrongState) and state in tuple(ExecutionState):
                return WrongState(f"{target} is {state} at site {site}", state=state)
        filtered = residency.filter_error(error, environment)
        filtered.facts = {}  # Sharing messages does not share the keys that facts may contain.
        return filtered

    def _missing_entry(self, permission: str, environment: str) -> tuple[str, str]:
        """Return the setting and the entry without which the hub's callers lack a permission."""
        if permission == READ_PAYLOADS and not self._residency.shares("payloads", environment):
            return "site.share", "payloads"
        if permission not in allow_list.permissions(self._residency.allowed(environment)):
            for opt_in in get_args(Allowed):
                if permission in allow_list.permissions((opt_in,)):
                    return "site.allow", opt_in
        return "site.environments", "ENVIRONMENT"


def _list_opt_in(operation: Operation | None, environment: str) -> Allowed | None:
    """Return the opt-in of a list across environments, which covers those that have the opt-in."""
    if environment or not isinstance(operation, ReadOperation) or not operation.relay:
        return None
    return operation.relay.opt_in if operation.scope is Scope.FILTERED else None
