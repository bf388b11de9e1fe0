"""Implement `into` for blocks: store a block's result in a field of each input document.

Invariant: each input continues exactly once, unchanged except for that field. An input that is not
an object is rejected before anything in the block starts.
"""

from collections.abc import Iterable, Mapping
from typing import Any

from molecule.definition.definition import StepNode
from molecule.engine import outcomes
from molecule.engine.documents import DocumentList, lineage
from molecule.engine.failures import Failure
from molecule.engine.frames import Sequence, Try
from molecule.engine.run import Run
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.ids import DocumentId


def field_of(node: StepNode) -> str:
    """Return the block's `into` field, or an empty string if it outputs documents directly."""
    return getattr(node.component, "into", None) or ""


def check(
    run: Run, sequence: Sequence, node: StepNode, inputs: DocumentList, passing: DocumentList
) -> DocumentList | None:
    """Return the inputs that can hold the `into` field, or None if the whole step failed.

    `on_error` is applied to the other inputs, and any that continue are added to `passing`.
    """
    name = field_of(node)
    if not name or all(document.fields is not None for document in inputs):
        return inputs
    fitting = DocumentList()
    for document in inputs:
        if document.fields is not None:
            fitting.append(document)
            continue
        message = f"into {name} requires an object, but the document is not one"
        failure = Failure(ErrorClass.DATA, ErrorClass.DATA.value, message, node.path)
        going = outcomes.after_failure(run, sequence, node, document, failure)
        if going is None:
            return None
        passing.extend(going)
    return fitting


def one_result(block: Try, left: Iterable[Document]) -> DocumentList:
    """Return the documents that bypassed the block, and each remaining input with its result.

    The result is a single value, a list of several values, or null if there are none.
    """
    inputs = {document.id for document in block.inputs}
    passing = [one for one in block.handed if inputs.isdisjoint(lineage(one.id))]
    listed = list(left)
    found = _by_input(listed, block.handed)
    filled = (_with(block.node, one, _value(found[one.id])) for one in listed)
    return DocumentList([*passing, *filled])


def by_path(
    node: StepNode, inputs: Iterable[Document], made: Mapping[str, Iterable[Document]]
) -> list[Document]:
    """Return each input with an object that maps path names to their results.

    The paths are in definition order, because their completion order may differ for the next owner.
    """
    listed = list(inputs)
    paths = {name: _by_input(listed, made[name]) for name in node.paths if name in made}
    return [
        _with(node, one, {name: _value(found[one.id]) for name, found in paths.items()})
        for one in listed
    ]


def _by_input(inputs: list[Document], made: Iterable[Document]) -> dict[DocumentId, list[Document]]:
    found: dict[DocumentId, list[Document]] = {document.id: [] for document in inputs}
    for document in made:
        of = next((name for name in lineage(document.id) if name in found), None)
        if of is not None:
            found[of].append(document)
    return found


def _value(made: list[Document]) -> Any:
    values = [document.value for document in made]
    return values[0] if len(values) == 1 else values or None


def _with(node: StepNode, document: Document, result: Any) -> Document:
    return document.with_value({**(document.fields or {}), field_of(node): result})
