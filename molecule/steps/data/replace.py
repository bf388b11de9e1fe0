"""The `data.replace` step: search and replace in a string."""

from collections.abc import Iterable
from typing import Final

import orjson

from molecule.component.capabilities import CoreCapabilities
from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.data_flow import CONVERTS
from molecule.component.purposes import Purpose
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.config import Limits
from molecule.expression.engine_factory import create_engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import Expression, compile_one
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.data.content import FROM, emit_result, input_text

_IN_CLASS: Final = "/([{})"


@step(
    "data.replace",
    Spec(
        title="Search and replace",
        icon="replace",
        search_terms=("regex",),
        summary="Replace literal strings or regular expression matches in a string.",
        fields={
            "texts": Field.text_map(
                "Literal strings mapped to their replacements. Longer strings are "
                "replaced first, and inserted text is not searched again."
            ),
            "pattern": Field.text(
                "JavaScript regular expression without slashes, used instead of `texts`.",
                required=False,
            ),
            "with": Field.text(
                "Replacement for each match of `pattern`. `$0` is the match, `$1` its "
                "first group and `$$` a dollar sign.",
                default="",
            ),
            "ignore_case": Field.boolean("Match `pattern` case-insensitively."),
            "from": FROM,
        },
        errors=(
            "`data`: the input is not a string. `limit`: the time or result size limit of "
            "expressions is exceeded."
        ),
        slow=True,
        by_row=True,
        example=Example(
            config="{type: data.replace, pattern: '([0-9]+)/([0-9]+)', with: $2-$1}",
            given=("03/2026",),
            gives=((None, "2026-03"),),
        ),
    ),
)
class DataReplace(CoreCapabilities, standard=True):
    """Replaces text. A pattern always runs within the limits that apply to expressions."""

    data_flow = CONVERTS
    purpose = Purpose.CONVERT

    def __init__(self, config: Config) -> None:
        texts = config.text_map("texts")
        pattern = config.optional_text("pattern")
        self._from = config.texts("from")
        if bool(texts) == (pattern is not None) or "" in texts:
            raise InvalidConfig(
                "data.replace needs exactly one of texts and pattern, and no key of texts "
                "may be empty"
            )
        self._texts = sorted(texts.items(), key=lambda item: len(item[0]), reverse=True)
        self._length_max = config.limits.expression_result_bytes_max
        self._pattern = None
        if pattern is not None:
            flags = "i" if config.boolean("ignore_case") else ""
            self._pattern = _compile_pattern(pattern, flags, config.text("with"), config.limits)

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the string with all replacements applied."""
        text = input_text(document, self._from)
        if self._pattern is not None:
            return emit_result(document, self._pattern.of(text, {}, context.names))
        parts = _replace_literals(text, self._texts)
        if sum(map(len, parts)) > self._length_max:
            message = f"data.replace: the result has more than {self._length_max} characters"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="texts")
        return emit_result(document, "".join(parts))


def _replace_literals(text: str, texts: Iterable[tuple[str, str]]) -> list[str]:
    """Return the parts of the new string, alternating between original and inserted text.

    A single regular expression is not used, because it would hold the GIL for the whole search.
    """
    parts = [text]
    for old, new in texts:
        new_parts: list[str] = []
        for index, part in enumerate(parts):
            if index % 2:
                new_parts.append(part)
                continue
            first, *others = part.split(old)
            new_parts.append(first)
            for other in others:
                new_parts += (new, other)
        parts = new_parts
    return parts


def _compile_pattern(pattern: str, flags: str, replacement: str, limits: Limits) -> Expression:
    """Compile the pattern as an expression, because Python's `re` has no time limit."""
    source = (
        f"$replace($, /{_escape_for_regex_literal(pattern)}/{flags}, "
        f"{orjson.dumps(replacement).decode()})"
    )
    try:
        return compile_one(source, create_engine("pattern", limits), field="pattern")
    except ExpressionError as error:
        if error.limit:
            raise InvalidConfig(f"pattern: {error.message}") from None
        message = f"pattern: {pattern!r} is not a valid JavaScript regular expression"
        raise InvalidConfig(message) from None


def _escape_for_regex_literal(pattern: str) -> str:
    """Escape slashes, and brackets inside a character class, which would end the pattern early."""
    output: list[str] = []
    in_class = escaped = False
    for character in pattern:
        if not escaped and (character == "/" or character in (_IN_CLASS if in_class else "]")):
            output.append("\\")
        if not escaped and character in "[]":
            in_class = character == "["
        escaped = character == "\\" and not escaped
        output.append(character)
    return "".join(output)
