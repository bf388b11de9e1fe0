"""Turn the records that an operation rejected into dead letters."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from molecule.component.contract import FailedRecord, Reply
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import FailedDocument
from molecule.model.effect import ErrorClass
from molecule.model.encoding.rejected_row_cells import CELLS_PROPERTY
from molecule.model.naming.ids import DocumentId


@dataclass(frozen=True, slots=True, kw_only=True)
class JointReply(Reply):
    """The reply to a joint write, with the documents that it left out by their position."""

    refused: Mapping[int, Failure | None]
    """None marks a document whose input had already failed in an enclosing `try`."""
    members: Mapping[int, Sequence[FailedRecord]]
    """The refused rows of the documents that are lists."""
    skipped: frozenset[int] = frozenset()
    """The documents that a repair has left out. They continue as if `when` were false."""


def failure_of(record: FailedRecord, step: str) -> Failure:
    """Return the error of a record that `step` rejected."""
    return Failure(ErrorClass.DATA, record.code, record.message, step, details=record.details)


def expand(failed: Iterable[FailedDocument]) -> Iterator[FailedDocument]:
    """Yield each dead letter separately, decompressing one block of records at a time."""
    for one in failed:
        if one.records is None:
            yield one
            continue
        parent = replace(one.document, id=DocumentId(one.document.id.rpartition(".")[0]))
        for record in one.records:
            document = parent.child(record.position, record.value)
            if record.cells:
                document = document.with_properties({CELLS_PROPERTY: dict(record.cells)})
            failure = one.failure if one.count == 1 else failure_of(record, one.failure.step)
            yield FailedDocument(document, failure, one.stood_at)
