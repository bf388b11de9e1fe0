"""Serve the route that uploads a release bundle for sites."""

from typing import Annotated

from fastapi import APIRouter, Path, Request
from pydantic import Base64Bytes, Field
from starlette.responses import Response

from molecule.api.http import bodies, query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.model.hybrid.upgrades import SHA256_PATTERN, BundleSize
from molecule.model.operations.hybrid import site_upgrades
from molecule.model.responses.administration.upgrades import BundleUploadShape
from molecule.model.schemas.base_models import Body


class BundlePartBody(Body):
    """A part of a bundle. An empty part only asks where the upload continues."""

    size_bytes: BundleSize = Field(description="The size of the whole bundle.")
    offset: int = Field(0, ge=0, description="The position of this part in the bundle.")
    content: Base64Bytes = Field(b"", strict=False, description="The part, in base64.")


def router(api: ApiContext) -> APIRouter:
    """Build the router for upgrades of sites."""
    routes = APIRouter(tags=["sites"])

    @serves(
        routes,
        site_upgrades.UPLOAD_BUNDLE,
        **response_docs(BundleUploadShape),
        openapi_extra=request_body_docs(BundlePartBody),
    )
    async def upload_bundle(
        request: Request, sha256: Annotated[str, Path(pattern=SHA256_PATTERN)]
    ) -> Response:
        """Store the next part of a release bundle at the hub."""
        query_parameters.validate(request, (), limits=api.limits)
        limit = "submission_body_bytes_max"
        part = await bodies.read(request, BundlePartBody, limits=api.limits, limit=limit)
        arguments = site_upgrades.UploadArguments(size_bytes=part.size_bytes, offset=part.offset)
        files = {site_upgrades.PART_FILE: part.content}
        return await api.act(request, site_upgrades.UPLOAD_BUNDLE, sha256, arguments, files=files)

    return routes
