"""Authenticate the requests below `/scim/v2`, and load the service for the first of them."""

import asyncio
import importlib
from typing import Final

from fastapi import APIRouter
from starlette.requests import Request
from starlette.responses import Response

from molecule.api.http.api_context import ApiContext
from molecule.api.http.problem_details import problem_from_error
from molecule.api.scim.responses import BASE_PATH, error_response
from molecule.model.errors import MoleculeError
from molecule.model.operations.access import scim

_METHODS: Final = ["GET", "POST", "PUT", "PATCH", "DELETE"]
_SCIM_TYPES: Final = {
    "already_exists": "uniqueness",
    "invalid_input": "invalidValue",
    "invalid_json": "invalidSyntax",
}


def router(api: ApiContext) -> APIRouter:
    """Build the router for the SCIM protocol."""

    async def serve(request: Request) -> Response:
        try:
            # Only a permitted caller may make the gateway load the library or read a body.
            nothing = {"count": "0", "members": "false"}
            await api.fetch(
                request, scim.FIND_RESOURCES, name=scim.GROUPS, query=nothing, fresh=False
            )
            # The first import is slow enough to delay other requests.
            service = await asyncio.to_thread(importlib.import_module, "molecule.api.scim.service")
            response: Response = await service.respond(api, request)
        except MoleculeError as error:
            response = error_response(error.http, error.message, _SCIM_TYPES.get(error.code))
            response.headers.update(problem_from_error(error).headers())
        return response

    routes = APIRouter()
    routes.add_api_route(
        BASE_PATH + "/{path:path}", serve, methods=_METHODS, include_in_schema=False
    )
    return routes
