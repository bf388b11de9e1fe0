"""Find the valid expressions that cannot do what they seem to, whatever the document is."""

import re
from collections.abc import Iterator
from typing import Final

from molecule.definition.mistakes import literal_text
from molecule.definition.mistakes.settings import Mistake, Setting, Severity, Use
from molecule.definition.mistakes.terms import (
    bare,
    chain,
    is_literal,
    is_operator,
    quoted_name,
    text_of,
    with_literal,
)
from molecule.definition.shapes import expressions
from molecule.definition.syntax import expression_hints
from molecule.expression import source_tree
from molecule.expression.evaluator.arithmetic import to_number
from molecule.expression.source_tree import Form, Term, walk
from molecule.model.types.field_types import Family
from molecule.model.types.shapes import UNKNOWN

_ORDERINGS: Final = ("<", "<=", ">", ">=")
_COMPARISONS: Final = ("=", "!=", *_ORDERINGS)
_CONSTANTS: Final = {
    **dict.fromkeys(("True", "TRUE"), "write true"),
    **dict.fromkeys(("False", "FALSE"), "write false"),
    **dict.fromkeys(("None", "NULL", "Null", "nil"), "write null"),
    "undefined": "test a field with $exists(FIELD)",
}
_PICTURE_ARGUMENTS: Final = {
    "$now": 0, "$fromMillis": 1, "$toMillis": 1, "$format_time": 1, "$instant": 2,
    "$format_date": 1, "$parse_date": 1,
}  # fmt: skip
_PICTURE_PARTS: Final = {
    "YYYY": "[Y0001]", "yyyy": "[Y0001]", "%Y": "[Y0001]", "MM": "[M01]", "%m": "[M01]",
    "DD": "[D01]", "dd": "[D01]", "%d": "[D01]", "HH": "[H01]", "hh": "[H01]", "%H": "[H01]",
    "mm": "[m01]", "%M": "[m01]", "ss": "[s01]", "%S": "[s01]",
}  # fmt: skip
_URL_ENCODERS: Final = ((Form.CALL, "$encodeUrlComponent"), (Form.CALL, "$encodeUrl"))
_TYPES: Final = ("string", "number", "boolean", "null", "array", "object", "function")
_PATTERN: Final = re.compile(r"\\[dswDSW.|]|\[\^?\w-\w.*\]|^\^\w|\.[*+]|^/.+/[gi]*$")
_LOCAL_DATE: Final = re.compile(r"[0-9]{1,2}[./-][0-9]{1,2}[./-][0-9]{4}\b")
_WILDCARD: Final = re.compile(r"[%*][^\W\d].*|[%*]@.+|.*[^\W\d][-_ ]?[%*]")
_PICTURE_LETTER: Final = re.compile(r"\[\s*(\w)")

type _Found = Iterator[tuple[str, str]]


def mistakes(source: str, setting: Setting) -> Iterator[Mistake]:
    """Yield the mistakes in one expression of a setting."""
    tree, text = source_tree.parse_completely(source), source.strip()
    if setting.use is Use.KEY and tree.form is Form.STRING:
        what = f"{text} is a string, so the key is the same for every document"
        hint = f"write {quoted_name(tree.text)} to read the field, or ({text}) if that is meant"
        yield Mistake(Severity.ERROR, what, hint)
    if re.fullmatch(r"[0-9]+(?:-[0-9]+)+|[0-9]+/[0-9]+/[0-9]{4}", text):
        hint = f"for a string, write '\"{text}\"'; to calculate, add spaces"
        yield Mistake(Severity.ERROR, f"{text} is calculated as a number", hint)
    if setting.keys[0] == "query" and (bare(tree).form, bare(tree).text) in _URL_ENCODERS:
        what = "a query parameter is encoded anyway, so this one is encoded twice"
        yield Mistake(Severity.ADVICE, what, f"remove {bare(tree).text}")
    for term in walk(tree):
        yield from (Mistake(Severity.ERROR, *one) for one in _of_term(term, source))
        yield from (Mistake(Severity.ADVICE, *one) for one in _suspicions(term, source))


def _suspicions(term: Term, source: str) -> _Found:
    """Yield the forms that are usually mistakes, but can be meant."""
    strings = {at: one.text for at, one in enumerate(term.operands) if one.form is Form.STRING}
    if term.form is Form.STRING:
        own = re.search(r"\$\{([^{}]{1,80})\}", term.text)
        found = (own[0], own[1]) if own else literal_text.placeholder_in(term.text)
        # A string that is only a placeholder is usually what `$replace` searches for.
        if found and (own or found[0] != term.text) and not re.fullmatch(r"\{\d\}", found[0]):
            hint = f'join the parts with &, as in "text " & {found[1]}'
            yield f"{found[0]} is literal text in the string of an expression", hint
    elif is_operator(term, "=", "!=") and _WILDCARD.fullmatch(strings.get(1, "")):
        what = f'{term.text} has no wildcards, so "{strings[1]}" must match exactly'
        yield what, "use $contains with a string or a /regular expression/"
    elif term.form is not Form.CALL:
        return
    elif term.text in ("$replace", "$contains", "$split") and _PATTERN.search(strings.get(1, "")):
        regex = re.sub(r"^/(.+)/[gi]*$", r"\1", strings[1])
        what = f"{term.text} searches for the exact characters {text_of(term.operands[1], source)}"
        yield what, f"write a regular expression without quotes: /{regex}/"
    elif term.text == "$pad" and strings.get(2) == "0" and term.operands[1].form is Form.NUMBER:
        hint = f"write -{term.operands[1].text} to pad on the left"
        yield "$pad adds the zeros on the right", hint
    elif term.text in ("$formatNumber", "$format_decimal") and len(term.operands) == 2:
        if re.fullmatch(r"[#0.]+,0{1,2}\D*", strings.get(1, "")):
            hint = "write a decimal point, and set the separators in a third argument"
            yield f'the comma in "{strings[1]}" groups digits', hint
    elif picture := strings.get(_PICTURE_ARGUMENTS.get(term.text, -1)):
        letters = set(_PICTURE_LETTER.findall(picture))
        if {"d", "M"} <= letters:
            yield f'[d] is the day of the year in "{picture}"', "write [D01] for that of the month"
        elif "h" in letters and "P" not in letters:
            yield f'[h] counts only to 12 in "{picture}"', "write [H01], or add [P] for am and pm"


def _of_term(term: Term, source: str) -> _Found:
    if term.form is Form.NAME and term.text in _CONSTANTS:
        if source[term.position] != "`" and not source[: term.position].endswith("."):
            yield f"{term.text} is read as the name of a field", _CONSTANTS[term.text]
    elif term.form is Form.CALL:
        yield from _of_call(term, source)
    elif is_operator(term, "and", "or"):
        yield from _of_logic(term, source)
    elif is_operator(term, *_COMPARISONS):
        yield from _of_comparison(term, source)
    elif is_operator(term, "+", "-", "*", "/") and any(map(_is_word, term.operands)):
        hint = "join strings with &" if term.text == "+" else "put a field's name in backticks"
        yield f"{term.text} needs numbers, but {text_of(term, source)} has a string", hint
    elif is_operator(term, ".", "[") and term.operands[0].form is Form.OBJECT:
        keys, name = term.operands[0].operands[::2], term.operands[1]
        is_table = all(one.form is Form.STRING for one in keys) and name.form is Form.NAME
        if is_table and name.text not in (one.text for one in keys):
            what = f"{text_of(term, source)} does not look up the value of {name.text}"
            yield what, f"write $lookup({{...}}, {quoted_name(name.text)})"
    elif is_operator(term, "[") and (key := term.operands[1]).form is Form.STRING:
        owner = text_of(term.operands[0], source)
        what = f'["{key.text}"] is a condition that is always true, and selects no field'
        yield what, f"write {owner}.{quoted_name(key.text)}"
    elif is_operator(term, "in") and bare(term.operands[1]).form is Form.STRING:
        if "," in (listed := bare(term.operands[1]).text):
            yield f'"{listed}" is one string, and no list', 'write in ["a", "b"]'
    elif is_operator(term, "??", "?:") and is_operator(rest := term.operands[1], *_COMPARISONS):
        tested = text_of(term._replace(end=rest.operands[0].end), source)
        if is_literal(rest.operands[0]):
            yield f"the comparison belongs to the default of {term.text}", f"write ({tested})"
    if term.form is Form.OBJECT:
        for key, value in zip(term.operands[::2], term.operands[1::2], strict=False):
            if key.form is Form.NAME and (key.text, key.form) == (value.text, value.form):
                what = f"the key {key.text} is an expression, so the field's value becomes the key"
                yield what, f'write "{key.text}" in quotes, or ({key.text}) if that is meant'


def _is_word(term: Term) -> bool:
    """Return whether a term is a string that spells no number."""
    return term.form is Form.STRING and to_number(term.text) is None


def _of_logic(term: Term, source: str) -> _Found:
    for one in term.operands[1:]:
        if one.form in (Form.STRING, Form.NUMBER):
            what = f"`{term.text} {text_of(one, source)}` compares nothing, and gives true or false"
            is_default = not any(is_operator(x, *_COMPARISONS) for x in walk(term.operands[0]))
            is_default &= not is_literal(term.operands[0])
            yield what, "for a default, write ??" if is_default else 'write FIELD in ["a", "b"]'
    left, right = term.operands
    if term.text == "or" and is_operator(right, "and"):
        compared = [one.operands[0] for one in (left, right.operands[0]) if is_operator(one, "=")]
        if len(compared) == 2 and len({text_of(one, source) for one in compared}) == 1:
            what = f"`and` applies only to {text_of(right.operands[0], source)}"
            yield what, "put the comparisons that belong together in parentheses"
    operator, outcome = ("!=", "always") if term.text == "or" else ("=", "never")
    # A number and a string may spell one value, so only literals of one form contradict.
    values: dict[tuple[str, Form], str] = {}
    for one in chain(term, term.text):
        if is_operator(one, operator) and (sides := with_literal(one)):
            field, value = (text_of(side, source) for side in sides)
            if (first := values.setdefault((field, sides[1].form), value)) != value:
                what = f"{field} {operator} {first} {term.text} {field} {operator} {value}"
                other = "and" if term.text == "or" else "or"
                yield f"{what} is {outcome} true", f"join the comparisons with {other}"


def _of_comparison(term: Term, source: str) -> _Found:
    left, right = term.operands
    written = text_of(term, source)
    if is_operator(left, *_COMPARISONS):
        if is_operator(left.operands[1], "&"):
            yield f"& joins strings in {written}", "join conditions with `and`"
        elif right.form is not Form.CONSTANT:
            what = f"{written} compares the true or false of its first comparison"
            yield what, "write two comparisons, and join them with `and`"
    elif right.form is Form.OPAQUE and right.text.startswith("/"):
        hint = f"write $contains({text_of(left, source)}, {right.text})"
        yield f"{term.text} does not match a regular expression", hint
    elif _is_same_field(left, right):
        what = f"{written} compares a field with itself"
        yield what, "write $$.FIELD for the document's field, or keep that value in a variable"
    elif left.form is Form.STRING and is_literal(right):
        what = f'"{left.text}" is a string, so {written} is the same for every document'
        yield what, f"write a field's name without quotes, or in backticks: `{left.text}`"
    elif sides := with_literal(term):
        yield from _of_literal(term, *sides, source)


def _is_same_field(left: Term, right: Term) -> bool:
    """Return whether both sides are one name, which `$.` does not take out of a predicate."""
    names = [
        one.operands[1] if is_operator(one, ".") and one.operands[0].text == "$" else one
        for one in (left, right)
    ]
    return all(one.form is Form.NAME for one in names) and names[0].text == names[1].text


def _of_literal(comparison: Term, other: Term, literal: Term, source: str) -> _Found:
    name, is_string = text_of(other, source), literal.form is Form.STRING
    if comparison.text in _ORDERINGS and is_string and _LOCAL_DATE.match(literal.text):
        hint = 'convert such a date first, as in $parse_date(FIELD, "[D01].[M01].[Y0001]")'
        yield f'"{literal.text}" cannot be ordered as a date', hint
    if other.form is Form.CALL and is_string:
        family = expressions.infer(source[other.position : other.end], UNKNOWN, {}).family
        if family is Family.BOOLEAN or (family is Family.INTEGER and _is_word(literal)):
            yield f'{name} is no string, unlike "{literal.text}"', "remove the quotes"
    if (
        is_string
        and (other.form, other.text) == (Form.CALL, "$type")
        and literal.text not in _TYPES
    ):
        yield f'$type never returns "{literal.text}"', f"the types are {', '.join(_TYPES)}"
    if is_string and other.form is Form.CALL and other.text in ("$lowercase", "$uppercase"):
        cased = literal.text.lower() if other.text == "$lowercase" else literal.text.upper()
        if cased != literal.text and comparison.text not in _ORDERINGS:
            yield f'{name} never equals "{literal.text}"', f'write "{cased}"'


def _of_call(call: Term, source: str) -> _Found:
    arguments = call.operands
    if not call.text and arguments[0].form is Form.NAME:
        name = arguments[0].text
        yield f"{name} is read as a field, and is no function", expression_hints.for_function(name)
    elif call.text == "$" and source.startswith("$(", call.position):
        yield "$(...) does not refer to a step", expression_hints.EARLIER_RESULT
    elif call.text in _PICTURE_ARGUMENTS:
        if (
            call.text in ("$now", "$fromMillis")
            and len(arguments) == _PICTURE_ARGUMENTS[call.text] + 2
        ):
            zone = arguments[-1]
            if zone.form is Form.STRING and "/" in zone.text:
                yield f"{call.text} takes only an offset", f'use $format_time for "{zone.text}"'
        for given in arguments[_PICTURE_ARGUMENTS[call.text] :][:1]:
            for picture in given.operands if given.form is Form.LIST else [given]:
                if picture.form is Form.STRING:
                    yield from _of_picture(picture.text)
    elif call.text == "$lookup" and [one.form for one in arguments] == [Form.OBJECT, Form.STRING]:
        key, keys = arguments[1].text, arguments[0].operands[::2]
        if key not in (one.text for one in keys):
            yield f'the object has no key "{key}"', f"write {quoted_name(key)} to read the field"


def _of_picture(picture: str) -> _Found:
    letters = set(_PICTURE_LETTER.findall(picture))
    if not letters:
        meant = re.sub("|".join(_PICTURE_PARTS), lambda part: _PICTURE_PARTS[part[0]], picture)
        example = meant if meant != picture else "[Y0001]-[M01]-[D01]"
        yield f'the date picture "{picture}" is literal text', f'write "{example}"'
    elif doubled := re.search(r"\[(YY+|MM|DD|HH|mm|ss)\]", picture):
        yield f"{doubled[0]} is no part of a picture", "write [Y0001]-[M01]-[D01] [H01]:[m01]:[s01]"
    elif "m" in letters and letters & {"Y", "D"} and not letters & {"M", "H", "h"}:
        yield f'[m] is the minute in "{picture}"', "write [M01] for the month"
    elif re.search(r"\[[Hh][^\]]*\]:\[M", picture):
        yield f'[M] is the month in "{picture}"', "write [m01] for the minute"
