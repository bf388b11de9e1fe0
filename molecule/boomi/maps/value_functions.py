"""Translate the string, math and date functions of a map, which depend only on their inputs."""

import json
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import function_files, java_regex
from molecule.boomi.jsonata_text import quote
from molecule.boomi.maps import field_formats
from molecule.boomi.maps.expression_text import HINT, is_constant
from molecule.boomi.translation import UntranslatableError, child, is_set, refuse_other_options
from molecule.boomi.values import Values

_DIGITS_MAX: Final = 6
_EXPRESSIONS: Final = {
    "String2Upper": "$uppercase({0})",
    "String2Lower": "$lowercase({0})",
    "WhitespaceTrim": r'$replace({0}, /^\s+|\s+$/, "")',
    "MathAdd": "$add({0}, {1})",
    "MathSubtract": "$sub({0}, {1})",
    "MathMultiply": "$mul({0}, {1})",
    "MathDivide": r'$replace($div({0}, {1}, 10), /\.?0+$/, "")',
    "MathAbs": '$replace($decimal({0}), "-", "")',
    "MathCeil": "$ceil({0})",
    "MathFloor": "$floor({0})",
    "MathPrecision": "$round_half_up({0}, {1})",
    "CurrentDate": '$now("[Y0001][M01][D01] [H01][m01][s01].[f001]")',
}


def translate(function: Element, output: str, arguments: list[str], values: Values) -> str:
    """Return the expression for one output, given a string expression for each input."""
    kind, translation = function.get("type", ""), values.translation
    if kind in _EXPRESSIONS:
        return _EXPRESSIONS[kind].format(*arguments)
    match kind:
        case "StringConcat":
            return _concatenate(function, arguments)
        case "LeftTrim" | "RightTrim" | "StringAppend" | "StringPrepend":
            return _fix_length(kind, arguments, values)
        case "StringSplit":
            return _split(function, output, arguments[0], values)
        case "StringReplace" | "StringRemove":
            new = constant(arguments[2]) if kind == "StringReplace" else ""
            return _replace(arguments[0], constant(arguments[1]), new)
        case "DateFormat":
            source, target = map(constant, arguments[1:3])
            return field_formats.convert_date(translation, arguments[0], source, target)
        case "NumberFormat":
            number, (source, target) = arguments[0], map(constant, arguments[1:3])
            if source:
                number = field_formats.parse_number(translation, number, source)
            return field_formats.format_number(translation, number, target)
    raise UntranslatableError(f"the map function {kind} has no translation", HINT)


def _concatenate(function: Element, arguments: list[str]) -> str:
    options = function.find("Configuration/*")
    settings = {} if options is None else options.attrib
    refuse_other_options(settings, "delimiter fixedLength")
    text = f"$join([{', '.join(arguments)}], {quote(settings.get('delimiter', ''))})"
    if is_set(settings.get("fixedLength")):
        return f"$substring({text}, 0, {_length(settings['fixedLength'])})"
    return text


def _length(text: str) -> int:
    if not text.strip().isdecimal() or len(text) > _DIGITS_MAX or not int(text):
        raise UntranslatableError(f"the length {quote(text)} is not a positive integer", HINT)
    return int(text)


def _fix_length(kind: str, arguments: list[str], values: Values) -> str:
    text, length = arguments[:2]
    if length == '""' and kind in {"StringAppend", "StringPrepend"}:
        parts = [text, arguments[2]]
        return f"({' & '.join(parts if kind == 'StringAppend' else reversed(parts))})"
    length = str(_length(constant(length))) if is_constant(length) else f"$number({length})"
    if kind in {"StringAppend", "StringPrepend"}:
        fill = constant(arguments[2])
        if not fill:
            raise UntranslatableError(f"{kind} has nothing to fill with", "use `$pad`")
        if kind == "StringPrepend" and len(fill) > 1:
            # Whole copies go in front, so the leftmost one is cut.
            text = f'$pad("", {length} * {len(fill)}, {quote(fill)}) & {text}'
        else:
            text = f"$pad({text}, {'-' if kind == 'StringPrepend' else ''}{length}, {quote(fill)})"
    if kind in {"RightTrim", "StringAppend"}:
        return f"$substring({text}, 0, {length})"
    return function_files.call(values.translation, "keep_right", text, length)


def _split(function: Element, output: str, text: str, values: Values) -> str:
    options = child(function, "Configuration/StringSplit").attrib
    if delimiter := options.get("delimiter"):
        refuse_other_options(options, "delimiter")
        if len(delimiter) > 1 and not _is_plain(delimiter, ""):
            raise UntranslatableError(f"the delimiter {delimiter} may be a pattern", "use `$split`")
        parts = f"$split({text}, {quote(delimiter)})"
    else:
        refuse_other_options(options, "splitLength")
        size = _length(options["splitLength"])
        parts = function_files.call(values.translation, "text_chunks", text, size)
    keys = [port.get("key") for port in function.findall("Outputs/Output")]
    index = keys.index(output)
    return function_files.call(values.translation, "split_part", parts, index, len(keys))


def _is_plain(search: str, replacement: str) -> bool:
    """Return whether Java would treat a pattern and its replacement as literal text."""
    return not (set(search) & set(r"\.[]{}()*+?^$|") or set(replacement) & set("\\$"))


def constant(expression: str) -> str:
    if not is_constant(expression):
        raise UntranslatableError("a map function's setting comes from the document", HINT)
    return str(json.loads(expression))


def _replace(text: str, search: str, new: str) -> str:
    if search and _is_plain(search, new):
        return f"$replace({text}, {quote(search)}, {quote(new)})"
    return f"$replace({text}, {java_regex.literal(search)}, {quote(java_regex.replacement(new))})"
