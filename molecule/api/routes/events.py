"""Serve `/events`, a server-sent event stream that names the kinds of resources that changed."""

import asyncio
import contextlib
from collections.abc import AsyncIterator
from typing import Final

import orjson
from fastapi import APIRouter, Request
from pydantic import BaseModel
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from molecule.api.http import query_parameters
from molecule.api.http.api_context import ApiContext
from molecule.api.http.declared_routes import serves
from molecule.api.http.event_streams import STOP_KEY, Cursor, SharedFeed
from molecule.api.http.openapi import response_docs
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.operations.administration.cluster import LIST_TOPICS

_MEDIA_TYPE: Final = "text/event-stream"
_RESUME_HEADER: Final = "Last-Event-ID"
_HEARTBEAT_S: Final = 5.0
_AUTHORIZE_S: Final = 30.0
"""How often credentials are checked for expiry. A change of access causes a check at once."""
_INDEX_DIGITS_MAX: Final = 18


class ChangeEvent(BaseModel):
    """The data of a server-sent event: the topics that changed since the previous one."""

    topics: list[str]


def router(api: ApiContext) -> APIRouter:
    """Build the router for the event stream."""
    routes = APIRouter(tags=["cluster"])
    feed = SharedFeed(api.node_client, streams_max=api.limits.event_streams_max)
    docs = response_docs(ChangeEvent)
    content = docs["responses"][200]["content"]
    content[_MEDIA_TYPE] = content.pop("application/json")

    @serves(
        routes,
        LIST_TOPICS,
        **docs,
        response_class=StreamingResponse,
        openapi_extra=query_parameters.parameter_docs(LIST_TOPICS.query, _RESUME_HEADER),
    )
    async def events(request: Request) -> Response:
        """Stream `change` and `heartbeat` events. An event's id resumes the stream on any node."""
        query = query_parameters.validate(request, LIST_TOPICS.query, limits=api.limits)
        after = request.headers.get(_RESUME_HEADER) or query.get("after", "")
        if after and not (after.isdecimal() and len(after) <= _INDEX_DIGITS_MAX):
            raise InvalidInput(f"{_RESUME_HEADER} or `after` must be the id of an earlier event")
        stream = _EventStream(api, request, feed)
        await stream.open(int(after) if after else None)
        return stream

    return routes


class _EventStream(StreamingResponse):
    """One client's stream. It ends when its credentials or the node process fail."""

    def __init__(self, api: ApiContext, request: Request, feed: SharedFeed) -> None:
        # The header stops nginx from buffering the events.
        super().__init__(
            self._events(), media_type=_MEDIA_TYPE, headers={"x-accel-buffering": "no"}
        )
        self._api, self._request, self._feed = api, request, feed
        self._subscription = contextlib.ExitStack()
        self._is_stopped = request.scope["state"].get("is_head", False)
        request.scope["state"][STOP_KEY] = self._stop

    def _stop(self) -> None:
        self._is_stopped = True

    async def open(self, after: int | None) -> None:
        """Authorize the caller and take a slot. Any error can still become a normal response."""
        self._allowed = await self._authorize()
        latest = await self._feed.latest()
        self._access_index = latest.topics["access"]
        self._cursor = Cursor(latest.index if after is None else after, latest.leader)
        self._subscription.enter_context(self._feed.subscription())

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        with self._subscription:
            await super().__call__(scope, receive, send)

    async def _authorize(self) -> frozenset[str]:
        reply = await self._api.read(self._request, LIST_TOPICS)
        self._authorized_s = asyncio.get_running_loop().time()
        return frozenset(orjson.loads(reply.body)["items"])

    async def _events(self) -> AsyncIterator[bytes]:
        clock, heartbeat_s = asyncio.get_running_loop().time, 0.0
        with contextlib.suppress(MoleculeError):
            while not self._is_stopped:
                latest = await self._feed.latest()
                is_check_due = clock() >= self._authorized_s + _AUTHORIZE_S
                if is_check_due or latest.topics["access"] != self._access_index:
                    self._access_index = latest.topics["access"]
                    self._allowed = await self._authorize()
                topics = self._cursor.advance(
                    latest, self._allowed, now_s=clock(), streams=self._feed.streams
                )
                if topics or clock() >= heartbeat_s:
                    heartbeat_s = clock() + _HEARTBEAT_S
                    yield b"id: %d\nevent: %b\ndata: %b\n\n" % (
                        self._cursor.index,
                        b"change" if topics else b"heartbeat",
                        orjson.dumps({"topics": topics}),
                    )
                await self._feed.wait_for_next_poll()
