"""Let a statement calculate exactly with JSON fractions.

The results must be JSON numbers too. A statement that may format such a number reads
floats, because a decimal would gain trailing zeros.
"""

import re
from collections.abc import Collection, Iterable, Sequence
from typing import Any, Final

from molecule.model.types.field_types import parse
from molecule.steps.transform.sql_exact_sums import Execute, nodes_of, parsed, unparsed
from molecule.steps.transform.sql_output_types import quoted

_FORMATTING: Final = re.compile(
    r"\|\||.*(concat|json|to_string|string_agg).*|format|printf|listagg|list_aggr.*|hash|typeof"
)
_TEXT_TYPE: Final = re.compile("char|text|string|json", re.IGNORECASE)
_FLOAT_TYPE: Final = re.compile("double|float|real", re.IGNORECASE)
_ORDERING: Final = re.compile("^COMPARE_(LESS|GREATER|BETWEEN)")
_PLACES_MAX: Final = 18


def may_format(execute: Execute, statement: str, unaffected: Collection[str]) -> bool:
    """Return whether a statement may turn any but the `unaffected` columns into text."""
    nodes = list(nodes_of(parsed(execute, statement)))
    aliases = {node.get("alias", "").lower() for node in nodes if _column(node) != _alias(node)}
    safe = {name.lower() for name in unaffected} - aliases
    return any(
        inner.get("class") == "STAR" or ("column_names" in inner and _column(inner) not in safe)
        for node in filter(_formats, nodes)
        for inner in nodes_of(node)
    )


def casts_to_float(execute: Execute, statement: str) -> bool:
    """Return whether a statement asks for a float anywhere."""
    casts = (node for node in nodes_of(parsed(execute, statement)) if node.get("class") == "CAST")
    return any(
        _FLOAT_TYPE.search(str(one.get("type_expr") or one.get("cast_type"))) for one in casts
    )


def ordered_names(execute: Execute, statement: str) -> set[str]:
    """Return the columns, in lower case, that are a sort key or an operand of `<` or `max`."""
    operands = []
    for node in nodes_of(parsed(execute, statement)):
        if "null_order" in node:
            operands.append(node["expression"])
        elif _ORDERING.search(str(node.get("type"))):
            operands += [node.get(part, {}) for part in ("left", "right", "input")]
        elif node.get("function_name", "").lower() in ("min", "max", "least", "greatest"):
            operands += [one["expression"] for one in node.get("arguments", ())]
    return set(map(_column, operands))


def with_float_results(
    execute: Execute, statement: str, names: Sequence[str], types: Iterable[tuple[Any, Any]]
) -> str | None:
    """Return a statement that outputs floats, given each result's type with floats and decimals.

    Returns None if the types differ in any other way, or a product might overflow.
    """
    if len(set(map(str.lower, names))) < len(names):
        return None
    cells = []
    for name, (old, new) in zip(map(quoted, names), types, strict=True):
        is_exact = (old.id, new.id) == ("double", "decimal")
        if old != new and not (is_exact and parse(str(new)).scale <= _PLACES_MAX):
            return None
        cells.append(f"{name}::VARCHAR::DOUBLE AS {name}" if is_exact else name)
    inner, header = unparsed(execute, parsed(execute, statement)), ", ".join(map(quoted, names))
    return f"FROM ({inner}) AS result({header}) SELECT {', '.join(cells)}"


def _formats(node: dict[str, Any]) -> bool:
    if node.get("class") == "CAST":
        return bool(_TEXT_TYPE.search(str(node.get("type_expr") or node.get("cast_type"))))
    return bool(_FORMATTING.fullmatch(node.get("function_name", "").lower()))


def _column(node: dict[str, Any]) -> str:
    return str(node.get("column_names", [""])[-1]).lower()


def _alias(node: dict[str, Any]) -> str:
    return str(node.get("alias", "")).lower()
