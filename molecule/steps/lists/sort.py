"""The `sort` step: sort the list of documents."""

from collections.abc import Sequence
from decimal import Decimal
from typing import Any

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.exact_numbers import decimal_of
from molecule.component.registry import step
from molecule.component.sort_key import SortKey
from molecule.component.spec import Example, Field, FieldKind, Spec
from molecule.expression.expression import NOTHING, data_error, format_value
from molecule.model.document import Document
from molecule.model.encoding.exact_number import ExactNumber


@step(
    "sort",
    Spec(
        summary=(
            "Sort the documents. The sort is stable, and null or missing keys always come last."
        ),
        fields={
            "by": Field.keys(
                "Sort keys, most significant first: each an expression or `{by, order: "
                "descending, as: number}` (or `as: text`). Strings compare by Unicode "
                "code point, so `10` sorts before `9`."
            ),
            "keep_order": Field(
                FieldKind.BOOLEAN,
                "Keep the sorted order after an enclosing `decision`, `route`, `branch` or "
                "`parallel`, instead of returning to input order. By default, the order is kept "
                "only if the `sort` is the last step of its path.",
                required=False,
            ),
        },
        per="list",
        keeps=True,
        errors=(
            "`data`: a sort key is a list or an object, or mixes numbers and strings without `as`."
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
class Sort:
    """Reorders documents without changing them."""

    def __init__(self, config: Config) -> None:
        self._keys = config.keys("by")
        self.keep_order = config.boolean("keep_order") if config.has("keep_order") else None

    def process_list(self, documents: Sequence[Document], context: StepContext) -> list[Emit]:
        """Emit all documents in sorted order."""
        indexes = list(range(len(documents)))
        # The sort is stable, so sorting by the last key first gives earlier keys precedence.
        for key in reversed(self._keys):
            sort_values = _sort_values(key, documents, context)
            missing = [index for index in indexes if index not in sort_values]
            present = [index for index in indexes if index in sort_values]
            present.sort(key=sort_values.__getitem__, reverse=key.descending)
            indexes = [*present, *missing]
        return [Emit(None, documents[index]) for index in indexes]


def _sort_values(
    key: SortKey, documents: Sequence[Document], context: StepContext
) -> dict[int, Any]:
    """Return the sort values by list index, omitting null and missing ones.

    Raises `StepError` unless all values have the same type.
    """
    sort_values: dict[int, Any] = {}
    first: tuple[str, Any] | None = None
    for index, document in enumerate(documents):
        value = key.expression.value(document, context.names_of(index))
        if value is NOTHING or value is None:
            continue
        compared = _to_comparable(key, value, document)
        kind = _kind(compared)
        first = first or (kind, value)
        if kind != first[0]:
            raise data_error(
                f"{key.expression.field}: {format_value(first[1])} and "
                f"{format_value(value)} cannot be "
                "compared; set as: number or as: text",
                field=key.expression.field,
            )
        sort_values[index] = compared
    return sort_values


def _to_comparable(key: SortKey, value: Any, document: Document) -> Any:
    """Return `value` in comparable form, converted if the key sets `as`."""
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
        f"{document.id}",
        field=key.expression.field,
    )


def _kind(compared: Any) -> str:
    match compared:
        case str():
            return "text"
        case bool():
            return "boolean"
        case _:
            return "number"
