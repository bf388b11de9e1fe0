"""Add the columns that a write returns to its document, and find a result that cannot be added.

A dead letter keeps such a result, so that its redrive sends nothing again.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final

from molecule.definition.analysis.discarded_results import WHOLE
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import OUTPUT_ERROR_CODE, RESULT_KEPT_CODE, Failure
from molecule.expression.evaluator.comparisons import equal
from molecule.model.codec import payload
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.types.field_types import FieldTypes, item_type, nest, unnest

KEPT_PROPERTY: Final = "$result"
_FIX: Final = "store the result with `output: {into: NAME}`, or discard it with `output: keep`"
_COMPARED_LENGTH_MAX: Final = 200
"""A longer string is neither a number nor a time."""
type _Row = dict[str, Any]


def joined(
    node: StepNode, document: Document, values: Sequence[Any], types: FieldTypes
) -> Document:
    """Return the document with each returned column for which it has no value."""
    rows, types = _rows(node, values, types)
    pairs = _pairs(node, document, rows)
    added = [
        {name: value for name, value in row.items() if value is not None and own.get(name) is None}
        for own, row in pairs
    ]
    if not any(added):
        return document
    own_types = {name: types[name] for new in added for name in new if name in types}
    if type(document.value) is not list:
        return document.with_fields(added[0], own_types)
    declared = nest({**unnest(item_type(document.declared)), **own_types})
    items = [own | new for (own, _), new in zip(pairs, added, strict=True)]
    return document.with_typed(items, declared)


def problem(
    node: StepNode, readers: Mapping[str, str], document: Document, values: Sequence[Any]
) -> Failure | None:
    """Return a failure if a step without `output` has a result that later steps would miss."""
    rows, _ = _rows(node, values, {})
    pairs = _pairs(node, document, rows) if node.output.joins else []
    for own, row in pairs:
        for name, value in row.items():
            if _differ(own.get(name), value):
                return _failure(
                    node, f"the write returned `{name}`, and the document has another value"
                )
    if pairs or not rows:
        return None
    own = _first_record(document.value)
    for name, reader in readers.items():
        if name == WHOLE and document.value in (None, {}, "", b"") and rows[0]:
            recipient = f"step {reader}" if reader else "the caller"
            return _failure(node, f"{recipient} would get an empty document instead of the result")
        if name not in own and rows[0].get(name) is not None:
            return _failure(
                node, f"step {reader} reads `{name}`, which only the result of this write has"
            )
    return None


def may_be_needed(node: StepNode, readers: Mapping[str, str], document: Document) -> bool:
    """Return whether a later step reads a field that the document lacks and the write may add."""
    if not node.output.joins or (returned := node.capabilities.returned_columns) is None:
        return False
    return any(map(returned.may_have, readers.keys() - (document.fields or {}).keys() - {WHOLE}))


def keeping(
    node: StepNode, document: Document, failure: Failure, values: Sequence[Any], types: FieldTypes
) -> tuple[Document, Failure]:
    """Return the document and the failure of a dead letter that keeps the result of its write."""
    if node.undo or any(isinstance(value, Stored) for value in values):
        return document, failure  # A write that the failure undoes must be sent again.
    entry = {"value": list(values), "properties": {"step": node.path, "types": dict(types)}}
    letter = document.with_properties({KEPT_PROPERTY: payload.encode_entry(entry).decode()})
    return letter, replace(failure, code=RESULT_KEPT_CODE)


def kept(node: StepNode, document: Document) -> tuple[tuple[Any, ...], FieldTypes] | None:
    """Return the result of this step that a redriven document has kept, and its types."""
    if not isinstance(text := document.properties.get(KEPT_PROPERTY), str):
        return None
    entry = payload.decode_entry(text.encode())
    facts = entry["properties"]
    return (tuple(entry["value"]), facts["types"]) if facts["step"] == node.path else None


def _rows(
    node: StepNode, values: Sequence[Any], types: FieldTypes
) -> tuple[list[_Row], FieldTypes]:
    rows = values[0] if len(values) == 1 and isinstance(values[0], list) else values
    returned = node.capabilities.returned_columns
    if returned and returned.field and rows and returned.field in _first_record(rows):
        rows, types = rows[0][returned.field], unnest(types.get(returned.field, ""))
    elif returned and returned.field:
        rows = []
    return [row for row in rows if isinstance(row, dict)], types


def _pairs(node: StepNode, document: Document, rows: list[_Row]) -> list[tuple[_Row, _Row]]:
    """Return each record of the document with its row, or nothing if they do not correspond."""
    if (fields := document.fields) is not None:
        return [(fields, rows[0])] if len(rows) == 1 else []
    items = document.value
    is_sent = node.data_flow.reads_document and type(items) is list and len(items) == len(rows)
    return list(zip(items, rows, strict=True)) if is_sent else []


def _differ(own: Any, returned: Any) -> bool:
    if own is None or returned is None or own == returned:
        return False
    is_comparable = not any(
        isinstance(one, dict | list | bytes) or len(str(one)) > _COMPARED_LENGTH_MAX
        for one in (own, returned)
    )
    return not (is_comparable and equal(own, returned))


def _first_record(value: Any) -> _Row:
    while isinstance(value, list | tuple) and value:
        value = value[0]
    return value if isinstance(value, dict) else {}


def _failure(node: StepNode, what: str) -> Failure:
    message = f"{what}; {_FIX}"
    return Failure(ErrorClass.DATA, OUTPUT_ERROR_CODE, message, node.path)
