"""Handle the requests that submit executions: one, a batch, or a retry."""

import inspect
from collections.abc import Awaitable, Callable, Sequence
from functools import lru_cache
from typing import Any, Final

from fastapi.routing import APIRoute
from pydantic import BaseModel
from starlette.datastructures import QueryParams
from starlette.requests import Request
from starlette.responses import Response
from starlette.routing import request_response

from molecule.api.http import bodies, query_parameters, submissions
from molecule.api.http.api_context import ApiContext, json_response
from molecule.api.http.openapi import request_body_docs, response_docs
from molecule.api.http.problem_details import IDEMPOTENCY_KEYS, problem_from_error
from molecule.api.http.raw_request import RawRequest
from molecule.api.http.submissions import SubmissionOutcome, SubmissionTarget
from molecule.api.schemas.requests import BatchBody, RetryBody, SubmitBody
from molecule.api.schemas.responses import BatchAnswer, Submitted
from molecule.config import Limits
from molecule.model.errors import InvalidInput, LimitExceeded
from molecule.model.operations.declaration.parameters import WAIT
from molecule.model.runtime import overload_error
from molecule.wire.v1.door_pb2 import Submission

_QUERIES_CACHED: Final = 64

Endpoint = Callable[[RawRequest], Awaitable[Response]]


class SubmissionRoute(APIRoute):
    """The one declaration of a submission's POST, for OpenAPI, the application and the fast path.

    The route skips FastAPI's parameter handling, which is much of a small submission's cost.
    """

    def __init__(self, path: str, endpoint: Endpoint, body: type[BaseModel], **docs: Any) -> None:
        async def serve(request: Request) -> Response:
            return await endpoint(RawRequest.of(request))

        parameters = query_parameters.parameter_docs((WAIT,), "Idempotency-Key")
        super().__init__(
            path,
            serve,
            methods=["POST"],
            tags=["executions"],
            name=endpoint.__name__,
            description=inspect.getdoc(endpoint),
            openapi_extra=request_body_docs(body, parameters),
            **docs,
        )
        self.raw_endpoint, self.app = endpoint, request_response(serve)


class SubmissionEndpoints:
    """The submission endpoints. The docstrings of those in `routes` are published in OpenAPI."""

    def __init__(self, api: ApiContext) -> None:
        self._api, self._limits = api, api.limits
        self._overloaded = problem_from_error(overload_error.error(api.admission.limit))
        # Callers repeat a few query strings, such as `wait=30s`.
        self._wait_ms = lru_cache(_QUERIES_CACHED)(self._parse_wait_ms)
        single = response_docs(Submitted, status=202, also={200: Submitted})
        batch = response_docs(BatchAnswer, also={207: BatchAnswer})
        self.routes = (
            SubmissionRoute("/api/v1/executions", self.submit, SubmitBody, **single),
            SubmissionRoute("/api/v1/executions:batch", self.submit_batch, BatchBody, **batch),
        )

    async def submit(self, request: RawRequest) -> Response:
        """Submit an execution.

        Returns 202 when it is accepted. With `wait`, returns 200 if it finishes or is parked in
        time.
        """
        api = self._api
        has_key = request.header(b"idempotency-key") is not None
        if not has_key and api.admission.is_shedding(api.retry_timing.now_s()):
            # Without a key the request cannot be a repetition, so skip its body and the node.
            return self._overloaded.response(request=request.id)
        limits, wait_ms = self._limits, self._wait_ms(request.scope["query_string"])
        key = submissions.request_key(request, limits=limits)
        body = bodies.validate(await self._read(request, "submission_body_bytes_max"), SubmitBody)
        item = submissions.build_submission(
            body.values, key=key, priority=body.priority, limits=limits, expires=body.expires
        )
        target = SubmissionTarget(body.process, body.environment, body.version or "")
        (answer,) = await self._send(request, target, [item], wait_ms)
        return _single_response(answer, request)

    async def submit_batch(self, request: RawRequest) -> Response:
        """Submit a batch of executions of one process.

        Each submission has its own result. Returns 207 if any was rejected.
        """
        wait_ms = self._wait_ms(request.scope["query_string"])
        body = bodies.validate(await self._read(request, "submission_body_bytes_max"), BatchBody)
        items = _build_batch(body, request.header(b"idempotency-key"), limits=self._limits)
        request.state[IDEMPOTENCY_KEYS] = {
            "idempotency_keys": [item.idempotency_key for item in items]
        }
        target = SubmissionTarget(body.process, body.environment, body.version or "")
        outcomes = await self._send(request, target, items, wait_ms)
        refused = sum(answer.problem is not None for answer in outcomes)
        content = {
            "accepted": len(outcomes) - refused,
            "refused": refused,
            "results": [answer.to_json() for answer in outcomes],
        }
        return json_response(content, status=207 if refused else 200, headers={})

    async def retry(self, request: RawRequest, execution: str) -> Response:
        """Submit the input of a finished execution again."""
        wait_ms = self._wait_ms(request.scope["query_string"])
        key = submissions.request_key(request, limits=self._limits)
        body = bodies.validate(await self._read(request, "http_small_body_bytes_max"), RetryBody)
        target = SubmissionTarget(
            "", "", body.version or "", retry_of=execution, may_overwrite=bool(body.overwrite)
        )
        (answer,) = await self._send(request, target, [Submission(idempotency_key=key)], wait_ms)
        return _single_response(answer, request)

    def _parse_wait_ms(self, query: bytes) -> int:
        accepted = query_parameters.validate_pairs(
            QueryParams(query).multi_items(), (WAIT,), limits=self._limits
        )
        return query_parameters.wait_ms(accepted)

    async def _read(self, request: RawRequest, limit: str) -> Any:
        bodies.require_json(request.header(b"content-type"))
        allowed: int = getattr(self._limits, limit)
        return bodies.parse(await request.body(limits=self._limits, limit=limit, allowed=allowed))

    def _send(
        self,
        request: RawRequest,
        target: SubmissionTarget,
        items: Sequence[Submission],
        wait_ms: int,
    ) -> Awaitable[list[SubmissionOutcome]]:
        work = submissions.submit(
            self._api.node_client,
            target,
            items,
            caller=request.caller(),
            wait_ms=wait_ms,
            retry_timing=self._api.retry_timing,
            admission=self._api.admission,
            limits=self._limits,
        )
        return request.cancel_on_disconnect(work)


def _build_batch(body: BatchBody, header: str | None, *, limits: Limits) -> list[Submission]:
    count = len(body.submissions)
    if count > limits.submissions_per_batch_max:
        raise LimitExceeded(
            limit="submissions_per_batch_max",
            allowed=limits.submissions_per_batch_max,
            asked=count,
        )
    # Item keys are derived from the batch's key, so resending the same batch is idempotent.
    batch_key = (
        submissions.parse_or_generate_key(header, limits=limits) if header is not None else None
    )
    items: list[Submission] = []
    seen: set[str] = set()
    for position, item in enumerate(body.submissions):
        text = item.idempotency_key
        if text is None and batch_key is not None:
            text = f"{batch_key}/{position}"
        key = submissions.parse_or_generate_key(text, limits=limits)
        if key in seen:
            message = (
                f"submissions.{position}: idempotency key {key} appears more than once in "
                "this batch"
            )
            raise InvalidInput(message, field=f"submissions.{position}.idempotency_key")
        seen.add(key)
        items.append(
            submissions.build_submission(
                item.values, key=key, priority=body.priority, limits=limits, expires=item.expires
            )
        )
    return items


def _single_response(answer: SubmissionOutcome, request: RawRequest) -> Response:
    if answer.problem is not None:
        return answer.problem.response(request=request.id)
    content: dict[str, Any] = answer.to_json()
    headers = {"idempotency-key": answer.idempotency_key}
    if "durability" not in content:
        # A volatile execution is usually not recorded, so it has no URL.
        headers["location"] = f"/api/v1/executions/{content['execution']}"
    return json_response(content, status=200 if answer.has_ended else 202, headers=headers)
