"""Serve `/mcp`: stateless Streamable HTTP, with one JSON response for each request.

The few methods are implemented here. The `mcp` package would add its models and session machinery
to every gateway's memory, and the endpoint must work without extras.

The path is outside `/api/v1/`, so a session cookie never authenticates it.
"""

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Any, Final

from fastapi import APIRouter, Request
from fastapi.routing import APIRoute
from starlette.responses import Response

from molecule import __version__
from molecule.api.http import bodies
from molecule.api.http.api_context import ApiContext, json_response, request_caller
from molecule.api.http.disconnect import cancel_on_disconnect
from molecule.api.http.problem_details import InvalidJson, problem_from_error, request_id
from molecule.api.http.raw_request import TOOL_SCOPE_KEY, RawRequest
from molecule.api.mcp import json_rpc, oauth_discovery, operation_tools, process_tools, revisions
from molecule.api.mcp.json_rpc import RpcError, as_object
from molecule.api.mcp.operation_tools import OperationTool
from molecule.api.middleware.large_body_auth import LargeBodyAuthenticator
from molecule.model.codec import lossless_json
from molecule.model.errors import Forbidden, MoleculeError, Unauthenticated
from molecule.model.operations import mcp
from molecule.model.operations.executions import GET_EXECUTION
from molecule.model.settings.oidc_settings import OidcSettings

_SERVER: Final = {"name": "molecule", "version": __version__}
_CAPABILITIES: Final[dict[str, Any]] = {"tools": {}}
_NOT_CACHED: Final = {"ttlMs": 0, "cacheScope": "private"}
"""Tools depend on the caller's grants, and change with any deployment."""
_INSTRUCTIONS: Final = (
    "A tool named ENVIRONMENT_PROCESS starts an execution of an integration process. Pass an "
    "idempotency_key, and reuse it when you retry. If the execution has not finished, check it "
    "with `status` instead of starting another. Only a person can decide an approval. "
    "To build a process, read a similar guide, look up its components and connections, and create "
    "a draft. Pass the draft's id to `lint` and `test`, and to `replay` if the process is already "
    "deployed. Only a person can deploy a draft."
)

_Tools = Mapping[str, OperationTool]


def router(api: ApiContext, oidc: OidcSettings | None, served: Sequence[APIRoute]) -> APIRouter:
    """Build the router for the MCP endpoint, whose tools call `served`, and its OAuth metadata."""
    routes, tools = APIRouter(), operation_tools.build(api, served)
    authenticator = LargeBodyAuthenticator(api.node_client, api.limits)

    @routes.post("/mcp", include_in_schema=False)
    async def serve(request: Request) -> Response:
        _check_origin(request)
        try:
            if not request_caller(request).bearer:
                raise Unauthenticated("send an API token in the header Authorization: Bearer TOKEN")
            await authenticator.check_token(RawRequest.of(request))
            return await _respond(api, tools, request)
        except Unauthenticated as error:
            response = problem_from_error(error).response(request=request_id(request))
            if oidc is not None:
                response.headers["www-authenticate"] += f", {oauth_discovery.challenge(request)}"
            return response

    @routes.get(oauth_discovery.METADATA_PATH, include_in_schema=False)
    async def describe(request: Request) -> Response:
        return json_response(oauth_discovery.metadata(request, oidc), headers={})

    return routes


async def _respond(api: ApiContext, tools: _Tools, request: Request) -> Response:
    reply: dict[str, Any] = {"jsonrpc": "2.0", "id": None}
    try:
        message = await _read_message(api, request)
        if "id" not in message or "method" not in message:
            return Response(status_code=HTTPStatus.ACCEPTED)  # A notification or a response.
        reply["id"] = message["id"]
        method, params = message["method"], as_object(message.get("params"), "params")
        is_legacy = revisions.is_legacy(request.headers, method, params)
        result = await _dispatch(api, tools, request, method, params, is_legacy=is_legacy)
    except RpcError as error:
        return json_response(reply | {"error": error.body}, status=error.status, headers={})
    if not is_legacy:
        server = {f"{revisions.META_PREFIX}serverInfo": _SERVER}
        result |= {"resultType": "complete", "_meta": server}
    return json_response(reply | {"result": result}, headers={})


def _check_origin(request: Request) -> None:
    origin = request.headers.get("origin")
    if origin is not None and origin != f"https://{request.headers.get('host')}":
        raise Forbidden("the MCP endpoint refuses requests from pages of another origin")


async def _read_message(api: ApiContext, request: Request) -> dict[str, Any]:
    try:
        message = await bodies.read_value(
            request, limits=api.limits, limit="submission_body_bytes_max"
        )
    except InvalidJson as error:
        raise RpcError(json_rpc.PARSE_ERROR, error.message, HTTPStatus.BAD_REQUEST) from None
    if not isinstance(message, dict) or message.get("jsonrpc") != "2.0":
        text = "send one JSON-RPC 2.0 message; batches are not supported"
        raise RpcError(json_rpc.INVALID_REQUEST, text, HTTPStatus.BAD_REQUEST)
    return message


async def _dispatch(
    api: ApiContext,
    tools: _Tools,
    request: Request,
    method: Any,
    params: dict[str, Any],
    *,
    is_legacy: bool,
) -> dict[str, Any]:
    match method:
        case "initialize" if is_legacy:
            asked = params.get("protocolVersion")
            return {
                "protocolVersion": asked if asked in revisions.LEGACY else revisions.LEGACY[0],
                "capabilities": _CAPABILITIES,
                "serverInfo": _SERVER,
                "instructions": _INSTRUCTIONS,
            }
        case "ping" if is_legacy:
            return {}
        case "server/discover" if not is_legacy:
            return {
                "supportedVersions": revisions.SUPPORTED,
                "capabilities": _CAPABILITIES,
                "instructions": _INSTRUCTIONS,
                **_NOT_CACHED,
            }
        case "tools/list":
            try:
                listed = await _list(api, tools, request)
            except Unauthenticated:
                raise
            except MoleculeError as error:
                raise RpcError(json_rpc.INTERNAL_ERROR, error.message) from None
            return {"tools": listed} if is_legacy else {"tools": listed, **_NOT_CACHED}
        case "tools/call":
            arguments = as_object(params.get("arguments"), "arguments")
            return await _call(api, tools, request, str(params.get("name")), arguments)
    status = HTTPStatus.OK if is_legacy else HTTPStatus.NOT_FOUND
    raise RpcError(json_rpc.METHOD_NOT_FOUND, f"the method {method} is not supported", status)


async def _list(api: ApiContext, tools: _Tools, request: Request) -> list[dict[str, Any]]:
    """Return the tools that the node allows the caller to use."""
    allowed = lossless_json.loads_stored(bytes((await api.read(request, mcp.LIST_TOOLS)).body))
    operations = allowed["operations"]
    return [
        *process_tools.definitions(allowed["tools"]),
        *([process_tools.status_definition()] if GET_EXECUTION.name in operations else []),
        *(tool.definition for tool in tools.values() if tool.operation.name in operations),
    ]


async def _call(
    api: ApiContext, tools: _Tools, request: Request, name: str, arguments: dict[str, Any]
) -> dict[str, Any]:
    """Run a tool. Its errors are results, so that the agent's model can read them."""
    request.scope[TOOL_SCOPE_KEY] = name
    try:
        if name in tools:
            value, is_error = await tools[name].call(request, arguments), False
        elif name == process_tools.STATUS:
            value, is_error = await process_tools.status(api, request, arguments), False
        elif process_tools.is_name(name):
            pending = process_tools.call(api, request, name, arguments)
            value, is_error = await cancel_on_disconnect(request, pending)
        else:
            raise RpcError(json_rpc.INVALID_PARAMS, f"there is no tool {name}; see tools/list")
    except Unauthenticated:
        raise
    except MoleculeError as error:
        problem = problem_from_error(error).document(request=request_caller(request).request)
        value, is_error = {"problem": problem}, True
    text = lossless_json.dumps(value, default=str)
    return {
        "content": [{"type": "text", "text": text.decode()}],
        "structuredContent": lossless_json.loads_stored(text),
        "isError": is_error,
    }
