"""Offer each process with an `mcp` trigger as a tool named `ENVIRONMENT_PROCESS`.

A process name has no underscore, so a tool's name is unambiguous. The tool `status` waits for
a result as a submission does, so it has no operation from which it could be derived.
"""

import contextlib
import hashlib
from typing import Any, Final

from pydantic import Field
from starlette.requests import Request

from molecule.api.http import bodies, submissions
from molecule.api.http.api_context import ApiContext, request_caller, with_definite_errors
from molecule.api.http.node_client import Caller
from molecule.api.http.submissions import SubmissionTarget
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.operations import mcp
from molecule.model.runtime.execution_states import ACTIVE, ExecutionState
from molecule.model.schemas.base_models import ClosedModel
from molecule.wire.v1.door_pb2 import AwaitRequest, SubmitResult

STATUS: Final = "status"
_WAIT_MS: Final = 20_000
"""How long a call waits for its execution, which is below the usual timeouts of MCP clients."""
_POLL_MS: Final = 500
_RUNNING: Final = (ExecutionState.PENDING, ExecutionState.ASSIGNED)
_KEY_SCHEMA: Final = {
    "type": "string",
    "description": (
        "A unique key for this action, without spaces. A call that repeats the key and the "
        "arguments returns the first execution, and does not repeat its effects."
    ),
}
_UNFINISHED: Final = (
    "The execution continues, and may be waiting for a person's approval. Do not start another: "
    "call `status` later, or `why` to learn what it waits for."
)


class StatusArguments(ClosedModel):
    """Get an execution's state and, once it has finished, its output documents or its error."""

    execution: str = Field(min_length=1, max_length=128, description="Id of the execution.")


def status_definition() -> dict[str, Any]:
    """Return the tool `status` as `tools/list` shows it."""
    return {
        "name": STATUS,
        "description": StatusArguments.__doc__,
        "inputSchema": {**StatusArguments.model_json_schema(), "title": STATUS},
        "annotations": {"readOnlyHint": True, "openWorldHint": False},
    }


async def status(api: ApiContext, request: Request, arguments: dict[str, Any]) -> dict[str, Any]:
    """Run the tool `status`."""
    execution = bodies.validate(arguments, StatusArguments).execution
    pending = _fetch_result(api, request_caller(request), execution)
    return _describe(await with_definite_errors(pending))


def is_name(name: str) -> bool:
    """Return whether `name` has the form of a process's tool."""
    return all(name.rpartition("_"))


def definitions(tools: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return the processes that the node has listed, as `tools/list` shows them."""
    return [
        {
            "name": f"{tool['environment']}_{tool['process']}",
            "description": tool["description"],
            "inputSchema": _input_schema(_without_header_hints(tool["schema"])),
        }
        for tool in tools
    ]


def _input_schema(schema: dict[str, Any]) -> dict[str, Any]:
    return {**schema, "properties": {**schema.get("properties", {}), mcp.KEY_ARGUMENT: _KEY_SCHEMA}}


def _without_header_hints(schema: Any) -> Any:
    """Remove `x-mcp-header`, which would promise that arguments are checked against headers."""
    if not isinstance(schema, dict):
        return schema
    plain = {keyword: value for keyword, value in schema.items() if keyword != "x-mcp-header"}
    if isinstance(properties := schema.get("properties"), dict):
        plain["properties"] = {name: _without_header_hints(one) for name, one in properties.items()}
    return plain


async def call(
    api: ApiContext, request: Request, name: str, arguments: dict[str, Any]
) -> tuple[dict[str, Any], bool]:
    """Start an execution. Return its outcome, and whether it was rejected or did not succeed."""
    environment, _, process = name.rpartition("_")
    document = dict(arguments)
    key = document.pop(mcp.KEY_ARGUMENT, None)
    if key is not None and not isinstance(key, str):
        raise InvalidInput(f"{mcp.KEY_ARGUMENT} must be a string")
    key = submissions.parse_or_generate_key(key, limits=api.limits)
    check = mcp.ToolCallArguments(environment=environment, input=document)
    response = await api.act(request, mcp.CHECK_TOOL_CALL, process, check)
    checked = lossless_json.loads_stored(bytes(response.body))
    item = submissions.build_submission([document], key=key, limits=api.limits)
    # A model that repeats a call may write the arguments in another order.
    item.content = hashlib.sha256(lossless_json.canonical_json(document).encode()).hexdigest()
    (outcome,) = await submissions.submit(
        api.node_client,
        # The version is the one whose schema was checked, even if another is deployed meanwhile.
        SubmissionTarget(process, environment, checked["version"]),
        [item],
        caller=request_caller(request),
        wait_ms=_WAIT_MS if checked["is_volatile"] else 0,
        retry_timing=api.retry_timing,
        admission=api.admission,
        limits=api.limits,
    )
    if outcome.result is None:
        return outcome.to_json(), True
    result = await _wait_while_running(api, request, outcome.result)
    value = outcome.to_json() | _describe(result)
    return value, result.state not in (*ACTIVE, ExecutionState.COMPLETED)


async def _fetch_result(
    api: ApiContext, caller: Caller, execution: str, *, wait_ms: int = 0
) -> SubmitResult:
    """Return an execution's state and the documents that the caller may read."""
    reply = await api.node_client.wait_for(
        AwaitRequest(credentials=caller.credentials(), executions=[execution], wait_ms=wait_ms),
        timeout_s=(wait_ms + api.limits.gateway_wait_for_leader_ms) / 1000,
    )
    return reply.results[0]


def _describe(result: SubmitResult) -> dict[str, Any]:
    """Return an execution's result, with advice for the agent if it has not finished."""
    value = submissions.result_to_json(result)
    del value["repeated_key"]
    return value | ({"next": _UNFINISHED} if result.state in ACTIVE else {})


async def _wait_while_running(
    api: ApiContext, request: Request, result: SubmitResult
) -> SubmitResult:
    """Wait in short steps, because the node does not end a wait when an execution is WAITING."""
    caller = request_caller(request)._replace(tool="")  # The submission is already audited.
    # The execution is accepted, so a failed wait must not turn the call into an error.
    with contextlib.suppress(MoleculeError):
        for _ in range(_WAIT_MS // _POLL_MS):
            if result.state not in _RUNNING:
                break
            result = await _fetch_result(api, caller, result.execution, wait_ms=_POLL_MS)
    return result
