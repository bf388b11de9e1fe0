"""Suggest the JSONata for an invalid expression that is written in another language."""

import re
from typing import Final

from molecule.definition.syntax.findings import did_you_mean
from molecule.expression.engine import STANDARD_FUNCTIONS
from molecule.expression.errors import ExpressionError

EARLIER_RESULT: Final = (
    "keep an earlier step's result with `output: {into: NAME}`, and read it as NAME"
)
_BY_NAME: Final = "read a field of the document by its name, as in customer.email"
_FUNCTIONS: Final = {
    **dict.fromkeys(("json", "input", "item", "items", "states", "msg", "payload"), _BY_NAME),
    **dict.fromkeys(("node", "steps"), EARLIER_RESULT),
    **dict.fromkeys(("env", "vars"), "write $environment.values.NAME, or $variables.NAME"),
    **dict.fromkeys(("touppercase", "upper"), "write $uppercase(FIELD)"),
    **dict.fromkeys(("tolowercase", "lower"), "write $lowercase(FIELD)"),
    **dict.fromkeys(("includes", "indexof"), 'write $contains(FIELD, "a"), or "a" in LIST'),
    **dict.fromkeys(("startswith", "endswith"), "write $contains(FIELD, /^a/), or /a$/"),
    **dict.fromkeys(("parseint", "parsefloat", "int", "float", "tonumber"), "write $number(FIELD)"),
    **dict.fromkeys(("tostring", "str"), "write $string(FIELD)"),
    **dict.fromkeys(("len", "size"), "write $count(LIST), or $length(STRING)"),
    **dict.fromkeys(("slice", "substr", "left"), "write $substring(FIELD, START, LENGTH)"),
    **dict.fromkeys(
        ("date", "today", "toisostring"), 'write $now(), or $local_date($now(), "UTC")'
    ),
    **dict.fromkeys(("if", "iif"), "write CONDITION ? A : B"),
    **dict.fromkeys(("coalesce", "ifnull", "nvl"), "write FIELD ?? DEFAULT"),
    "concat": "join strings with &",
    "tofixed": 'write $formatNumber(FIELD, "0.00")',
    "stringify": "write $serialize(FIELD)",
    "strip": "write $trim(FIELD)",
}
_WITHOUT_MARKS: Final = f"write the expression without {{{{ }}}} or other marks, and {_BY_NAME}"
_STRINGS: Final = re.compile(r"\"(?:[^\"\\]|\\.)*\"|'(?:[^'\\]|\\.)*'|`[^`]*`")
_SYNTAX: Final = (
    (r"\$\{", "this setting is an expression already, so write it without ${ and }"),
    (r"^=?\{[{%]|^#\[|^\{\s*[\w.$]+\s*$", _WITHOUT_MARKS),
    (r"!==|<>", "write != to compare"),
    (r"==", "write = to compare"),
    (r"&&", "write and instead of &&"),
    (r"\|\|", "write or instead of ||, ?? for a default, or & to join strings"),
    (r"=>", "write >= to compare, or function($item) { ... } for a function"),
    (r"\?\.", "write . instead of ?. because a path through a missing field gives no value"),
    (r"\[\s*[?*]", "write LIST.FIELD for all items, or LIST[CONDITION] for some"),
    (r"\s(?:AND|OR|IN)\s", "write and, or and in in lower case"),
    (r"(?i)\sis\s+(?:not\s+)?(?:null|none|empty)\b", "write = null or != null"),
    (r"(?i)!(?!=)|(?:^|\s)not\s", "write $not(CONDITION)"),
    (r"\sin\s*\(", 'write a list in square brackets: FIELD in ["a", "b"]'),
    (r"(?i)\s(?:like|contains)\s", 'write $contains(FIELD, "text")'),
    (r"(?i)\sbetween\s", "write FIELD >= LOW and FIELD <= HIGH"),
    (r"(?i)(?:^|\s)(?:if|case)\s.*\s(?:then|else)\s", "write CONDITION ? A : B"),
    (r"\w\s*\|\s*\w", "call a function instead of a filter, as in $uppercase(FIELD)"),
    (r"^new\s+Date", _FUNCTIONS["date"]),
    (r"\.[0-9]", "select an item with [0], or put a name that starts with a digit in backticks"),
)
_WORDS: Final = re.compile(r"(?!.* [-+/](?: |$))[\w+][\w @:/.,+!-]*")


def for_function(name: str) -> str:
    """Return the hint for a call of a function that lacks its `$`, or that another language has."""
    if name.lower() in STANDARD_FUNCTIONS or name in STANDARD_FUNCTIONS:
        return f"write ${name if name in STANDARD_FUNCTIONS else name.lower()}(...)"
    similar = did_you_mean(f"${name}", (f"${one}" for one in STANDARD_FUNCTIONS), or_all=False)
    return _FUNCTIONS.get(name.lower()) or similar or "a function's name starts with $"


def for_error(error: ExpressionError, source: str) -> str:
    """Return the hint for an error in `source`, which is the error's own if none is better."""
    if error.code == "unknown_name":
        return _FUNCTIONS.get(error.message.rpartition("$")[2].lower(), error.hint)
    if error.hint or error.limit or not error.code.startswith("S0"):
        return error.hint
    source = source.strip()
    code = _STRINGS.sub('""', source)
    if hint := next((hint for pattern, hint in _SYNTAX if re.search(pattern, code)), ""):
        return hint
    if len(source) <= 80 and _WORDS.fullmatch(source):
        return f"put a string in quotes ('\"{source}\"'), or a field's name in backticks"
    return "put a name that has a space in backticks" if re.search(r"\w +\w", code) else ""
