"""The `aggregate` step: group documents and compute one summary document per group."""

from collections.abc import Iterator
from functools import partial
from itertools import pairwise
from operator import sub
from typing import Any, Final

from molecule.component.batches.contract import LongList
from molecule.component.batches.list_step import BatchListStep
from molecule.component.batches.mapping import names_for, without_failed
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.data_flow import MERGES
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.settings.batch_size import DEFAULT_BATCH_SIZE
from molecule.model.types.field_types import CALCULATED, Family, list_type, parse, unnest, widest
from molecule.model.types.typed_values import list_of
from molecule.steps.lists.aggregate_functions import FUNCTIONS, Accumulator, accumulator_class
from molecule.steps.lists.aggregate_inputs import (
    WHOLE_VALUE,
    AggregateInputs,
    Operand,
    Settings,
    operand_column,
)
from molecule.steps.lists.long_list_grouping import (
    Groups,
    group_lists,
    group_types,
    with_media_type,
)
from molecule.support.concurrency.pipelining import packing, pipelined

_ADDING: Final = ("sum", "average")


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
                "Output fields mapped to the values to take the minimum of. Numbers, decimal "
                "strings and timestamps compare by value and other strings by character; "
                "mixing numeric values with other strings is an error.",
                required=False,
            ),
            "max": Field.mapping(
                "Output fields mapped to the values to take the maximum of. Numbers, decimal "
                "strings and timestamps compare by value and other strings by character; "
                "mixing numeric values with other strings is an error.",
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
                "values, such as `$count($distinct(article))`.",
                required=False,
            ),
        },
        per="list",
        errors=(
            "`data`: a value cannot be added or compared. "
            "`on_error` applies to that document, or to a whole group for which `to` fails."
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
class Aggregate(BatchListStep, CoreCapabilities, standard=True):
    """Computes aggregates per group.

    Groups are ordered by their first document, whose id and properties they keep. Sums, averages
    and comparisons ignore null, missing values and empty strings. An empty sum is 0; any other
    aggregate without values is null.
    """

    data_flow = MERGES
    purpose = Purpose.SUMMARISE
    is_quick = True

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
        self._operands = [
            Operand(name, function, expression.field)
            for function, expressions in self._functions.items()
            for name, expression in expressions.items.items()
        ]
        used = [expressions for expressions in self._functions.values() if expressions.items]
        self._settings = Settings(self._by, used, self._operands, bool(self._to.items))

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Yield one document per group."""
        rows = self._results(source)
        if source.is_in_memory:
            return rows
        return pipelined(rows, partial(packing, rows_min=DEFAULT_BATCH_SIZE.rows_min))

    def _results(self, source: LongList) -> Iterator[Rows]:
        inputs = AggregateInputs(source, self._settings)
        failed: dict[int, StepError] = {}
        for groups in inputs.grouping:
            errors: dict[int, StepError] = {}
            rows = without_failed(self._summarize(groups, errors), errors)
            failed |= {groups.leaders[at]: error for at, error in errors.items()}
            if len(rows):
                yield with_media_type(rows, "application/json")
        inputs.reject_groups(failed)

    def _summarize(self, groups: Groups, errors: dict[int, StepError]) -> Rows:
        """Return a row for each group, and add the error of each that fails to `errors`."""
        if self._to.items or self._functions["list"].items:
            fix = "use smaller groups, or functions such as `count` and `sum`"
            groups = groups.in_memory("aggregate: `list` and `to` need", fix)
        columns, fields = dict(groups.heads.columns or {}), groups.members.fields()
        if self._count:
            counts = list(map(sub, groups.offsets[1:], groups.offsets))
            counts[0] += groups.earlier_count
            columns[self._count] = Column(counts, Kind.INTEGER)
        for index, operand in enumerate(self._operands):
            if groups.earlier:
                result = _fold_parts(operand, index, groups, errors)
            else:
                result = _fold(operand, *operand_column(fields, index), groups.offsets, errors)
            columns[operand.name] = result
        rows = groups.heads.with_columns(columns)
        return self._with_to(rows, groups, fields[WHOLE_VALUE], errors) if self._to.items else rows

    def _with_to(
        self, rows: Rows, groups: Groups, members: Column, errors: dict[int, StepError]
    ) -> Rows:
        documents, lists = rows.documents(), group_lists(members, groups.offsets)
        for at, (values, declared) in enumerate(
            zip(lists.values, lists.value_types(), strict=True)
        ):
            document = documents[at]
            group = document.with_value(values, unnest(declared))
            names = names_for(document, rows, groups.names)
            try:
                added = self._to.typed(group, names)
            except StepError as error:
                errors.setdefault(at, error.with_traceback(None))
            else:
                documents[at] = document.with_fields(*added)
        return rows.with_typed_values(
            [one.value for one in documents], [one.types for one in documents]
        )


def _fold(
    operand: Operand,
    column: Column,
    with_gaps: list[Any] | None,
    offsets: list[int],
    errors: dict[int, StepError],
) -> Column:
    """Apply a function to each group."""
    needs_tags = column.mixed or parse(column.declared).family is Family.JSON
    if operand.function == "list" and with_gaps is None and not needs_tags:
        return column.in_lists(offsets, _result_type(operand, column.declared))
    if operand.function == "list" and needs_tags:
        items = list(zip(with_gaps or column.values, column.value_types(), strict=True))
        groups = (items[start:stop] for start, stop in pairwise(offsets))
        lists = [list_of([one for one in group if one[0] is not NOTHING]) for group in groups]
        return Column.of_typed([one for one, _ in lists], [declared for _, declared in lists])
    create = accumulator_class(operand.function, {*(column.mixed or [column.declared])})
    values, results = with_gaps or column.values, []
    for at, (start, stop) in enumerate(pairwise(offsets)):
        accumulator = create()
        accumulator.add(values[start:stop])
        results.append(_result(operand, accumulator, at, errors))
    if column.mixed is None and (column.declared or operand.function not in _ADDING):
        return Column(results, declared=_result_type(operand, column.declared))
    types = group_types(column, offsets) if column.mixed else [""] * len(results)
    return Column.of_typed(results, list(map(partial(_result_type, operand), types, results)))


def _fold_parts(
    operand: Operand, index: int, group: Groups, errors: dict[int, StepError]
) -> Column:
    """Apply a function to one group that is too large for memory."""
    accumulator, types = FUNCTIONS[operand.function](), set()
    create = FUNCTIONS[operand.function]
    for part in group.parts():
        column, with_gaps = operand_column(part.fields(), index)
        typed = accumulator_class(operand.function, {*(column.mixed or [column.declared])})
        if typed not in (create, FUNCTIONS[operand.function]):  # The first intervals.
            earlier, create = accumulator.result(operand.where), typed
            accumulator = create()
            accumulator.add([earlier])
        accumulator.add(with_gaps or column.values)
        if column.declared or column.values.count(None) < len(part):
            types.add(column.declared)
    result = _result(operand, accumulator, 0, errors)
    return Column([result], declared=_result_type(operand, widest(types), result))


def _result(
    operand: Operand, accumulator: Accumulator, at: int, errors: dict[int, StepError]
) -> Any:
    try:
        return accumulator.result(operand.where)
    except StepError as error:
        errors.setdefault(at, error.with_traceback(None))
        return None


def _result_type(operand: Operand, declared: str, result: Any = None) -> str:
    if operand.function in _ADDING:
        if (family := parse(declared).family) in (Family.DECIMAL, Family.FLOAT):
            return family.value
        is_whole = family is Family.INTEGER or (not declared and type(result) is int)
        return "" if is_whole and operand.function == "sum" else CALCULATED
    return list_type(declared) if operand.function == "list" else declared
