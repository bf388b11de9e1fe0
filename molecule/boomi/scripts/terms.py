"""The values of a script as typed JSONata expressions, and Java's operations on them."""

import json
import re
from dataclasses import dataclass
from typing import Final, Literal

from molecule.boomi import java_regex
from molecule.boomi.jsonata_text import is_never_time, quote
from molecule.boomi.scripts.tokens import unsupported

_LENGTH_MAX: Final = 4_000

Type = Literal["string", "integer", "boolean", "null", "object", "mixed"]


@dataclass(frozen=True, slots=True)
class Term:
    """An expression that has no result where the script has null. An object has only a name."""

    text: str
    type: Type
    is_optional: bool = False
    is_compound: bool = False
    present_if_true: frozenset[str] = frozenset()
    present_if_false: frozenset[str] = frozenset()
    """The expressions that a condition proves to have a result."""

    def __post_init__(self) -> None:
        if len(self.text) > _LENGTH_MAX:
            raise unsupported("a calculation that is too long for one expression")

    def __str__(self) -> str:
        """Return the expression as an operand."""
        return f"({self.text})" if self.is_compound else self.text

    @property
    def constant(self) -> str:
        """The value of a term that must be a string literal."""
        if not re.fullmatch(r'"(?:[^"\\]|\\.)*"', self.text):
            raise unsupported("a computed value as a name, pattern or replacement")
        return str(json.loads(self.text))


NULL: Final = Term("()", "null", is_optional=True)
TRUE: Final = Term("true", "boolean")
FALSE: Final = Term("false", "boolean")
MIXED: Final = Term("", "mixed")
"""A variable whose type depends on the path taken. Reading it is not translated."""

_STRING_METHODS: Final[dict[tuple[str, ...], tuple[str, Type]]] = {
    ("toUpperCase",): ("$uppercase({0})", "string"),
    ("toLowerCase",): ("$lowercase({0})", "string"),
    ("trim",): (r'$replace({0}, /^[\x00- ]+|[\x00- ]+$/, "")', "string"),
    ("length",): ("$java_length({0})", "integer"),
    ("size",): ("$java_length({0})", "integer"),
    ("isEmpty",): ("$not($length({0}))", "boolean"),
    ("toInteger",): ("$java_integer($trim({0}))", "integer"),
    ("toLong",): ("$java_integer($trim({0}))", "integer"),
    ("concat", "string"): ("$join([{0}, {1}])", "string"),
    ("contains", "string"): ("$contains({0}, {1})", "boolean"),
    ("startsWith", "string"): ("$starts_with({0}, {1})", "boolean"),
    ("endsWith", "string"): ("$ends_with({0}, {1})", "boolean"),
    ("substring", "integer"): ("$java_substring({0}, {1}, $length({0}))", "string"),
    ("substring", "integer", "integer"): ("$java_substring({0}, {1}, {2})", "string"),
}
FUNCTIONS: Final = {
    "java_integer": """\
/* The integer that a text holds. Any other text is an error. */
function($text) {
  $contains($as_text($text), /^[-+]?[0-9]+$/)
    ? $number($replace($text, "+", ""))
    : $error("a script needs an integer, but got '" & $text & "'")
}
""",
    "leading_integer": """\
/* Like JavaScript's parseInt, with no result in place of NaN. */
function($text) {
  $number($replace($match($as_text($text), /^\\s*(0x[0-9a-f]+|[-+]?[0-9]+)/i).groups[0], "+", ""))
}
""",
    "java_length": """\
/* The length of a text in Java, where a character such as an emoji counts twice. */
function($text) { $length($text) + $count($split($encodeUrlComponent($text), "%F")) - 1 }
""",
    "java_substring": """\
/* A part of a text. As in Java, a position outside the text is an error. */
function($text, $start, $end) {
  $start < 0 or $start > $end or $end > $length($text)
    ? $error("a script's substring from " & $start & " to " & $end & " is outside the text")
    : $substring($text, $start, $end - $start)
}
""",
    "starts_with": "function($text, $start) { $substring($text, 0, $length($start)) = $start }\n",
    "ends_with": """\
function($text, $end) { $end = "" or $substring($text, -$length($end)) = $end }
""",
}
"""The custom functions that terms call."""


def string(text: str) -> Term:
    return Term(quote(text), "string")


def required(term: Term, type_: Type) -> Term:
    """Return a term that fails where Java would throw for null."""
    if term.type != type_:
        raise unsupported(f"a value of type {term.type} as {type_}")
    if not term.is_optional:
        return term
    return Term(f'$require({term.text}, "a script uses a value that is not set")', type_)


def as_string(term: Term) -> Term:
    """Convert a term to a string, and leave null as it is."""
    if term.type in {"string", "null"}:
        return term
    if term.type not in {"integer", "boolean"}:
        raise unsupported("an object, or a variable with several types, as a string")
    return Term(f"$string({term.text})", "string", term.is_optional)


def exists(term: Term) -> Term:
    if not term.is_optional or term == NULL:
        return FALSE if term == NULL else TRUE
    return Term(f"$exists({term.text})", "boolean", present_if_true=frozenset({term.text}))


def truth(term: Term) -> Term:
    if term.type in {"null", "object"}:
        return exists(term)
    if term.type == "boolean" and not term.is_optional:
        return term
    tested = f"$length({term.text})" if term.type == "string" else term.text  # "0" is true.
    return Term(f"$boolean({tested})", "boolean", present_if_true=frozenset({term.text}))


def negation(term: Term) -> Term:
    if term in (TRUE, FALSE):
        return FALSE if term == TRUE else TRUE
    negated = re.fullmatch(r"\$not\((\$exists\([^()]*\))\)", term.text)
    text = negated[1] if negated else f"$not({term.text})"
    return Term(text, "boolean", False, False, term.present_if_false, term.present_if_true)


def both(left: Term, right: Term) -> Term:
    if left == TRUE:
        return right
    present = left.present_if_true | right.present_if_true
    return Term(f"{left} and {right}", "boolean", is_compound=True, present_if_true=present)


def either(left: Term, right: Term) -> Term:
    present = left.present_if_false | right.present_if_false
    return Term(f"{left} or {right}", "boolean", is_compound=True, present_if_false=present)


def choice(condition: Term, then: Term, otherwise: Term) -> Term:
    if then == otherwise or condition in (TRUE, FALSE):
        return otherwise if condition == FALSE else then
    if (then, otherwise) == (TRUE, FALSE):
        return condition
    types = {term.type for term in (then, otherwise) if term != NULL}
    if len(types) != 1 or types & {"object", "mixed"}:
        return MIXED
    is_optional = (then.is_optional and then.text not in condition.present_if_true) or (
        otherwise.is_optional and otherwise.text not in condition.present_if_false
    )
    text = f"{condition} ? {then}" + ("" if otherwise == NULL else f" : {otherwise}")
    return Term(text, types.pop(), is_optional, is_compound=True)


def equality(left: Term, right: Term) -> Term:
    if NULL in (left, right):
        return negation(exists(right if left == NULL else left))
    if left.type != right.type or left.type == "object":
        raise unsupported(f"a comparison of {left.type} and {right.type}")
    if left.type == "string" and not any(is_never_time(one.text) for one in (left, right)):
        return Term(f"$same_text({left.text}, {right.text})", "boolean")
    return Term(f"{left} = {right}", "boolean", is_compound=True)


def string_method(name: str, subject: Term, arguments: list[Term]) -> Term:
    """Return the result of a method of `java.lang.String`."""
    subject = required(subject, "string")
    match name, arguments:
        case "equals", [other]:
            return equality(subject, other)
        case "equalsIgnoreCase", [Term(type="string") as other]:
            text = f"$lowercase({subject.text}) = $lowercase({other.text})"
            return Term(text, "boolean", is_compound=True)
        case "matches", [pattern]:
            regex = java_regex.literal(pattern.constant, whole=True)
            return Term(f"$contains({subject.text}, {regex})", "boolean")
        case "replace", [old, new] if old.constant:
            text = f"$replace({subject.text}, {old}, {required(new, 'string').text})"
            return Term(text, "string")
        case "replaceAll" | "replaceFirst", [pattern, new]:
            regex, limit = java_regex.literal(pattern.constant), ", 1" * (name == "replaceFirst")
            replacement = quote(java_regex.replacement(new.constant))
            return Term(f"$replace({subject.text}, {regex}, {replacement}{limit})", "string")
    signature = (name, *(argument.type for argument in arguments))
    if signature not in _STRING_METHODS:
        raise unsupported(f"the method `{name}`")
    form, type_ = _STRING_METHODS[signature]
    texts = (required(argument, argument.type).text for argument in (subject, *arguments))
    return Term(form.format(*texts), type_)


def javascript_method(name: str, subject: Term, arguments: list[Term]) -> Term:
    """Return the result of a string method that differs between JavaScript and Java."""
    text = required(subject, "string").text
    bounds = sorted(int(argument.text) for argument in arguments if argument.text.isdecimal())
    match name, arguments:
        case "trim", []:
            return Term(rf'$replace({text}, /^\s+|\s+$/, "")', "string")
        case "replace", [old, new] if old.constant and "$" not in new.constant:
            return Term(f"$replace({text}, {old}, {new}, 1)", "string")
        case "substring", [_] | [_, _] if len(bounds) == len(arguments):
            length = "".join(f", {end - bounds[0]}" for end in bounds[1:])
            return Term(f"$substring({text}, {bounds[0]}{length})", "string")
    raise unsupported(f"the method `{name}` with these arguments")
