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
from molecule.expression.evaluator.budget import Run
from molecule.expression.expression import NOTHING, Expression, Expressions
from molecule.expression.names import Names
from molecule.expression.source_tree import Form, Term, parse, walk
from molecule.migrations.expressions import as_0_8
from molecule.model.errors import StepError
from molecule.model.records import key_spellings
from molecule.model.types.field_types import FieldTypes

_SAME_IN_KEYS: Final = frozenset(
    {".", "[", "[]", "?", "?:", "=", "!=", "<", "<=", ">", ">=", "and", "or", "in"}
    | {"$lowercase", "$uppercase", "$trim", "$substring", "$substringBefore", "$substringAfter"}
    | {"$exists", "$not", "$count", "$contains", "$replace", "$split", "$table", "$require"}
    | {"$decimal", "$add", "$sub", "$mul", "$div", "$round_half_up"}
)
"""The operators and functions whose results have no other spelling in a key."""


@dataclass(frozen=True, slots=True)
class KeyExpression(Expression):
    """An expression whose results are keys. Create one with `as_key`."""

    fixed_form: Expression | None = dataclasses.field(default=None, kw_only=True, compare=False)
    """The form that spells values as keys do, or None if it would give the same results."""
    may_be_empty: bool = dataclasses.field(default=False, kw_only=True, compare=False)
    """Whether null is a valid result, as it is for a part of a key."""

    @override
    def _result(
        self,
        value: Any,
        types: FieldTypes,
        properties: Mapping[str, Any],
        names: Names,
        *,
        keeps_types: bool = False,
        earlier: list[Run] | None = None,
    ) -> tuple[Any, str]:
        has_spellings = key_spellings.PROPERTY in properties
        if has_spellings or self.fixed_form is not None:
            own = key_spellings.applied(value, properties)
            parent = key_spellings.applied(names.parent, properties)
            own_names = replace(names, parent=parent) if has_spellings else names
            # No key was ever stored for a record that fails or has no key in the fixed form.
            with suppress(StepError):
                form = self.fixed_form
                evaluate = form._result if form else super()._result  # noqa: SLF001
                result = evaluate(own, types, properties, own_names, keeps_types=keeps_types)
                if result[0] is not NOTHING and self._is_valid(result[0]):
                    return result
        return super()._result(
            value, types, properties, names, keeps_types=keeps_types, earlier=earlier
        )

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
    is_plain = all(map(_is_same_in_keys, walk(parse(expression.source))))
    return KeyExpression(
        expression.program,
        expression.field,
        engine=expression.engine,
        fixed_form=None if is_plain else as_0_8(expression),
        may_be_empty=may_be_empty,
    )


def as_keys(expressions: Expressions, *, may_be_empty: bool = False) -> Expressions:
    """Like `as_key`, for named expressions."""
    items = expressions.items.items()
    return Expressions({name: as_key(one, may_be_empty=may_be_empty) for name, one in items})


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


def _is_same_in_keys(term: Term) -> bool:
    if term.form in (Form.OPERATOR, Form.CALL):
        return term.text in _SAME_IN_KEYS
    return term.form is not Form.OPAQUE or term.text.startswith("/")


def _have_spellings(rows: Columns, properties: Mapping[str, Any]) -> bool:
    if rows.own is None:
        return key_spellings.PROPERTY in properties
    return any(key_spellings.PROPERTY in own for _, own in rows.own.values)
