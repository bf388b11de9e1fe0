"""The `diff` step: find what changed since the previous complete list."""

import asyncio
import uuid
from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from itertools import chain, compress, islice
from typing import Any, Final

from molecule.component.batches.contract import LongList
from molecule.component.batches.external_sort import ExternalSort
from molecule.component.batches.list_step import reject_rows
from molecule.component.batches.mapping import key_column, keys_and_errors
from molecule.component.capabilities import CoreCapabilities
from molecule.component.clients.queue_clients import ComparedList, Comparer
from molecule.component.config import Config
from molecule.component.contract import CallContext, Reply, Request, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.keys.key_expressions import as_key
from molecule.component.purposes import Purpose
from molecule.component.registry import operation
from molecule.component.spec import Example, Field, Spec
from molecule.data.lists import packed_lists
from molecule.data.lists.list_builder import SHORT_LIST_MAX, InMemory
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, data_error
from molecule.expression.names import Names
from molecule.model.codec import payload
from molecule.model.document import Document, DocumentRef
from molecule.model.effect import Effect, ErrorClass
from molecule.model.encoding.uncertain_baselines import is_uncertain
from molecule.model.errors import StepError
from molecule.model.naming.ids import EffectKey
from molecule.model.records import key_spellings
from molecule.model.records.record_keys import PROPERTY, ChangeMarking
from molecule.model.types.field_types import FieldTypes, nest
from molecule.steps.lists import diff_entries, diff_repeats
from molecule.steps.lists.diff_comparison import Comparison, entries_of
from molecule.steps.lists.diff_entries import are_equal, change, to_text, to_texts
from molecule.steps.lists.diff_limits import ChangeCounter, read_limits
from molecule.steps.lists.diff_repeats import Repeats

_Entry = tuple[str, Any, Any]
"""A document's key, its value and the part of the value that is compared."""
_ON_LOOP_MAX: Final = 500
_REMOVED_IN_MEMORY_MAX: Final = 100_000


@operation(
    "diff",
    Spec(
        title="Find changes",
        icon="git-compare",
        search_terms=("compare", "delta"),
        summary=("Output what changed in this step's input since the last completed execution."),
        fields={
            "by": Field.expression(
                "Expression for the key of a document. Keys must be unique."
            ).as_key(),
            "compare": Field.expression(
                "Expression for the part of a document to compare. Default: the "
                "document's whole value.",
                required=False,
            ).as_key(),
            "max_deletes": Field.any(
                "Number of removed documents, or percentage such as `10%`, above which the step "
                "waits for approval before it outputs anything. Default: no limit. A percentage "
                "refers to the previous list, and allows at least 3 unless it is zero.",
                required=False,
            ),
            "max_overwrites": Field.any(
                "Like `max_deletes`, for changed documents.", required=False
            ),
        },
        per="list",
        effect=None,
        inside="cluster",
        of_whole=True,
        errors=(
            "`data`: a key is missing or duplicated, or (`incomplete`) a document of the "
            "list failed earlier. `limit`: a list that is not in batches exceeds "
            "`document_bytes_max`, or (`changes_rejected`) an approver rejected the changes. "
            "`transient.definite`: never."
        ),
        across_failover=(
            "The node that takes over compares with the same previous list. The new list "
            "replaces the previous one when the execution completes. If it does not, the next "
            "execution also outputs the keys that it may have changed."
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
class Diff(CoreCapabilities, standard=True):
    """Outputs each change as `{change, key, value, before}`, where `change` is its kind."""

    data_flow = DataFlow(Extent.CHANGES, Records.MERGES, is_list=True)
    purpose = Purpose.HOUSEKEEPING
    path_settings = ()
    compares_baseline = True
    effect = Effect.IDEMPOTENT
    default_output = "replace"
    takes_long_lists = takes_own_properties = reads_batches = True

    def __init__(self, config: Config) -> None:
        self._by = config.expression("by")
        compare = config.optional_expression("compare")
        self._compare = compare and as_key(compare, may_be_empty=True)
        self._item = diff_entries.COMPARED if self._compare else diff_entries.VALUE
        self._limits = read_limits(config)

    def prepare(self, document: Document, context: StepContext) -> Request:
        """Build a request that holds every document of the list with its `by` key."""
        entries: dict[str, list[Any]] = {}
        types: dict[str, str] = {}
        for item in packed_lists.unpack_documents(document):
            key = self._by.text(item, context.names)
            if key in entries:
                raise _duplicate_key(key)
            compared = (
                self._compare.value(item, context.names)
                if self._compare
                else _in_key_form(item.value, item.properties)
            )
            entries[key] = [key, item.value, None if compared is NOTHING else compared]
            types.update(item.types)
        body = {"step": context.step, "entries": list(entries.values())}
        return Request(f"compare {len(entries)}", {**body, "types": types} if types else body)

    async def perform(self, client: Comparer, request: Request, call: CallContext) -> Reply:
        """Return the added and changed entries in list order, followed by the removed ones."""
        entries: list[_Entry] = request.body["entries"]
        # A long list takes seconds, so use a thread to keep the worker responsive.
        run = asyncio.to_thread if len(entries) > _ON_LOOP_MAX else _run_inline
        encoded = await run(partial(payload.encode_value, in_order=True), entries)
        call.before_send()
        baseline = await client.compare(request.body["step"], encoded, effect_key=call.effect_key)
        is_short = not (is_uncertain(baseline) or diff_entries.is_in_parts(baseline))
        changes = await run(self._changes, entries, baseline) if is_short else None
        if changes is None:
            return await self._compare_in_key_order(client, request, baseline, call)
        if changes and (marking := client.change_marking(request.body["step"])):
            await run(self._mark, changes, entries, marking)
        types = _change_types(request.body.get("types", {}))
        counter = ChangeCounter(self._limits, self._item)
        counter.add_kinds(one["change"] for one in changes)
        return ComparedList(
            tuple(changes),
            f"{request.target}: {len(changes)} changed",
            types=types,
            question=counter.question(len(entries)),
        )

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Sort the list by key, store it in parts, and merge it with the baseline."""
        head = next(source.batches()).slice(0, 1)
        first, step_path = head.documents()[0], source.context(head).step
        rejected = set(source.missing_keys)
        types: dict[str, str] = {}
        copies = [source.spill(part) for part in self._parts(source, rejected, types)]
        amend = partial(source.amend_baseline, step_path)
        comparison = Comparison(self._item, source.spill, source.keep, source.fetch, amend)
        stored = comparison.store(copies, is_long=source.count > SHORT_LIST_MAX)
        baseline = source.exchange_baseline(step_path, *stored)
        previous = comparison.previous(baseline, marking := source.change_marking())
        if rejected:
            copies, kept = comparison.with_rejected(copies, previous(), rejected)
            if kept and "" in rejected:
                source.context(head).log(
                    f"warning: {kept} missing keys do not count as removed yet, because a row with "
                    "an unknown key was set aside; correct that row at its source"
                )
        parent, count = packed_lists.packed_id(first.id, step_path), 0
        repeats = Repeats(source.repeats, self._item, marking)
        counter = ChangeCounter(self._limits, self._item)
        batches = map(counter.add, comparison.changes(entries_of(copies), previous()))
        for values in map(repeats.changes, batches):
            rows = Rows.of_values(values, _change_types(types))
            yield replace(rows, parent=parent, first=count, properties=first.properties)
            count += len(values)
        source.repeats.update(repeats.result())
        if question := counter.question(source.count):
            source.questions.append(question)

    def _mark(
        self, changes: list[dict[str, Any]], entries: list[_Entry], marking: ChangeMarking
    ) -> None:
        compared = {
            key: value if part is None and not self._compare else part
            for key, value, part in entries
        }
        for one in changes:
            key = one["key"]
            version = (
                diff_repeats.version_of(compared[key]) if key in compared else diff_repeats.REMOVED
            )
            one[PROPERTY] = diff_repeats.mark(marking, one, version).encode()

    def _changes(self, entries: list[_Entry], baseline: bytes) -> list[dict[str, Any]] | None:
        """Compare with a short baseline, unless it has an entry in doubt."""
        last: list[list[Any]] = payload.decode_value(baseline) if baseline else []
        before = {entry[0]: entry[1:] for entry in last}
        if any(entry[3:] for entry in last):
            return None
        changes = []
        for key, value, compared in entries:
            previous = before.pop(key, None)
            if previous is None:
                changes.append(change("added", key, value, None))
            elif self._has_changed(value, compared, previous):
                changes.append(change("changed", key, value, previous[0]))
        removed = [change("removed", key, None, value) for key, (value, *_) in before.items()]
        return changes + removed

    def _has_changed(self, value: Any, compared: Any, previous: list[Any]) -> bool:
        if self._compare:
            return not are_equal(compared, previous[1])
        is_same = are_equal(value, previous[0])
        return not (is_same or (compared is not None and are_equal(compared, previous[0])))

    async def _compare_in_key_order(
        self, client: Comparer, request: Request, baseline: bytes, call: CallContext
    ) -> Reply:
        """Compare a list that is in memory with a baseline that may not fit there."""
        loop, builder = asyncio.get_running_loop(), call.list_builder
        marking = client.change_marking(request.body["step"])
        repeats = Repeats(client.receivers(request.body["step"]), self._item, marking)
        counter = ChangeCounter(self._limits, self._item)

        def wait_for[Result](work: Coroutine[Any, Any, Result]) -> Result:
            async def with_new_timeout() -> Result:
                result = await work
                if call.rolling_timeouts is not None:
                    call.rolling_timeouts.restart()
                return result

            return asyncio.run_coroutine_threadsafe(with_new_timeout(), loop).result()

        def amend(content: bytes, parts: Sequence[DocumentRef], stage: str) -> bytes:
            step, key = request.body["step"], EffectKey(f"{call.effect_key}@{uuid.uuid4().hex}")
            return wait_for(client.compare(step, content, effect_key=key, parts=parts, stage=stage))

        def compare() -> tuple[Any, ...]:
            comparison = Comparison(
                self._item,
                InMemory if builder is None else builder.spill,
                lambda content: wait_for(client.keep_part(content)),
                lambda part: wait_for(client.fetch_part(part)),
                amend,
            )
            new = sorted(diff_entries.numbered(request.body["entries"]))
            batches = comparison.changes(new, comparison.previous(baseline, marking)())
            changes = chain.from_iterable(map(repeats.changes, map(counter.add, batches)))
            if builder is None:
                return _in_memory(changes, len(new) + _REMOVED_IN_MEMORY_MAX)
            builder.extend(changes)
            return builder.finish()

        values = await asyncio.to_thread(compare)
        return ComparedList(
            values,
            f"{request.target}: {len(values) if builder is None else builder.count} changed",
            types=_change_types(request.body.get("types", {})),
            repeats=repeats.result(),
            question=counter.question(len(request.body["entries"])),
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
            values = to_texts(rows.values())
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
            own = [one for _, one in rows.own.values] if rows.own else [rows.properties]
            if not any(key_spellings.PROPERTY in one for one in own):
                return [to_text(None)] * len(rows), {}
            return to_texts(
                [_in_key_form(one.value, one.properties) for one in rows.documents()]
            ), {}
        column, errors = key_column(self._compare, rows, names)
        return to_texts([None if value is NOTHING else value for value in column.values]), errors


def _in_key_form(value: Any, properties: Mapping[str, Any]) -> Any:
    """Return a value with its mapped fields as in a key, or None if they have no other form."""
    has_spellings = key_spellings.PROPERTY in properties
    return key_spellings.applied(value, properties) if has_spellings else None


def _in_memory(changes: Iterable[Any], count_max: int) -> tuple[Any, ...]:
    listed = tuple(islice(changes, count_max + 1))
    if len(listed) > count_max:
        raise StepError(
            f"there are more than {count_max:,} changes, which this step can only return with the "
            "default `output`; remove `output`",
            error_class=ErrorClass.PERMANENT,
            error_code="invalid",
        )
    return listed


def _change_types(types: FieldTypes) -> FieldTypes:
    return dict.fromkeys(("value", "before"), nest(types)) if types else {}


async def _run_inline[Result](work: Callable[..., Result], *args: Any) -> Result:
    return work(*args)


def _duplicate_key(key: str) -> StepError:
    return data_error(f"by: two documents have the key {key!r}", field="by")
