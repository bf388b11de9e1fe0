"""Serve `/apply` and `/environments`: deploy and export repository files."""

from pathlib import PurePosixPath
from typing import Final

import orjson
from fastapi import APIRouter, Request
from starlette.responses import Response

from molecule.api import bodies, queries
from molecule.api.documentation import answers, takes
from molecule.api.processes import ProcessText
from molecule.api.queries import FRESH, Parameter
from molecule.api.requests import ApplyBody, FileInBase64
from molecule.api.shapes import Applied
from molecule.api.surface import Surface
from molecule.api.version_shapes import ApplyPlanShape, EnvironmentFiles
from molecule.config import Limits
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.wire.v1.door_pb2 import ActRequest

_APPLY: Final = (
    Parameter("environment", "Environment to apply the files to. Required."),
    Parameter(
        "settings_only",
        "If `true`, apply only values, addresses and trigger settings. Every process "
        "keeps its active version.",
        "flag",
    ),
)
_SHOW: Final = (FRESH,)


def router(surface: Surface) -> APIRouter:
    """Build the router for deploying and exporting files."""
    routes = APIRouter(tags=["processes"])
    limits = surface.limits

    @routes.get(
        "/environments/{environment}/files",
        **answers(EnvironmentFiles),
        openapi_extra=queries.documented(_SHOW),
    )
    async def files(request: Request, environment: ProcessText) -> Response:
        """Export the active files of an environment. Applying them again changes nothing."""
        return await surface.read(request, "sources", name=environment, query=_SHOW, by_worker=True)

    async def ask(request: Request, action: str) -> Response:
        query = queries.accept(request, _APPLY, limits=limits)
        environment = query.get("environment", "")
        if not environment:
            message = "the environment is required: /api/v1/apply?environment=NAME"
            raise InvalidInput(message, field="environment")
        body = await bodies.read(request, ApplyBody, limits=limits, limit="package_bytes_max")
        asked = ActRequest(
            action=action,
            id=environment,
            files=_files(body, limits=limits),
            json=orjson.dumps({"settings_only": query.get("settings_only") == "true"}),
        )
        # Versions are identified by content, so applying is idempotent.
        return await surface.act(request, asked, repeat_unknown=True, by_worker=True)

    async def apply(request: Request) -> Response:
        """Deploy a repository's files to an environment. Unchanged processes keep their version."""
        return await ask(request, "apply")

    # One handler has two paths: `/apply` matches the CLI, and `/processes` names the resource.
    extra = takes(ApplyBody, queries.documented(_APPLY))
    for path in ("/apply", "/processes"):
        routes.post(path, **answers(Applied), openapi_extra=extra)(apply)

    @routes.post("/apply/plan", **answers(ApplyPlanShape), openapi_extra=extra)
    async def plan(request: Request) -> Response:
        """Preview the changes, effects and missing prerequisites of applying these files."""
        return await ask(request, "plan_apply")

    return routes


def _files(body: ApplyBody, *, limits: Limits) -> dict[str, bytes]:
    if len(body.files) > limits.files_per_package_max:
        raise LimitExceeded(
            limit="files_per_package_max",
            allowed=limits.files_per_package_max,
            asked=len(body.files),
        )
    return {_safe(path): _content(path, file) for path, file in body.files.items()}


def _safe(path: str) -> str:
    """Return `path` unchanged, or raise `InvalidInput` if it could escape the repository root."""
    parts = PurePosixPath(path).parts
    if not parts or path != "/".join(parts) or {".", ".."} & set(parts) or "\\" in path:
        message = f"files: {path!r} is not a relative path inside the repository"
        raise InvalidInput(message, field="files")
    if not path.isprintable():
        raise InvalidInput(f"files: {path!r} contains unprintable characters", field="files")
    return path


def _content(path: str, file: str | FileInBase64) -> bytes:
    try:
        return file.encode() if isinstance(file, str) else file.content
    except ValueError as error:
        raise InvalidInput(f"files.{path}: {error}", field=f"files.{path}") from None
