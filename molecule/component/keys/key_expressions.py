"""Evaluate an expression as a key.

Invariant: a key's text depends neither on the order of fields nor on trailing zeros, and is the
same in every release. A stored key that no longer matched would let a record be sent again.
"""

import dataclasses
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, override

from molecule.expression.columns import Columns, Evaluated
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term, parse, walk
from molecule.migrations.expressions import as_0_8
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.records import key_spellings
from molecule.model.types.field_types import NO_TYPES, FieldTypes

_SELECTING: Final = frozenset(
    {".", "[", "[]", "?", "?:", "=", "!=", "<", "<=", ">", ">=", "and", "or", "in"}
    | {"$lowercase", "$uppercase", "$trim", "$substring", "$substringBefore", "$substringAfter"}
    | {"$exists", "$not", "$count", "$contains", "$replace", "$split", "$table", "$require"}
)
"""The operators and functions that neither calculate nor turn a value into text."""


@dataclass(frozen=True, slots=True)
class KeyExpression(Expression):
    """An expression whose results are keys. Create one with `as_key`."""

    fixed_form: Expression | None = dataclasses.field(default=None, kw_only=True, compare=False)
    """The form that spells values as keys do, or None if the expression only selects values."""
    may_be_empty: bool = dataclasses.field(default=False, kw_only=True, compare=False)
    """Whether null is a valid result, as it is for a part of a key."""

    @override
    def value(self, document: Document, names: Names) -> Any:
        return self.of(document.value, document.properties, names, document.types)

    @override
    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> Any:
        if key_spellings.PROPERTY not in properties:
            result = self._fixed(value, properties, names, types) if self.fixed_form else NOTHING
        else:
            respelled = key_spellings.applied(value, properties)
            parent = key_spellings.applied(names.parent, properties)
            result = self._fixed(respelled, properties, replace(names, parent=parent), types)
        return super().of(value, properties, names, types) if result is NOTHING else result

    def _fixed(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes
    ) -> Any:
        """Return the key in its fixed form, or `NOTHING` if no key was ever stored in that form."""
        with suppress(StepError):
            result = (self.fixed_form or super()).of(value, properties, names, types)
            return result if self._is_valid(result) else NOTHING
        return NOTHING

    def _is_valid(self, result: Any) -> bool:
        return self.may_be_empty or None not in (result if type(result) is list else (result,))

    def is_plain_for(self, rows: Columns, properties: Mapping[str, Any]) -> bool:
        """Return whether the keys of these rows are the expression's ordinary results."""
        return self.fixed_form is None and not _have_spellings(rows, properties)

    @override
    def over(self, rows: Columns, properties: Mapping[str, Any], names: Names) -> Evaluated:
        if _have_spellings(rows, properties):
            result, pending = Evaluated([NOTHING] * len(rows), {}), list(range(len(rows)))
        elif self.fixed_form is None:
            return super().over(rows, properties, names)
        else:
            result = Evaluated(list(self.fixed_form.over(rows, properties, names).values), {})
            each = enumerate(result.values)
            pending = [at for at, one in each if one is NOTHING or not self._is_valid(one)]
        if pending:
            rest = rows.take(pending)
            own = [pair[1] for pair in rest.own.values] if rest.own else [properties] * len(rest)
            for at, *row in zip(pending, rest.values(), own, rest.row_types(), strict=True):
                value, mine, types = row
                try:
                    own_names = names.with_properties(mine) if rest.own else names
                    result.values[at] = self.of(value, mine, own_names, types)
                except StepError as error:
                    result.values[at], result.errors[at] = NOTHING, error
        return result


def as_key(expression: Expression, *, may_be_empty: bool = False) -> KeyExpression:
    """Return the form of an expression whose results are keys."""
    if isinstance(expression, KeyExpression):
        return replace(expression, may_be_empty=may_be_empty)
    own = (one.name for one in dataclasses.fields(Expression) if one.init)
    is_plain = all(map(_only_selects, walk(parse(expression.source))))
    return KeyExpression(
        **{name: getattr(expression, name) for name in own},
        fixed_form=None if is_plain else as_0_8(expression),
        may_be_empty=may_be_empty,
    )


def as_keys(expressions: Expressions) -> Expressions:
    """Return named expressions whose `items` are keys."""
    return replace(expressions, items={name: as_key(x) for name, x in expressions.items.items()})


def fields_named(expression: Expression) -> set[str] | None:
    """Return the names of the fields that an expression reads, or None if it may read any."""
    tree = parse(expression.source)
    terms = list(walk(tree))
    starts = {id(one.operands[0]) for one in terms if one.text == "." and one.operands}
    for term in terms:
        is_whole = term.form is Form.VARIABLE and term.text in ("$", "$$", "$parent")
        is_implicit = term.form is Form.CALL and (not term.operands or term.text == "$eval")
        is_wildcard = term.form is Form.OPAQUE and not term.text.startswith("/")
        if (is_whole and id(term) not in starts) or is_implicit or is_wildcard:
            return None
    return {one.text for one in terms if one.form is Form.NAME}


def _only_selects(term: Term) -> bool:
    if term.form in (Form.OPERATOR, Form.CALL):
        return term.text in _SELECTING
    return term.form is not Form.OPAQUE or term.text.startswith("/")


def _have_spellings(rows: Columns, properties: Mapping[str, Any]) -> bool:
    if rows.own is None:
        return key_spellings.PROPERTY in properties
    return any(key_spellings.PROPERTY in own for _, own in rows.own.values)
