"""Decide whether an authenticated caller may make a request.

A caller who has the permission for the whole cluster needs no lookup. For any other caller, the
operation's scope says how to find the environments and processes that the request concerns.

Invariant: a request whose resource cannot be found never reaches its handler for such a caller.
"""

from collections.abc import Awaitable, Callable, Collection, Iterable
from typing import Final

from molecule.access import policy
from molecule.access.grants import CLUSTER, Resource
from molecule.access.policy import Actor, ActorKind
from molecule.model.errors import Conflict, NotFound
from molecule.model.naming import approval_ids
from molecule.model.operations.dead_letters import DISCARD_DEAD_LETTER, REDRIVE_DEAD_LETTER
from molecule.model.operations.declaration.base import PUBLIC, SIGNED_IN, SUBMIT, Operation
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.deployments import GET_VERSION
from molecule.model.operations.executions import (
    CANCEL_EXECUTION,
    FAIL_EXECUTION,
    RELEASE_EXECUTION,
    RESOLVE_EXECUTION,
)
from molecule.model.operations.promotions import REQUEST_PROMOTION
from molecule.node.access import promotion_rules, version_permissions
from molecule.node.access.api_call import ApiCall
from molecule.node.access.resource_locator import ResourceLocator, labelled_resource
from molecule.wire.v1 import door_pb2 as d

BULK_PERMISSIONS: Final = {
    "cancel": CANCEL_EXECUTION.permission,
    "retry": SUBMIT,
    "repair": SUBMIT,
    "resolve": RESOLVE_EXECUTION.permission,
    "release": RELEASE_EXECUTION.permission,
    "fail": FAIL_EXECUTION.permission,
    "redrive": REDRIVE_DEAD_LETTER.permission,
    "discard": DISCARD_DEAD_LETTER.permission,
}
"""The permission that a bulk action needs for each of its items."""


class Authorizer:
    """Checks the permission that each operation declares, for the resource in its scope.

    Without a `locator`, grants that are limited to an environment or process give no access to
    executions, processes or anything else that has to be looked up.
    """

    def __init__(
        self,
        locator: ResourceLocator | None = None,
        catch_up: Callable[[], Awaitable[None]] | None = None,
    ) -> None:
        self._locator, self._catch_up = locator, catch_up

    @property
    def locator(self) -> ResourceLocator | None:
        """The lookup of resources, if this authorizer has one."""
        return self._locator

    async def authorize(self, actor: Actor, call: ApiCall) -> None:
        """Raise `Denied` unless `actor` may make the call, or `NotFound` for an unknown target."""
        permission = call.operation.permission
        if permission == PUBLIC:
            return
        if permission == SIGNED_IN:
            policy.require_signed_in(actor)
            return
        if not policy.allows(actor, permission):
            await self._retry_if_unknown(lambda: self._check_scope(actor, call))
        if call.operation.scope is Scope.PROMOTION:
            source = Resource(str(call.arguments.get("from_environment") or ""), call.name)
            policy.require(actor, GET_VERSION.permission, source)

    async def authorize_executions(
        self, actor: Actor, permission: str, executions: Iterable[str]
    ) -> None:
        """Raise `Denied` unless `actor` is signed in and has the permission for each execution."""
        policy.require_signed_in(actor)
        operation = Operation("", permission=permission, scope=Scope.EXECUTION, runs=Local.GATEWAY)
        for execution in executions:
            await self.authorize(actor, ApiCall(operation, execution, {}, d.Credentials()))

    def authorize_submission(self, actor: Actor, request: d.SubmitRequest) -> None:
        """Raise `Denied` unless `actor` may submit to the requested process and version.

        If the decision depends on the environment, it is written into `request`, so that a
        concurrent deployment cannot redirect the submission.
        """
        if actor.kind is ActorKind.TRIGGER:
            return  # The listener's own authentication has admitted the caller.
        if not policy.allows(actor, SUBMIT):
            policy.require_somewhere(actor, SUBMIT)
            if not request.environment:
                request.environment = self._only_environment(actor, SUBMIT, request.process)
            policy.require(actor, SUBMIT, Resource(request.environment, request.process))
        if request.version:
            state = self._require_locator(actor, SUBMIT).state()
            target = Resource(request.environment, request.process)
            version_permissions.require_version_choice(actor, state, target, request.version)

    async def _retry_if_unknown(self, check: Callable[[], Awaitable[None]]) -> None:
        try:
            await check()
        except NotFound:
            if self._catch_up is None:
                raise
            # Another node may have just created the resource.
            await self._catch_up()
            await check()

    async def _check_scope(self, actor: Actor, call: ApiCall) -> None:
        permission, scope = call.operation.permission, call.operation.scope
        first, _, rest = call.name.partition("/")
        environment = str(call.arguments.get("environment") or "")
        match scope:
            case Scope.CLUSTER:
                policy.require(actor, permission)
            case Scope.FILTERED | Scope.SITES:
                caller = policy.at_any_site(actor) if scope is Scope.SITES else actor
                policy.require_somewhere(caller, permission)
            case Scope.ENVIRONMENT:
                policy.require(actor, permission, Resource(first))
            case Scope.PART_OF_ENVIRONMENT:
                policy.require_somewhere(actor, permission, call.name)
            case Scope.DEPLOYMENT:
                policy.require(actor, permission, Resource(first, rest))
            case Scope.PROMOTION:
                if not self._may_request_promotion(actor, call):
                    policy.require(actor, permission, Resource(environment, call.name))
            case Scope.PROCESS:
                if not environment:
                    policy.require_somewhere(actor, permission)
                    if self._catch_up is not None:
                        # The handler chooses the environment from an up-to-date replica.
                        await self._catch_up()
                    environment = self._only_environment(actor, permission, call.name)
                policy.require(actor, permission, Resource(environment, call.name))
            case Scope.ANY_DEPLOYMENT:
                policy.require_somewhere(actor, permission)
                self._permitted_deployments(actor, permission, first)
            case Scope.BULK_SELECTION:
                policy.require_somewhere(actor, permission)
                # A known id returns the bulk action that was started with it.
                bulks = self._require_locator(actor, permission).state().controls.bulks
                if (name := str(call.arguments.get("id") or "")) in bulks:
                    await self._check_lookup(actor, permission, Scope.BULK_ACTION, name)
            case _:
                await self._check_lookup(actor, permission, scope, call.name)

    def _may_request_promotion(self, actor: Actor, call: ApiCall) -> bool:
        source = Resource(str(call.arguments.get("from_environment") or ""), call.name)
        target = str(call.arguments.get("environment") or "")
        return (
            self._locator is not None
            and policy.allows(actor, REQUEST_PROMOTION, source)
            and promotion_rules.accepts_requests(self._locator.state(), target, actor)
        )

    async def _check_lookup(self, actor: Actor, permission: str, scope: Scope, name: str) -> None:
        policy.require_somewhere(actor, permission)
        resources = await locate(self._require_locator(actor, permission), scope, name)
        target = f"{scope.name.lower().replace('_', ' ')} {name}"
        if not resources:
            raise NotFound(f"there is no {target}")
        if not all(policy.allows(actor, permission, resource) for resource in resources):
            # The message must not reveal the environment or the process.
            raise policy.denial(actor, permission, f"for {target}")

    def _only_environment(self, actor: Actor, permission: str, process: str) -> str:
        deployments = self._permitted_deployments(actor, permission, process)
        if len(deployments) > 1:
            raise Conflict(
                f"process {process} is deployed in several environments: specify the environment"
            )
        return deployments[0].environment

    def _permitted_deployments(self, actor: Actor, permission: str, process: str) -> list[Resource]:
        """Return all deployments of a process, if `actor` has the permission for one of them."""
        deployments = self._require_locator(actor, permission).deployments(process)
        if not deployments:
            raise NotFound(f"process {process} is not deployed: apply it first")
        if not any(policy.allows(actor, permission, resource) for resource in deployments):
            raise policy.denial(actor, permission, f"for process {process}")
        return deployments

    def _require_locator(self, actor: Actor, permission: str) -> ResourceLocator:
        if self._locator is None:
            raise policy.denial(actor, permission, policy.describe(CLUSTER))
        return self._locator


async def locate(locator: ResourceLocator, scope: Scope, name: str) -> Collection[Resource]:
    """Return the resources that a name concerns, or none if the name is unknown."""
    state = locator.state()
    match scope:
        case Scope.EXECUTION:
            resource = await locator.execution(name)
        case Scope.APPROVAL:
            resource = await locator.execution(approval_ids.split_approval_id(name)[0])
        case Scope.DEAD_LETTER:
            resource = await locator.dead_letter(name)
        case Scope.ALERT:
            return [
                labelled_resource(alert.labels)
                for alert in state.alerts.fired.values()
                if alert.id == name or (alert.name == name and alert.is_firing)
            ]
        case Scope.BULK_ACTION:
            bulk = state.controls.bulks.get(name)
            return () if bulk is None else await locator.bulk_items(bulk)
        case _:
            resource = CLUSTER
    return () if resource is None else (resource,)
