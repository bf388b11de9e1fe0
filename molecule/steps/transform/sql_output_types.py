"""Translate the types of a DuckDB result into declared types, without looking at any value.

A type that DuckDB lacks is passed as a string. To find its copies, the statement is also bound, but
not run, with an enum in its place. DuckDB turns an enum into a string wherever it computes.
"""

from typing import Any, Final

from molecule.model.types.field_types import CALCULATED, Family, list_type, nest, parse

_MARKER: Final = "declared as "
_DIGITS_MAX: Final = 38


def quoted(text: str, quote: str = '"') -> str:
    """Quote an SQL identifier or, with an apostrophe as `quote`, a string."""
    return quote + text.replace(quote, quote * 2) + quote


def marker_type(declared: str) -> str:
    """Return the DuckDB type for which `declared_type` returns `declared`."""
    return "ENUM(" + quoted(_MARKER + declared, "'") + ")"


def declared_type(kind: Any, *, has_unbounded_decimals: bool, has_floats: bool) -> str:
    """Return the declared type of a DuckDB type.

    With `has_unbounded_decimals`, the scale of the widest decimals came from the input's values.
    Without `has_floats`, nobody has asked for floats, so each one stands for a decimal.
    """

    def declared(kind: Any) -> str:
        if kind.id == "enum":
            label = "".join(kind.children[0][1][:1])
            return label.removeprefix(_MARKER) if label.startswith(_MARKER) else ""
        if kind.id == "struct":
            return nest({name: own for name, one in kind.children if (own := declared(one))})
        if kind.id in ("list", "array"):
            item = declared(kind.children[0][1])
            return (
                f"{item}[]"
                if item and item != CALCULATED and item[-1] not in "]}"
                else list_type(item)
            )
        family, size, scale = parse(str(kind))
        if family is Family.TEXT or kind.id == "hugeint":  # Every sum of integers is a HUGEINT.
            return ""
        if family is Family.FLOAT and not has_floats:
            return CALCULATED
        is_sized = size and not (has_unbounded_decimals and size == _DIGITS_MAX)
        return (
            f"{family}({size},{scale})" if family is Family.DECIMAL and is_sized else family.value
        )

    return declared(kind)
