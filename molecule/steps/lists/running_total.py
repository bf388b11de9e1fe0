"""The `running_total` step: give each document the sum so far, or its number."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from decimal import Decimal
from typing import Any

from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import decimal_key, value_keys, with_plain_amounts
from molecule.component.batches.list_step import BatchListStep
from molecule.component.batches.mapping import column_keys, evaluate_column, key_column
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.conversions.exact_numbers import decimal_of, document_value, exact_sum
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.rows.columns import Column
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, Expression, data_error, format_value
from molecule.expression.names import Names
from molecule.model.codec import lossless_json, payload
from molecule.model.document import Document
from molecule.model.encoding import key_sets
from molecule.model.errors import StepError
from molecule.model.types.field_types import CALCULATED, NO_TYPES, Family, parse


@dataclass(slots=True)
class _Total:
    reset_key: Any
    sum: Decimal = Decimal(0)
    is_text: bool = False


@dataclass(slots=True)
class _Totals:
    carried: dict[str, list[Any]]
    """The totals of earlier runs, with digests instead of keys, which may identify a person."""
    current: dict[str, _Total]
    _spellings: dict[str, Any] = field(default_factory=dict)

    def spelled_alike(self, column: Column) -> list[Any]:
        """Give equal numbers and times their first spelling, of which `carried` has the digest."""
        if (keys := value_keys(column)) is None:
            return column.values
        pairs = zip(keys, column.values, strict=True)
        return [self._spellings.setdefault(key, value) if key else value for key, value in pairs]

    def get(self, key: str, reset_key: Any) -> _Total:
        if (total := self.current.get(key)) is not None:
            return total if total.reset_key == reset_key else _Total(reset_key)
        earlier = self.carried.get(_digest(key)) if self.carried else None
        if earlier is None or earlier[0] != _digest(reset_key):
            return _Total(reset_key)
        return _Total(reset_key, Decimal(earlier[1]), earlier[2])


def _digest(value: Any) -> str:
    plain = None if value is NOTHING else lossless_json.normalize(value)
    return key_sets.digest(payload.encode_value(plain)).hex()


@step(
    "running_total",
    Spec(
        title="Running total",
        icon="sigma",
        search_terms=("cumulative", "balance", "counter", "line number"),
        summary="Add a field with the exact sum so far, or a counter, to each document.",
        fields={
            "into": Field.text("Field that receives the total."),
            "of": Field.expression(
                "Expression for the amount. An empty amount adds nothing, and a decimal string "
                "makes the total a string. By default, documents are counted.",
                required=False,
            ),
            "by": Field.expression(
                "Expression for a key. Each key has its own total.", required=False
            ).as_key(),
            "reset": Field.expression(
                "Expression for a value. The total starts again whenever that value changes.",
                required=False,
            ),
        },
        per="list",
        keeps=True,
        errors="`data`: an amount is not a number, or a document is not an object.",
        example=Example(
            config="{type: running_total, of: amount, into: balance}",
            given=({"amount": "10.25"}, {"amount": "5.75"}),
            gives=(
                (None, {"amount": "10.25", "balance": "10.25"}),
                (None, {"amount": "5.75", "balance": "16.00"}),
            ),
        ),
    ),
)
class RunningTotal(BatchListStep, CoreCapabilities, standard=True):
    """Adds up in list order."""

    purpose = Purpose.TRANSFORM
    carries_state = True

    def __init__(self, config: Config) -> None:
        self._into = config.text("into")
        self._of = config.optional_expression("of")
        self._by = config.optional_expression("by")
        self._reset = config.optional_expression("reset")
        self.data_flow = DataFlow(
            Extent.AS_INPUT, Records.KEEPS, reads_document=False, sets=(self._into,)
        )

    def process_long_list(self, source: LongList) -> Iterator[Rows | Document]:
        """Yield each document with its total."""
        return self.process_from(self.load_state(b""), source)

    def load_state(self, content: bytes) -> _Totals:
        """Reverse `dump_state`. Empty content gives the state at the start of a list."""
        return _Totals(payload.decode_value(content) if content else {}, {})

    def dump_state(self, totals: _Totals) -> bytes:
        """Encode the totals from which a redrive continues."""
        current = {
            _digest(key): [_digest(total.reset_key), str(total.sum), total.is_text]
            for key, total in totals.current.items()
        }
        return payload.encode_value(totals.carried | current)

    def process_from(self, totals: _Totals, source: LongList) -> Iterator[Rows | Document]:
        """Yield the documents with their totals, and update `totals`."""
        for rows in source.batches():
            sums, types, errors = self._add(totals, rows, source.context(rows).names)
            if rows.columns is not None and not errors:
                yield rows.with_columns({**rows.columns, self._into: Column.of_typed(sums, types)})
                continue
            for at, document in enumerate(rows.documents()):
                if at in errors:
                    source.reject(document, errors[at])
                else:
                    declared = {self._into: types[at]} if types[at] else NO_TYPES
                    yield document.with_fields({self._into: sums[at]}, declared)

    def _add(
        self, totals: _Totals, rows: Rows, names: Names
    ) -> tuple[list[Any], list[str], dict[int, StepError]]:
        """Return the total after each row, its type, and the errors by row."""
        count = len(rows)
        keys, bad_keys = _keys(self._by, totals, rows, names) if self._by else ([""] * count, {})
        resets, bad_resets = _evaluate(self._reset, rows, names, default=None)
        amounts, bad_amounts = _evaluate(self._of, rows, names, default=1)
        errors = {**bad_amounts, **bad_resets, **bad_keys, **_non_objects(rows)}
        amounts = with_plain_amounts(amounts)
        declared = amounts.value_types()
        families = {one: parse(one).family for one in set(declared)}
        reset_keys = [None if one is NOTHING else one for one in totals.spelled_alike(resets)]
        sums: list[Any] = [None] * count
        types = [""] * count
        for at, (key, reset_key, amount) in enumerate(
            zip(keys, reset_keys, amounts.values, strict=True)
        ):
            if at in errors:
                continue
            total = totals.get(key, reset_key)
            if amount not in (NOTHING, None, ""):
                if (number := decimal_of(amount)) is None:
                    message = f"of: must return a number, but returned {format_value(amount)}"
                    errors[at] = data_error(message, field="of")
                    continue
                total.sum = exact_sum((total.sum, number))
                total.is_text |= type(amount) is str
            totals.current[key] = total
            sums[at] = document_value(total.sum, as_text=total.is_text)
            family = families[declared[at]]
            if family is Family.FLOAT or (family is Family.DECIMAL and total.is_text):
                types[at] = family.value
            elif (
                family is Family.DECIMAL or declared[at] == CALCULATED or type(sums[at]) is not int
            ):
                types[at] = CALCULATED
        return sums, types, errors


def _keys(
    by: Expression, totals: _Totals, rows: Rows, names: Names
) -> tuple[list[str], dict[int, StepError]]:
    column, failed = key_column(by, rows, names)
    if (values := totals.spelled_alike(column)) is not column.values:
        column = Column([decimal_key(one) if isinstance(one, float) else one for one in values])
    return column_keys(by, column, failed)


def _evaluate(
    expression: Expression | None, rows: Rows, names: Names, *, default: Any
) -> tuple[Column, Mapping[int, StepError]]:
    if expression is None:
        return Column([default] * len(rows)), {}
    return evaluate_column(expression, rows, names)


def _non_objects(rows: Rows) -> dict[int, StepError]:
    return {
        at: data_error("into: the document is not an object; parse it first", field="into")
        for at, value in enumerate(rows.whole.values if rows.whole else ())
        if value is not None and not isinstance(value, dict)
    }
