"""Decide whether a filtered response reveals payloads, which must then be audited.

An empty result is not a reveal. Neither is data that the caller supplied in the same request.
"""

from collections.abc import Iterable, Iterator, Mapping
from functools import cache
from typing import Any, Final

from molecule.model.operations import design, replays
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.deployments import EXPORT_FILES, PROMOTE
from molecule.model.operations.tables_queues_triggers import PUT_ROW
from molecule.model.operations.webhook_captures import GET_CAPTURE
from molecule.model.responses.filtering import Shape, View, fields_of
from molecule.model.responses.sensitivity import PAYLOAD
from molecule.node.access.api_call import ApiCall
from molecule.wire.v1 import door_pb2 as d

_EMPTY: Final[tuple[object, ...]] = (None, [], (), {})
_UNMODELLED_PAYLOADS: Final = {
    design.GET_DRAFT.name: ("sample_data", "test_files"),
    EXPORT_FILES.name: ("tests",),
    PROMOTE.name: ("failing_tests",),
    design.GET_TEST_CASE.name: ("case",),
    replays.REPLAY_TEST_CASE.name: ("case",),
    GET_CAPTURE.name: ("documents",),
}
"""The fields with stored or live data, for the operations that have no response model."""


def reveals_payloads(operation: Operation, view: View) -> bool:
    """Return whether a response contains documents, rows, items or approval contents."""
    return any(_payload_holders(operation, view))


def in_response(call: ApiCall, view: View) -> list[View]:
    """Return the objects of a response whose payloads the caller receives."""
    if call.operation is PUT_ROW and view.get("value") == call.arguments.get("value"):
        return []
    return list(_payload_holders(call.operation, view))


def in_results(
    request: d.SubmitRequest | d.AwaitRequest, results: Iterable[d.SubmitResult]
) -> list[View]:
    """Return the executions whose documents the caller receives, other than its new submissions."""
    is_stored = isinstance(request, d.AwaitRequest) or request.retry_of
    return [
        {"execution": result.execution}
        for result in results
        if (is_stored or result.repeated_key) and result.result not in (b"", b"[]")
    ]


def _payload_holders(operation: Operation, view: View) -> Iterator[View]:
    if operation.response:
        yield from _holders(Shape(model=operation.response), view)
    elif any(view.get(name) for name in _UNMODELLED_PAYLOADS.get(operation.name, ())):
        yield view


def _holders(shape: Shape, value: Any) -> Iterator[View]:
    if shape.model and isinstance(value, Mapping):
        for name, field in _payload_fields(shape.model).items():
            if field.sensitivity is not PAYLOAD:
                yield from _holders(field, value.get(name))
            elif value.get(name) not in _EMPTY:
                yield value
    elif shape.entry and isinstance(value, Mapping):
        yield from _holders(Shape(item=shape.entry), list(value.values()))
    elif shape.item and isinstance(value, list | tuple):
        for item in value:
            yield from _holders(shape.item, item)


@cache
def _payload_fields(model: type) -> Mapping[str, Shape]:
    """Return the fields of a model that are payloads, or contain some at any depth."""
    return {name: shape for name, shape in fields_of(model).items() if _may_hold_payload(shape)}


def _may_hold_payload(shape: Shape) -> bool:
    if shape.sensitivity is PAYLOAD:
        return True
    inner = shape.item or shape.entry
    return _may_hold_payload(inner) if inner else bool(shape.model and _payload_fields(shape.model))
