"""The `aggregate` step: group documents and compute one summary document per group."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any, Final

import orjson

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.exact_numbers import decimal_of, document_value, exact_sum, quotient
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.model.document import Document
from molecule.model.encoding import lossless_json
from molecule.model.encoding.exact_number import ExactNumber
from molecule.model.errors import InvalidConfig

_FUNCTIONS: Final = ("sum", "min", "max", "average", "first", "last", "list")
_WITH_NULL: Final = ("first", "last", "list")


@step(
    "aggregate",
    Spec(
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

    def __init__(self, config: Config) -> None:
        self._by = config.expressions("by")
        self._count = config.optional_text("count")
        self._functions = {name: config.expressions(name) for name in _FUNCTIONS}
        self._to = config.expressions("to")
        columns = [*self._by.items, *([self._count] if self._count else ())]
        columns += [name for function in self._functions.values() for name in function.items]
        if any(name.endswith("[]") for name in columns):
            raise InvalidConfig(
                "only names under `to` may end in []; use `list` to collect values into a list"
            )
        output_names = [*columns, *(name.removesuffix("[]") for name in self._to.items)]
        if len(output_names) == len(self._by.items):
            raise InvalidConfig("aggregate needs count, to or one of " + ", ".join(_FUNCTIONS))
        if duplicates := sorted({name for name in output_names if output_names.count(name) > 1}):
            raise InvalidConfig(f"more than one output field is named {duplicates[0]}")

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit one document per group."""
        groups: dict[bytes, _Group] = {}
        for index, document in enumerate(documents):
            key = self._key(document, index, context)
            name = lossless_json.dumps(key, option=orjson.OPT_SORT_KEYS)
            group = groups.setdefault(name, _Group(key, index))
            group.values.append(document.value)
            for function, expressions in self._functions.items():
                if expressions.items:
                    contributions = expressions.values(document, context.names_of(index))
                    group.add(function, contributions)
        return [
            Emit(None, self._summarize(documents[group.first], group, context))
            for group in groups.values()
        ]

    def _key(self, document: Document, index: int, context: StepContext) -> dict[str, Any]:
        if not self._by.items:
            return {}
        key = self._by.values(document, context.names_of(index))
        for name, expression in self._by.items.items():
            if name not in key:
                raise data_error(
                    f"{expression.field}: {expression.source} returned no value for "
                    f"document {document.id}",
                    field=expression.field,
                )
        return key

    def _summarize(self, document: Document, group: "_Group", context: StepContext) -> Document:
        value = dict(group.key)
        if self._count:
            value[self._count] = len(group.values)
        for function, expressions in self._functions.items():
            for name, expression in expressions.items.items():
                result = _apply_function(
                    function, group.operands.get((function, name), []), expression.field
                )
                if result is not NOTHING:
                    value[name] = result
        if self._to.items:
            names = context.names_of(group.first)
            value |= self._to.of(group.values, document.properties, names)
        return Document(document.id, value, "application/json", document.properties)


@dataclass(slots=True)
class _Group:
    """The values accumulated for one group. Only `process_list` appends to them."""

    key: dict[str, Any]
    first: int
    values: list[Any] = field(default_factory=list)
    operands: dict[tuple[str, str], list[Any]] = field(default_factory=dict)

    def add(self, function: str, contributions: Mapping[str, Any]) -> None:
        """Record the values that one document contributes to an aggregate function."""
        for name, value in contributions.items():
            if value is not None or function in _WITH_NULL:
                self.operands.setdefault((function, name), []).append(value)


def _apply_function(function: str, values: list[Any], where: str) -> Any:
    """Apply an aggregate function to a group's values. Returns `NOTHING` if there is no result."""
    match function:
        case "list":
            return values
        case "sum":
            return document_value(_sum(values, where), as_text=_has_text(values))
        case _ if not values:
            return NOTHING
        case "first":
            return values[0]
        case "last":
            return values[-1]
        case "average":
            return quotient(_sum(values, where), len(values), as_text=_has_text(values))
        case _:
            order = _comparable(values, where)
            best = min if function == "min" else max
            return values[best(range(len(values)), key=order.__getitem__)]


def _sum(values: list[Any], where: str) -> Decimal:
    numbers = []
    for value in values:
        number = decimal_of(value)
        if number is None:
            raise data_error(
                f"{where}: must return numbers, but returned {format_value(value)}", field=where
            )
        numbers.append(number)
    try:
        return exact_sum(numbers)
    except ValueError as error:
        raise data_error(f"{where}: {error}", field=where) from None


def _has_text(values: list[Any]) -> bool:
    return any(isinstance(value, str) and not isinstance(value, ExactNumber) for value in values)


def _comparable(values: list[Any], where: str) -> list[Any]:
    """Return the values in comparable form: all as numbers, or all as strings."""
    numbers = [decimal_of(value) for value in values]
    numeric = [number for number in numbers if number is not None]
    if len(numeric) == len(values):
        return numeric
    if numeric or not all(isinstance(value, str) for value in values):
        mismatch = next(
            value for value, number in zip(values, numbers, strict=True) if number is None
        )
        raise data_error(
            f"{where}: {format_value(mismatch)} cannot be compared with the other values "
            "of its group",
            field=where,
        )
    return values
