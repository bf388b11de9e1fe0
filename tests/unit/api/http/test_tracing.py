"""Spans of the gateway: for what may cause work, named by its route."""

import httpx2

from molecule.api.application import build
from molecule.config import Limits
from molecule.model.encoding import trace_context
from molecule.telemetry.span_recorder import Span, SpanRecorder
from molecule.wire.v1.door_pb2 import SubmitRequest
from tests.fakes.gateway_service import TOKEN, FakeGatewayService

CALLER = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


class Kept(SpanRecorder):
    """Keeps what ended."""

    def __init__(self) -> None:
        super().__init__(lambda: lambda _batch: True)
        self.ended: list[Span] = []

    def end(self, span: Span) -> None:
        self.ended.append(span)


async def ask(node_client: FakeGatewayService, spans: SpanRecorder | None, *paths: str) -> None:
    app = build(node_client, Limits(), spans=spans)
    headers = {"authorization": f"Bearer {TOKEN}", "traceparent": CALLER}
    async with httpx2.AsyncClient(
        transport=httpx2.ASGITransport(app=app), base_url="https://gateway.test", headers=headers
    ) as client:
        for path in paths:
            await client.post(path, json={"process": "echo", "documents": [1]})
        await client.get("/api/v1/executions")


async def test_a_span_is_named_by_the_route_and_reads_have_none() -> None:
    kept = Kept()
    await ask(
        FakeGatewayService(),
        kept,
        "/api/v1/executions",
        "/api/v1/processes/secret/pause",
        "/secret",
    )
    assert [span.name for span in kept.ended] == [
        *("POST /api/v1/executions", "POST /api/v1/processes/{process}/pause", "POST other"),
    ]
    assert kept.ended[0].attributes["http.response.status_code"] == 202
    came = trace_context.parse_header(CALLER)
    assert came is not None
    assert {(span.context.trace, span.parent) for span in kept.ended} == {(came.trace, came.span)}


async def test_without_a_collector_the_callers_trace_goes_on_as_it_came() -> None:
    node_client = FakeGatewayService()
    await ask(node_client, None, "/api/v1/executions")
    (asked,) = (call for call in node_client.calls if isinstance(call, SubmitRequest))
    result = trace_context.unpack(asked.credentials.trace)
    assert result is not None
    assert result.header == CALLER
