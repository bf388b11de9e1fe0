"""Implement `into` for blocks: store a block's result in a field of each input document.

Invariant: each input continues exactly once, unchanged except for that field. An input that is not
an object is rejected before anything in the block starts.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from molecule.definition.process.model import StepNode
from molecule.engine.flow import step_outcomes
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.document_lists import DocumentList, lineage
from molecule.engine.state.frames import Sequence, Try
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, nested_type
from molecule.model.effect import ErrorClass
from molecule.model.field_types import (
    nest,
)
from molecule.model.naming.ids import DocumentId


def into_field(node: StepNode) -> str:
    """Return the block's `into` field, or an empty string if it outputs documents directly."""
    return getattr(node.component, "into", None) or ""


def check_inputs(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> DocumentList | None:
    """Return the inputs that can hold the `into` field, or None if the whole step failed.

    `on_error` is applied to the other inputs, and any that continue are added to `passing`.
    """
    name = into_field(node)
    if not name or all(document.fields is not None for document in inputs):
        return inputs
    fitting = DocumentList()
    for document in inputs:
        if document.fields is not None:
            fitting.append(document)
            continue
        message = f"into {name} requires an object, but the document is not one"
        failure = Failure(ErrorClass.DATA, ErrorClass.DATA.value, message, node.path)
        continuing = step_outcomes.apply_on_error(run, sequence, node, document, failure)
        if continuing is None:
            return None
        passing.extend(continuing)
    return fitting


def with_result(block: Try, remaining: Iterable[Document]) -> DocumentList:
    """Return the documents that bypassed the block, and each remaining input with its result.

    The result is a single value, a list of several values, or null if there are none.
    """
    inputs = {document.id for document in block.inputs}
    passing = [item for item in block.outputs if inputs.isdisjoint(lineage(item.id))]
    listed = list(remaining)
    grouped = _by_input(listed, block.outputs)
    filled = (
        _with_field(
            block.node, item, _result_value(grouped[item.id]), nested_type(grouped[item.id])
        )
        for item in listed
    )
    return DocumentList([*passing, *filled])


def with_path_results(
    node: StepNode, inputs: Iterable[Document], outputs: Mapping[str, Iterable[Document]]
) -> list[Document]:
    """Return each input with an object that maps path names to their results.

    The paths are in definition order, because their completion order may differ for the next owner.
    """
    listed = list(inputs)
    paths = {name: _by_input(listed, outputs[name]) for name in node.paths if name in outputs}
    return [
        _with_field(
            node,
            item,
            {name: _result_value(grouped[item.id]) for name, grouped in paths.items()},
            nest(
                {
                    name: one
                    for name, grouped in paths.items()
                    if (one := nested_type(grouped[item.id]))
                }
            ),
        )
        for item in listed
    ]


def _by_input(
    inputs: list[Document], outputs: Iterable[Document]
) -> dict[DocumentId, list[Document]]:
    grouped: dict[DocumentId, list[Document]] = {document.id: [] for document in inputs}
    for document in outputs:
        input_id = next((name for name in lineage(document.id) if name in grouped), None)
        if input_id is not None:
            grouped[input_id].append(document)
    return grouped


def _result_value(outputs: list[Document]) -> Any:
    values = [document.value for document in outputs]
    return values[0] if len(values) == 1 else values or None


def _with_field(node: StepNode, document: Document, result: Any, declared: str) -> Document:
    name = into_field(node)
    return document.with_fields({name: result}, {name: declared})
