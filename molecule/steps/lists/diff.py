"""The `diff` step: find what changed since the previous complete list."""

import asyncio
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import replace
from itertools import chain, compress, islice
from typing import Any, Final, TypeVar

from molecule.component import document_lists
from molecule.component.batches.contract import LongList
from molecule.component.batches.external_sort import ExternalSort
from molecule.component.batches.list_builder import SHORT_LIST_MAX, Spilled
from molecule.component.batches.list_step import reject_rows
from molecule.component.batches.mapping import evaluate_column, keys_and_errors
from molecule.component.clients.queue_clients import Comparer
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.expression.names import Names
from molecule.model.document import Document, DocumentRef
from molecule.model.effect import Effect, ErrorClass
from molecule.model.encoding import payload
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import StepError
from molecule.model.field_types import FieldTypes, nest
from molecule.steps.lists import diff_entries
from molecule.steps.lists.diff_entries import Entry, are_equal, change, to_text

_Entry = tuple[str, Any, Any]
"""A document's key, its value and the part of the value that is compared."""
_Result = TypeVar("_Result")
_ON_LOOP_MAX: Final = 500


@operation(
    "diff",
    Spec(
        title="Find changes",
        icon="git-compare",
        search_terms=("compare", "delta"),
        summary=("Output what changed in this step's input since the last completed execution."),
        fields={
            "by": Field.expression("Expression for the key of a document. Keys must be unique."),
            "compare": Field.expression(
                "Expression for the part of a document to compare. Default: the "
                "document's whole value.",
                required=False,
            ),
        },
        per="list",
        effect=None,
        inside="cluster",
        of_whole=True,
        errors=(
            "`data`: a key is missing or duplicated, or (`incomplete`) a document of the "
            "list failed earlier. `limit`: a list that is not in batches exceeds "
            "`document_bytes_max`. "
            "`transient.definite`: never."
        ),
        across_failover=(
            "The node that takes over compares with the same previous list. The new list "
            "replaces the previous one when the execution completes."
        ),
        example=Example(
            config="{type: diff, by: id}",
            given=({"id": "A1", "name": "Ada"}, {"id": "B2", "name": "Bob"}),
            gives=(
                (
                    "compare 2",
                    {
                        "step": "step",
                        "entries": [
                            ["A1", {"id": "A1", "name": "Ada"}, None],
                            ["B2", {"id": "B2", "name": "Bob"}, None],
                        ],
                    },
                ),
            ),
        ),
    ),
)
class Diff:
    """Outputs each change as `{change, key, value, before}`, where `change` is its kind."""

    effect = Effect.IDEMPOTENT
    default_output = "replace"
    takes_long_lists = takes_own_properties = reads_batches = True

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        self._compare = config.optional_expression("compare")

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds every document of the list with its `by` key."""
        entries: dict[str, list[Any]] = {}
        types: dict[str, str] = {}
        for item in document_lists.unpack_documents(document):
            key = self._by.text(item, context.names)
            if key in entries:
                raise _duplicate_key(key)
            compared = self._compare.value(item, context.names) if self._compare else None
            entries[key] = [key, item.value, None if compared is NOTHING else compared]
            types.update(item.types)
        body = {"step": context.step, "entries": list(entries.values())}
        return Request(f"compare {len(entries)}", {**body, "types": types} if types else body)

    async def perform(self, client: Comparer, request: Request, call: CallContext) -> Reply:
        """Return the added and changed entries in list order, followed by the removed ones."""
        entries: list[_Entry] = request.body["entries"]
        # A long list takes seconds, so use a thread to keep the worker responsive.
        run = asyncio.to_thread if len(entries) > _ON_LOOP_MAX else _run_inline
        encoded = await run(payload.encode_value, entries)
        call.before_send()
        baseline = await client.compare(request.body["step"], encoded, effect_key=call.effect_key)
        if diff_entries.is_in_parts(baseline):
            return await self._compare_with_long_list(request, baseline, call)
        changes = await run(self._changes, entries, baseline)
        types = _change_types(request.body.get("types", {}))
        return Reply(tuple(changes), f"{request.target}: {len(changes)} changed", types=types)

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Sort the list by key, store it in parts, and merge it with the baseline."""
        head = next(source.batches()).slice(0, 1)
        first, step_path = head.documents()[0], source.context(head).step
        rejected: set[str] = set()
        types: dict[str, str] = {}
        copies = [source.spill(part) for part in self._parts(source, rejected, types)]
        baseline = _submit(source, step_path, copies)
        if rejected:
            previous = diff_entries.in_key_order(baseline, source.fetch)
            copies = _with_rejected(source, copies, previous, rejected)
            baseline = _submit(source, step_path, copies)
        previous = diff_entries.in_key_order(baseline, source.fetch)
        parent, count = document_lists.packed_id(first.id, step_path), 0
        for values in self._merge(_entries(copies), previous, source.spill):
            rows = Rows.of_values(values, _change_types(types))
            yield replace(rows, parent=parent, first=count, properties=first.properties)
            count += len(values)

    def _changes(self, entries: list[_Entry], baseline: bytes) -> list[dict[str, Any]]:
        last: list[_Entry] = payload.decode_value(baseline) if baseline else []
        before = {key: (value, compared) for key, value, compared in last}
        changes = []
        for key, value, compared in entries:
            previous = before.pop(key, None)
            if previous is None:
                changes.append(change("added", key, value, None))
            elif not (
                are_equal(compared, previous[1]) if self._compare else are_equal(value, previous[0])
            ):
                changes.append(change("changed", key, value, previous[0]))
        removed = [change("removed", key, None, value) for key, (value, _) in before.items()]
        return changes + removed

    async def _compare_with_long_list(
        self, request: Request, baseline: bytes, call: CallContext
    ) -> Reply:
        """Compare a list that is in memory with a baseline that may not fit there."""
        loop, builder, fetch = asyncio.get_running_loop(), call.list_builder, call.fetch
        if builder is None or fetch is None:
            raise StepError(
                "the previous list is stored in batches, which this step can only read with the "
                "default `output`; remove `output`, or give the step a new id to start again",
                error_class=ErrorClass.PERMANENT,
                error_code="invalid",
            )

        async def fetch_part(part: DocumentRef) -> bytes:
            content = await fetch(part)
            if call.rolling_timeouts is not None:
                call.rolling_timeouts.restart()
            return content

        def compare() -> tuple[Any, ...]:
            new = sorted(diff_entries.numbered(request.body["entries"]))
            previous = diff_entries.in_key_order(
                baseline,
                lambda part: asyncio.run_coroutine_threadsafe(fetch_part(part), loop).result(),
            )
            builder.extend(chain.from_iterable(self._merge(new, previous, builder.spill)))
            return builder.finish()

        values = await asyncio.to_thread(compare)
        return Reply(
            values,
            f"{request.target}: {builder.count} changed",
            types=_change_types(request.body.get("types", {})),
        )

    def _parts(
        self, source: LongList, rejected: set[str], types: dict[str, str]
    ) -> Iterator[bytes]:
        """Yield the parts of the new baseline, and collect rejected keys and field types."""
        entries, start = ExternalSort(source.spill), 0
        for rows in source.batches():
            names = source.context(rows).names
            keys, errors = keys_and_errors(self._by, rows, names)
            compared, failed = self._compared(rows, names)
            errors = {**failed, **errors}
            reject_rows(source, rows, errors)
            rejected.update(keys[at] for at in errors)
            types.update(rows.types)
            values = list(map(to_text, rows.values()))
            size_bytes = sum(map(len, chain(keys, values, compared))) // len(rows)
            positions = range(start, start + len(rows))
            records = zip(keys, positions, values, compared, strict=True)
            entries.add(
                compress(records, (at not in errors for at in range(len(rows)))), size_bytes
            )
            start += len(rows)
        last_key, repeated = None, bytearray(source.count)
        for part in entries.parts():
            for key, position, _, _ in part:
                repeated[position], last_key = key == last_key, key
            yield diff_entries.encode_part(
                [one for one in part if not repeated[one[diff_entries.POSITION]]]
            )
        if any(repeated):
            self._reject_repeated(source, iter(repeated))

    def _reject_repeated(self, source: LongList, is_repeated: Iterator[int]) -> None:
        for batch in source.batches():
            if rows := batch.where(list(islice(is_repeated, len(batch)))):
                keys, _ = keys_and_errors(self._by, rows, source.context(batch).names)
                reject_rows(source, rows, dict(enumerate(map(_duplicate_key, keys))))

    def _compared(self, rows: Rows, names: Names) -> tuple[list[str], Mapping[int, StepError]]:
        if self._compare is None:
            return [to_text(None)] * len(rows), {}
        column, errors = evaluate_column(self._compare, rows, names)
        return [to_text(None if value is NOTHING else value) for value in column.values], errors

    def _merge(
        self, new: Iterable[Entry], previous: Iterable[Entry], spill: Callable[[bytes], Spilled]
    ) -> Iterator[list[dict[str, Any]]]:
        """Yield the changes between entries in key order, in the order of `_changes`."""
        ordered = ExternalSort(spill)
        item = diff_entries.COMPARED if self._compare else diff_entries.VALUE
        for pair in diff_entries.differences(new, previous, item):
            present = [entry for entry in pair if entry is not None]
            record = (
                pair.new is None,
                present[0][diff_entries.POSITION],
                present[0][diff_entries.KEY],
                *pair,
            )
            ordered.add((record,), sum(len(entry[diff_entries.VALUE]) for entry in present))
        for part in ordered.parts():
            yield [diff_entries.change_of(entry, old) for *_, entry, old in part]


def _entries(copies: Iterable[Spilled]) -> Iterator[Entry]:
    return chain.from_iterable(diff_entries.decode_part(copy.read()) for copy in copies)


def _submit(source: LongList, step: str, copies: list[Spilled]) -> bytes:
    """Submit the new baseline, and return the previous one."""
    if source.count <= SHORT_LIST_MAX:
        entries = list(islice(_entries(copies), SHORT_LIST_MAX + 1))
        if len(entries) <= SHORT_LIST_MAX:
            return source.exchange_baseline(step, diff_entries.encode_short(entries), ())
    parts = [source.keep(copy.read()) for copy in copies]
    return source.exchange_baseline(step, diff_entries.encode_index(parts), parts)


def _with_rejected(
    source: LongList, copies: list[Spilled], previous: Iterable[Entry], rejected: set[str]
) -> list[Spilled]:
    """Add the previous entries of rejected documents, so that they do not count as removed.

    A document without a key may be any of those that are missing.
    """
    entries = ExternalSort(source.spill)
    missing = (
        pair.previous
        for pair in diff_entries.differences(_entries(copies), previous, diff_entries.KEY)
        if pair.new is None and pair.previous is not None
    )
    kept = (entry for entry in missing if "" in rejected or entry[diff_entries.KEY] in rejected)
    for entry in chain(_entries(copies), kept):
        entries.add((tuple(entry),), len(entry[diff_entries.VALUE]))
    return [source.spill(diff_entries.encode_part(part)) for part in entries.parts()]


def _change_types(types: FieldTypes) -> FieldTypes:
    return dict.fromkeys(("value", "before"), nest(types)) if types else {}


async def _run_inline(work: Callable[..., _Result], *args: Any) -> _Result:
    return work(*args)


def _duplicate_key(key: str) -> StepError:
    return data_error(f"by: two documents have the key {key!r}", field="by")
