"""Describe submissions and waits, which have no `Operation`, as calls for the audit log."""

from typing import Final

import orjson

from molecule.model.operations.declaration.base import (
    SUBMIT,
    ActionOperation,
    NoArguments,
    Operation,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.scopes import Scope
from molecule.model.operations.executions import GET_EXECUTION
from molecule.node.access.api_call import ApiCall
from molecule.wire.v1 import door_pb2 as d

_SUBMIT: Final = Operation("submit", permission=SUBMIT, scope=Scope.PROCESS, runs=Local.GATEWAY)
_RETRY: Final = ActionOperation(
    "retry",
    NoArguments,
    idempotent=True,
    permission=SUBMIT,
    scope=Scope.EXECUTION,
    runs=Local.GATEWAY,
)
TOOL_CALL: Final = ActionOperation(
    "mcp_call",
    NoArguments,
    idempotent=True,
    permission=SUBMIT,
    scope=Scope.PROCESS,
    runs=Local.GATEWAY,
)
WAIT: Final = Operation(
    "wait", permission=GET_EXECUTION.permission, scope=Scope.EXECUTION, runs=Local.GATEWAY
)


def as_call(request: d.SubmitRequest) -> ApiCall:
    """Return the call for a submission. Retries and tool calls are recorded as changes."""
    if request.retry_of:
        consent = {"overwrite": True} if request.may_overwrite else {}
        return ApiCall(
            _RETRY, request.retry_of, {"version": request.version, **consent}, request.credentials
        )
    arguments = {"environment": request.environment}
    operation = TOOL_CALL if request.credentials.tool else _SUBMIT
    return ApiCall(operation, request.process, arguments, request.credentials)


def listener_call(request: d.ActRequest) -> ApiCall:
    """Return the call for a request that a listener authenticates with its own credentials."""
    arguments = {"environment": orjson.loads(request.json)["environment"]}
    return ApiCall(_SUBMIT, request.id, arguments, request.credentials)
