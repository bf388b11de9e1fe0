"""Translate the functions of a Boomi map, and its cross-reference tables, into expressions."""

import json
from collections.abc import Mapping
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi.jsonata_text import quote
from molecule.boomi.translation import (
    UntranslatableError,
    child,
    is_set,
    refuse_other_options,
)
from molecule.boomi.values import Values, date_picture

_EXPRESSIONS: Final = {
    "String2Upper": "$uppercase({0})",
    "String2Lower": "$lowercase({0})",
    "WhitespaceTrim": r'$replace({0}, /^\s+|\s+$/, "")',
    "MathAdd": "$add({0}, {1})",
    "MathSubtract": "$sub({0}, {1})",
    "MathMultiply": "$mul({0}, {1})",
    "MathDivide": r'$replace($div({0}, {1}, 10), /\.?0+$/, "")',
    "MathAbs": '$replace($decimal({0}), "-", "")',
    "MathCeil": "$ceil($number({0}))",
    "MathFloor": "$floor($number({0}))",
    "MathPrecision": "$round_half_up({0}, $number({1}))",
    "CurrentDate": '$now("[Y0001][M01][D01] [H01][m01][s01].[f001]")',
}
_HINT: Final = "write the field as a JSONata expression, or use a `script` step"


def translate(function: Element, output: str, wired: Mapping[str, str], values: Values) -> str:
    """Return the expression for one output of a function, given its wired inputs by key."""
    kind = function.get("type", "")
    inputs = {}
    for port in function.findall("Inputs/Input"):
        key, default = port.get("key", ""), port.get("default", "")
        if key not in wired:
            inputs[key] = quote(default)
        elif default:
            inputs[key] = f"$or_default($as_text({wired[key]}), {quote(default)})"
        else:
            inputs[key] = f"$as_text({wired[key]})"
    arguments = list(inputs.values())
    if function.get("enabled") == "false":
        raise UntranslatableError(f"the map function {kind} is disabled", "remove its mappings")
    try:
        if kind in _EXPRESSIONS:
            return _EXPRESSIONS[kind].format(*arguments)
        match kind:
            case "StringConcat":
                options = function.find("Configuration/*")
                settings = {} if options is None else options.attrib
                refuse_other_options(settings, "delimiter")
                return f"$join([{', '.join(arguments)}], {quote(settings.get('delimiter', ''))})"
            case "StringReplace" | "StringRemove":
                search = _constant(arguments[1])
                new = _constant(arguments[2]) if kind == "StringReplace" else ""
                if not search or not is_plain_replacement(search, new):
                    raise UntranslatableError(f"{kind} uses a Java regular expression", _HINT)
                return f"$replace({arguments[0]}, {quote(search)}, {quote(new)})"
            case "DateFormat":
                source, target = (date_picture(_constant(mask)) for mask in arguments[1:3])
                instant = f'$instant({arguments[0]}, "UTC", {source})'
                return f'({arguments[0]} != "" ? $format_time({instant}, {target}, "UTC"))'
            case "PropertyGet":
                name, default = _constant(arguments[0]), _constant(arguments[1])
                return values.property(f"process.{name}", default)
            case "DocumentPropertyGet":
                options = child(function, "Configuration/DocumentProperty")
                return values.property(
                    options.get("propertyId", ""), options.get("defaultValue", "")
                )
            case "CrossRefLookup" | "SimpleLookup":
                return _lookup(child(function, "Configuration/*"), output, inputs, values)
    except (IndexError, KeyError, ValueError):
        raise UntranslatableError(f"the map function {kind} is incomplete", _HINT) from None
    raise UntranslatableError(f"the map function {kind} has no translation", _HINT)


def is_plain_replacement(search: str, replacement: str) -> bool:
    """Return whether Java would treat a pattern and its replacement as literal text."""
    return not (set(search) & set(r"\.[]{}()*+?^$|") or set(replacement) & set("\\$"))


def _constant(expression: str) -> str:
    if not expression.startswith('"'):
        raise UntranslatableError("a map function's setting comes from the document", _HINT)
    return str(json.loads(expression))


def _lookup(options: Element, output: str, inputs: Mapping[str, str], values: Values) -> str:
    """Write the table as a custom function, because expressions cannot read `tables/`."""
    translation = values.translation
    table = options.find(".//CrossRefTable")
    name = "lookup"
    if table is None:
        component = translation.require(options.get("crossRefTableId"), "cross-reference table")
        table, name = component.body, translation.names[component.id].replace("-", "_")
    if is_set(table.get("matchType")) and table.get("matchType") != "exact":
        raise UntranslatableError(f"a lookup matches by {table.get('matchType')}", "use `route`")
    rows = [
        [cells.get(str(index), "") for index in range(len(table.findall("ColumnHeaders/*")))]
        for row in table.findall("Rows/row")
        for cells in [{cell.get("colIdx"): cell.get("value", "") for cell in row.iter("ref")}]
    ]
    columns = {port.get("index"): int(port.get("refId", "")) - 1 for port in options.iter("Output")}
    keys = [
        (int(port.get("refId", "")) - 1, inputs[port.get("index", "")])
        for port in options.iter("Input")
    ]
    # Boomi ignores case, and takes the first matching row.
    results: dict[str, str] = {}
    for row in rows:
        key = "\t".join(row[column] for column, _ in keys).lower()
        if key or not is_set(options.get("skipLookupIfNoInputs")):
            results.setdefault(key, row[columns[output]])
    mapping = json.dumps(results, ensure_ascii=False, indent=2)
    source = f"function($key) {{ $lookup({mapping}, $lowercase($key)) }}\n"
    function, number = f"xref_{name}", 1
    while translation.files.setdefault(f"functions/{function}.jsonata", source) != source:
        number += 1
        function = f"xref_{name}_{number}"
    key = ' & "\\t" & '.join(expression for _, expression in keys)
    return f"${function}({key})"
