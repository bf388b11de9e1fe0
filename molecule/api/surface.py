"""Give routers shared access to the node client, limits, retry timing and caller.

Each router is built by a function that takes an `ApiContext` and keeps no state of its own.
"""

from collections.abc import Awaitable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, TypeVar

import orjson
from pydantic import BaseModel
from starlette.requests import Request
from starlette.responses import Response

from molecule.api import bodies, hold, queries
from molecule.api.door import Asker, DoorClient
from molecule.api.hold import Patience
from molecule.api.problems import request_id
from molecule.api.queries import Parameter
from molecule.api.tracing import came_with
from molecule.config import Limits
from molecule.model.errors import (
    DeadlineExceeded,
    MoleculeError,
    NotFound,
    OutcomeUnknown,
    Unavailable,
)
from molecule.wire.v1.door_pb2 import ActRequest, ReadReply, ReadRequest

AGE_HEADER = "molecule-age-ms"

Answer = TypeVar("Answer")
Body = TypeVar("Body", bound=BaseModel)


@dataclass(frozen=True, slots=True)
class Surface:
    """The dependencies and request helpers that are passed to every router."""

    door: DoorClient
    limits: Limits
    patience: Patience

    async def read(
        self,
        request: Request,
        resource: str,
        *,
        name: str = "",
        query: Sequence[Parameter] = (),
        by_worker: bool = False,
    ) -> Response:
        """Read a resource from the node process and return its JSON unchanged.

        `query` lists the allowed query parameters. `by_worker` has the same meaning as in `act`.
        """
        filters = queries.accept(request, query, limits=self.limits)
        fresh = filters.pop("fresh", "false") == "true"
        asked = ReadRequest(
            credentials=asker(request).credentials(),
            resource=resource,
            id=name,
            query=filters,
            fresh=fresh,
        )
        asking = hold.ask(
            lambda left_s: self.door.read(asked, timeout_s=left_s + self._work_s(by_worker)),
            patience=self.patience,
            within_s=self.limits.door_wait_for_leader_ms / 1000,
        )
        # Reads have no side effects, so they are safe to retry.
        reply = await nothing_happened(asking)
        return json_bytes(reply.json, age_ms=reply.age_ms)

    async def act(
        self,
        request: Request,
        asked: ActRequest,
        *,
        repeat_unknown: bool,
        by_worker: bool = False,
    ) -> Response:
        """Send an action to the node process and return its JSON response.

        Set `repeat_unknown` only for idempotent actions, because it retries after an unknown
        outcome. Set `by_worker` if a worker must process files for the action, which extends the
        timeout.
        """
        asked.credentials.CopyFrom(asker(request).credentials())
        was_unknown = False
        # The node process waits equally long for a leader. Allow time for its error to arrive.
        slack_s = self.limits.door_answer_ms / 1000 + self._work_s(by_worker)

        async def attempt(left_s: float) -> ReadReply:
            nonlocal was_unknown
            try:
                return await self.door.act(asked, timeout_s=left_s + slack_s)
            except MoleculeError as error:
                was_unknown = was_unknown or not error.definite
                raise

        try:
            reply = await hold.ask(
                attempt,
                patience=self.patience,
                within_s=self.limits.door_wait_for_leader_ms / 1000,
                repeat_unknown=repeat_unknown,
            )
        except (Unavailable, NotFound) as error:
            if not (was_unknown and error.definite):
                raise
            # The error is definite only for the last attempt. An earlier attempt may have
            # succeeded, and may be the reason why the resource is no longer found.
            message = (
                "the request timed out with an unknown outcome; check whether it took effect "
                f"before retrying ({error.message})"
            )
            raise OutcomeUnknown(message, last_code=error.code) from None
        return json_bytes(reply.json, age_ms=reply.age_ms)

    async def carry_out(
        self,
        request: Request,
        action: str,
        name: str = "",
        *,
        model: type[BaseModel] | None = None,
        repeat_unknown: bool,
        by_worker: bool = False,
    ) -> Response:
        """Build an action from the request's optional small JSON body, and send it with `act`."""
        asked = ActRequest(action=action, id=name)
        if model is None:
            queries.accept(request, (), limits=self.limits)
        else:
            body = await self.small_body(request, model)
            asked.json = orjson.dumps(body.model_dump(exclude_none=True, by_alias=True))
        return await self.act(request, asked, repeat_unknown=repeat_unknown, by_worker=by_worker)

    def _work_s(self, by_worker: bool) -> float:  # noqa: FBT001 - passed on as it is
        return self.limits.worker_reply_ms_max / 1000 if by_worker else 0.0

    async def small_body(self, request: Request, model: type[Body]) -> Body:
        """Read and validate an action's small JSON body. Rejects all query parameters."""
        queries.accept(request, (), limits=self.limits)
        limit = "http_small_body_bytes_max"
        return await bodies.read(request, model, limits=self.limits, limit=limit)


async def nothing_happened(reading: Awaitable[Answer]) -> Answer:
    """Await a read and report timeouts as definite errors, since reads have no side effects."""
    try:
        return await reading
    except (OutcomeUnknown, DeadlineExceeded) as error:
        raise Unavailable(error.message, **error.facts) from None


def asker(request: Request) -> Asker:
    """Return the request's unverified bearer token, client address, id and trace context."""
    scheme, _, token = request.headers.get("authorization", "").partition(" ")
    client = request.client
    return Asker(
        bearer=token.strip() if scheme.lower() == "bearer" else "",
        address=f"{client.host}:{client.port}" if client else "",
        request=request_id(request),
        trace=came_with(request),
    )


def json_bytes(payload: bytes, *, age_ms: int = 0) -> Response:
    """Return a response for serialized JSON, with a header that gives the data's age."""
    headers = {AGE_HEADER: str(age_ms)}
    return Response(payload or b"{}", headers=headers, media_type="application/json")


def json_answer(value: Any, *, status: int = 200, headers: Mapping[str, str]) -> Response:
    """Return a response with `value` serialized as JSON."""
    return Response(
        orjson.dumps(value),
        status_code=status,
        headers=dict(headers),
        media_type="application/json",
    )
