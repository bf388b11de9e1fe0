"""Parse and derive W3C Trace Context ids, without I/O.

Ids are derived by hashing instead of being random. Every node therefore computes the same trace and
span ids for an execution, even after failovers. Only a context received from a caller is stored.
"""

import hashlib
import re
from dataclasses import dataclass
from enum import Enum, auto
from typing import Final

from molecule.model.naming import part_ids

HEADER: Final = "traceparent"
_TRACE_BYTES: Final = 16
_SPAN_BYTES: Final = 8
_PACKED_BYTES: Final = _TRACE_BYTES + _SPAN_BYTES + 1
_SAMPLED: Final = 1
_HEADER_PATTERN: Final = re.compile(
    r"(?!ff)(?P<version>[0-9a-f]{2})-(?P<trace>[0-9a-f]{32})-(?P<span>[0-9a-f]{16})"
    r"-(?P<flags>[0-9a-f]{2})(?P<more>-.*)?"
)


class Sampling(Enum):
    """The sampling decision of a trace. OPEN means that no decision has been made yet."""

    NO = auto()
    YES = auto()
    OPEN = auto()


@dataclass(frozen=True, slots=True)
class TraceContext:
    """The identity of a span, which its child spans use to refer to it."""

    trace: bytes
    span: bytes
    sampling: Sampling = Sampling.OPEN

    @property
    def header(self) -> str:
        """The context as a `traceparent` header value."""
        is_sampled = self.sampling is Sampling.YES
        return f"00-{self.trace.hex()}-{self.span.hex()}-{int(is_sampled):02x}"

    @property
    def packed(self) -> bytes:
        """The 25-byte form stored in the log and the replicated state."""
        return self.trace + self.span + bytes((self.sampling is Sampling.YES,))


def parse_header(header: object) -> TraceContext | None:
    """Parse a `traceparent` value. Return None if it is invalid, as the standard requires."""
    match = _HEADER_PATTERN.fullmatch(header.strip()) if isinstance(header, str) else None
    if match is None or (match["version"] == "00" and match["more"]):
        return None
    trace, span = bytes.fromhex(match["trace"]), bytes.fromhex(match["span"])
    if not any(trace) or not any(span):
        return None
    is_sampled = bool(int(match["flags"], 16) & _SAMPLED)
    return TraceContext(trace, span, Sampling.YES if is_sampled else Sampling.NO)


def unpack(packed: bytes) -> TraceContext | None:
    """Decode the result of `TraceContext.packed`. Return None for empty or malformed input."""
    if len(packed) != _PACKED_BYTES:
        return None
    sampling = Sampling.YES if packed[-1] else Sampling.NO
    return TraceContext(packed[:_TRACE_BYTES], packed[_TRACE_BYTES:-1], sampling)


def execution_context(execution: str, incoming: bytes = b"") -> TraceContext:
    """Return the context of the span that covers an execution from acceptance to completion.

    `incoming` is the packed context of the submission. Child executions share their parent's trace.
    """
    caller = unpack(incoming)
    if caller is not None:
        return TraceContext(caller.trace, span_id(execution), caller.sampling)
    parent = part_ids.parent_of(execution) or execution
    return TraceContext(_digest("trace", parent)[:_TRACE_BYTES], span_id(execution))


def parent_span_id(execution: str, incoming: bytes = b"") -> bytes:
    """Return the id of the parent of an execution's span, or empty bytes if there is none."""
    parent = part_ids.parent_of(execution)
    if parent is not None:
        return span_id(parent)
    caller = unpack(incoming)
    return caller.span if caller is not None else b""


def span_id(*names: str) -> bytes:
    """Return the span id derived from `names`."""
    return _digest("span", *names)[:_SPAN_BYTES]


def _digest(*names: str) -> bytes:
    return hashlib.sha256("\0".join(names).encode()).digest()
