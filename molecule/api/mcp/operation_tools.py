"""Offer each operation that declares a `Tool`, by calling the endpoint of its REST route.

Invariant: a tool makes no decision about access. The node authorizes, audits, filters and relays
its request exactly as it does the route's.
"""

import inspect
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any, Final
from urllib.parse import urlencode

from fastapi.routing import APIRoute
from pydantic import BaseModel, Field, create_model
from starlette.requests import Request
from starlette.types import Message

from molecule.api.http import bodies, openapi
from molecule.api.http.api_context import ApiContext
from molecule.model.codec import lossless_json
from molecule.model.errors import InvalidInput
from molecule.model.hybrid import site_header
from molecule.model.operations.catalog import tool_operations
from molecule.model.operations.declaration.base import Operation, ReadOperation
from molecule.model.operations.declaration.parameters import CURSOR, Parameter
from molecule.model.operations.declaration.routes import BaseRoute
from molecule.model.operations.declaration.tools import Tool, ToolResult
from molecule.model.operations.design import GET_DRAFT
from molecule.model.schemas.base_models import ClosedModel

_PAGING_S: Final = 20
"""How long a call follows pages, which is below the usual timeouts of MCP clients."""
_FROM_DRAFT: Final = ("files", "environment", "process", "base_version", "base_files")
_DRAFT_SCHEMA: Final = {
    "type": "string",
    "description": "Id of a saved draft, which supplies its files, environment and process.",
}
_TESTS_WITHHELD: Final = (
    "Any test cases of the draft were left out, because they need payload.read."
)
_NO_PROCESS: Final = "No process was checked: name a draft, or send a file processes/NAME.yaml."
_SITE: Final = Field(
    None,
    pattern=f"^({site_header.VALUE.pattern})?$",
    description="On a hub, the site to ask. By default, those that run the environment.",
)

_Fields = dict[str, Any]


class OperationTool:
    """A tool whose arguments are its route's path parameters, query parameters and body fields."""

    def __init__(self, api: ApiContext, operation: Operation, served: Sequence[APIRoute]) -> None:
        if operation.tool is None or operation.route is None:
            raise TypeError(f"{operation.name} declares no tool")
        self._api, self.operation = api, operation
        self._tool: Tool = operation.tool
        self._declared: BaseRoute = operation.route
        key = (self._declared.path, {self._declared.method})
        self._route = next(route for route in served if (route.path, route.methods) == key)

    @cached_property
    def definition(self) -> dict[str, Any]:
        """The tool as `tools/list` shows it."""
        schema = _without_noise(self._arguments.model_json_schema())
        if self._tool.takes_draft:
            schema["properties"] = {"draft": _DRAFT_SCHEMA, **schema["properties"]}
            schema["required"] = [
                name for name in schema.get("required", ()) if name not in _FROM_DRAFT
            ]
        return {
            "name": self._tool.name,
            "description": f"{self._route.description} {self._tool.advice}".strip(),
            "inputSchema": schema,
            "annotations": {"readOnlyHint": self._tool.read_only, "openWorldHint": False},
        }

    async def call(self, request: Request, arguments: Mapping[str, Any]) -> ToolResult:
        """Run the tool with the caller's permissions. A null argument counts as omitted."""
        given = {name: value for name, value in arguments.items() if value is not None}
        notes = {}
        if self._tool.takes_draft and (draft_id := given.pop("draft", "")):
            draft = await self._read_draft(request, str(draft_id), given)
            given |= {name: draft[name] for name in _FROM_DRAFT if name in self._body | self._path}
            notes = {"note": _TESTS_WITHHELD} if draft["payloads_withheld"] else {}
        until_s = self._api.retry_timing.now_s() + _PAGING_S
        result = await self._send(request, given)
        while (joined := self._tool.joins) and result["next"]:
            if self._api.retry_timing.now_s() >= until_s:
                break
            page = await self._send(request, given | {CURSOR.name: result["next"]})
            result = page | {joined: result[joined] + page[joined]}
        has_process = any(path.startswith("processes/") for path in given.get("files", ()))
        if result.get("findings") == [] and not result.get("cases") and not has_process:
            notes = {"note": _NO_PROCESS}  # Otherwise this would look like a success.
        return (self._tool.shorten(result) if self._tool.shorten else result) | notes

    async def _read_draft(self, request: Request, id_: str, given: Mapping[str, Any]) -> ToolResult:
        # A lagging replica would have the tool check an earlier revision.
        reply = await self._api.fetch(request, GET_DRAFT, name=id_, query={}, fresh=True)
        draft: ToolResult = lossless_json.loads_stored(reply.json)
        for name in _FROM_DRAFT:
            if given.get(name) and given[name] != draft[name]:
                message = f"{name} differs from that of draft {id_}: omit either {name} or draft"
                raise InvalidInput(message, field=name)
        return draft

    async def _send(self, request: Request, given: Mapping[str, Any]) -> ToolResult:
        valid = dict(bodies.validate(given, self._arguments))
        path = {name: valid[name] for name in self._path}
        for name, value in path.items():
            # The values are joined by slashes to name the resource.
            if "/" in value and f"{{{name}:path}}" not in self._declared.path:
                raise InvalidInput(f"{name} must be a name without a slash", field=name)
        query = {name: valid[name] for name in self._query if valid[name] not in (None, "")}
        body = {name: given[name] for name in self._body if name in given}
        if isinstance(self.operation, ReadOperation):
            query = {**self._tool.defaults, **query}
        else:
            body = {**self._tool.defaults, **body}
        inner = _route_request(request, query, body, site=valid.get("site") or "")
        response = await self._route.endpoint(request=inner, **path)
        result: ToolResult = lossless_json.loads_stored(bytes(response.body))
        return result

    @cached_property
    def _arguments(self) -> type[BaseModel]:
        fields = self._path | self._query | self._body
        if self.operation.relay:
            fields["site"] = (str, _SITE)
        return create_model(self._tool.name, __base__=ClosedModel, **fields)

    @cached_property
    def _path(self) -> _Fields:
        parameters = inspect.signature(self._route.endpoint).parameters
        return {name: each.annotation for name, each in parameters.items() if name != "request"}

    @cached_property
    def _query(self) -> _Fields:
        declared = self.operation.query if isinstance(self.operation, ReadOperation) else ()
        return {
            each.name: _query_field(each, self._tool.defaults.get(each.name))
            for each in declared
            if each.name not in self._tool.without
        }

    @cached_property
    def _body(self) -> _Fields:
        model = openapi.request_model_of(self._route.openapi_extra or {})
        return {
            name: (field.annotation, field)
            for name, field in (model.model_fields if model else {}).items()
            if name not in self._tool.without
        }


def build(api: ApiContext, served: Sequence[APIRoute]) -> dict[str, OperationTool]:
    """Return the tools by name, given the application's routes."""
    return {name: OperationTool(api, each, served) for name, each in tool_operations().items()}


def _query_field(parameter: Parameter, default: Any) -> Any:
    hint = {"count": int, "flag": bool}.get(parameter.kind, str)
    return hint, Field(default, description=parameter.doc)


def _route_request(
    request: Request, query: Mapping[str, Any], body: Mapping[str, Any], *, site: str
) -> Request:
    """Return the caller's request with the query string and the body that the route expects."""
    texts = {name: str(v).lower() if isinstance(v, bool) else v for name, v in query.items()}
    headers = list(request.scope["headers"])
    if site:
        headers.append((site_header.NAME.encode(), site.encode()))
    unread = [{"type": "http.request", "body": lossless_json.dumps(body)}]

    async def receive() -> Message:
        # After the body, the route can notice that the caller has disconnected.
        return unread.pop() if unread else await request.receive()

    scope = {**request.scope, "headers": headers, "query_string": urlencode(texts).encode()}
    return Request(scope, receive)


def _without_noise(schema: dict[str, Any]) -> dict[str, Any]:
    """Remove the titles and null defaults of the arguments, which only use a model's context."""
    for argument in schema["properties"].values():
        argument.pop("title", None)
        if argument.get("default", "") is None:
            del argument["default"]
    return schema
