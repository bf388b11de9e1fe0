"""Record which inputs of a step were filtered out, and which were combined into what."""

from array import array
from bisect import bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, compress, repeat
from operator import not_

from molecule.component.batches.mapping import keys_and_errors
from molecule.data.lists.document_lists import DocumentList
from molecule.data.lists.row_index import lineage
from molecule.data.record_journal.id_lists import IdList
from molecule.data.record_journal.journal import Heading, Kind
from molecule.data.rows.row_batches import Rows
from molecule.definition.process.model import StepFlow, StepNode
from molecule.engine.accounting import entries
from molecule.engine.state.run_state import Run
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId


def record_missing(
    run: Run, head: Heading, inputs: Sequence[Document], outputs: Sequence[Document]
) -> None:
    """Record the inputs from which no output descends."""

    def work() -> None:
        for ids in _missing_siblings(run, inputs, outputs) or _missing(run, inputs, outputs):
            entries.write(run, head, ids)

    entries.defer(run, [*inputs, *outputs], work)


def _missing_siblings(
    run: Run, inputs: Sequence[Document], outputs: Sequence[Document]
) -> list[IdList] | None:
    """Compare two lists by row number, or return None unless all rows have the same parent."""
    marks, parents, missing = bytearray(), set(), []
    for is_input, items in ((False, outputs), (True, inputs)):
        for ids in entries.id_lists(run, items):
            parents.add(ids.parent)
            if len(parents) > 1 or not ids.has_numbers or (last := max(ids.entries)) > 1 << 26:
                return None
            marks += bytes(max(last + 1 - len(marks), 0))
            if is_input:
                absent = map(not_, map(marks.__getitem__, ids.entries))
                missing.append(IdList(ids.parent, array("q", compress(ids.entries, absent))))
            else:
                deque(map(marks.__setitem__, ids.entries, repeat(1)), 0)
    return missing


def _missing(run: Run, inputs: Sequence[Document], outputs: Sequence[Document]) -> Iterator[IdList]:
    has_output = run.lists.has_output(DocumentList(inputs), DocumentList(outputs))
    for ids in entries.id_lists(run, inputs):
        yield ids.take([at for at, name in enumerate(ids) if not has_output(DocumentId(name))])


def record_groups(
    run: Run,
    head: Heading,
    inputs: Sequence[Document],
    groups: Callable[[], Iterable[tuple[Rows, list[int]]]],
) -> None:
    """Record that each row continues under the id of the first row of its group."""

    def work() -> None:
        starts, seen = [0], []
        for rows, leaders in groups():
            ids = IdList.of_rows(rows)
            seen.append(IdList(ids.parent, array("q", ids.entries)) if ids.has_numbers else ids)
            starts.append(starts[-1] + len(ids))
            order = {leader: at for at, leader in enumerate(dict.fromkeys(leaders))}
            parts = ((bisect_right(starts, leader) - 1, leader) for leader in order)
            names = IdList.of([seen[part][leader - starts[part]] for part, leader in parts])
            entries.write(run, head, ids, into=names.take([order[leader] for leader in leaders]))

    entries.defer(run, inputs, work)


def record_one_group(
    run: Run,
    flow: StepFlow,
    inputs: Sequence[Document],
    outputs: Sequence[Document],
    selects: Callable[[Rows | list[Document]], list[bool]],
) -> None:
    """Record a step that makes its output from all selected inputs together."""
    head = entries.heading(run, flow, Kind.COMBINED)

    def work() -> None:
        names = set() if flow.is_opaque else set(chain(*map(lineage, run.lists.ids(outputs))))
        leader = None
        for part in entries.parts(run, inputs):
            ids = entries.ids_of(part).take(list(compress(range(len(part)), selects(part))))
            leader = leader or next(filter(names.__contains__, ids if names else ()), None)
            entries.write(
                run, head, ids, into=IdList.of([leader]).take([0] * len(ids)) if leader else None
            )

    entries.defer(run, [*inputs, *outputs], work)


def record_differences(
    run: Run,
    node: StepNode,
    inputs: Sequence[Document],
    outputs: Sequence[Document],
    names_of: Callable[[Document], Names],
) -> None:
    """Pair the inputs of `diff` with its changes, which are in the same order."""
    flow, by = run.ledger.flow.steps[node.path], node.config.expression("by")
    changed, same = (entries.heading(run, flow, kind) for kind in (Kind.COMBINED, Kind.FILTERED))

    def key_of(document: Document) -> str | None:
        try:
            return by.text(document, names_of(document))
        except StepError:
            return None

    def keys_of(part: Rows | list[Document]) -> Iterable[str | None]:
        if not isinstance(part, Rows):
            return map(key_of, part)
        if by.program.names:  # The variables may differ from row to row.
            return map(key_of, part.documents())
        (first,) = part.slice(0, 1).with_columns({}).documents()
        return [key or None for key in keys_and_errors(by, part, names_of(first))[0]]

    def work() -> None:
        changes = _changes(run, outputs)
        change = next(changes, None)
        for part in entries.parts(run, inputs):
            ids, pairs = entries.ids_of(part), {}
            for at, key in enumerate(keys_of(part)):
                if change is not None and key == change[1]:
                    pairs[at], change = change[0], next(changes, None)
            entries.write(run, changed, ids.take(list(pairs)), into=IdList.of(list(pairs.values())))
            entries.write(run, same, ids.take([at for at in range(len(ids)) if at not in pairs]))

    entries.defer(run, [*inputs, *outputs], work)


def _changes(run: Run, outputs: Sequence[Document]) -> Iterator[tuple[DocumentId, object]]:
    """Yield the id and the key of each change, without decoding the records in a batch."""
    for part in entries.parts(run, outputs):
        if isinstance(part, Rows) and {"change", "key"}.issubset(part.names or ()):
            yield from zip(part.document_ids(), part.column("key"), strict=True)
            continue
        for one in part.documents() if isinstance(part, Rows) else part:
            if {"change", "key"} <= (one.fields or {}).keys():
                yield one.id, one.value["key"]
