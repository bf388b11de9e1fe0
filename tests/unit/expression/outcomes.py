"""Evaluate an expression in every way, and describe results so that types and field order count."""

import os
from collections.abc import Sequence
from typing import Any

from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.engine import Engine
from molecule.expression.engine_factory import create_engine
from molecule.expression.expression import NOTHING, Expression, compile_one
from molecule.expression.names import Names
from molecule.model.document import Document
from molecule.model.errors import StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import unnest

ENGINE = create_engine("test", Limits())
NO_NAMES = Names()


def seeds(count: int) -> range:
    """Return the seeds of a generated test, which `MOLECULE_TEST_EXPRESSION_SCALE` multiplies."""
    return range(count * int(os.environ.get("MOLECULE_TEST_EXPRESSION_SCALE", "1")))


def described(value: Any) -> str:
    if isinstance(value, StepError):
        return f"error {value.error_class} {value} {value.facts}"
    if isinstance(value, dict):
        fields = ", ".join(f"{key!r}: {described(item)}" for key, item in value.items())
        return f"{type(value).__name__} {{{fields}}}"
    if isinstance(value, list):
        return f"{type(value).__name__} [{', '.join(map(described, value))}]"
    return f"{type(value).__name__} {value!r}"


def _with_type(value: Any, declared: str) -> tuple[str, Any]:
    def expanded(declared: str) -> Any:
        return {name: expanded(inner) for name, inner in unnest(declared).items()} or declared

    return described(value), "" if value is NOTHING else expanded(declared)


def outcome(expression: Expression, document: Document, names: Names) -> tuple[str, Any]:
    try:
        value, declared = expression.typed(document, names)
    except StepError as error:
        return described(error), ""
    return _with_type(value, declared)


def assert_batch_agrees(expression: Expression, rows: Rows, names: Names = NO_NAMES) -> int:
    """Check that a batch gives what each of its documents gives, and count those that succeed."""
    column, errors = expression.typed_over(rows, rows.properties, names)
    untyped = expression.over(rows, rows.properties, names)
    assert errors.keys() == untyped.errors.keys(), expression.source
    results = zip(rows.documents(), column.values, column.value_types(), strict=True)
    for at, (document, value, declared) in enumerate(results):
        own = names if rows.own is None else names.with_properties(document.properties)
        in_batch = _with_type(errors.get(at, value), "" if at in errors else declared)
        assert in_batch == outcome(expression, document, own), (expression.source, document)
        if at in errors:
            assert value is NOTHING
        else:
            plain = expression.value(document, own)
            assert described(untyped.values[at]) == described(plain), expression.source
            # Only a typed result has tags, which are subclasses of `str`.
            assert repr(plain) == repr(value), expression.source
    return len(rows) - len(errors)


def batch_of(values: Sequence[Any]) -> Rows:
    return Rows.of_values(list(values))


def document_of(value: Any, **types: str) -> Document:
    return Document(DocumentId("0"), value, types=types)


def typed(
    source: str, document: Document, names: Names = NO_NAMES, engine: Engine = ENGINE
) -> tuple[Any, str]:
    """Return the result and its type, after checking that a batch gives the same."""
    expression = compile_one(source, engine)
    assert_batch_agrees(expression, Rows.of_documents([document]), names)
    return expression.typed(document, names)
