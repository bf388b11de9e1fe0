"""Offer the read-only tools, which send the same operations as the REST routes."""

from collections.abc import Mapping
from typing import Any, Final
from urllib.parse import urlencode

from pydantic import BaseModel, Field
from starlette.requests import Request
from starlette.responses import Response

from molecule.api.design import editing
from molecule.api.design.editing_models import FilesBody
from molecule.api.http import bodies
from molecule.api.http.api_context import ApiContext, request_caller, with_definite_errors
from molecule.api.mcp import process_tools
from molecule.model.codec import lossless_json
from molecule.model.operations import design
from molecule.model.operations.executions import EXPLAIN_EXECUTION, LIST_EXECUTIONS
from molecule.model.schemas.base_models import ClosedModel


class _Status(ClosedModel):
    """Get an execution's state and, once it has finished, its output documents or its error."""

    execution: str = Field(min_length=1, max_length=128, description="Id of the execution.")


class _Why(ClosedModel):
    """Explain why an execution is in its state, such as what it waits for or why it failed."""

    execution: str = Field(min_length=1, max_length=128, description="Id of the execution.")


class _Search(ClosedModel):
    """Search executions. Unfinished ones come first, then the most recently finished."""

    process: str = ""
    environment: str = ""
    state: str = Field("", description="States separated by commas, such as FAILED,IN_DOUBT.")
    key: str = Field("", description="Idempotency key of the submission.")
    q: str = Field("", description="Text to find in the id, the error or a business key.")
    since: str = Field("", description="Earliest acceptance, in ISO 8601 with a time zone.")
    until: str = Field("", description="Latest acceptance, in ISO 8601 with a time zone.")
    limit: int = Field(20, ge=1, description="Maximum number of executions to return.")
    cursor: str = Field("", description="The `next` value of the previous page.")


class _Lint(FilesBody):
    """Report the errors and likely mistakes in process files, without deploying them."""


TOOLS: Final[Mapping[str, type[BaseModel]]] = {
    "status": _Status,
    "why": _Why,
    "search": _Search,
    "lint": _Lint,
}
"""The arguments of each tool. The model's docstring is the tool's description."""


def definitions() -> list[dict[str, Any]]:
    """Return the tools as `tools/list` shows them."""
    return [
        {
            "name": name,
            "description": model.__doc__,
            "inputSchema": {**model.model_json_schema(), "title": name},
            "annotations": {"readOnlyHint": True, "openWorldHint": False},
        }
        for name, model in TOOLS.items()
    ]


async def call(
    api: ApiContext, request: Request, name: str, arguments: dict[str, Any]
) -> dict[str, Any]:
    """Run one of `TOOLS` with the caller's permissions."""
    response: Response
    match bodies.validate(arguments, TOOLS[name]):
        case _Status(execution=execution):
            pending = process_tools.fetch_result(api, request_caller(request), execution)
            return process_tools.describe(await with_definite_errors(pending))
        case _Why(execution=execution):
            response = await api.read(request, EXPLAIN_EXECUTION, name=execution)
        case _Lint() as files:
            response = await editing.send_task(api, request, design.LINT, files)
        case search:
            query = urlencode({key: value for key, value in search if value})
            filtered = Request({**request.scope, "query_string": query.encode()})
            response = await api.read(filtered, LIST_EXECUTIONS)
    value: dict[str, Any] = lossless_json.loads_stored(bytes(response.body))
    return value
