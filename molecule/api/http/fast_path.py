"""Route submissions directly to their endpoints, bypassing FastAPI's parameter handling.

These endpoints take only the raw request, and FastAPI's overhead is a large part of the cost of a
small submission. The plain routes are matched first. The FastAPI routes remain for the OpenAPI
document.
"""

from typing import Final

from fastapi import APIRouter
from fastapi.routing import APIRoute
from starlette.routing import Route

_PREFIX: Final = "/api/v1"
_PATHS: Final = ("/executions", "/executions:batch")


def is_fast_path(path: str) -> bool:
    """Return True if `path` is served by a fast-path route."""
    return path.startswith(_PREFIX) and path.removeprefix(_PREFIX) in _PATHS


def fast_path_routes(router: APIRouter) -> list[Route]:
    """Return plain Starlette routes for the submission endpoints of `router`."""
    return [
        Route(f"{_PREFIX}{route.path}", route.endpoint, methods=["POST"])
        for route in router.routes
        if isinstance(route, APIRoute) and route.path in _PATHS and "POST" in (route.methods or ())
    ]
