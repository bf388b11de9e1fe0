"""Find the environment that a request concerns, which decides who may list its audit records."""

from molecule.model.operations.declaration.scopes import Scope
from molecule.node.access import authorizer
from molecule.node.access.api_call import ApiCall
from molecule.node.access.records.draft_records import DRAFTS
from molecule.node.access.records.promotion_records import CHANGE_SETS
from molecule.node.access.resource_locator import ResourceLocator


async def environment_of(locator: ResourceLocator, call: ApiCall) -> str:
    """Return the environment, or an empty string if there is none or more than one."""
    scope, first = call.operation.scope, call.name.partition("/")[0]
    named = str(call.arguments.get("environment") or "")
    match scope:
        case Scope.ENVIRONMENT | Scope.PART_OF_ENVIRONMENT | Scope.DEPLOYMENT:
            return first
        case _ if call.credentials.site:
            return named  # This cluster's state says nothing about the resources of a site.
        case Scope.PROCESS | Scope.ANY_DEPLOYMENT if not named:
            resources = locator.deployments(first)
        case Scope.EXECUTION | Scope.APPROVAL | Scope.DEAD_LETTER | Scope.ALERT | Scope.BULK_ACTION:
            resources = list(await authorizer.locate(locator, scope, call.name))
        case Scope.BULK_SELECTION:
            return str(call.arguments.get("filter", {}).get("environment", ""))
        case _ if call.operation.permission.startswith("environment."):
            return first
        case _ if call.operation.permission.startswith("draft.") and call.name:
            record = locator.state().access.get(DRAFTS.name, call.name)
            return DRAFTS.decode(record).environment if record else ""
        case _ if call.operation.permission.startswith("promotion."):
            record = locator.state().access.get(CHANGE_SETS.name, call.name)
            return CHANGE_SETS.decode(record).content.environment if record else ""
        case _:
            return "" if named == "*" else named
    environments = {resource.environment for resource in resources}
    return environments.pop() if len(environments) == 1 else ""
