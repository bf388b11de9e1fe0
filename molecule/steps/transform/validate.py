"""The `validate` step: check documents against a JSON Schema and named rules."""

from dataclasses import replace
from typing import Any

from molecule.component.batches.contract import RowsOutcome
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.json_schema import Schema
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.expression.expression import Expression
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.encoding.row_batches import Rows
from molecule.model.errors import InvalidConfig, StepError

REJECTED = "rejected"
INVALID = "invalid"


@step(
    "validate",
    Spec(
        title="Validate",
        icon="list-checks",
        search_terms=("check", "schema", "rules", "bad rows"),
        summary=(
            "Pass on valid documents, and send invalid ones to `rejected` with all their errors."
        ),
        fields={
            "schema": Field.schema(
                "JSON Schema that the document's value must match. The schema keyword "
                "`format` is not enforced, so check dates with the keyword `pattern` or "
                "with `rules`."
            ),
            "rules": Field.rules(
                "Conditions that must be true, as a list of `{name, that}`, where `that` is "
                "the condition's expression."
            ),
        },
        paths=(REJECTED,),
        closed_paths=(REJECTED,),
        errors="`data` (`invalid`): a document is invalid and there is no `rejected` path.",
        by_row=True,
        example=Example(
            config="""
                type: validate
                schema: {type: object, required: [qty], properties: {qty: {type: integer}}}
                rules: [{name: positive, that: qty > 0}]
                rejected: [{id: bad, type: log, message: "${$error.message}"}]
            """,
            given=({"qty": 2}, {"qty": -1}),
            gives=((None, {"qty": 2}), (REJECTED, {"qty": -1})),
        ),
    ),
)
class Validate:
    """Validates documents.

    Rejected documents carry the property `error`. The output of the `rejected` path is discarded.
    """

    def __init__(self, config: Config) -> None:
        self._schema: Schema | None = config.anything("schema")
        self._rules = config.rules("rules")
        self._has_path = config.has_path(REJECTED)
        if self._schema is None and not self._rules:
            raise InvalidConfig("validate needs at least one of schema and rules")

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit a valid document to the next step, and an invalid one to `rejected`."""
        reasons = self._reasons(document, context)
        if not reasons:
            return Emit(None, document)
        message = "; ".join(f"{reason['rule']}: {reason['message']}" for reason in reasons)
        if not self._has_path:
            raise StepError(message, error_class=ErrorClass.DATA, error_code=INVALID)
        error = {
            "class": ErrorClass.DATA.value,
            "code": INVALID,
            "message": message,
            "step": context.step,
            "reasons": reasons,
        }
        return Emit(REJECTED, replace(document, properties={**document.properties, "error": error}))

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome | None:
        """Find the valid rows by column, and let `process` explain the others."""
        valid = [True] * rows.count
        if self._schema is not None:
            try:
                valid = [not self._schema.validation_errors(value) for value in rows.values()]
            except StepError:
                return None
        for _, that in self._rules:
            holds = that.condition_over(rows, rows.properties, context.names).values
            valid = [before and value is True for before, value in zip(valid, holds, strict=True)]
        indexes = [index for index, is_valid in enumerate(valid) if not is_valid]
        rejected, errors = [], {}
        for index, document in zip(
            indexes, rows.take(indexes).documents() if indexes else (), strict=True
        ):
            names = context.names.with_properties(document.properties) if rows.own else None
            try:
                emit = self.process(document, replace(context, names=names) if names else context)
            except StepError as error:
                errors[index] = error
                continue
            if emit.path is None:
                valid[index] = True
            else:
                rejected.append(emit.document)
        paths = {REJECTED: Rows.of_documents(rejected)} if rejected else {}
        return RowsOutcome(rows.where(valid), errors, paths)

    def _reasons(self, document: Document, context: StepContext) -> list[dict[str, Any]]:
        reasons = []
        if self._schema is not None:
            faults = self._schema.validation_errors(document.value)
            reasons += [{"rule": "schema", "message": fault} for fault in faults]
        for name, that in self._rules:
            violation = _rule_violation(that, document, context)
            if violation:
                reasons.append({"rule": name, "message": violation})
        return reasons


def _rule_violation(that: Expression, document: Document, context: StepContext) -> str:
    """Return why a rule fails, or "" if it holds. A rule that cannot be evaluated fails."""
    try:
        holds = that.is_true(document, context.names)
    except StepError as error:
        if error.error_class is not ErrorClass.DATA:
            raise
        return error.message
    return "" if holds else f"{that.source} is false"
