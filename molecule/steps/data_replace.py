"""The `data.replace` step: search and replace in a string."""

from collections.abc import Iterable
from typing import Final

import orjson

from molecule.component.config import Config
from molecule.component.contract import Emit, StepContext
from molecule.component.registry import step
from molecule.component.spec import Example, Field, Spec
from molecule.config import Limits
from molecule.expression.engine import Fault
from molecule.expression.engines import make
from molecule.expression.expression import Expression, compile_one
from molecule.model.document import Document
from molecule.model.effect import ErrorClass
from molecule.model.errors import InvalidConfig, StepError
from molecule.steps.data_content import FROM, handed_on, text_of

_IN_CLASS: Final = "/([{})"


@step(
    "data.replace",
    Spec(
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
        example=Example(
            config="{type: data.replace, pattern: '([0-9]+)/([0-9]+)', with: $2-$1}",
            given=("03/2026",),
            gives=((None, "2026-03"),),
        ),
    ),
)
class DataReplace:
    """Replaces text. A pattern always runs within the limits that apply to expressions."""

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
        self._length_max = Limits().expression_result_bytes_max
        self._pattern = None
        if pattern is not None:
            flags = "i" if config.boolean("ignore_case") else ""
            self._pattern = _compiled(pattern, flags, config.text("with"))

    def process(self, document: Document, context: StepContext) -> Emit:
        """Emit the string with all replacements applied."""
        text = text_of(document, self._from)
        if self._pattern is not None:
            return handed_on(document, self._pattern.of(text, {}, context.names))
        parts = _replaced(text, self._texts)
        if sum(map(len, parts)) > self._length_max:
            message = f"data.replace: the result has more than {self._length_max} characters"
            raise StepError(message, error_class=ErrorClass.LIMIT, field="texts")
        return handed_on(document, "".join(parts))


def _replaced(text: str, texts: Iterable[tuple[str, str]]) -> list[str]:
    """Return the parts of the new string, alternating between original and inserted text.

    A single regular expression is not used, because it would hold the GIL for the whole search.
    """
    parts = [text]
    for old, new in texts:
        found: list[str] = []
        for at, part in enumerate(parts):
            if at % 2:
                found.append(part)
                continue
            first, *others = part.split(old)
            found.append(first)
            for other in others:
                found += (new, other)
        parts = found
    return parts


def _compiled(pattern: str, flags: str, replacement: str) -> Expression:
    """Compile the pattern as an expression, because Python's `re` has no time limit."""
    source = (
        f"$replace($, /{_between_slashes(pattern)}/{flags}, {orjson.dumps(replacement).decode()})"
    )
    try:
        return compile_one(source, make("jlens", Limits()), field="pattern")
    except Fault:
        message = f"pattern: {pattern!r} is not a valid JavaScript regular expression"
        raise InvalidConfig(message) from None


def _between_slashes(pattern: str) -> str:
    """Escape slashes, and brackets inside a character class, which would end the pattern early."""
    found: list[str] = []
    in_class = escaped = False
    for letter in pattern:
        if not escaped and (letter == "/" or letter in (_IN_CLASS if in_class else "]")):
            found.append("\\")
        if not escaped and letter in "[]":
            in_class = letter == "["
        escaped = letter == "\\" and not escaped
        found.append(letter)
    return "".join(found)
