"""Compiled expressions and their evaluation against documents.

An expression returns either a JSON value or `NOTHING`. Every evaluation has resource limits and a
fixed instant and seed. Every failure is a `StepError` of class data or limit whose message includes
the expression.
"""

import dataclasses
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

import orjson

from molecule.data.rows.columns import Column
from molecule.expression.columns import Columns, Evaluated
from molecule.expression.custom_function import preview
from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.evaluator.budget import Run
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.evaluator.library import Dialect
from molecule.expression.evaluator.program import Program
from molecule.expression.field_usage import FieldUsage, field_usage
from molecule.expression.names import PER_DOCUMENT, Names
from molecule.expression.nothing import NOTHING as NOTHING  # noqa: PLC0414 - part of this API
from molecule.expression.source_tree import Term
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.types.exact_number import SAFE_INTEGER_MAX
from molecule.model.types.field_types import NO_TYPES, FieldTypes, list_type

_PREVIEW_LENGTH: Final = 120
_NO_ID: Final = DocumentId("")

TIMEOUT: Final = "expression_timeout"
"""The error code for an expression that exceeded its time or step limit."""


@dataclass(frozen=True, slots=True)
class Expression:
    """A compiled expression. `field` identifies it in errors, such as `if` or `to.minutes`."""

    program: Program
    field: str
    engine: Engine | None = dataclasses.field(default=None, kw_only=True, compare=False, repr=False)
    _usage: FieldUsage | None = dataclasses.field(default=None, init=False, compare=False)

    @property
    def usage(self) -> FieldUsage:
        """The fields that the expression reads, and the one that it only copies."""
        # The shared cache of `field_usage` cannot hold the expressions of thousands of processes.
        if (usage := self._usage) is None:
            object.__setattr__(self, "_usage", usage := field_usage(self.source))
        return usage

    @property
    def source(self) -> str:
        """The expression as the process designer wrote it."""
        return self.program.source

    @property
    def copied_field(self) -> str | None:
        """The field's name, if the expression is only a top-level field such as `order_id`."""
        copied = self.program.copied
        is_field = copied is not None and copied.root is DOCUMENT and len(copied.fields) == 1
        return copied.fields[0] if copied and is_field else None

    @property
    def is_constant(self) -> bool:
        """True if the expression certainly does not read the document. It may read variables."""
        return self.program.is_constant

    @property
    def reads_properties(self) -> bool:
        """True if the result may depend on a document's properties."""
        return not PER_DOCUMENT.isdisjoint(self.program.names)

    def value(self, document: Document, names: Names) -> Any:
        """Evaluate against a document and return a JSON value or `NOTHING`. Raises `StepError`."""
        return self._result(document.value, document.types, document.properties, names)[0]

    def typed(self, document: Document, names: Names) -> tuple[Any, str]:
        """Return the result of `value` with its type."""
        value, declared = self._result(
            document.value, document.types, document.properties, names, keeps_types=True
        )
        return names.exposed(value), declared

    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> Any:
        """Evaluate against a value, such as a table row, with these types. Raises `StepError`."""
        return self._result(value, types, properties, names)[0]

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
        """Return the result. It continues the random numbers of the `earlier` fields of a map."""
        program = self.program
        if program.copied and (
            result := program.copy(program.copied, value, types, properties, names)
        ):
            return result
        with Run(program.limits, names) as run:
            if program.is_random and earlier is not None:
                earlier.append(run)
                run.random = earlier[0].random
            try:
                return program.run(value, types, properties, run, keeps_types=keeps_types)
            except ExpressionError as fault:
                raise self._error(
                    fault, Document(_NO_ID, value, "", dict(properties), types), names
                ) from None

    def _error(self, fault: ExpressionError, document: Document, names: Names) -> StepError:  # noqa: ARG002
        return _step_error(fault, self.field, self.source)

    def over(self, rows: Columns, properties: Mapping[str, Any], names: Names) -> Evaluated:
        """Evaluate against each row of a batch, with the same results and errors as `of`."""
        column, errors = self._over(rows, properties, names, keeps_types=False)
        return Evaluated(column.values, errors)

    def typed_over(
        self, rows: Columns, properties: Mapping[str, Any], names: Names
    ) -> tuple[Column, dict[int, StepError]]:
        """Like `over`, but return the results as a column with their types."""
        if (column := self.program.run_in_arrow(rows)) is not None:
            return column, {}
        return self._over(rows, properties, names, keeps_types=True)

    def _over(
        self, rows: Columns, properties: Mapping[str, Any], names: Names, *, keeps_types: bool
    ) -> tuple[Column, dict[int, StepError]]:
        try:
            values, types, faults = self.program.run_over(
                rows, properties, names, keeps_types=keeps_types
            )
        except (ExpressionError, StepError) as fault:
            values, types = [NOTHING] * len(rows), ""
            faults = dict.fromkeys(range(len(rows)), fault)
        errors = {}
        for at, error in faults.items():
            errors[at] = (
                error if isinstance(error, StepError) else self._row_error(error, rows, at, names)
            )
        if isinstance(types, str):
            return Column(values, declared=types), errors
        return result_column(values, types), errors

    def _row_error(self, fault: ExpressionError, rows: Columns, at: int, names: Names) -> StepError:  # noqa: ARG002
        return _step_error(fault, self.field, self.source)

    def part(self, term: Term) -> Expression:
        """Return a term of `program.tree` as an expression, if it needs nothing from around it."""
        program = Program.of(self.source, term, self.program.library, self.program.dialect)
        return Expression(program, self.field, engine=self.engine)

    def in_dialect(self, dialect: Dialect) -> Expression:
        """Return the same source with some rules replaced, to find a key in another spelling."""
        library = self.program.library
        added = {one.name: one for one in dialect.functions if not library.functions[one.name].file}
        program = Program.of(self.source, self.program.tree, library.extended(added), dialect)
        return Expression(program, self.field, engine=self.engine)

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
        advice = "compare the value with = or !=, or test it with $exists"
        if value is None or value is NOTHING:
            advice = (
                "a value that it reads is empty, so give that a default, as in (amount ?? 0) > 100"
            )
        return data_error(
            f"{self.field}: {_preview(self.source)} must return true or false, but returned "
            f"{format_value(value)}; {advice}",
            field=self.field,
        )

    def text(self, document: Document, names: Names) -> str:
        """Evaluate a key and return it as a string.

        Non-empty strings, whole numbers and booleans are accepted. Anything else is a data error.
        """
        return self.as_text(self.value(document, names))

    def as_text(self, value: Any) -> str:
        """Convert a result of this expression to a key, as `text` does."""
        if isinstance(value, str) and value:
            return str(value)  # An `ExactNumber` becomes a plain string.
        if isinstance(value, bool):
            return "true" if value else "false"
        is_whole = (
            isinstance(value, float) and value.is_integer() and abs(value) <= SAFE_INTEGER_MAX
        )
        if isinstance(value, int) or is_whole:
            return str(int(value))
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
    has_lists: bool = field(init=False)
    """True if any name ends in `[]`."""

    def __post_init__(self) -> None:
        object.__setattr__(self, "has_lists", any(name.endswith("[]") for name in self.items))

    @property
    def required_fields(self) -> tuple[str, ...]:
        """The top-level fields that the expressions read without allowing for their absence."""
        usages = (item.usage for item in self.items.values())
        return tuple(dict.fromkeys(name for usage in usages for name in usage.required))

    def values(self, document: Document, names: Names) -> dict[str, Any]:
        """Return the results by name, in source order, omitting those that are `NOTHING`."""
        return self.of(document.value, document.properties, names, document.types)

    def typed(self, document: Document, names: Names) -> tuple[dict[str, Any], FieldTypes]:
        """Return the results of `values`, and the type of each."""
        results, types = self._results(
            document.value, document.types, document.properties, names, keeps_types=True
        )
        return names.exposed(results), types or NO_TYPES

    def of(
        self, value: Any, properties: Mapping[str, Any], names: Names, types: FieldTypes = NO_TYPES
    ) -> dict[str, Any]:
        """Evaluate against a value, such as a table row, and return the results by name.

        Results that are `NOTHING` are omitted.
        """
        return self._results(value, types, properties, names, keeps_types=False)[0]

    def _results(
        self,
        value: Any,
        types: FieldTypes,
        properties: Mapping[str, Any],
        names: Names,
        *,
        keeps_types: bool,
    ) -> tuple[dict[str, Any], dict[str, str]]:
        results, result_types = {}, {}
        earlier: list[Run] = []
        for key, item in self.items.items():
            name, (result, declared) = (
                key,
                item._result(  # noqa: SLF001
                    value, types, properties, names, keeps_types=keeps_types, earlier=earlier
                ),
            )
            if self.has_lists and key.endswith("[]"):
                name, result, declared = key[:-2], as_list(result), list_type(declared)
            if result is not NOTHING:
                results[name] = result
            if declared:
                result_types[name] = declared
        return results, result_types


@dataclass(frozen=True, slots=True)
class Nested(Expression):
    """A nested map of named expressions that evaluates to one object."""

    inside: Expressions

    def _error(self, fault: ExpressionError, document: Document, names: Names) -> StepError:
        """Return the error of the nested field that fails."""
        try:
            self.inside.values(document, names)
        except StepError as error:
            return error
        return _step_error(fault, self.field, self.source)

    def _row_error(self, fault: ExpressionError, rows: Columns, at: int, names: Names) -> StepError:
        (document,) = rows.take([at]).documents()
        own = names if rows.own is None else names.with_properties(document.properties)
        return self._error(fault, document, own)


def compile_one(source: str, engine: Engine, *, field: str = "") -> Expression:
    """Compile one expression.

    Raises `ExpressionError`, with the position in `source`, for invalid syntax or an unknown
    variable.
    """
    return Expression(engine.compile(source), field, engine=engine)


def nested(items: Mapping[str, Expression], engine: Engine, *, field: str) -> Nested:
    """Combine expressions into one that returns an object, for use inside another mapping.

    Raises `ExpressionError` if the combination is too long or too deep.
    """
    inside, parts = Expressions(items), []
    for name, item in items.items():
        value = f"({item.source}\n)"
        if inside.has_lists or len(items) < 2:
            value = f"{'$list' if name.endswith('[]') else ''}({value})"
        parts.append(f"{orjson.dumps(name.removesuffix('[]')).decode()}: {value}")
    program = engine.compile("{" + ", ".join(parts) + "}", has_valid_parts=True)
    return Nested(program, field, inside, engine=engine)


def as_list(value: Any) -> list[Any]:
    """Return the result for a name that ends in `[]`."""
    if value is NOTHING or value is None:
        return []
    return value if isinstance(value, list) else [value]


def result_column(results: list[Any], types: list[str]) -> Column:
    """Return a column of results, which may include `NOTHING`, given the type of each."""
    column = Column.of_typed([None if result is NOTHING else result for result in results], types)
    column.values[:] = results
    return column


def data_error(message: str, *, field: str = "", **details: object) -> StepError:
    """Return a `StepError` of class data, which means that the document itself is invalid.

    `details` locate the cause for the next step: `file`, `file_line`, `column`, `table` and `key`.
    """
    return StepError(message, error_class=ErrorClass.DATA, error_code="", field=field, **details)


def _step_error(fault: ExpressionError, field: str, source: str) -> StepError:
    """Return the evaluator's error as a `StepError` of class data or limit."""
    where = f"{field}: " if field else ""
    return StepError(
        f"{where}{fault.message} in {_preview(source)}",
        error_class=ErrorClass.LIMIT if fault.limit else ErrorClass.DATA,
        error_code=TIMEOUT if fault.took_too_long else "",
        field=field,
        expression=source,
        jsonata_code=fault.code,
        position=fault.position,
        **fault.details,
    )


def format_value(value: Any) -> str:
    """Format a value for an error message, as truncated JSON or "nothing" for `NOTHING`."""
    if value is NOTHING:
        return "nothing"
    try:
        text = lossless_json.dumps(value, default=str).decode()
    except TypeError:  # A string is not valid Unicode, or the value is very deep.
        return preview(value)
    return text if len(text) <= _PREVIEW_LENGTH else f"{text[:_PREVIEW_LENGTH]}..."


def _preview(source: str) -> str:
    flat = " ".join(source.split())
    return flat if len(flat) <= _PREVIEW_LENGTH else f"{flat[:_PREVIEW_LENGTH]}..."
