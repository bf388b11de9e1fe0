"""Turn values into the parameters of a query string, a form or a header.

Invariant: a list has one parameter or item per element, and a null is left out. Only a form sends a
null, as an empty field, because that is how a form clears a value.
"""

from collections.abc import Mapping
from typing import Any

from molecule.expression.expression import data_error, format_value
from molecule.expression.names import Names
from molecule.expression.template import Template, format_scalar
from molecule.formats.http.form_fields import flatten
from molecule.model.document import Document


def query_pairs(template: Template, document: Document, names: Names) -> list[tuple[str, str]]:
    """Evaluate a map into query parameters. Raises `StepError` (data)."""
    return to_pairs(_evaluate(template, document, names), template.field)


def to_pairs(values: Mapping[str, Any], field: str) -> list[tuple[str, str]]:
    """Turn the values of `field` into query parameters. Raises `StepError` (data)."""
    return [
        (name, _text(item, field, name))
        for key, value in values.items()
        for name, item in flatten(key, value)
        if item is not None
    ]


def joined_values(template: Template, document: Document, names: Names) -> dict[str, str]:
    """Evaluate a map whose names cannot repeat, such as headers. Commas join a list's items."""
    joined = {}
    for name, value in _evaluate(template, document, names).items():
        items = without_nulls(value if isinstance(value, list) else [value])
        if items:
            joined[name] = ",".join(_text(item, template.field, name) for item in items)
    return joined


def without_nulls(value: Any) -> Any:
    """Return a list or map without its null entries, and any other value unchanged."""
    if isinstance(value, dict):
        return {name: item for name, item in value.items() if item is not None}
    return [item for item in value if item is not None] if isinstance(value, list) else value


def _evaluate(template: Template, document: Document, names: Names) -> Mapping[str, Any]:
    values = template.value(document, names)
    if not isinstance(values, dict):
        field = template.field
        raise data_error(f"{field}: must be a map of names to values", field=field)
    return values


def _text(value: Any, field: str, name: str) -> str:
    if not isinstance(value, str | int | float):
        raise data_error(
            f"{field}.{name}: must be a string, number, boolean or a list of them, got "
            f"{format_value(value)}",
            field=field,
        )
    return format_scalar(value)
