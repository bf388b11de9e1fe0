"""The operations on the processes that are offered as MCP tools."""

from typing import Any, Final, TypedDict

from molecule.model.operations.declaration.base import (
    SIGNED_IN,
    SUBMIT,
    ActionOperation,
    Audited,
    ReadOperation,
)
from molecule.model.operations.declaration.placement import Local
from molecule.model.operations.declaration.scopes import Scope

KEY_ARGUMENT: Final = "idempotency_key"
"""The argument that the gateway adds to each process's tool, and removes from its input."""


class ToolCallArguments(TypedDict):
    """The environment of a tool's process, and the input to check against its schema."""

    environment: str
    input: Any


# The handler returns only the processes and the operations that the caller may use.
LIST_TOOLS = ReadOperation(
    "tools", needs_worker=True, permission=SIGNED_IN, redact=False, runs=Local.GATEWAY
)
CHECK_TOOL_CALL = ActionOperation(
    "check_tool_call",
    ToolCallArguments,
    idempotent=True,
    needs_worker=True,
    permission=SUBMIT,
    scope=Scope.PROCESS,
    redact=False,
    runs=Local.GATEWAY,
    audited=Audited.AS_READ,
)
