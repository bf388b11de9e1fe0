"""Find the business keys that a request concerns, by which its audit records can be searched."""

from collections.abc import Iterable, Mapping
from typing import Any

from molecule.model.naming import approval_ids, part_ids
from molecule.model.naming.ids import ExecutionId
from molecule.model.operations.declaration.scopes import Scope
from molecule.node.access.api_call import ApiCall
from molecule.node.access.audit.event_fields import ROW_OPERATIONS
from molecule.node.access.resource_locator import ResourceLocator


async def keys_of(
    locator: ResourceLocator, call: ApiCall, revealed: Iterable[Mapping[str, Any]]
) -> set[str]:
    """Return the keys of the call's target and of the `revealed` objects of its response."""
    if call.credentials.site:
        return set()  # The site records the keys, which its hub must not store.
    keys, executions = set[str](), set[str]()
    match call.operation.scope:
        case Scope.EXECUTION:
            executions.add(call.name)
        case Scope.APPROVAL:
            executions.add(approval_ids.split_approval_id(call.name)[0])
        case Scope.DEAD_LETTER if row := await locator.dead_letter_row(call.name):
            executions.add(row.execution)
        case Scope.BULK_SELECTION:
            filters = call.arguments.get("filter") or {}
            keys = {filters.get("key", "")} | _search_terms(
                (name.removeprefix("track."), value)
                for name, value in filters.items()
                if name.startswith("track.")
            )
        case _ if call.operation in ROW_OPERATIONS:
            keys.update(call.name.split("/", 2)[2:])
        case _ if call.operation.permission in ("data.erase", "data.export"):
            subject = call.arguments
            keys = _search_terms([(subject.get("key_name", ""), subject.get("key_value", ""))])
            executions.update(subject.get("executions") or ())
    for part in revealed:
        executions.add(part.get("execution") or "")
        keys |= {part.get("key") or ""} | _search_terms((part.get("unique") or {}).items())
    executions |= {part_ids.parent_of(ExecutionId(name)) or "" for name in executions}
    for execution in executions - {""}:
        keys |= _search_terms(await locator.business_keys(execution))
    return keys - {""}


def _search_terms(keys: Iterable[tuple[str, str]]) -> set[str]:
    return {term for name, value in keys if value for term in (value, f"{name}={value}")}
