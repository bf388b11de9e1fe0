"""Add request and response models to the OpenAPI description of routes.

Routes handle bodies as bytes for speed, so FastAPI cannot infer their models. The routes refer to
models only by name. Building all schemas would double a gateway's startup time, and few gateways
are ever asked for the document.
"""

from collections.abc import Iterable, Mapping
from typing import Any, Final

from pydantic import BaseModel
from starlette.responses import Response

from molecule.api.http.problem_details import MEDIA_TYPE

_REF: Final = "#/components/schemas/{model}"
_PROBLEM: Final = {
    "description": "An error, as RFC 9457 problem details.",
    "content": {MEDIA_TYPE: {"schema": {"$ref": _REF.format(model="ProblemDocument")}}},
}
_REQUEST_MODELS: Final[dict[str, type[BaseModel]]] = {}
"""The request body models that routes refer to, by name."""
_RESPONSE_MODELS: Final[dict[str, type]] = {}
"""The response models that routes refer to, by name."""


class ProblemDocument(BaseModel):
    """An error response: RFC 9457 problem details with extension fields.

    `code` is a stable error code. `retryable` is true if the same request may succeed later.
    `definite` is true if the request is known to have had no effect.
    """

    type: str
    title: str
    status: int
    detail: str
    code: str
    retryable: bool
    definite: bool
    request: str = ""
    idempotency_key: str | None = None
    limit: str | None = None


def response_docs(
    model: type, *, status: int = 200, also: Mapping[int, type] | None = None
) -> dict[str, Any]:
    """Return route arguments that document the response models and the default error."""
    models = {status: model, **(also or {})}
    _RESPONSE_MODELS.update(
        (response_model.__name__, response_model) for response_model in models.values()
    )
    responses: dict[int | str, Any] = {
        code: _response_entry(response_model) for code, response_model in models.items()
    }
    responses["default"] = _PROBLEM
    return {"responses": responses, "status_code": status}


def file_response_docs(description: str, media_types: Iterable[str]) -> dict[str, Any]:
    """Return route arguments that document a text file as the response, and the default error."""
    content = {media_type: {"schema": {"type": "string"}} for media_type in media_types}
    responses = {200: {"description": description, "content": content}, "default": _PROBLEM}
    return {"responses": responses, "response_class": Response}


def response_models() -> tuple[type, ...]:
    """Return all response models registered by `response_docs`."""
    return tuple(_RESPONSE_MODELS.values())


def request_body_docs(
    model: type[BaseModel], extra: Mapping[str, Any] | None = None
) -> dict[str, Any]:
    """Return a route's `openapi_extra`: the entries of `extra`, plus `model` as the body."""
    _REQUEST_MODELS[model.__name__] = model
    schema = {"$ref": _REF.format(model=model.__name__)}
    body = {"required": True, "content": {"application/json": {"schema": schema}}}
    return {**(extra or {}), "requestBody": body}


def request_model_of(extra: Mapping[str, Any]) -> type[BaseModel] | None:
    """Return the model from which `request_body_docs` made a route's `openapi_extra`, if any."""
    if "requestBody" not in extra:
        return None
    reference: str = extra["requestBody"]["content"]["application/json"]["schema"]["$ref"]
    return _REQUEST_MODELS[reference.rpartition("/")[2]]


def request_models() -> tuple[type[BaseModel], ...]:
    """Return all request body models registered by `request_body_docs`."""
    return tuple(_REQUEST_MODELS.values())


def _response_entry(model: type) -> dict[str, Any]:
    schema = {"$ref": _REF.format(model=model.__name__)}
    return {"description": _summary(model), "content": {"application/json": {"schema": schema}}}


def _summary(model: type) -> str:
    return (model.__doc__ or model.__name__).strip().splitlines()[0]
