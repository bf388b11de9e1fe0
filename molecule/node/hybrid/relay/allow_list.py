"""List the operations and the parameters that a hub may use at a site.

Invariant: anything that is not listed here is refused.
"""

from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.model import operations as ops
from molecule.model.access_operations import environments, network
from molecule.model.errors import Forbidden
from molecule.model.settings.hybrid_settings import Shared
from molecule.node.hybrid.relay import execution_shapes as executions
from molecule.node.hybrid.relay import network_shapes
from molecule.node.hybrid.relay import resource_shapes as resources
from molecule.node.hybrid.relay.explanations import explanation
from molecule.node.hybrid.relay.field_rules import Rule, page


@dataclass(frozen=True, slots=True)
class AllowedOperation:
    """An operation that a hub may relay, and the fields of its response."""

    operation: ops.Operation
    shape: Rule


_SHAPES: Final[Mapping[ops.Operation, Rule]] = {
    ops.GET_CLUSTER: resources.CLUSTER,
    ops.LIST_NODES: page(resources.NODE),
    ops.GET_NODE: resources.NODE,
    ops.LIST_POSTMORTEMS: page(resources.FAILOVER_REPORT),
    ops.GET_POSTMORTEM: resources.FAILOVER_REPORT,
    environments.LIST_ENVIRONMENTS: page(resources.ENVIRONMENT),
    environments.GET_ENVIRONMENT: resources.ENVIRONMENT,
    ops.LIST_EXECUTIONS: page(executions.execution),
    ops.GET_EXECUTION: executions.execution,
    ops.CANCEL_EXECUTION: executions.execution,
    ops.RESOLVE_EXECUTION: executions.execution,
    ops.RELEASE_EXECUTION: executions.execution,
    ops.GET_TIMELINE: executions.TIMELINE,
    ops.GET_STEPS: executions.STEPS,
    ops.GET_PROGRESS: executions.PROGRESS,
    ops.GET_DOCUMENTS: executions.DOCUMENT_SAMPLE,
    ops.GET_IN_DOUBT_REQUEST: executions.IN_DOUBT_REQUEST,
    ops.EXPLAIN_EXECUTION: explanation,
    ops.LIST_FAILURES: executions.FAILURES,
    ops.GET_ACTIVITY: executions.ACTIVITY,
    ops.LIST_DEAD_LETTERS: page(executions.DEAD_LETTER),
    ops.LIST_REJECTED_ROWS: page(executions.DEAD_LETTER),
    ops.GET_DEAD_LETTER: executions.DEAD_LETTER,
    ops.REDRIVE_DEAD_LETTER: executions.DEAD_LETTER,
    ops.DISCARD_DEAD_LETTER: executions.DEAD_LETTER,
    ops.LIST_APPROVALS: page(executions.APPROVAL),
    ops.GET_APPROVAL: executions.APPROVAL,
    ops.LIST_BULK_ACTIONS: page(executions.BULK_ACTION),
    ops.GET_BULK_ACTION: executions.BULK_ACTION,
    ops.START_BULK_ACTION: executions.BULK_ACTION,
    ops.STOP_BULK_ACTION: executions.BULK_ACTION,
    ops.LIST_BULK_ITEMS: executions.BULK_ITEMS,
    ops.LIST_PROCESSES: page(resources.DEPLOYMENT),
    ops.GET_PROCESS: resources.PROCESS,
    ops.PAUSE_PROCESS: resources.PROCESS,
    ops.RESUME_PROCESS: resources.PROCESS,
    ops.LIST_TRIGGERS: page(resources.TRIGGER),
    ops.GET_TRIGGER: resources.TRIGGER,
    ops.PAUSE_TRIGGER: resources.TRIGGER,
    ops.RESUME_TRIGGER: resources.TRIGGER,
    ops.LIST_QUEUES: page(resources.QUEUE),
    ops.LIST_QUEUE_ITEMS: resources.QUEUE_ITEMS,
    ops.LIST_CONNECTIONS: page(resources.CONNECTION),
    ops.GET_CONNECTION: resources.CONNECTION,
    ops.OVERRIDE_CONNECTION: resources.CONNECTION,
    network.LIST_NETWORK: network_shapes.REPORT,
    ops.LIST_ALERTS: resources.ALERT_PAGE,
    ops.GET_ALERT: resources.alert,
    ops.ACKNOWLEDGE_ALERT: resources.ACKNOWLEDGEMENT,
}
ALLOWED: Final = {
    operation.name: AllowedOperation(operation, shape) for operation, shape in _SHAPES.items()
}
PERMISSIONS: Final = (ops.SUBMIT, *sorted({operation.permission for operation in _SHAPES}))

_METADATA_PARAMETERS: Final = frozenset(
    {
        *("environment", "process", "execution", "state", "step", "error_code", "error_class"),
        *("part_of", "retry_of", "superseded", "include_superseded", "since", "until", "window"),
        *("sort", "limit", "cursor", "all", "show", "q", "effect", "reason", "cancel", "answers"),
        *("lever", "from", "version", "repeat", "plan", "action", "filter", "rate", "max"),
        *("options", "answer", "id"),
    }
)
_PARAMETER_OPT_INS: Final[Mapping[str, Shared]] = {
    "key": "business_keys",
    "track": "business_keys",
    "error": "error_messages",
    "document": "payloads",
}
"""A search by a value confirms a guess about it, so it needs the same opt-in as reading it."""


def lookup(name: str) -> AllowedOperation:
    """Return an operation that can be relayed. Raises `Forbidden` for any other."""
    allowed = ALLOWED.get(name)
    if allowed is None:
        raise not_relayed("this request")
    return allowed


def not_relayed(what: str) -> Forbidden:
    """Return the error for a request that no hub may make."""
    return Forbidden(
        f"{what} cannot be relayed to a site; run it at the site itself, or omit --site (the "
        "Molecule-Site header) to address the hub"
    )


def not_shared(what: str, kind: Shared) -> Forbidden:
    """Return the error for a request that needs an opt-in."""
    return Forbidden(
        f"{what} needs `{kind}` in the site's setting `site.share`; repeat the request at the site"
    )


def check_parameters(parameters: Mapping[str, Any], shared: Collection[Shared]) -> None:
    """Raise `Forbidden` unless the hub may use these query parameters or action arguments."""
    nested = (name for group in ("filter", "options") for name in parameters.get(group) or ())
    for parameter in (*parameters, *nested):
        kind = _PARAMETER_OPT_INS.get(parameter.partition(".")[0])
        if kind is None and parameter not in _METADATA_PARAMETERS:
            raise not_relayed(f"the parameter `{parameter}`")
        if kind is not None and kind not in shared:
            raise not_shared(f"the parameter `{parameter}`", kind)
    if parameters.get("lever", "pause") not in ("pause", "resume"):
        raise not_relayed("a connection override other than pause or resume")
