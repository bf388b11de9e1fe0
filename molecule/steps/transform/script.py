"""The `script` step: transform documents with sandboxed Python or JavaScript."""

from collections.abc import Iterator
from contextlib import suppress
from typing import Any, Final

from molecule.component.batches.contract import RowsOutcome
from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import DataFlow, Extent, Records
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.config import Limits
from molecule.data.rows.row_batches import Rows
from molecule.expression.names import Names
from molecule.expression.script_function import JAVASCRIPT, SandboxedCode, SandboxLost, ScriptError
from molecule.model.codec import lossless_json
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.records.internal_properties import visible
from molecule.model.types.field_types import NO_TYPES, FieldTypes, binary_part
from molecule.model.types.typed_values import may_hold_types, untagged
from molecule.model.types.value_matching import TypeSource, has_types
from molecule.steps.transform.javascript_sandbox import JavaScript
from molecule.steps.transform.script_numbers import ScriptInput
from molecule.steps.transform.script_sandbox import Python, shared_pool

_NULL: Final = "null"
_ROWS_PER_CALL: Final = 1_024
_BYTES_PER_CALL: Final = 512 * 1024
_SHRINKING: Final = 8


@step(
    "script",
    Spec(
        title="Script",
        icon="braces",
        search_terms=("code", "python", "javascript", "function"),
        summary="Compute a new value for each document with sandboxed Python or JavaScript.",
        fields={
            "language": Field.choice(
                "The language of `code`: a subset of Python, or JavaScript.",
                ("python", JAVASCRIPT),
                default="python",
            ),
            "code": Field.code(
                "Code that reads `document` and `properties` and returns the new value."
            ),
        },
        slow=True,
        errors=(
            "`data`: the code raised an exception, reported with its line. `limit`: the "
            "code exceeded its time, memory or recursion depth limit. "
            "`transient.definite` (`sandbox_lost`): the sandbox process exited."
        ),
        by_row=True,
        example=Example(
            config="""
                type: script
                code: |
                  total = 0
                  for line in document["lines"]:
                      total += line["qty"]
                  return {**document, "total": total}
            """,
            given=({"lines": [{"qty": 2}, {"qty": 3}]},),
            gives=((None, {"lines": [{"qty": 2}, {"qty": 3}], "total": 5}),),
        ),
    ),
)
class Script(CoreCapabilities, standard=True):
    """Runs code in a process without files, network, environment, real clock or randomness."""

    data_flow = DataFlow(Extent.AS_INPUT, Records.UNKNOWN)
    purpose = Purpose.CONVERT

    def __init__(self, config: Config) -> None:
        code, limits = config.text("code"), config.limits
        self._code: SandboxedCode
        if config.text("language") == JAVASCRIPT:
            self._code, self._no_value = JavaScript(code, limits), "null or undefined"
            self.extras = (JAVASCRIPT,)
        else:
            self._code, self._no_value = Python(code, shared_pool(limits)), "None"
            self.extras = ("script",)
        try:
            self._code.check()
        except ScriptError as script_error:
            raise InvalidConfig(
                _format_error(script_error), field="code", line=script_error.line
            ) from None
        except SandboxLost as lost:
            raise InvalidConfig(f"code: {lost}") from None

    @staticmethod
    def load_function(name: str, source: str, limits: Limits) -> JavaScript:
        """Return the code of `functions/NAME.js`, which shares this step's sandboxes."""
        return JavaScript(source, limits, name)

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the document with the value that the script returns."""
        inputs = [document.value, visible(document.properties)]
        value = self._run(inputs, context.names)
        return Emit(None, document.with_value(*self._typed(value, document)))

    def process_rows(self, rows: Rows, context: StepContext) -> RowsOutcome:
        """Run many rows per sandbox call. A row that fails runs again alone, for its error."""
        own = [visible(rows.properties)] * len(rows)
        if rows.own:
            own = [visible(pair[1]) for pair in rows.own.values]
        inputs = list(map(list, zip(rows.values(), own, strict=True)))
        prepared = list(map(_input_or_none, inputs))
        results = self._run_many([one.text for one in prepared if one], context.names)
        values, errors = [], {}
        for index, given in enumerate(prepared):
            value = given and given.restored(_value_or_none(next(results)))
            try:
                values.append(self._run(inputs[index], context.names) if value is None else value)
            except StepError as error:
                errors[index] = error
        kept = rows.where([index not in errors for index in range(len(rows))])
        properties = own if rows.own else own[:1]
        columns = [kept.whole] if kept.whole else kept.fields().values()
        if not may_hold_types(properties) and not any(
            one.has_types or one.has_bytes for one in columns
        ):
            return RowsOutcome(kept.with_values(values, NO_TYPES), errors)
        typed = list(map(self._typed, values, kept.documents()))
        kept = kept.with_typed_values([value for value, _ in typed], [types for _, types in typed])
        return RowsOutcome(kept, errors)

    def _typed(self, value: Any, document: Document) -> tuple[Any, FieldTypes]:
        """Return a result with the types from the document and binary properties."""
        properties, declared = untagged(document.properties)
        binary = binary_part(declared)
        is_binary = type(document.value) is bytes
        if not (is_binary or has_types(document.value, document.types) or binary):
            return value, NO_TYPES
        inputs = (document.value, document.declared), (properties, binary)
        return TypeSource(*inputs, by_name=True).typed_document(value)

    def _run_many(self, texts: list[str], names: Names) -> Iterator[str | None]:
        """Yield each result, and send fewer rows at once if together they exceed a limit."""
        size = min(_ROWS_PER_CALL, _BYTES_PER_CALL * len(texts) // sum(map(len, texts)) + 1)
        done = 0
        while done < len(texts):
            part = texts[done : done + size]
            try:
                yield from self._code.run_many(part, now_ms=names.now_ms, seed=names.seed)
            except ScriptError, SandboxLost:
                yield from [None] * len(part)
                size = max(size // _SHRINKING, min(size, _SHRINKING))
            done += len(part)

    def _run(self, inputs: list[Any], names: Names) -> Any:
        try:
            given = ScriptInput(inputs)
            result_json = self._code.run(given.text, now_ms=names.now_ms, seed=names.seed)
            value = given.restored(lossless_json.loads(result_json))
        except ScriptError as script_error:
            error_class = ErrorClass.LIMIT if script_error.is_limit else ErrorClass.DATA
            raise StepError(
                _format_error(script_error),
                error_class=error_class,
                field="code",
                line=script_error.line,
            ) from None
        except SandboxLost as lost:
            raise lost.as_step_error("code") from None
        except (TypeError, ValueError) as error:
            raise _code_error(f"the return value is not a valid document: {error}") from None
        if result_json == _NULL:
            raise _code_error(f"the script returned {self._no_value}; return the new value")
        return value


def _input_or_none(inputs: list[Any]) -> ScriptInput | None:
    with suppress(TypeError):
        return ScriptInput(inputs)
    return None


def _value_or_none(result_json: str | None) -> Any:
    try:
        return lossless_json.loads(result_json) if result_json else None
    except ValueError:
        return None


def _format_error(script_error: ScriptError) -> str:
    return (
        f"code, line {script_error.line}: {script_error.message}"
        if script_error.line
        else f"code: {script_error.message}"
    )


def _code_error(reason: str) -> StepError:
    return StepError(f"code: {reason}", error_class=ErrorClass.DATA, field="code")
