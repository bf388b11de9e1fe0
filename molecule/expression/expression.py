"""Compiled expressions and their evaluation against documents.

An expression returns either a JSON value or `NOTHING`, which is distinct from null. Every
evaluation has resource limits and a fixed instant and seed. Every failure is a `StepError` of class
data or limit whose message includes the expression.
"""

import dataclasses
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NoReturn

import orjson

from molecule.expression import evaluation
from molecule.expression.backend import ExpressionError, Program
from molecule.expression.columns import Columns, Evaluated, rows_at
from molecule.expression.compiled.program import CompiledProgram
from molecule.expression.compiled.values import DECLINED
from molecule.expression.engine import Engine
from molecule.expression.exact import inputs, rewriting, variants
from molecule.expression.exact.inputs import Sources
from molecule.expression.exact.result_types import ResultType
from molecule.expression.exact.variants import Variants
from molecule.expression.field_usage import FieldUsage, field_usage
from molecule.expression.names import PER_DOCUMENT, Names
from molecule.expression.nothing import NOTHING as NOTHING  # noqa: PLC0414 - part of this API
from molecule.expression.state import cache_function
from molecule.expression.types.tracer import Tracer
from molecule.model.codec import lossless_json
from molecule.model.document import Document, Stored
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.types.field_types import NO_TYPES, FieldTypes, list_type, nest
from molecule.model.types.typed_values import may_hold_types

_PREVIEW_LENGTH: Final = 120
_TYPED_VARIABLES: Final = frozenset(
    {"parent", "properties", "variables", "trigger", "result", cache_function.CACHES}
)

_UNEXAMINED: Final[Any] = object()


TIMEOUT: Final = "expression_timeout"
"""The error code for an expression that exceeded its time or step limit."""


@dataclass(frozen=True, slots=True)
class Expression:
    """A compiled expression. `field` identifies it in errors, such as `if` or `to.minutes`."""

    program: Program
    field: str
    compiled: CompiledProgram | None = dataclasses.field(default=None, kw_only=True, compare=False)
    engine: Engine | None = dataclasses.field(default=None, kw_only=True, compare=False, repr=False)
    written: str = dataclasses.field(default="", kw_only=True, compare=False)
    """For an exact variant, the source that it was rewritten from."""
    result_type: ResultType | None = dataclasses.field(default=None, kw_only=True, compare=False)
    """For an exact variant, the places of the decimals that it calculates."""
    _variants: Variants[Expression] | None = dataclasses.field(
        default=_UNEXAMINED, init=False, compare=False, repr=False
    )
    _tracer: Tracer | None = dataclasses.field(default=None, init=False, compare=False)
    _usage: FieldUsage | None = dataclasses.field(default=None, init=False, compare=False)

    @property
    def usage(self) -> FieldUsage:
        """The fields that the expression reads, and the one that it only copies."""
        # The shared cache of `field_usage` cannot hold the expressions of thousands of processes.
        if (usage := self._usage) is None:
            object.__setattr__(self, "_usage", usage := field_usage(self.source))
        return usage

    @property
    def tracer(self) -> Tracer | None:
        """The analysis that gives results their types, or None without an `engine`."""
        if self._tracer is None and self.engine is not None:
            object.__setattr__(self, "_tracer", Tracer(self.source, self.engine))
        return self._tracer

    @property
    def source(self) -> str:
        """The expression as the process designer wrote it."""
        return self.program.source

    @property
    def variants(self) -> Variants[Expression] | None:
        """The forms that are exact for decimal inputs, or None if no decimal can matter."""
        if self._variants is _UNEXAMINED:
            sources = self._deciding_sources()
            forms = None if sources is None else Variants(sources, self._variant)
            object.__setattr__(self, "_variants", forms)
        return self._variants

    def _deciding_sources(self) -> Sources | None:
        return variants.deciding_sources(self.source, self.engine)

    def _variant(self, decimals: Sources) -> Expression:
        exact = self.engine and variants.rewritten(self.source, self.engine, decimals)
        if not exact:
            return self
        try:
            variant = compile_one(exact.source, exact.engine, field=self.field)
        except ExpressionError as fault:
            rewriting.restore_error(fault)
            refuse(fault, field=self.field, source=self.source)
        return dataclasses.replace(variant, written=self.source, result_type=exact.result_type)

    def for_document(self, document: Document, names: Names) -> Expression:
        """Return the variant for the types of this document and of the variables."""
        forms = self.variants
        if forms is None:
            return self
        return forms.of(document.value, document.types, document.properties, names)

    def for_rows(
        self, rows: Columns, properties: Mapping[str, Any], names: Names
    ) -> list[tuple[Expression, list[int] | None]]:
        """Return each variant with the indexes of its rows, or one variant and None for all."""
        forms = self.variants
        if forms is None:
            return [(self, None)]
        groups = inputs.of_rows(forms.sources, rows, properties, names)
        return [(forms.get(decimals), indexes) for decimals, indexes in groups.items()]

    def value(self, document: Document, names: Names) -> Any:
        """Evaluate against a document and return a JSON value or `NOTHING`. Raises `StepError`."""
        return self.of(document.value, document.properties, names, document.types)

    def typed(self, document: Document, names: Names) -> tuple[Any, str]:
        """Return the result of `value` with its type: that of its source, if it is a copy."""
        return self.with_type(self.value(document, names), document, names)

    def with_type(self, result: Any, document: Document, names: Names) -> tuple[Any, str]:
        """Like `typed`, for a result that is already known."""
        if self._variants and (variant := self.for_document(document, names)) is not self:
            return variant.with_type(result, document, names)
        tracer = self._tracer or self.tracer
        value, declared = tracer.typed(result, document, names) if tracer else (result, "")
        if self.result_type is not None:
            declared = self.result_type.completed(value, declared)
        return value if value is result else names.exposed(value), declared

    def typed_whole(self, document: Document, names: Names) -> tuple[Any, str]:
        """Return the result of `typed`, which also holds for a result that becomes a document."""
        return self.typed(document, names)

    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> Any:
        """Evaluate against a value, such as a table row, with these types. Raises `StepError`."""
        if self._variants and (forms := self.variants):
            variant = forms.of(value, types, properties, names)
            if variant is not self:
                return variant.of(value, properties, names)
        if self.compiled is not None:
            result = self.compiled.run_if_hot(value, properties, names)
            if result is not DECLINED:
                return result
        return self._interpret(value, properties, names)

    def _interpret(self, value: Any, properties: Mapping[str, Any], names: Names) -> Any:
        if isinstance(value, Stored) and self.is_constant:
            value = None  # Stored content cannot be passed to the engine.
        try:
            return evaluation.run(self.program, value, properties, names)
        except ExpressionError as fault:
            if self.written:
                rewriting.restore_error(fault)
            refuse(fault, field=self.field, source=self.written or self.source)

    @property
    def copied_field(self) -> str | None:
        """The field's name, if the expression is only a top-level field such as `order_id`.

        The result can still differ from the field's value: 2.0 becomes 2, bytes become base64, and
        an object's keys are sorted.
        """
        return None if self.compiled is None else self.compiled.copied_field

    @property
    def is_constant(self) -> bool:
        """True if the expression certainly does not read the document. It may read variables."""
        return self.compiled is not None and self.compiled.is_constant

    @property
    def reads_properties(self) -> bool:
        """True if the result may depend on a document's properties."""
        return not PER_DOCUMENT.isdisjoint(self.program.names)

    def over(self, rows: Columns, properties: Mapping[str, Any], names: Names) -> Evaluated:
        """Evaluate against each row of a batch, with the same results and errors as `of`.

        Unlike `of`, this does not validate the whole row. A row that is not JSON, or is nested too
        deeply, may succeed if the offending part is not in the result.
        """
        result = Evaluated([], {})
        for variant, indexes in self.for_rows(rows, properties, names):
            if indexes is None:
                return variant.as_written_over(rows, properties, names)
            part = variant.as_written_over(rows.take(indexes), properties, names)
            result.values = result.values or [NOTHING] * len(rows)
            for index, value in zip(indexes, part.values, strict=True):
                result.values[index] = value
            result.errors |= {indexes[at]: error for at, error in part.errors.items()}
        return Evaluated(result.values, dict(sorted(result.errors.items())))

    def as_written_over(
        self, rows: Columns, properties: Mapping[str, Any], names: Names
    ) -> Evaluated:
        """Like `over`, for the variant that `for_rows` has chosen for these rows."""
        own = rows.own.values if self.reads_properties and rows.own is not None else None
        if self.compiled is None:
            values, declined = [NOTHING] * len(rows), list(range(len(rows)))
        else:
            values, declined = self.compiled.run_over(rows, properties, names, own)
        if not declined:
            return Evaluated(values, {})
        result = Evaluated(list(values), {})
        for index, row in zip(declined, rows_at(rows, declined), strict=True):
            try:
                if own is None:
                    result.values[index] = self._interpret(row, properties, names)
                else:
                    mine = own[index][1]
                    result.values[index] = self.of(row, mine, names.with_properties(mine))
            except StepError as error:
                result.values[index], result.errors[index] = NOTHING, error
        return result

    def condition_over(
        self, rows: Columns, properties: Mapping[str, Any], names: Names
    ) -> Evaluated:
        """Evaluate a condition for each row. A result other than true or false is a data error."""
        result = self.over(rows, properties, names)
        if set(map(type, result.values)) <= {bool}:
            return result
        values = list(result.values)
        for index, value in enumerate(values):
            if type(value) is not bool and index not in result.errors:
                values[index], result.errors[index] = NOTHING, self._not_boolean(value)
        return Evaluated(values, dict(sorted(result.errors.items())))

    def is_true(self, document: Document, names: Names) -> bool:
        """Evaluate a condition. Any result other than true or false is a data error."""
        value = self.value(document, names)
        if value is True or value is False:
            return bool(value)
        raise self._not_boolean(value)

    def _not_boolean(self, value: Any) -> StepError:
        return data_error(
            f"{self.field}: {_preview(self.written or self.source)} must return true or false, "
            f"but returned {format_value(value)}; compare the value with = or !=, or test it with "
            "$exists",
            field=self.field,
        )

    def text(self, document: Document, names: Names) -> str:
        """Evaluate a key and return it as a string.

        Non-empty strings, integers and booleans are accepted. Any other result is a data error.
        """
        return self.as_text(self.value(document, names))

    def as_text(self, value: Any) -> str:
        """Convert a result of this expression to a key, as `text` does."""
        if isinstance(value, str) and value:
            return str(value)  # An `ExactNumber` becomes a plain string.
        if isinstance(value, bool):
            return "true" if value else "false"
        if isinstance(value, int):
            return str(value)
        raise data_error(
            f"{self.field}: {_preview(self.source)} must return a non-empty string, but "
            f"returned {format_value(value)}",
            field=self.field,
        )


@dataclass(frozen=True, slots=True)
class Expressions:
    """Named expressions that are evaluated together against the same document.

    A name that ends in `[]` always produces a list, and the brackets are removed from the name.
    """

    items: Mapping[str, Expression]
    together: Program | None
    compiled: CompiledProgram | None = field(default=None, compare=False)
    """The Python form of `together`, or None."""
    has_lists: bool = field(init=False)
    """True if any name ends in `[]`."""
    reads_typed_variables: bool = field(init=False)
    _variants: Variants[Expressions] | None = field(
        default=_UNEXAMINED, init=False, compare=False, repr=False
    )

    def __post_init__(self) -> None:
        object.__setattr__(self, "has_lists", any(name.endswith("[]") for name in self.items))
        is_read = any(
            not _TYPED_VARIABLES.isdisjoint(one.program.names) for one in self.items.values()
        )
        object.__setattr__(self, "reads_typed_variables", is_read)

    @property
    def variants(self) -> Variants[Expressions] | None:
        """The forms that are exact for decimal inputs, or None if no decimal can matter."""
        if self._variants is _UNEXAMINED:
            each = [one.variants.sources for one in self.items.values() if one.variants]
            forms = Variants(frozenset().union(*each), self._variant) if each else None
            object.__setattr__(self, "_variants", forms)
        return self._variants

    def _variant(self, decimals: Sources) -> Expressions:
        items = {
            name: forms.get(decimals & forms.sources) if (forms := one.variants) else one
            for name, one in self.items.items()
        }
        if all(items[name] is one for name, one in self.items.items()):
            return self
        variant = together(items, _shared_engine(items.values()))
        object.__setattr__(variant, "_variants", None)
        return variant

    @property
    def required_fields(self) -> tuple[str, ...]:
        """The top-level fields that the expressions read without allowing for their absence."""
        usages = (field_usage(item.source) for item in self.items.values())
        return tuple(dict.fromkeys(name for usage in usages for name in usage.required))

    def values(self, document: Document, names: Names) -> dict[str, Any]:
        """Return the results by name, in source order, omitting those that are `NOTHING`."""
        return self.of(document.value, document.properties, names, document.types)

    def typed(self, document: Document, names: Names) -> tuple[dict[str, Any], FieldTypes]:
        """Return the results of `values`, and the type of each."""
        return self.with_types(self.values(document, names), document, names)

    def with_types(
        self, results: dict[str, Any], document: Document, names: Names
    ) -> tuple[dict[str, Any], FieldTypes]:
        """Like `typed`, for results that are already known."""
        if not (document.types or self.reads_typed_variables or may_hold_types(document.value)):
            return results, NO_TYPES
        items, types = self.items, {}
        if self._variants and (forms := self.variants):
            items = forms.of(document.value, document.types, document.properties, names).items
        for key, item in items.items():
            name = key.removesuffix("[]")
            result = results.get(name, NOTHING)
            if item.tracer is None or not (item.tracer.origins or item.result_type):
                continue
            if name == key or len(result) > 1:
                value, declared = item.with_type(result, document, names)
            else:  # The list does not show whether the expression returned one.
                value, declared = result, item.typed(document, names)[1]
            if value is not result:
                results = {**results, name: value}
            if declared := declared if name == key else list_type(declared):
                types[name] = declared
        return results, types

    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> dict[str, Any]:
        """Evaluate against a value, such as a table row, and return the results by name.

        Results that are `NOTHING` are omitted.
        """
        if self._variants and (forms := self.variants):
            variant = forms.of(value, types, properties, names)
            if variant is not self:
                return variant.of(value, properties, names)
        results = self._together(value, properties, names)
        if results is None:
            each = {name: item.of(value, properties, names) for name, item in self.items.items()}
            results = {name: item for name, item in each.items() if item is not NOTHING}
        return _with_lists(self.items, results) if self.has_lists else results

    def _together(
        self, value: Any, properties: Mapping[str, Any], names: Names
    ) -> dict[str, Any] | None:
        # A JSONata object constructor would group the items of a list, so lists are evaluated one
        # expression at a time. After a failure the same is done to find the expression that caused
        # it.
        if self.together is None or isinstance(value, list):
            return None
        if self.compiled is not None:
            compiled: dict[str, Any] = self.compiled.run_if_hot(value, properties, names)
            if compiled is not DECLINED:
                return compiled
        try:
            results = evaluation.run(self.together, value, properties, names)
        except ExpressionError:
            return None
        return results if isinstance(results, dict) else None


@dataclass(frozen=True, slots=True)
class Nested(Expression):
    """A nested map of named expressions that evaluates to one object."""

    inside: Expressions

    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> Any:
        """Evaluate all expressions against a value and return the resulting object.

        Raises a `StepError` that names the nested field that failed.
        """
        return self.inside.of(value, properties, names, types)

    def _deciding_sources(self) -> Sources | None:
        return forms.sources if (forms := self.inside.variants) else None

    def _variant(self, decimals: Sources) -> Expression:
        inside = forms.get(decimals) if (forms := self.inside.variants) else self.inside
        if inside is self.inside:
            return self
        fields = {
            name.removesuffix("[]"): one.result_type
            for name, one in inside.items.items()
            if one.result_type
        }
        variant = dataclasses.replace(
            nested(inside.items, _shared_engine(inside.items.values()), field=self.field),
            inside=inside,
            result_type=ResultType.of_object(fields),
        )
        object.__setattr__(variant, "_variants", None)
        return variant

    def _interpret(self, value: Any, properties: Mapping[str, Any], names: Names) -> Any:
        return self.inside.of(value, properties, names)

    def with_type(self, result: Any, document: Document, names: Names) -> tuple[Any, str]:
        """Return the object with the types of its fields."""
        if result is NOTHING:
            return result, ""
        fields, types = self.inside.with_types(result, document, names)
        return fields, nest(types)


def compile_one(source: str, engine: Engine, *, field: str = "") -> Expression:
    """Compile one expression.

    Raises `ExpressionError`, with the position in `source`, for invalid syntax or an unknown
    variable.
    """
    program = engine.compile(source)
    return Expression(program, field, compiled=engine.to_python(program), engine=engine)


def together(items: Mapping[str, Expression], engine: Engine) -> Expressions:
    """Combine separately compiled expressions so that they are evaluated in one call."""
    if len(items) < 2:
        return Expressions(items, None)
    parts = (f"{orjson.dumps(name).decode()}: ({item.source}\n)" for name, item in items.items())
    try:
        program = engine.compile("{" + ", ".join(parts) + "}", has_valid_parts=True)
    except ExpressionError:  # Too long or too deep when combined, so evaluate them one by one.
        return Expressions(items, None)
    return Expressions(items, program, engine.to_python(program))


def _shared_engine(items: Iterable[Expression]) -> Engine:
    """Return an engine that has the functions of all these expressions, one of which is exact."""
    engines = [one.engine for one in items if one.engine is not None]
    exact = next(one for one in engines if isinstance(one, variants.ExactEngine))
    return variants.exact_engine(exact, (f for one in engines for f in one.functions.values()))


def nested(items: Mapping[str, Expression], engine: Engine, *, field: str) -> Nested:
    """Combine expressions into one that returns an object, for use inside another mapping.

    Raises `ExpressionError` if the combination is too long or too deep.
    """
    inside = together(items, engine)
    if inside.together is not None and not inside.has_lists:
        return Nested(
            inside.together,
            field,
            inside,
            compiled=engine.to_python(inside.together),
            engine=engine,
        )
    parts = []
    for name, item in items.items():
        call = "$list" if name.endswith("[]") else ""
        key = orjson.dumps(name.removesuffix("[]")).decode()
        parts.append(f"{key}: {call}(({item.source}\n))")
    program = engine.compile("{" + ", ".join(parts) + "}")
    return Nested(program, field, inside, compiled=engine.to_python(program), engine=engine)


def data_error(message: str, *, field: str = "", **details: object) -> StepError:
    """Return a `StepError` of class data, which means that the document itself is invalid.

    `details` locate the cause for the next step: `file`, `file_line`, `column`, `table` and `key`.
    """
    return StepError(message, error_class=ErrorClass.DATA, error_code="", field=field, **details)


def refuse(fault: ExpressionError, *, field: str, source: str) -> NoReturn:
    """Raise an expression engine's error as a `StepError` of class data or limit."""
    where = f"{field}: " if field else ""
    raise StepError(
        f"{where}{fault.message} in {_preview(source)}",
        error_class=ErrorClass.LIMIT if fault.limit else ErrorClass.DATA,
        error_code=TIMEOUT if fault.took_too_long else "",
        field=field,
        expression=source,
        jsonata_code=fault.code,
        position=fault.position,
        **fault.details,
    ) from None


def format_value(value: Any) -> str:
    """Format a value for an error message, as truncated JSON or "nothing" for `NOTHING`."""
    if value is NOTHING:
        return "nothing"
    text = lossless_json.dumps(value, default=str).decode()
    return text if len(text) <= _PREVIEW_LENGTH else f"{text[:_PREVIEW_LENGTH]}..."


def _with_lists(items: Mapping[str, Expression], results: dict[str, Any]) -> dict[str, Any]:
    result: dict[str, Any] = {}
    for name in items:
        if name.endswith("[]"):
            value = results.get(name, [])
            result[name[:-2]] = value if isinstance(value, list) else [value]
        elif name in results:
            result[name] = results[name]
    return result


def _preview(source: str) -> str:
    flat = " ".join(source.split())
    return flat if len(flat) <= _PREVIEW_LENGTH else f"{flat[:_PREVIEW_LENGTH]}..."
