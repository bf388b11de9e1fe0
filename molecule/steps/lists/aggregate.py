"""The `aggregate` step: group documents and compute one summary document per group."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby, islice, repeat
from operator import itemgetter
from typing import Any, Final

import orjson

from molecule.component.batches import external_sort
from molecule.component.batches.contract import LongList
from molecule.component.batches.external_sort import ExternalSort, Record
from molecule.component.batches.list_builder import BATCH_ROWS
from molecule.component.batches.mapping import evaluate_columns
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.formats.reading import MEMORY_LIMIT
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding import lossless_json
from molecule.model.encoding.columns import Column, Kind
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.lists.aggregate_functions import FUNCTIONS, Accumulator

_JSON: Final = "application/json"
_NAME, _POSITION, _ID, _PROPERTIES, _KEY, _OPERANDS = range(6)
"""The items of a document's record. `_NAME` is the key as JSON. The operands are one for each
output field, and then the document's value if there is a `to`.
"""
_ACCUMULATOR_BYTES: Final = 100


@step(
    "aggregate",
    Spec(
        title="Group and total",
        icon="sigma",
        search_terms=("sum", "count", "group by", "summarize"),
        summary=(
            "Group the documents and output one document per group, with counts, sums "
            "and other aggregates."
        ),
        fields={
            "by": Field.mapping(
                "Grouping fields, mapped to expressions that must each return a value or "
                "null. By default, all documents form one group.",
                required=False,
            ),
            "count": Field.text(
                "Output field that receives the number of documents in the group.", required=False
            ),
            "sum": Field.mapping(
                "Output fields mapped to the numbers to add up. Decimal strings such as "
                "`12.30` are added exactly, and make the sum a string.",
                required=False,
            ),
            "min": Field.mapping(
                "Output fields mapped to the values to take the minimum of. Numbers and "
                "decimal strings compare by value and other strings by character; mixing "
                "numeric values with other strings is an error.",
                required=False,
            ),
            "max": Field.mapping(
                "Output fields mapped to the values to take the maximum of. Numbers and "
                "decimal strings compare by value and other strings by character; mixing "
                "numeric values with other strings is an error.",
                required=False,
            ),
            "average": Field.mapping(
                "Output fields mapped to the numbers to average. An average of decimal "
                "strings is rounded to 28 digits.",
                required=False,
            ),
            "first": Field.mapping(
                "Output fields mapped to expressions; each field receives its "
                "expression's first value in the group.",
                required=False,
            ),
            "last": Field.mapping(
                "Output fields mapped to expressions; each field receives its "
                "expression's last value in the group.",
                required=False,
            ),
            "list": Field.mapping(
                "Output fields mapped to expressions; each field lists all of its "
                "expression's values in the group, in order.",
                required=False,
            ),
            "to": Field.mapping(
                "Output fields mapped to JSONata over the list of the group's document "
                "values, such as `$count($distinct(article))`. JSONata rounds fractions, "
                "so prefer the `sum` and `average` fields for fractional numbers.",
                required=False,
            ),
        },
        per="list",
        errors=(
            "`data`: a value cannot be added or compared, or a document has no value for `by`."
        ),
        example=Example(
            config="""
                type: aggregate
                by: {customer: customer}
                count: orders
                sum: {amount: amount}
                max: {latest: at}
            """,
            given=(
                {"customer": "A", "amount": "19.90", "at": "2026-01-05"},
                {"customer": "B", "amount": "5.00", "at": "2026-01-03"},
                {"customer": "A", "amount": "0.10", "at": "2026-01-04"},
            ),
            gives=(
                (None, {"customer": "A", "orders": 2, "amount": "20.00", "latest": "2026-01-05"}),
                (None, {"customer": "B", "orders": 1, "amount": "5.00", "latest": "2026-01-03"}),
            ),
        ),
    ),
)
class Aggregate:
    """Computes aggregates per group.

    Groups are ordered by their first document, whose id and properties they keep. Sums, averages
    and comparisons ignore null and missing values. An empty sum is 0; any other aggregate without
    values is omitted.
    """

    takes_long_lists = True

    def __init__(self, config: Config) -> None:
        self._by = config.expressions("by")
        self._count = config.optional_text("count")
        self._functions = {name: config.expressions(name) for name in FUNCTIONS}
        self._to = config.expressions("to")
        columns = [*self._by.items, *([self._count] if self._count else ())]
        columns += [name for function in self._functions.values() for name in function.items]
        if any(name.endswith("[]") for name in columns):
            raise InvalidConfig(
                "only names under `to` may end in []; use `list` to collect values into a list"
            )
        output_names = [*columns, *(name.removesuffix("[]") for name in self._to.items)]
        if len(output_names) == len(self._by.items):
            raise InvalidConfig("aggregate needs count, to or one of " + ", ".join(FUNCTIONS))
        if duplicates := sorted({name for name in output_names if output_names.count(name) > 1}):
            raise InvalidConfig(f"more than one output field is named {duplicates[0]}")
        self._outputs = [
            (name, FUNCTIONS[function], expression.field)
            for function, expressions in self._functions.items()
            for name, expression in expressions.items.items()
        ]
        self._keeps_operands = bool(self._to.items or self._functions["list"].items)

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit one document per group."""
        members: dict[str, list[Record]] = defaultdict(list)
        for index, document in enumerate(documents):
            record = self._record(document, index, context.names_of(index))
            members[record[_NAME]].append(record)
        emitted = []
        for records in members.values():
            first, group = records[0], self._new_group(records[0])
            group.add(records)
            value = self._summarize(group, context.names_of(first[_POSITION]))
            emitted.append(Emit(None, Document(first[_ID], value, _JSON, first[_PROPERTIES])))
        return emitted

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Keep the first groups in memory, and sort the documents of the others by their key."""
        groups: dict[str, _Group] = {}
        overflow = ExternalSort(source.spill)
        free_bytes = 0 if self._keeps_operands else external_sort.MEMORY_BYTES_MAX
        position = record_bytes = 0
        for rows in source.batches():
            records, record_bytes = self._records(rows, position, source.context(rows).names)
            position += len(rows)
            if groups or free_bytes > 0:
                members: dict[str, list[Record]] = defaultdict(list)
                for record in records:
                    members[record[_NAME]].append(record)
                records = []
                state_bytes = record_bytes + _ACCUMULATOR_BYTES * len(self._outputs)
                for name, part in members.items():
                    if name not in groups and free_bytes > 0:
                        groups[name] = self._new_group(part[0])
                        free_bytes -= external_sort.memory_bytes(1, state_bytes)
                    if name in groups:
                        groups[name].add(part)
                    else:
                        records += part
            overflow.add(records, record_bytes)
        summaries = ExternalSort(source.spill)
        self._summarize_all(groups.values(), source, summaries, record_bytes)
        groups.clear()
        self._summarize_all(self._sorted_groups(overflow), source, summaries, overflow.record_bytes)
        return summaries.documents()

    def _record(self, document: Document, position: int, names: Names) -> Record:
        key = self._by.values(document, names) if self._by.items else {}
        for name, expression in self._by.items.items():
            if name not in key:
                raise data_error(
                    f"{expression.field}: {expression.source} returned no value for "
                    f"document {document.id}",
                    field=expression.field,
                )
        operands = []
        for expressions in self._functions.values():
            if expressions.items:
                values = expressions.values(document, names)
                operands += [values.get(name, NOTHING) for name in expressions.items]
        if self._to.items:
            operands.append(document.value)
        cells = tuple(key.values())
        return (_key_name(cells), position, document.id, document.properties, cells, *operands)

    def _records(self, rows: Rows, position: int, names: Names) -> tuple[list[Record], int]:
        """Return what `_record` does for each row, and the size of a record as JSON."""
        keys, errors = evaluate_columns(self._by, rows, names)
        operands: list[Column] = []
        for expressions in self._functions.values():
            columns, failed = evaluate_columns(expressions, rows, names)
            operands += columns
            errors |= failed
        if self._to.items:
            operands.append(Column(rows.values()))
        untyped = [column.values for column in keys if column.kind is Kind.ANY]
        if errors or any(NOTHING in values for values in untyped):
            numbered = enumerate(rows.documents(), position)
            records = [self._record(document, at, names) for at, document in numbered]
        else:
            cells = list(zip(*(key.values for key in keys), strict=True)) or [()] * len(rows)
            records = list(
                zip(
                    map(_key_name, cells)
                    if untyped
                    else map(bytes.decode, map(orjson.dumps, cells)),
                    range(position, position + len(rows)),
                    rows.document_ids(),
                    repeat(rows.properties),
                    cells,
                    *(column.values for column in operands),
                )
            )
        sample = [record[_KEY:] for record in records[:: len(records) // 64 + 1]]
        return records, len(lossless_json.dumps(sample, default=str)) // len(sample)

    def _new_group(self, first: Record) -> "_Group":
        accumulators = [create() for _, create, _ in self._outputs]
        if self._to.items:
            accumulators.append(FUNCTIONS["list"]())
        return _Group(first, accumulators)

    def _sorted_groups(self, overflow: ExternalSort) -> Iterator["_Group"]:
        record_bytes = external_sort.memory_bytes(1, overflow.record_bytes)
        count_max = MEMORY_LIMIT.bytes_max // 2 // record_bytes
        part_size = max(1, min(BATCH_ROWS, external_sort.MEMORY_BYTES_MAX // record_bytes))
        for _, records in groupby(overflow, itemgetter(_NAME)):
            part = list(islice(records, part_size))
            group = self._new_group(part[0])
            group.add(part)
            while len(part) == part_size and (part := list(islice(records, part_size))):
                group.add(part)
                if self._keeps_operands and group.count > count_max:
                    raise StepError(
                        f"aggregate: `list` and `to` need a whole group in memory, and the group "
                        f"of document {group.first[_ID]} does not fit (worker_memory_bytes_max); "
                        "use smaller groups, or functions such as `count` and `sum`",
                        error_class=ErrorClass.LIMIT,
                        error_code="long_list",
                    )
            yield group

    def _summarize_all(
        self, groups: Iterable["_Group"], source: LongList, output: ExternalSort, record_bytes: int
    ) -> None:
        """Add each group's document to `output`, or raise the error of the earliest group."""
        earliest: tuple[int, StepError] | None = None
        properties, names = None, source.context(Rows(0)).names
        for group in groups:
            first = group.first
            if self._to.items and first[_PROPERTIES] is not properties:
                properties = first[_PROPERTIES]
                names = source.context(Rows(0, properties=properties)).names
            try:
                value = self._summarize(group, names)
            except StepError as error:
                if earliest is None or first[_POSITION] < earliest[0]:
                    earliest = first[_POSITION], error
                continue
            record = (first[_POSITION], first[_ID], _JSON, first[_PROPERTIES], "", value)
            output.add((record,), record_bytes * (group.count if self._keeps_operands else 1))
        if earliest is not None:
            raise earliest[1]

    def _summarize(self, group: "_Group", names: Names) -> dict[str, Any]:
        value = dict(zip(self._by.items, group.first[_KEY], strict=True))
        if self._count:
            value[self._count] = group.count
        for (name, _, where), accumulator in zip(self._outputs, group.accumulators, strict=False):
            result = accumulator.result(where)
            if result is not NOTHING:
                value[name] = result
        if self._to.items:
            values = group.accumulators[-1].result("to")
            value |= self._to.of(values, group.first[_PROPERTIES], names)
        return value


class _Group:
    """The record of a group's first document, and an accumulator for each operand."""

    __slots__ = ("accumulators", "count", "first")

    def __init__(self, first: Record, accumulators: list[Accumulator]) -> None:
        self.first, self.accumulators, self.count = first, accumulators, 0

    def add(self, records: list[Record]) -> None:
        """Add the records of the group's next documents."""
        self.count += len(records)
        for index, accumulator in enumerate(self.accumulators, _OPERANDS):
            accumulator.add([record[index] for record in records])


def _key_name(cells: tuple[Any, ...]) -> str:
    return lossless_json.dumps(cells, option=orjson.OPT_SORT_KEYS).decode()
