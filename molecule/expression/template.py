"""Templates: literals in which `${ expression }` is interpolated.

Write `$${` for a literal `${`. A string that consists of a single `${...}` keeps the type of its
value. Otherwise each value must be a string, number or boolean. An expression without a result is a
data error, never an empty string. `places` escapes the values, except those in `${$raw(...)}`.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from decimal import Decimal
from typing import Any, Final

from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import (
    NOTHING,
    Expression,
    compile_one,
    data_error,
    format_value,
)
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.types.exact_number import ExactNumber
from molecule.model.types.typed_values import list_of, object_of, tagged

Escape = Callable[[str], str]
_RAW: Final = re.compile(r"\s*\$raw\s*\((.*)\)\s*", re.DOTALL)


class RawExpression(Expression):
    """The expression inside `${$raw(...)}`, whose value is inserted without escaping."""

    __slots__ = ()


@dataclass(frozen=True, slots=True)
class StringTemplate:
    """A string template, as a sequence of literal parts and expressions."""

    parts: tuple[str | Expression, ...]
    field: str

    @property
    def declared(self) -> str:
        """The type of the interpolated string."""
        return ""

    def value(self, document: Document, names: Names) -> Any:
        """Return the interpolated string, or the raw value if the template is one expression."""
        if len(self.parts) == 1 and isinstance(self.parts[0], Expression):
            return self._evaluate(self.parts[0], document, names)
        return self.text(document, names)

    def text(self, document: Document, names: Names, escape: Escape = str) -> str:
        """Return the interpolated string. `escape` applies to values, never to literal parts."""
        return "".join(
            part
            if isinstance(part, str)
            else escape(self._string(part, part.value(document, names)))
            for part in self.parts
        )

    def _evaluate(self, part: Expression, document: Document, names: Names) -> Any:
        return self.required(part, part.value(document, names))

    def required(self, part: Expression, value: Any) -> Any:
        """Return the result of one of the expressions, which must have one."""
        if value is NOTHING:
            raise data_error(
                f"{self.field}: ${{{part.source}}} returned no value; check that the field exists",
                field=self.field,
            )
        return value

    def _string(self, part: Expression, value: Any, *, may_be_empty: bool = True) -> str:
        if isinstance(self.required(part, value), str | int | float):
            return format_scalar(value)
        fix = "select one value inside the braces, or convert it with $serialize"
        if value is None and may_be_empty:
            fix = f'give it a default, as in ${{{part.source} ?? ""}}'
        elif value is None:
            fix = "correct the record, or skip it with `when`"
        raise data_error(
            f"{self.field}: ${{{part.source}}} must return a string, number or boolean, "
            f"but returned {format_value(value)}; {fix}",
            field=self.field,
        )


@dataclass(frozen=True, slots=True)
class Template:
    """A literal of any JSON type whose strings may contain `${...}` expressions."""

    shape: Any
    field: str
    fixed: bool
    """True if the template has no expressions, so its value is the same for every document."""

    @property
    def interpolated(self) -> tuple[Expression, ...]:
        """The expressions of a template that is one string."""
        parts = self.shape.parts if isinstance(self.shape, StringTemplate) else ()
        return tuple(one for one in parts if not isinstance(one, str))

    def includes(self, expression: str) -> bool:
        """Return whether the template is a string, one of whose parts is this very expression."""
        parts = self.shape.parts if isinstance(self.shape, StringTemplate) else ()
        return any(not isinstance(one, str) and one.source.strip() == expression for one in parts)

    def value(self, document: Document, names: Names) -> Any:
        """Return the literal with all its expressions interpolated."""
        return self.shape if self.fixed else _render(self.shape, document, names)

    def typed(self, document: Document, names: Names) -> tuple[Any, str]:
        """Return the result of `value` with its type."""
        value, declared = (self.shape, "") if self.fixed else _typed(self.shape, document, names)
        return names.exposed(value), declared

    def text(self, document: Document, names: Names, escape: Escape = str) -> str:
        """Render as a string, escaping each value.

        A map, list or boolean literal is a data error.
        """
        if isinstance(self.shape, StringTemplate):
            return self.shape.text(document, names, escape)
        if isinstance(self.shape, str | int | float) and not isinstance(self.shape, bool):
            return str(self.shape)
        raise data_error(f"{self.field}: must be a string", field=self.field)

    def texts(self, document: Document, names: Names) -> dict[str, str]:
        """Render as a map of names to strings, such as headers. Anything else is a data error."""
        values = self.value(document, names)
        if not isinstance(values, dict):
            raise data_error(f"{self.field}: must be a map of names to strings", field=self.field)
        return {name: self._text_of(name, value) for name, value in values.items()}

    def _text_of(self, name: str, value: Any) -> str:
        if isinstance(value, str | int | float):
            return format_scalar(value)
        raise data_error(f"{self.field}.{name}: must be a string or a number", field=self.field)


def typed_content(template: Template | None, document: Document, names: Names) -> tuple[Any, str]:
    """Return a template's value with its type as a whole document, or else the document's."""
    if template is None:
        return document.value, document.declared
    return template.typed(document, names)


def tagged_value(template: Template, document: Document, names: Names) -> Any:
    """Return a template's value with a tag on each expression's result.

    Unlike with `Template.typed`, the items of a list do not have to share a type.
    """

    def render(shape: Any) -> Any:
        if isinstance(shape, StringTemplate):
            return tagged(*replace(template, shape=shape).typed(document, names))
        if isinstance(shape, dict):
            return {key: render(item) for key, item in shape.items()}
        return list(map(render, shape)) if isinstance(shape, list) else shape

    return template.shape if template.fixed else render(template.shape)


def _typed(shape: Any, document: Document, names: Names) -> tuple[Any, str]:
    match shape:
        case StringTemplate(parts=(Expression() as expression,)):
            value, declared = expression.typed(document, names)
            return shape.required(expression, value), declared
        case StringTemplate():
            return shape.text(document, names), shape.declared
        case dict():
            return object_of({at: _typed(part, document, names) for at, part in shape.items()})
        case list():
            return list_of([_typed(part, document, names) for part in shape])
    return _render(shape, document, names), ""


def format_scalar(value: str | float) -> str:
    """Format a scalar like JSON, but without quotes or an exponent."""
    if isinstance(value, bool):
        return "true" if value else "false"
    text = str(value)
    if type(value) is float:
        text = text.removesuffix(".0")
    # Python would format a price of 0.00005 as `5e-05`, which few receivers understand.
    return format(Decimal(text), "f") if isinstance(value, float) and "e" in text else text


def compile_template(
    literal: Any, engine: Engine, *, field: str = "", braces_max: int = 100
) -> Template:
    """Compile a literal of any JSON type.

    Raises `ExpressionError`, whose position is relative to the offending string.
    """
    shape, fixed = _compile_literal(literal, engine, field, braces_max)
    return Template(shape, field, fixed)


def compile_text(
    text: str, engine: Engine, *, field: str = "", braces_max: int = 100
) -> StringTemplate:
    """Compile a string template. Raises `ExpressionError` with the position in `text`."""
    return StringTemplate(
        tuple(_merge_literals(_parse_parts(text, engine, field, braces_max))), field
    )


def _compile_literal(literal: Any, engine: Engine, field: str, braces_max: int) -> tuple[Any, bool]:
    if isinstance(literal, str) and not isinstance(literal, ExactNumber):
        text = compile_text(literal, engine, field=field, braces_max=braces_max)
        if any(isinstance(part, Expression) for part in text.parts):
            return text, False
        return "".join(str(part) for part in text.parts), True
    if isinstance(literal, Mapping):
        inner = {
            key: _compile_literal(item, engine, f"{field}.{key}" if field else str(key), braces_max)
            for key, item in literal.items()
        }
        return {key: item for key, (item, _) in inner.items()}, all(f for _, f in inner.values())
    if isinstance(literal, list | tuple):
        items = [
            _compile_literal(item, engine, f"{field}[{at}]", braces_max)
            for at, item in enumerate(literal)
        ]
        return [item for item, _ in items], all(fixed for _, fixed in items)
    return literal, True


def _render(shape: Any, document: Document, names: Names) -> Any:
    if isinstance(shape, StringTemplate):
        return shape.value(document, names)
    if isinstance(shape, dict):
        return {key: _render(item, document, names) for key, item in shape.items()}
    if isinstance(shape, list):
        return [_render(item, document, names) for item in shape]
    return shape


def _parse_parts(
    text: str, engine: Engine, field: str, braces_max: int
) -> Iterator[str | Expression]:
    at = 0
    while True:
        begin = text.find("${", at)
        if begin < 0:
            yield text[at:]
            return
        if begin > at and text[begin - 1] == "$":
            yield text[at : begin - 1] + "${"
            at = begin + 2
            continue
        yield text[at:begin]
        expression, at = _parse_expression(text, begin + 2, engine, field, braces_max)
        yield expression


def _parse_expression(
    text: str, begin: int, engine: Engine, field: str, braces_max: int
) -> tuple[Expression, int]:
    """Return the expression that starts at `begin` and the offset after its closing brace.

    The expression is the shortest text up to a `}` that compiles. If a brace is inside a string or
    a block, the text up to that brace does not compile, so the search continues.
    """
    end, first_error = begin - 1, None
    for _ in range(braces_max):
        end = text.find("}", end + 1)
        if end < 0:
            break
        try:
            return _compile_placeholder(text[begin:end], engine, field), end + 1
        except ExpressionError as error:
            first_error = first_error or error
    if first_error is None:
        raise ExpressionError(
            "${ has no closing }; write $${ for a literal ${",
            code="template",
            position=begin - 2,
            limit=False,
        )
    raise ExpressionError(
        first_error.message,
        code=first_error.code,
        position=begin + (first_error.position or 0),
        limit=first_error.limit,
        hint=first_error.hint,
    )


def _compile_placeholder(source: str, engine: Engine, field: str) -> Expression:
    # A repository may have a function of its own with this name.
    if "raw" in engine.functions or not (raw := _RAW.fullmatch(source)):
        return compile_one(source, engine, field=field)
    try:
        return RawExpression(engine.compile(raw[1]), field, engine=engine)
    except ExpressionError as error:
        error.position = raw.start(1) + (error.position or 0)
        raise


def _merge_literals(parts: Iterator[str | Expression]) -> Iterator[str | Expression]:
    literal = ""
    for part in parts:
        if isinstance(part, str):
            literal += part
            continue
        if literal:
            yield literal
            literal = ""
        yield part
    if literal:
        yield literal
