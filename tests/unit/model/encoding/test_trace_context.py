"""Trace and span IDs are the same on every node that works on an execution."""

import pytest

from molecule.model.encoding import trace_context
from molecule.model.encoding.trace_context import Sampling, TraceContext

WRITTEN = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01"


def test_a_header_is_read_kept_and_written_again() -> None:
    result = trace_context.parse_header(f" {WRITTEN} ")
    assert result is not None
    assert len(result.packed) == 25
    kept = trace_context.unpack(result.packed)
    assert kept == result
    assert kept.header == WRITTEN
    unsampled = trace_context.parse_header(WRITTEN[:-1] + "0")
    assert unsampled is not None
    assert unsampled.sampling is Sampling.NO


@pytest.mark.parametrize(
    "header",
    [
        None,
        "",
        7,
        WRITTEN.upper(),
        WRITTEN + "-more",
        "ff" + WRITTEN[2:],
        WRITTEN.replace("0af7651916cd43dd8448eb211c80319c", "0" * 32),
        WRITTEN.replace("b7ad6b7169203331", "0" * 16),
    ],
)
def test_an_invalid_header_is_ignored(header: object) -> None:
    assert trace_context.parse_header(header) is None


def test_a_later_version_may_say_more() -> None:
    assert trace_context.parse_header("01" + WRITTEN[2:] + "-more") is not None


def test_the_trace_context_is_derived_from_the_execution_id() -> None:
    assert trace_context.execution_context("e1") == trace_context.execution_context("e1")
    assert (
        trace_context.execution_context("e1").trace != trace_context.execution_context("e2").trace
    )
    assert trace_context.parent_span_id("e1") == b""


def test_an_execution_is_in_the_trace_that_caused_it() -> None:
    came = TraceContext(b"t" * 16, b"s" * 8, Sampling.YES)
    own = trace_context.execution_context("e1", came.packed)
    assert (own.trace, own.sampling) == (came.trace, Sampling.YES)
    assert own.span == trace_context.execution_context("e1").span
    assert trace_context.parent_span_id("e1", came.packed) == came.span


def test_parts_are_in_the_trace_of_their_execution() -> None:
    whole, part = trace_context.execution_context("e1"), trace_context.execution_context("e1~3")
    assert (part.trace, part.span != whole.span) == (whole.trace, True)
    assert trace_context.parent_span_id("e1~3") == whole.span
