"""Find literal text that was meant to be replaced by a value."""

import json
import re
from collections.abc import Callable, Iterator
from itertools import pairwise
from typing import Final

from molecule.definition.mistakes.settings import Mistake, Setting, Severity
from molecule.expression.engine import STANDARD_FUNCTIONS
from molecule.expression.expression import Expression

IsField = Callable[[str], bool]
"""Returns whether the documents have a single value at a dotted path."""

_PATH: Final = r"[^\W\d]\w*(?:\.[^\W\d]\w*)*"
_OF_OTHER_TOOLS: Final = re.compile(
    r"\{\{(?P<braces>[^{}]{1,200})\}\}"
    r"|\{%(?P<percent>[^%]{1,200})%\}"
    r"|<%=(?P<angle>[^%]{1,200})%>"
    r"|#\[(?P<mule>(?:payload|vars|attributes)\b[^\]]{0,200})\]"
    r"|[#@]\{(?P<sign>[^\W\d][^{}:;]{0,200})\}"
    r"|(?<![\w$\])}\\])\{(?P<position>[0-9])\}"
    r"|(?<![\w$])(?P<variable>\$(?:json|input|node|states)(?:\.\w+|\[[^\]]{1,80}\])+)"
    rf"|(?P<root>^\$\$?\.{_PATH}$)"
    rf"|\$\((?P<parentheses>{_PATH})\)"
)
_THEIR_DOCUMENT: Final = re.compile(
    r"^(?:\$json|\$input\.item\.json|\$states\.input|(?:msg\.)?payload|\$\$?)\.(?=\w)"
)
_OWN_VARIABLE: Final = re.compile(
    r"(?<![\w$])\$(?:(?:variables|trigger|properties|parent|environment|execution|error|result)"
    rf"(?:\.\w+)+|(?:{'|'.join(STANDARD_FUNCTIONS)})\([^()]{{0,200}}\))"
)
_IN_PATH: Final = re.compile(rf"(?<!\$)\{{({_PATH})\}}|(?<=/):({_PATH})(?=/|$)")
_MARKED_NAME: Final = re.compile(
    rf"(?<![\w$])\$({_PATH})|(?<![\w$])\{{ ?({_PATH}) ?\}}|%({_PATH})%|^[:@=]({_PATH})$"
    rf"|(?<![\w\]])\[({_PATH})\](?![(\[=])|<({_PATH})>"
)
_GRAPHQL: Final = re.compile(r"^\s*(?:query\b|mutation\b|\{\s*\w+\s*[({])")
_OPERAND: Final = rf"(?:{_PATH}|[0-9.]+|\"[^\"]*\"|'[^']*')"
_FORMULA: Final = re.compile(rf"{_OPERAND}(?: [-+*/&] {_OPERAND})+")
_AFTER_VALUE: Final = re.compile(r"\.\w+\([^()]{0,80}\)|\.length\b|\[[0-9]+\](?:\.\w+)*$")
_CALCULATION: Final = re.compile(r" ?[*+] ?(?:[0-9.]+)?| [-/] [0-9]+(?:\.[0-9]+)?")
_TEXT_LENGTH_MAX: Final = 20_000


def placeholder_in(text: str) -> tuple[str, str] | None:
    """Return the first placeholder of another tool, and the field that it names or `FIELD`."""
    for match in _OF_OTHER_TOOLS.finditer(text[:_TEXT_LENGTH_MAX]):
        inner = _THEIR_DOCUMENT.sub("", match[str(match.lastgroup)].strip())
        # JSON and CSS have such braces too.
        if not re.match(r"\"[^\"]*\"\s*:", inner):
            return match[0], inner if re.fullmatch(_PATH, inner) else "FIELD"
    return None


def by_syntax(setting: Setting) -> Iterator[Mistake]:
    """Yield the mistakes of a template's string that show without any document."""
    parts = setting.parts
    for text in _texts(setting):
        if found := placeholder_in(text):
            # Patterns, JSONPath and shell commands look like the other placeholders.
            is_certain = found[0].startswith(("{{", "{%", "<%=", "#[", "$json", "$input", "$node"))
            yield _placeholder(*found) if is_certain else _literal(*found)
        elif match := _OWN_VARIABLE.search(text):
            yield _placeholder(match[0], match[0])
        elif setting.keys in (("path",), ("url",)) and (match := _IN_PATH.search(text)):
            yield _placeholder(match[0], match[1] or match[2])
        elif r"\n" in text and not re.search(r'\\[^nrt]|"|:\\', text) and len(setting.keys) == 1:
            hint = "for a line break, put the YAML string in double quotes or write it as a | block"
            yield Mistake(Severity.ADVICE, r"\n is literal text here", hint)
    for value, rest in pairwise(parts):
        if isinstance(value, Expression) and isinstance(rest, str) and _AFTER_VALUE.match(rest):
            what = f"{rest[:40]} is literal text here, because it follows the closing brace"
            yield Mistake(Severity.ADVICE, what, "calculate inside ${...}")
    if _is_calculation(parts):
        formula = "".join(one if isinstance(one, str) else one.source.strip() for one in parts)
        what = "the operator is literal text here, so the result is a string"
        yield Mistake(Severity.ADVICE, what, f"write `${{{formula}}}` to calculate")
    if isinstance(whole := setting.value, str) and setting.keys[0] != "headers":
        if re.fullmatch(r'"[\w .-]+"', whole) and setting.keys[0] != "query":
            what = f"the quotes of {whole} are part of the text, because this is no expression"
            yield Mistake(Severity.ADVICE, what, f"write {whole} with one pair")
        elif (whole == setting.keys[-1] and len(setting.keys) > 1 and setting.may_name_field) or (
            _FORMULA.fullmatch(whole) and re.search(r"[\"'] [&+] |[&+] [\"']", whole)
        ):
            yield _literal(whole, whole)


def by_fields(setting: Setting, is_field: IsField) -> Iterator[Mistake]:
    """Yield the mistakes of a template's string that the fields of its documents reveal."""
    whole = setting.value
    if isinstance(whole, str) and len(whole) <= 200 and setting.may_name_field:
        names = re.findall(_PATH, re.sub(r"\"[^\"]*\"|'[^']*'", "", whole))
        if is_field(whole):
            yield _literal(whole, whole if re.fullmatch(_PATH, whole) else f"`{whole}`")
        elif _FORMULA.fullmatch(whole) and names and all(map(is_field, names)):
            yield _literal(whole, whole)
    for text in _texts(setting):
        for match in () if _GRAPHQL.match(text) else _MARKED_NAME.finditer(text):
            is_markup = match[0][0] == "<" and any("</" in one for one in _texts(setting))
            if not is_markup and is_field(name := match[match.lastindex or 0]):
                yield _literal(match[0], name)
                break


def _texts(setting: Setting) -> Iterator[str]:
    # A literal `${` was escaped on purpose, so the text is a template for another system.
    texts = (one for one in setting.parts if isinstance(one, str) and "${" not in one)
    return (text[:_TEXT_LENGTH_MAX] for text in texts)


def _is_calculation(parts: tuple[str | Expression, ...]) -> bool:
    texts = [one for one in parts if isinstance(one, str)]
    if not texts or isinstance(parts[0], str) or not all(map(_CALCULATION.fullmatch, texts)):
        return False
    # A bare `*` or `+` is usually a wildcard or a separator.
    return all(text[0] == " " for text in texts) and str(parts[-1])[-1] not in "*+ "


def _literal(text: str, meant: str) -> Mistake:
    hint = f"write `${{{meant}}}` to insert its value"
    return Mistake(Severity.ADVICE, f"{text[:80]} is literal text here", hint)


def _placeholder(text: str, meant: str) -> Mistake:
    _, what, hint = _literal(text, meant)
    return Mistake(Severity.ERROR, what, f"{hint}, or `${{{json.dumps(text)}}}` to keep the text")
