"""Merge the flat rows of a join into one object with nested lists.

Invariant: a single field never takes one of several different values; the document fails instead.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import orjson

from molecule.expression import tokenizer
from molecule.expression.expression import (
    NOTHING,
    Expression,
    Expressions,
    Nested,
    data_error,
    format_value,
)
from molecule.expression.names import Names
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig
from molecule.model.types import typed_objects
from molecule.model.types.field_types import FieldTypes, nest, unnest
from molecule.model.types.typed_values import list_of


@dataclass(frozen=True, slots=True)
class _Field:
    name: str
    content: Expression | tuple[_Field, ...]
    is_list: bool
    key: Expression | None
    columns: frozenset[str]
    """The columns that a list reads and the levels around it do not."""
    advice: str
    """The remedy for rows that give this field different values."""
    fills_empty: bool


class Nesting:
    """The `to` and `group_by` of a `map` step with `nest`. Raises `InvalidConfig`."""

    def __init__(
        self, to: Expressions, keys: Mapping[str, Expression], *, fills_empty: bool = False
    ) -> None:
        self._fills_empty = fills_empty
        self._unused_keys = dict(keys)
        self._lists: list[str] = []
        self._fields = self._plan(to, "", _columns_of_level(to), is_repeated=_count_lists(to) > 1)
        for name in self._unused_keys:
            lists = ", ".join(self._lists) or "none, because no name ends in []"
            raise InvalidConfig(f"group_by: {name} is not a list in `to`; its lists are {lists}")
        self._needs_row = bool(_columns_of_level(to))

    def _plan(
        self, to: Expressions, prefix: str, outer: frozenset[str], *, is_repeated: bool
    ) -> tuple[_Field, ...]:
        fields = []
        for written, expression in to.items.items():
            name, is_list = written.removesuffix("[]"), written.endswith("[]")
            path, inside = (
                prefix + name,
                expression.inside if isinstance(expression, Nested) else None,
            )
            key = self._unused_keys.pop(path, None) if is_list else None
            lists = _count_lists(inside) if inside and is_list else 0
            if is_list and key is None and (lists or is_repeated):
                raise InvalidConfig(
                    f"group_by: a join repeats each item of {path} in several rows, so it needs "
                    f"a key; add `{path}: COLUMN` to group_by"
                )
            self._lists += [path] if is_list else []
            owner = max(
                (one for one in self._lists if f"{path}.".startswith(f"{one}.")), default=""
            )
            remedy = f"change the key of {owner} in group_by" if owner else "set `by` on combine"
            content: Expression | tuple[_Field, ...] = expression
            if inside:
                known = outer | _columns(key) | _columns_of_level(inside)
                content = self._plan(
                    inside, f"{path}.", known, is_repeated=is_repeated or lists > 1
                )
            columns = (_columns(expression) | _columns(key)) - outer
            fields.append(_Field(name, content, is_list, key, columns, remedy, self._fills_empty))
        return tuple(fields)

    def merge(self, document: Document, names: Names) -> tuple[dict[str, Any], FieldTypes] | None:
        """Return the object and its types, or None if its fields need a row and there is none."""
        values = document.value
        if not isinstance(values, list) or not all(isinstance(row, dict) for row in values):
            message = (
                "nest: the document must be a list of rows; add a combine step before this one"
            )
            raise data_error(message, field="nest")
        if not values and self._needs_row:
            return None
        rows = [document.with_value(row, document.types) for row in values or [{}]]
        value, declared = _object(self._fields, rows, names)
        return value, unnest(declared)


def _object(fields: Sequence[_Field], rows: list[Document], names: Names) -> tuple[Any, str]:
    result, types = {}, {}
    for field in fields:
        value, declared = (_list if field.is_list else _single)(field, rows, names)
        if value is not NOTHING:
            result[field.name] = value
        if declared:
            types[field.name] = declared
    return result, nest(types)


def _single(field: _Field, rows: list[Document], names: Names) -> tuple[Any, str]:
    if isinstance(field.content, tuple):
        return _object(field.content, rows, names)
    expression = field.content
    if field.fills_empty:
        rows = _filled(rows, _columns(expression))
    first, declared = expression.typed(rows[0], names)
    for row in rows[1:]:
        if (other := expression.value(row, names)) != first:
            is_blank = not field.fills_empty and (_is_empty(first) or _is_empty(other))
            fill = "; if only the first row has it, set `fill_empty: true`" if is_blank else ""
            raise data_error(
                f"{expression.field}: takes one value, but its rows have {format_value(first)} "
                f"and {format_value(other)}; move the field into a list, or {field.advice}{fill}",
                field=expression.field,
            )
    return first, declared


def _filled(rows: list[Document], columns: frozenset[str]) -> list[Document]:
    """Return the rows with each empty cell of these columns taken from the first row that has it.

    The complete rows come first, because they have the cells' own types.
    """
    known: dict[str, Any] = {}
    for row in rows:
        for column in columns - known.keys():
            if not _is_empty(cell := row.value.get(column)):
                known[column] = cell
    complete, filled = [], []
    for row in rows:
        if cells := {name: one for name, one in known.items() if _is_empty(row.value.get(name))}:
            filled.append(row.with_value(typed_objects.updated(row.value, cells), row.types))
        else:
            complete.append(row)
    return complete + filled


def _is_empty(cell: Any) -> bool:
    return cell is None or cell is NOTHING or cell == ""


def _list(field: _Field, rows: list[Document], names: Names) -> tuple[Any, str]:
    groups: dict[bytes | int, list[Document]] = {}
    key_columns = _columns(field.key) if field.fills_empty else ()
    group: list[Document] = []
    for index, row in enumerate(rows):
        cells = (row.value.get(column) for column in field.columns)
        is_unmatched = field.columns and all(cell in (None, "") for cell in cells)
        if not row.value or is_unmatched:
            continue
        # With `fill_empty`, a row without a key continues the item of the row above it.
        if not (group and key_columns and all(_is_empty(row.value.get(c)) for c in key_columns)):
            group = groups.setdefault(_key(field.key, row, names) if field.key else index, [])
        group.append(row)
    items = [_single(field, one, names) for one in groups.values()]
    return list_of([item for item in items if item[0] is not NOTHING])


def _key(key: Expression, row: Document, names: Names) -> bytes:
    value = key.value(row, names)
    if value is NOTHING:
        message = f"{key.field}: {key.source} has no value in a row with the columns "
        raise data_error(message + format_value(list(row.value)), field=key.field)
    return lossless_json.dumps(value, option=orjson.OPT_SORT_KEYS)


def _level(to: Expressions) -> Iterator[tuple[Expression, bool]]:
    """Yield the fields of an object and of the objects in it, and whether each is a list."""
    for name, expression in to.items.items():
        if isinstance(expression, Nested) and not name.endswith("[]"):
            yield from _level(expression.inside)
        else:
            yield expression, name.endswith("[]")


def _count_lists(to: Expressions) -> int:
    return sum(is_list for _, is_list in _level(to))


def _columns_of_level(to: Expressions) -> frozenset[str]:
    return frozenset().union(*(_columns(one) for one, is_list in _level(to) if not is_list))


def _columns(expression: Expression | None) -> frozenset[str]:
    """Return the names with which an expression's paths start."""
    tokens = list(tokenizer.tokenize(expression.source if expression else ""))
    texts = ["", "", *(token.text for token in tokens)]
    return frozenset(
        token.text.strip("`")
        for token, owner, before in zip(tokens, texts, texts[1:], strict=False)
        if (token.kind == "name" and token.text[0] != "$") or token.text[0] == "`"
        if token.text not in {"and", "or", "in", "true", "false", "null", "function"}
        if before != "." or owner in {"$", "$$"}
    )
