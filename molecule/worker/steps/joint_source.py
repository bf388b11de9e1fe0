"""Give a joint write its documents by column, and collect those that it refuses."""

from bisect import bisect_right
from collections.abc import Iterator
from dataclasses import replace
from itertools import accumulate, compress, groupby
from typing import Final

from molecule.component.contract import FailedRecord, JointPart, Receipt, Reply
from molecule.data.lists.list_builder import Spilled
from molecule.data.rows.row_batches import Rows
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OnError, StepNode
from molecule.engine.flow import selection
from molecule.engine.protocol import failures, rejected_records
from molecule.engine.protocol.failures import Failure
from molecule.engine.protocol.instructions import JointList, JointWrite
from molecule.engine.protocol.rejected_records import JointReply
from molecule.model.document import Document, count_documents, is_batch
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.exact_equality import ExactKey
from molecule.worker.spilling.batch_store import BatchStore
from molecule.worker.steps.extension_calls import adapted_parts

_REFUSED_MAX: Final = 100_000
"""Their dead letters are all in memory at once."""


class JointSource:
    """The `JointRows` of one request."""

    def __init__(
        self, step: StepNode, write: JointWrite, listed: JointList, store: BatchStore
    ) -> None:
        self._step, self._write, self._listed, self._store = step, write, listed, store
        self.gap, self.may_differ = listed.gap, listed.may_differ
        self._items = (listed.first, *write.documents)
        self._starts = [0, *accumulate(count_documents((item,)) for item in self._items)]
        self._refused: dict[int, Failure | None] = {}
        self._skipped: set[int] = set()
        self._members: dict[tuple[int, int], FailedRecord] = {}

    def parts(self) -> Iterator[JointPart]:
        """Yield the documents that `when` selects, in order."""
        return adapted_parts(self._step.component, self._selected_parts())

    def _selected_parts(self) -> Iterator[JointPart]:
        for part in self._all_parts():
            rows = part.rows
            wanted = [True] * len(rows)
            if self._step.when is not None:
                result = selection.of_rows(self._step, rows, part.names)
                wanted = [value is True for value in result.values]
                for index, error in result.errors.items():
                    self._refuse_document(part.positions[index], failures.from_error(error))
            if self._listed.has_failed_inputs:
                for index, document in enumerate(rows.documents()):
                    if self._write.has_failed(document):
                        self._refused[part.positions[index]], wanted[index] = None, False
            if self._listed.skipped or self._listed.is_new:
                for index, document in enumerate(rows.documents()):
                    wanted[index] = wanted[index] and self._is_owed(part.positions[index], document)
            if self._refused and step_roles.needs_all_rows(self._step):
                self.gap = "a document failed in this step's `when` or on another path"
            if all(wanted):
                yield part
            elif any(wanted):
                positions = list(compress(part.positions, wanted))
                yield JointPart(rows.where(wanted), positions, part.names)

    def _is_owed(self, position: int, document: Document) -> bool:
        """Return False, and note why, if a repair or an earlier run has dealt with a document."""
        verdict: bool | Failure = f"{self._step.path} {document.id}" not in self._listed.skipped
        if verdict and self._listed.is_new:
            verdict = self._listed.is_new(document)
        if isinstance(verdict, Failure):
            self._refused[position] = verdict
            self._check_count(verdict)
        elif not verdict:
            self._skipped.add(position)
        return verdict is True

    def _all_parts(self) -> Iterator[JointPart]:
        start = 0
        for are_batches, group in groupby(self._items, is_batch):
            items = list(group)
            tables = map(self._store.load, items) if are_batches else [Rows.of_documents(items)]
            for rows in tables:
                for alike in self._alike(rows):
                    names = self._write.context.names.with_properties(alike.properties)
                    if not self._listed.shares_names:
                        names = self._write.names_of(alike.slice(0, 1).documents()[0])
                    yield JointPart(alike, range(start, start + len(alike)), names)
                    start += len(alike)

    def _alike(self, rows: Rows) -> Iterator[Rows]:
        """Divide rows where their properties or variables change."""
        shares_names = self._listed.shares_names
        if rows.own is None and shares_names:
            yield rows
            return

        def context_of(document: Document) -> object:
            names = None if shares_names else self._write.names_of(document)
            read = None if names is None else (id(names.parent), names.error)
            return ExactKey(document.properties), document.media_type, read

        for _, documents in groupby(rows.documents(), context_of):
            yield Rows.of_documents(list(documents))

    def spill(self, content: bytes) -> Spilled:
        """Keep temporary data outside memory."""
        return self._store.spill.put(content)

    def refuse(self, position: int, record: FailedRecord, *, is_member: bool) -> None:
        """Set aside a document or one of its members, or raise if the step must fail."""
        failure = rejected_records.failure_of(record, self._step.path)
        if not is_member:
            self._refuse_document(position, failure)
            return
        if self._step.on_error is OnError.FAIL:
            raise _fatal(failure, f"row {record.position + 1} of document {self._at(position).id}")
        self._members[position, record.position] = record
        self._check_count(failure)

    def _refuse_document(self, position: int, failure: Failure) -> None:
        is_data = failure.error_class is ErrorClass.DATA
        if self._step.on_error is OnError.FAIL or not is_data:
            document = self._at(position)
            if not (is_data and self._write.fails_alone(document, failure)):
                raise _fatal(failure, f"document {document.id}")
        self._refused[position] = failure
        self._check_count(failure)

    def _check_count(self, last: Failure) -> None:
        allowed = min(_REFUSED_MAX, self._listed.dead_letters_left)
        if len(self._refused) + len(self._members) > allowed:
            limit = replace(last, error_class=ErrorClass.LIMIT, code="dead_letters")
            raise _fatal(limit, f"more than {allowed:,} rows were refused, such as this one")

    def _at(self, position: int) -> Document:
        index = bisect_right(self._starts, position) - 1
        item, offset = self._items[index], position - self._starts[index]
        if not is_batch(item):
            return item
        return self._store.load(item).slice(offset, offset + 1).documents()[0]

    def reply(self, detail: str, receipt: Receipt) -> Reply:
        """Return the reply with the refused documents and members."""
        members: dict[int, list[FailedRecord]] = {}
        for (position, _), record in sorted(self._members.items()):
            members.setdefault(position, []).append(record)
        receipt = replace(receipt, sent=receipt.sent + len(self._members))
        return JointReply(
            detail=detail,
            receipt=receipt,
            failed_records=tuple(self._members.values()),
            refused=self._refused,
            members=members,
            skipped=frozenset(self._skipped),
        )


def _fatal(failure: Failure, subject: str) -> StepError:
    return StepError(
        f"{subject}: {failure.message}; the table was not changed",
        error_class=failure.error_class,
        error_code=failure.code,
        **(failure.details or {}),
    )
