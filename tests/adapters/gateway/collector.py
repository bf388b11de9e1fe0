"""A fake OpenTelemetry collector that receives OTLP over HTTP on a free port."""

import asyncio
from dataclasses import dataclass, field
from typing import Any, Self

from aiohttp import web
from opentelemetry.proto.collector.trace.v1.trace_service_pb2 import (
    ExportTraceServiceRequest,
    ExportTraceServiceResponse,
)


@dataclass
class Taken:
    """A received span with its attributes and those of its resource."""

    name: str
    trace: str
    span: str
    parent: str
    kind: int
    is_error: bool
    told: dict[str, Any]


@dataclass
class Collector:
    """Stores the spans that it receives."""

    url: str = ""
    spans: list[Taken] = field(default_factory=list)
    content: bytes = b""
    """All bytes received."""

    async def __aenter__(self) -> Self:
        app = web.Application()
        app.router.add_post("/v1/traces", self._take)
        self._runner = web.AppRunner(app, shutdown_timeout=0.1)
        await self._runner.setup()
        site = web.TCPSite(self._runner, "127.0.0.1", 0)
        await site.start()
        assert isinstance(site._server, asyncio.Server)
        self.url = f"http://127.0.0.1:{site._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._runner.cleanup()

    async def _take(self, request: web.Request) -> web.Response:
        content = await request.read()
        self.content += content
        for group in ExportTraceServiceRequest.FromString(content).resource_spans:
            shared = _attribute_values(group.resource.attributes)
            for scope in group.scope_spans:
                self.spans += [
                    Taken(
                        span.name,
                        span.trace_id.hex(),
                        span.span_id.hex(),
                        span.parent_span_id.hex(),
                        span.kind,
                        span.status.code == span.status.STATUS_CODE_ERROR,
                        shared | _attribute_values(span.attributes),
                    )
                    for span in scope.spans
                ]
        answer = ExportTraceServiceResponse().SerializeToString()
        return web.Response(body=answer, content_type="application/x-protobuf")

    def named(self, name: str) -> list[Taken]:
        """Return the spans with this name, in order of arrival."""
        return [span for span in self.spans if span.name == name]


def _attribute_values(attributes: Any) -> dict[str, Any]:
    return {one.key: getattr(one.value, str(one.value.WhichOneof("value"))) for one in attributes}
