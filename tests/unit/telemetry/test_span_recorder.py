"""Span export is bounded, counts dropped spans, and samples alike on every node."""

from collections.abc import Sequence
from threading import Event

import pytest

from molecule.api.middleware.metrics import GatewayMetrics
from molecule.config import Limits
from molecule.model.encoding import trace_context
from molecule.model.encoding.trace_context import Sampling, TraceContext
from molecule.model.errors import InvalidConfig
from molecule.telemetry import otlp, span_recorder
from molecule.telemetry.metrics.exposition import MetricsFormat
from molecule.telemetry.metrics.node_metrics import NodeMetrics
from molecule.telemetry.span_recorder import Span, SpanRecorder
from molecule.wire.v1 import worker_pb2 as w
from molecule.worker.monitoring.metrics import WorkerMetrics
from tests.fakes.metric_values import figure
from tests.fakes.telemetry import a_config


def a_span(name: str = "step") -> Span:
    return Span(name, trace_context.execution_context("e1"), b"", 1, 2)


def test_all_that_ended_is_sent_before_the_end() -> None:
    sent: list[Span] = []

    def export(batch: Sequence[Span]) -> bool:
        sent.extend(batch)
        return True

    taker = SpanRecorder(lambda: export)
    for number in range(1_000):
        taker.end(a_span(str(number)))
    taker.start()
    taker.close(within_s=120)
    assert [span.name for span in sent] == [str(number) for number in range(1_000)]
    assert taker.take_dropped() == 0


def test_a_collector_that_is_stuck_costs_spans_and_they_are_counted(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(span_recorder, "QUEUE_MAX", 10)
    asked, released = Event(), Event()

    def export(_batch: Sequence[Span]) -> bool:
        asked.set()
        released.wait(120)
        return False

    taker = SpanRecorder(lambda: export)
    taker.end(a_span())
    taker.start()
    assert asked.wait(120)
    for _ in range(15):
        taker.end(a_span())
    assert taker.take_dropped() == 5
    released.set()
    taker.close(within_s=120)
    assert taker.take_dropped() == 11


def test_an_exporter_that_cannot_be_opened_costs_spans_only() -> None:
    def broken() -> span_recorder.Export:
        raise ImportError

    taker = SpanRecorder(broken)
    taker.end(a_span())
    taker.start()
    taker.close(within_s=120)
    assert taker.take_dropped() == 1


def test_every_node_records_the_same_share_of_traces() -> None:
    first, second = (SpanRecorder(lambda: lambda _: True, share=0.25) for _ in range(2))
    contexts = [trace_context.execution_context(f"e{number}") for number in range(1_000)]
    decided = [first.decide_sampling(context).sampling for context in contexts]
    assert decided == [second.decide_sampling(context).sampling for context in contexts]
    assert 150 < decided.count(Sampling.YES) < 350


def test_the_decision_of_a_caller_counts_unless_it_is_not_to() -> None:
    came = TraceContext(b"\xff" * 16, b"s" * 8, Sampling.YES)
    assert (
        SpanRecorder(lambda: lambda _: True, share=0.0).decide_sampling(came).sampling
        is Sampling.YES
    )
    alone = SpanRecorder(lambda: lambda _: True, share=0.0, follows=False)
    assert alone.decide_sampling(came).sampling is Sampling.NO


def test_traces_are_sent_only_when_somebody_says_where_to() -> None:
    silent = a_config()
    assert otlp.create_recorder(silent, {}, role="worker") is None
    there = {"OTEL_EXPORTER_OTLP_ENDPOINT": "http://c:4318"}
    assert otlp.create_recorder(silent, there, role="worker") is not None
    assert (
        otlp.create_recorder(silent, {**there, "OTEL_SDK_DISABLED": "true"}, role="worker") is None
    )
    result = a_config(collector="http://c:4318")
    assert otlp.create_recorder(result, {}, role="worker") is not None
    assert otlp.create_recorder(result, {"OTEL_TRACES_EXPORTER": "none"}, role="worker") is None


@pytest.mark.parametrize(
    ("sampler", "share", "found"),
    [
        ("", "", (0.5, True)),
        ("always_off", "", (0.0, False)),
        ("parentbased_always_on", "", (1.0, True)),
        ("traceidratio", "0.1", (0.1, False)),
        ("parentbased_traceidratio", "0.1", (0.1, True)),
    ],
)
def test_the_standard_samplers(sampler: str, share: str, found: tuple[float, bool]) -> None:
    fields = {"OTEL_TRACES_SAMPLER": sampler, "OTEL_TRACES_SAMPLER_ARG": share}
    assert otlp.sampling(fields, default=0.5) == found


@pytest.mark.parametrize(("sampler", "share"), [("dice", ""), ("traceidratio", "2")])
def test_a_sampler_that_is_none_is_refused(sampler: str, share: str) -> None:
    fields = {"OTEL_TRACES_SAMPLER": sampler, "OTEL_TRACES_SAMPLER_ARG": share}
    with pytest.raises(InvalidConfig, match="OTEL_TRACES_SAMPLER"):
        otlp.sampling(fields, default=1.0)


def test_metrics_name_the_trace_that_others_record() -> None:
    name = otlp.trace_id_resolver(a_config(collector="http://c:4318"), {})
    assert name("e1", "") == trace_context.execution_context("e1").trace.hex()
    came = TraceContext(b"t" * 16, b"s" * 8, Sampling.YES)
    assert name("e1", came.header) == came.trace.hex()
    unsampled = TraceContext(b"t" * 16, b"s" * 8, Sampling.NO)
    assert name("e1", unsampled.header) == ""
    assert otlp.trace_id_resolver(a_config(), {})("e1", "") == ""


def test_an_execution_that_ended_unassigned_has_a_span_in_the_trace_of_its_caller() -> None:
    taken: list[Span] = []

    def export(batch: Sequence[Span]) -> bool:
        taken.extend(batch)
        return True

    spans, came = SpanRecorder(lambda: export), TraceContext(b"t" * 16, b"s" * 8, Sampling.YES)
    ended = w.EndedElsewhere(execution="e1", process="orders", state="CANCELLED")
    ended.accepted_at_ms, ended.ended_at_ms, ended.trace = 1, 3, came.packed
    WorkerMetrics(spans=spans).ended_elsewhere(ended)
    spans.start()
    spans.close(within_s=120)
    (span,) = taken
    assert (span.name, span.parent, span.context.trace) == ("orders", came.span, came.trace)
    assert (span.started_ns, span.ended_ns) == (1_000_000, 3_000_000)
    assert span.attributes["molecule.state"] == "CANCELLED"


def a_lossy_recorder() -> SpanRecorder:
    """It has lost two spans."""
    taker = SpanRecorder(lambda: lambda _batch: False)
    taker.end(a_span())
    taker.end(a_span())
    taker.start()
    taker.close(within_s=120)
    return taker


def test_lost_spans_of_workers_and_gateways_are_in_the_metrics() -> None:
    metrics = NodeMetrics(software="1", limits=Limits())

    def tell(message: w.FromWorker) -> None:
        metrics.workers.add("w1", message.measured)

    WorkerMetrics(tell, spans=a_lossy_recorder()).report()
    assert figure(metrics.registry, "telemetry_dropped_total", kind="span") == 2
    gateway = GatewayMetrics((), a_lossy_recorder())
    gateway.render("", MetricsFormat.TEXT)
    assert figure(gateway.registry, "gateway_telemetry_dropped_total", kind="span") == 2
