"""The `sort` step: sort the list of documents."""

import math
from collections import Counter, deque
from collections.abc import Iterable, Iterator, Mapping, Sequence
from decimal import Decimal
from itertools import chain, compress
from typing import Any, Final

from molecule.component.batches import external_sort
from molecule.component.batches.contract import LongList
from molecule.component.batches.decimal_keys import decimal_keys, instant_key, may_have_timestamps
from molecule.component.batches.external_sort import ExternalSort, document_fields
from molecule.component.batches.list_step import BatchListStep, reject_rows
from molecule.component.batches.mapping import evaluate_column
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.conversions.exact_numbers import decimal_of, is_number
from molecule.component.data_flow import PASSES
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.sort_key import SortKey
from molecule.component.spec import Example, Field, Spec
from molecule.data.lists.list_builder import BATCH_ROWS
from molecule.data.rows.columns import Column, Kind
from molecule.data.rows.row_batches import Rows
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.expression.names import Names
from molecule.model.errors import StepError
from molecule.model.types.exact_number import FLOATS, SAFE_INTEGER_MAX, ExactNumber
from molecule.steps.lists.spilled_rows import memory_bytes

_Keyed = tuple[Rows, list[Sequence[Any]]]
"""Rows and the columns by which they sort, of which the last is their position in the list."""

_KINDS: Final[dict[type, str]] = {str: "text", bool: "boolean"} | dict.fromkeys(
    (int, *FLOATS, ExactNumber, Decimal), "number"
)
_COLUMN_KINDS: Final = {Kind.TEXT: "text", Kind.INTEGER: "number"}
_NOT_FINITE: Final = {"-Infinity": -math.inf, "Infinity": math.inf, "NaN": math.inf}
"""PostgreSQL allows these decimals, and sorts NaN last."""
_INVERTED: Final = bytes(max(0xFE - byte, 0) for byte in range(256))
"""Reverses the order of the bytes that occur in UTF-8, and leaves 0xFF free to end a string."""


@step(
    "sort",
    Spec(
        title="Sort",
        icon="arrow-down-up",
        search_terms=("order by",),
        summary=(
            "Sort the documents. The sort is stable, and null or missing keys always come last."
        ),
        fields={
            "by": Field.keys(
                "Sort keys, most significant first: each an expression or `{by, order: "
                "descending, as: number}` (or `as: text`). Numbers and timestamps compare by "
                "value, and so does a numeric string among numbers. Other strings compare "
                "by Unicode code point, so `10` sorts before `9`."
            ),
        },
        per="list",
        divisible=True,
        keeps=True,
        errors=(
            "`data`, for that document: its key is a list or an object, or without `as`, it is a "
            "word among numbers or a number among words."
        ),
        example=Example(
            config="{type: sort, by: [priority, {by: at, order: descending}]}",
            given=(
                {"priority": 2, "at": "2026-03-01"},
                {"priority": 1, "at": "2026-01-01"},
                {"priority": 1, "at": "2026-02-01"},
            ),
            gives=(
                (None, {"priority": 1, "at": "2026-02-01"}),
                (None, {"priority": 1, "at": "2026-01-01"}),
                (None, {"priority": 2, "at": "2026-03-01"}),
            ),
        ),
    ),
)
class Sort(BatchListStep, CoreCapabilities, standard=True):
    """Reorders documents without changing them."""

    data_flow = PASSES
    purpose = Purpose.TRANSFORM
    is_quick = True
    sorts_rows = True
    keeps_values = True

    def __init__(self, config: Config) -> None:
        self._keys = config.keys("by")

    def process_long_list(self, source: LongList) -> Iterator[Rows]:
        """Sort by all keys at once, with each converted so that it sorts in ascending order."""
        batches, used_bytes = self._keyed(source), 0
        held: deque[_Keyed] = deque()
        for rows, keys in batches:
            held.append((rows, keys))
            used_bytes += memory_bytes(source, rows)
            if used_bytes > external_sort.MEMORY_BYTES_MAX // 2:
                released = (held.popleft() for _ in range(len(held)))
                return _sorted_externally(source, chain(released, batches))
        return _sorted_in_memory(held)

    def _keyed(self, source: LongList) -> Iterator[_Keyed]:
        readers, position = [_KeyReader(key, source) for key in self._keys], 0
        for rows in source.batches():
            columns: list[Sequence[Any]] = []
            errors: dict[int, StepError] = {}
            for reader in readers:
                values, failed = reader.ascending(rows, source.context(rows).names)
                columns += [[value is None for value in values], values]
                errors = failed | errors
            reject_rows(source, rows, errors)
            is_valid = [index not in errors for index in range(len(rows))]
            if valid := rows.where(is_valid):
                keys = [list(compress(column, is_valid)) for column in columns]
                yield valid, [*keys, range(position, position + len(valid))]
                position += len(valid)


def _sorted_in_memory(batches: Sequence[_Keyed]) -> Iterator[Rows]:
    """Sort only the keys, so that the columns are not taken apart."""
    records = chain.from_iterable(zip(*keys, strict=True) for _, keys in batches)
    order = [record[-1] for record in sorted(records)]
    rows = Rows.concat([rows for rows, _ in batches])
    return (rows.take(order[at : at + BATCH_ROWS]) for at in range(0, len(order), BATCH_ROWS))


def _sorted_externally(source: LongList, batches: Iterable[_Keyed]) -> Iterator[Rows]:
    records = ExternalSort(source.spill)
    for rows, keys in batches:
        records.add(zip(*keys, *document_fields(rows), strict=True), source.row_bytes(rows))
    return records.documents()


class _KeyReader:
    """Converts the values of one sort key. Without `as`, they must be of the most frequent kind."""

    def __init__(self, key: SortKey, source: LongList) -> None:
        self._key = key
        self._example: Any
        self._kind, self._example = (key.kind, None) if key.kind else _usual_kind(key, source)

    def ascending(self, rows: Rows, names: Names) -> tuple[list[Any], dict[int, StepError]]:
        """Return the values by which the rows sort, with None for a missing key, and the errors."""
        column, failed = _evaluate(self._key, rows, names)
        values, errors = list(column.values), dict(failed)
        if _COLUMN_KINDS.get(column.kind) != self._kind:
            for index, document_id in enumerate(rows.document_ids()):
                try:
                    values[index] = self._comparable(values[index], document_id)
                except StepError as error:
                    values[index], errors[index] = None, error.with_traceback(None)
        return list(map(_inverted, values)) if self._key.descending else values, errors

    def _comparable(self, value: Any, document_id: str) -> Any:
        if value is NOTHING or value is None:
            return None
        if self._kind == "number" and (number := decimal_of(value)) is not None:
            return value if type(value) is int else number
        compared = _to_comparable(self._key, value, document_id)
        if not self._key.kind and _KINDS.get(type(value)) != self._kind:
            where = self._key.expression.field
            raise data_error(
                f"{where}: {format_value(self._example)} and {format_value(value)} cannot be "
                "compared; set as: number or as: text",
                field=where,
            )
        return compared


def _evaluate(key: SortKey, rows: Rows, names: Names) -> tuple[Column, Mapping[int, StepError]]:
    """Return the values of a key, with decimals and timestamps in a form that sorts by value."""
    column, errors = evaluate_column(key.expression, rows, names)
    if key.kind == "text":
        return column, errors
    if (digits := decimal_keys(column)) is None:
        if not key.kind and may_have_timestamps(column):
            column = Column([instant_key(value) or value for value in column.values])
        return column, errors
    values = [
        value
        if type(value) is not str
        else Decimal(text)
        if text
        else _NOT_FINITE.get(value, instant_key(value) or value)
        for text, value in zip(digits, column.values, strict=True)
    ]
    return Column(values, Kind.ANY), errors


def _usual_kind(key: SortKey, source: LongList) -> tuple[str, Any]:
    """Return the most frequent kind of a key's values, and the first value of that kind."""
    counts, numeric = Counter[str](), 0
    examples: dict[str, Any] = {}
    for rows in source.batches():
        values = _evaluate(key, rows, source.context(rows).names)[0].values
        classes = list(map(type, values))
        for class_, count in Counter(classes).items():
            if kind := _KINDS.get(class_):
                counts[kind] += count
                examples.setdefault(kind, values[classes.index(class_)])
        if str in classes:
            numeric += sum(type(value) is str and is_number(value) for value in values)
        if max(counts["number"], counts["text"] - numeric) > source.count // 2:
            break
    if counts["number"]:  # A numeric string among numbers is read as one.
        counts.update(number=numeric, text=-numeric)
    usual = max(counts, key=counts.__getitem__, default="")
    return usual, examples.get(usual)


def _inverted(compared: Any) -> Any:
    if isinstance(compared, str):
        return compared.encode(errors="surrogatepass").translate(_INVERTED) + b"\xff"
    if isinstance(compared, Decimal) or (type(compared) is int and compared > SAFE_INTEGER_MAX):
        return Decimal(compared).copy_negate()
    return None if compared is None else -compared


def _to_comparable(key: SortKey, value: Any, document_id: str) -> Any:
    """Return `value` in comparable form, converted if the key sets `as`."""
    if isinstance(value, Decimal):
        return value
    if isinstance(value, str | int | float):
        if not key.kind:
            return Decimal(value) if isinstance(value, ExactNumber) else value
        if key.kind == "text":
            return value if isinstance(value, str) else format_value(value)
        if (number := decimal_of(value)) is not None:
            return number
    raise data_error(
        f"{key.expression.field}: {key.expression.source} must return a "
        f"{key.kind or 'text or number'}, but returned {format_value(value)} for document "
        f"{document_id}",
        field=key.expression.field,
    )
