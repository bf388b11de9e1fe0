"""Queue entries for the record journal. They are written once their batches are accessible."""

from collections.abc import Callable, Iterator, Sequence
from itertools import groupby
from typing import Final

from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, Kind, Mark
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepFlow
from molecule.engine.state.run_state import Run
from molecule.model.document import Document, is_batch
from molecule.model.records.tally import Role

_PLAIN_DOCUMENTS_MAX: Final = 2_000
"""More ordinary documents than this are handled in a thread, like batches."""
_ENDS: Final = (Kind.DELIVERED, Kind.FILTERED)


def heading(run: Run, flow: StepFlow, kind: Kind, detail: str = "", marks: int = 0) -> Heading:
    """Return the heading for something that happens to the input of a step."""
    facts = flow.facts
    for mark, applies in (
        (Mark.FINAL, flow.is_final and kind in _ENDS),
        (Mark.COMBINES, flow.combines),
        (Mark.HANDLER, facts.is_handler),
        (Mark.TARGET, facts.role == Role.TARGET),
        (Mark.BY_POSITION, flow.is_unpacked or (facts.packer and _redrives_member(run))),
    ):
        if applies:
            marks |= mark.value
    return Heading(kind, facts.path, flow.via, run.now_ms, int(marks), facts.system, detail)


def _redrives_member(run: Run) -> bool:
    start = run.ledger.flow.steps.get(run.facts.begins_at)
    return start is not None and bool(start.facts.packer)


def defer(run: Run, items: Sequence[Document], work: Callable[[], None]) -> None:
    """Queue work that reads these documents."""
    run.ledger.pending.append(work)
    is_long = run.facts.batches and len(items) > _PLAIN_DOCUMENTS_MAX
    run.ledger.needs_batches |= is_long or any(map(is_batch, items))


def add(run: Run, head: Heading, items: Sequence[Document]) -> None:
    """Queue an entry for these documents, which joins the previous entry if that is alike."""
    pending = run.ledger.pending
    last = pending[-1] if pending else None
    if isinstance(last, _Listing) and last.head == head and not any(map(is_batch, items)):
        last.items += items
    else:
        defer(run, items, _Listing(run, head, list(items)))


class _Listing:
    def __init__(self, run: Run, head: Heading, items: list[Document]) -> None:
        self._run, self.head, self.items = run, head, items

    def __call__(self) -> None:
        for ids in id_lists(self._run, self.items):
            write(self._run, self.head, ids)


def write(
    run: Run,
    head: Heading,
    ids: IdList,
    *,
    keys: bytes = b"",
    rows: Sequence[int] = (),
    into: IdList | None = None,
) -> None:
    """Write an entry now. Only deferred work may call this."""
    if (journal := run.ledger.journal) is not None:
        journal.add(head, ids, keys=keys, rows=rows, into=into)
        run.wants_commit |= journal.is_long


def parts(run: Run, items: Sequence[Document]) -> Iterator[Rows | list[Document]]:
    """Yield the rows of each batch, and each run of ordinary documents."""
    for are_batches, group in groupby(items, is_batch):
        if are_batches:
            yield from map(run.lists.store.load, group)
        else:
            yield list(group)


def each_document(run: Run, items: Sequence[Document]) -> Iterator[Document]:
    """Yield each row of a list as a document."""
    for part in parts(run, items):
        yield from part.documents() if isinstance(part, Rows) else part


def ids_of(part: Rows | list[Document]) -> IdList:
    """Return the ids of one of `parts`."""
    return IdList.of_rows(part) if isinstance(part, Rows) else IdList.of([one.id for one in part])


def id_lists(run: Run, items: Sequence[Document]) -> Iterator[IdList]:
    """Yield the ids of a list in parts."""
    return map(ids_of, parts(run, items))
