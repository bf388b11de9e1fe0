"""Implement `into` for blocks: store a block's result in a field of each input document.

Invariant: each input continues exactly once, unchanged except for that field. An input that is not
an object is rejected before anything in the block starts.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from molecule.data.lists.document_lists import DocumentList, ancestor
from molecule.definition.process.model import StepNode
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Try
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, as_result
from molecule.model.effect import ErrorClass
from molecule.model.types.typed_values import object_of


def into_field(node: StepNode) -> str:
    """Return the block's `into` field, or an empty string if it outputs documents directly."""
    return node.capabilities.into or ""


def check_input(node: StepNode, document: Document) -> Failure | None:
    """Return a failure if the document cannot hold the block's `into` field."""
    if document.fields is not None or not (name := into_field(node)):
        return None
    message = f"into {name} requires an object, but the document is not one"
    return Failure(ErrorClass.DATA, ErrorClass.DATA.value, message, node.path)


def with_result(run: Run, block: Try, remaining: DocumentList) -> DocumentList:
    """Return the documents that bypassed the block, and each remaining input with its result.

    The result is a single value, a list of several values, or null if there are none.
    """
    lists = run.lists
    passing = lists.select(block.outputs, lambda name: block.inputs.find_ancestor(name) is None)
    pairs = zip(lists.documents(remaining), _by_input(run, remaining, block.outputs), strict=True)
    filled = (_with_field(block.node, item, *as_result(own)) for item, own in pairs)
    return DocumentList([*passing, *lists.collect(filled)])


def with_path_results(
    run: Run, node: StepNode, inputs: DocumentList, outputs: Mapping[str, DocumentList]
) -> DocumentList:
    """Return each input with an object that maps path names to their results.

    The paths are in definition order, because their completion order may differ for the next owner.
    """
    paths = {name: _by_input(run, inputs, outputs[name]) for name in node.paths if name in outputs}

    def filled(item: Document) -> Document:
        results = {name: as_result(next(grouped)) for name, grouped in paths.items()}
        return _with_field(node, item, *object_of(results))

    return run.lists.collect(map(filled, run.lists.documents(inputs)))


def _by_input(run: Run, inputs: DocumentList, outputs: DocumentList) -> Iterator[list[Document]]:
    """Yield the outputs that descend from each input."""
    lists = run.lists
    descendants = lists.select(outputs, lists.searchable(inputs).find_ancestor)
    ordered = lists.documents(lists.in_input_order(inputs, descendants.items))
    following = next(ordered, None)
    for name in lists.ids(inputs):
        own = []
        while following is not None and ancestor(inputs, following).id == name:
            own.append(following)
            following = next(ordered, None)
        yield own


def _with_field(node: StepNode, document: Document, result: Any, declared: str) -> Document:
    name = into_field(node)
    return document.with_fields({name: result}, {name: declared})
