"""The base of list steps that have a single implementation, which works on batches."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from molecule.component.batches.contract import LongList
from molecule.component.capabilities import Capabilities
from molecule.component.contract import Emit, StepContext
from molecule.data.lists.list_builder import InMemory
from molecule.data.rows.row_batches import Rows
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.types.exact_equality import is_identical


class BatchListStep(Capabilities, ABC):
    """A list step to which documents in memory are given as batches."""

    takes_long_lists = takes_own_properties = True

    @abstractmethod
    def process_long_list(self, source: LongList) -> Iterable[Rows | Document]:
        """Yield the output in order."""

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit the output of `process_long_list` for documents that are in memory."""
        return [
            Emit(None, document)
            for output in self.process_long_list(_in_memory(documents, context))
            for document in (output.documents() if isinstance(output, Rows) else (output,))
        ]


def reject_rows(source: LongList, rows: Rows, errors: Mapping[int, StepError]) -> None:
    """Reject the rows at the indexes of `errors`, in order."""
    if indexes := sorted(errors):
        for index, document in zip(indexes, rows.take(indexes).documents(), strict=True):
            source.reject(document, errors[index])


def _in_memory(documents: Sequence[Document], context: StepContext) -> LongList:
    batches, contexts = [], {}
    for start, stop in _runs(documents, context):
        batches.append(rows := Rows.of_documents(documents[start:stop]))
        contexts[id(rows)] = replace(context, names=context.names_of(start), each=())
    return LongList(
        len(documents),
        lambda: iter(batches),
        lambda rows: contexts.get(id(rows), context),
        InMemory,
        reject=context.reject,
        is_in_memory=True,
    )


def _runs(documents: Sequence[Document], context: StepContext) -> Iterator[tuple[int, int]]:
    """Yield the ranges of documents whose variables differ only through their properties."""
    start = 0
    for index in range(1, len(documents)):
        shared, names = context.names_of(start), context.names_of(index)
        first, properties = documents[start].properties, documents[index].properties
        if is_identical(properties, first):
            is_alike = is_identical(names, shared)
        else:
            derived = shared.with_properties(first), shared.with_properties(properties)
            is_alike = is_identical(derived, (shared, names))
        if not is_alike:
            yield start, index
            start = index
    if documents:
        yield start, len(documents)
