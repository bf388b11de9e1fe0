"""The `running_total` step: give each document the sum so far, or its number."""

from collections.abc import Iterator
from dataclasses import dataclass
from decimal import Decimal
from typing import Any

from molecule.component.capabilities import Capabilities
from molecule.component.config import Config
from molecule.component.exact_numbers import decimal_of, document_value, exact_sum
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.data.batches.contract import LongList
from molecule.data.batches.list_step import BatchListStep
from molecule.data.batches.mapping import names_for
from molecule.data.codec import payload
from molecule.data.types.field_types import NO_TYPES, Family, parse
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.encoding import key_sets
from molecule.model.errors import StepError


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

    def get(self, key: str, reset_key: Any) -> _Total:
        if (total := self.current.get(key)) is not None:
            return total if total.reset_key == reset_key else _Total(reset_key)
        earlier = self.carried.get(_digest(key)) if self.carried else None
        if earlier is None or earlier[0] != _digest(reset_key):
            return _Total(reset_key)
        return _Total(reset_key, Decimal(earlier[1]), earlier[2])


def _digest(value: Any) -> str:
    return key_sets.digest(payload.encode_value(None if value is NOTHING else value)).hex()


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
            ),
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
class RunningTotal(BatchListStep, Capabilities):
    """Adds up in list order."""

    carries_state = True

    def __init__(self, config: Config) -> None:
        self._into = config.text("into")
        self._of = config.optional_expression("of")
        self._by = config.optional_expression("by")
        self._reset = config.optional_expression("reset")

    def process_long_list(self, source: LongList) -> Iterator[Document]:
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

    def process_from(self, totals: _Totals, source: LongList) -> Iterator[Document]:
        """Yield each document with its total, and update `totals`."""
        for rows in source.batches():
            names = source.context(rows).names
            for document in rows.documents():
                try:
                    output = self._add(totals, document, names_for(document, rows, names))
                except StepError as error:
                    source.reject(document, error)
                else:
                    yield output

    def _add(self, totals: _Totals, document: Document, names: Names) -> Document:
        if document.fields is None:
            raise data_error("into: the document is not an object; parse it first", field="into")
        key = self._by.text(document, names) if self._by else ""
        reset_key = self._reset.value(document, names) if self._reset else None
        total = totals.get(key, reset_key)
        amount, declared = self._of.typed(document, names) if self._of else (1, "")
        if amount not in (NOTHING, None, ""):
            if (number := decimal_of(amount)) is None:
                message = f"of: must return a number, but returned {format_value(amount)}"
                raise data_error(message, field="of")
            total.sum = exact_sum((total.sum, number))
            total.is_text |= type(amount) is str
        totals.current[key] = total
        is_decimal = total.is_text and parse(declared).family is Family.DECIMAL
        return document.with_fields(
            {self._into: document_value(total.sum, as_text=total.is_text)},
            {self._into: Family.DECIMAL.value} if is_decimal else NO_TYPES,
        )
