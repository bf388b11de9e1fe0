"""Translate Boomi's parameter values, comparisons and message text into expressions.

Invariant: text from the export enters an expression only through `quote` or `field_name`, and a
template only through `literal`.
"""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final
from xml.etree.ElementTree import Element

from molecule.boomi import (
    caches,
    cross_references,
    date_masks,
    function_files,
    java_regex,
    profile_values,
    profiles,
    properties,
)
from molecule.boomi.jsonata_text import is_never_time, literal, quote
from molecule.boomi.runtime_values import RuntimeValues
from molecule.boomi.sql import sql_lookups
from molecule.boomi.translation import (
    CREDENTIAL_HINT,
    Finding,
    PathState,
    Step,
    Translation,
    UntranslatableError,
    child,
    is_set,
    whole_number,
)
from molecule.expression.places import has_syntax

FUNCTIONS: Final = {
    "as_text": (
        "/* A value as Boomi sees it: a string, which is empty if the value is missing. */\n"
        "function($value) {\n"
        '  "" & ($type($value) = "number" ? $decimal($value) /* without an exponent */ : $value)\n'
        "}\n"
    ),
    "as_json": (
        "/* A document as JSON, whether or not it is already parsed. */\n"
        "function($value) {\n"
        '  $type($value) = "string" ? $parse($replace($value, /^\\ufeff/, "")) : $value\n'
        "}\n"
    ),
    "or_default": (
        "/* The value, or the default if the value is missing or empty. */\n"
        'function($value, $default) { $as_text($value) = "" ? $default : $value }\n'
    ),
    "or_null": (
        "/* A value in a message, where Boomi writes null for one that it does not find. */\n"
        'function($value) { $exists($value) ? $as_text($value) : "null" }\n'
    ),
    "text_field": (
        "/* A map's text field, which is left out if it is empty. */\n"
        "function($value) {\n"
        '  $as_text($value) != "" ? ($type($value) = "string" ? $value : $as_text($value))\n'
        "}\n"
    ),
    "number_field": (
        "/* A map's number field, which is left out if it is empty. */\n"
        "function($value) {(\n"
        '  $text := $trim($replace($replace(" " & $as_text($value), " .", " 0."), "-.", "-0."));\n'
        "  $text ? $parse($string($decimal($text)))\n"
        ")}\n"
    ),
    "boolean_field": (
        "/* A map's boolean field, which is left out if it is empty. */\n"
        'function($value) { $as_text($value) != "" ? $lowercase($as_text($value)) = "true" }\n'
    ),
    "same_text": (
        "/* Whether two strings have the same characters. `=` alone compares times by value. */\n"
        'function($a, $b) { $a = $b and " " & $a = " " & $b }\n'
    ),
    "compare": (
        "/* -1, 0 or 1. Two numbers are compared as numbers, and other values as strings. */\n"
        "function($a, $b) {(\n"
        "  $numeric := $contains($a, /^-?[0-9]+(\\.[0-9]+)?$/)\n"
        "    and $contains($b, /^-?[0-9]+(\\.[0-9]+)?$/);\n"
        '  $x := $numeric ? $number($a) : " " & $a; /* The space keeps a date a string. */\n'
        '  $y := $numeric ? $number($b) : " " & $b;\n'
        "  $x < $y ? -1 : $x > $y ? 1 : 0\n"
        ")}\n"
    ),
}
"""The custom functions that translated processes call."""

_ORDERINGS: Final = {
    "greaterthan": ">",
    "greaterthaneq": ">=",
    "lessthan": "<",
    "lessthaneq": "<=",
}
_LOOKUPS: Final = frozenset({"profile", "crossref", "documentcache"})
_MATCHES_WILDCARDS: Final = r"""/* Whether a line matches a pattern with * and ?. */
function($text, $pattern) {(
  $end := $length($text);
  $reached := $reduce($split($pattern, ""), function($offsets, $sign) {
    $sign = "*" ? [$min($offsets)..$end]
      : [$offsets[$ < $end and ($sign = "?" or $substring($text, $, 1) = $sign)].($ + 1)]
  }, [0]);
  $end in $reached and $not($contains($text, /[\r\n]/))
)}
"""
_BYTE_COUNT: Final = """\
/* The size of a text in UTF-8. Percent-encoding writes each byte as one or three characters. */
function($text) {(
  $encoded := $encodeUrlComponent($text);
  $string(2 * $length($replace($encoded, "%", "")) - $length($encoded))
)}
"""


@dataclass(frozen=True, slots=True)
class Values:
    """Translates the values that a shape reads at one point of a process."""

    translation: Translation
    state: PathState
    process_name: str
    """The name of the process in Boomi."""
    findings: list[Finding] = field(default_factory=list)
    """The report entries of the shape."""
    before: list[Step] = field(default_factory=list)
    """The steps that fetch values for the shape, and therefore run before it."""

    def review(self, reason: str, suggestion: str) -> None:
        """Report a difference from Boomi that the user should check."""
        self.findings.append(("review", reason, suggestion))

    @property
    def json_root(self) -> str:
        return "$" if self.state.parsed else "$as_json($)"

    def parameter(self, element: Element) -> str:
        """Return a string expression for a `parametervalue` or a similar element."""
        if is_set(element.get("usesEncryption")):
            raise UntranslatableError("a value is encrypted", CREDENTIAL_HINT)
        runtime = RuntimeValues(self.translation, self.process_name, self.before, self.findings)
        match kind := element.get("valueType"):
            case "static":
                return quote(child(element, "staticparameter").get("staticproperty", ""))
            case "current":
                return "$as_text($)"
            case "track":
                return self._tracked(child(element, "trackparameter"))
            case "process":
                process = child(element, "processparameter")
                return self.property(
                    f"process.{process.get('processproperty')}",
                    process.get("processpropertydefaultvalue", ""),
                )
            case "definedparameter":
                defined = child(element, "definedprocessparameter")
                id_ = f"{defined.get('componentId')}@{defined.get('propertyKey')}"
                return self.property(f"definedprocess.{id_}")
            case "profile" | "crossref" | "documentcache":
                return f"$as_text({self._lookup(element)})"
            case "sql" | "sp":
                return sql_lookups.parameter(child(element, f"{kind}parameter"), self)
            case "execution" | "date" | "unique" | "keygen":
                return runtime.parameter(element)
        raise UntranslatableError(
            f"a value of type {kind} has no translation",
            "fetch the value in an earlier step, or put it in the environment's `values`",
        )

    def property(self, id_: str, default: str = "") -> str:
        """Return a string expression for a document or process property."""
        kind, _, name = id_.partition(".")
        if id_ == "meta.base.catcherrorsmessage" and self.state.in_catch:
            return "$error.message"
        if id_ == "meta.base.size":
            self.review("the size is that of UTF-8 text, or of JSON without spaces", "check limits")
            function = function_files.define(self.translation, "byte_count", _BYTE_COUNT)
            return f"{function}($as_text($))"
        if properties.is_secret(name, default):
            raise UntranslatableError(f"the default of {id_} may be a secret", CREDENTIAL_HINT)
        if kind == "process":
            value = properties.read_dynamic(self.translation, name)
        elif kind == "definedprocess":
            component_id, _, key = name.partition("@")
            item = properties.defined(self.translation, component_id, key)
            if item.default is None:
                self.review(f"the step fails without the secret {item.name}", CREDENTIAL_HINT)
            value = properties.read_defined(self.translation, self.process_name, item)
        elif kind == "dynamicdocument" or id_ in self.state.properties:
            value = properties.property_path(id_)
        else:
            raise UntranslatableError(
                f"no earlier step on this path provides the property {id_}",
                "use `set` to copy it from the result of the step that knows it",
            )
        value = f"$as_text({value})"
        return f"$or_default({value}, {quote(default)})" if default else value

    def assignment(self, id_: str, expression: str, *, persist: bool = False) -> Step:
        """Return the step that sets a document or process property."""
        step = properties.assignment(
            self.translation, self.process_name, id_, expression, persist=persist
        )
        declared = self.translation.process_fields.get(self.process_name, {}).get("variables", {})
        if any(declared.get(name, {}).get("persist") for name in step["set"]):
            self.review(
                "a persisted property starts without Boomi's value, and is saved only on success",
                "give the variable an `initial` value; use `table.put` if failures must save it",
            )
        return step

    def cache_keys(self, element: Element) -> dict[str, str]:
        """Return a string expression for each `cacheKeyValue` of an element, by key ID."""
        return {
            key.get("cacheKeyId", ""): self.parameter(child(key, "parametervalue"))
            for key in element.findall("cacheKeyValues/cacheKeyValue")
        }

    def cache_lookup(
        self,
        cache_id: str | None,
        index_id: str | None,
        keys: Mapping[str, str],
        element_key: str | None,
    ) -> str:
        """Return an expression for an element of a cached document. A miss has no result."""
        cache = caches.read(self.translation, cache_id)
        return caches.lookup(self.translation, cache, cache.matches(index_id, keys), element_key)

    def decide(self, kind: str, left: Element, right: Element) -> str:
        """Return the condition of a Decision shape."""
        first, second = self.parameter(left), self.parameter(right)
        if kind == "wildcard" and right.get("valueType") != "static":
            function = function_files.define(self.translation, "matches", _MATCHES_WILDCARDS)
            return f"{function}({first}, {second})"
        if properties.is_secret(first, second) and right.get("valueType") == "static":
            raise UntranslatableError("a value is compared with a secret", CREDENTIAL_HINT)
        return comparison(kind, first, second)

    def message(self, text: str, parameters: Sequence[Element]) -> list[str | tuple[str]]:
        """Split Java MessageFormat text into literal strings and one-item expression tuples."""
        arguments: dict[int, str] = {}

        def argument(number: int) -> str:
            if not 1 <= number <= len(parameters):
                raise UntranslatableError(f"{{{number}}} has no parameter", "write the text again")
            if number not in arguments:
                element = parameters[number - 1]
                is_lookup = element.get("valueType") in _LOOKUPS
                arguments[number] = (
                    f"$or_null({self._lookup(element)})" if is_lookup else self.parameter(element)
                )
            return arguments[number]

        parts = message_parts(text, argument)
        if any(isinstance(part, str) and properties.contains_secret(part) for part in parts):
            raise UntranslatableError("the message may contain a secret", CREDENTIAL_HINT)
        return parts

    def _tracked(self, element: Element) -> str:
        id_, default = element.get("propertyId", ""), element.get("defaultValue", "")
        if id_.startswith("process."):
            # Boomi finds no process property on a document, and does not apply the default.
            return '""'
        if default and id_.startswith("dynamicdocument."):
            if properties.is_secret(id_, default):
                raise UntranslatableError(f"the default of {id_} may be a secret", CREDENTIAL_HINT)
            return f"$as_text({properties.property_path(id_)} ?? {quote(default)})"
        return self.property(id_, default)

    def _lookup(self, parameter: Element) -> str:
        """Return the expression for a value that may be missing."""
        if parameter.get("valueType") == "profile":
            return self._profile_element(child(parameter, "profileelement"))
        if parameter.get("valueType") == "crossref":
            element = child(parameter, "crossrefparameter")
            inputs = {
                whole_number(item, "elementToSetId"): self.parameter(item)
                for item in element.findall("inputs/*")
            }
            return cross_references.parameter(self.translation, element, inputs)
        element = child(parameter, "documentcacheparameter")
        return self.cache_lookup(
            element.get("docCache"),
            element.get("docCacheIndex"),
            self.cache_keys(element),
            element.get("elementId"),
        )

    def _profile_element(self, element: Element) -> str:
        profile = profiles.read(self.translation.require(element.get("profileId"), "profile"))
        if any("taglist" in name.lower() and is_set(value) for name, value in element.items()):
            raise UntranslatableError("a value has an instance identifier", "use `list[test]`")
        key = element.get("elementId")
        value = profile_values.first(self.translation, profile, key, "$", parsed=self.state.parsed)
        node = profile.node(key)
        if node.data_type == "datetime" and (node.column or node.mask):
            self.review(f"a date is read as {date_masks.INTERNAL}", "compare it with Boomi's")
            if node.column:
                return sql_lookups.internal_date(self.translation, value)
            return date_masks.to_internal(value, node.mask)
        if node.mask:
            self.review(f"a number is read without its format {node.mask}", "use `$parse_decimal`")
        return value


def message_parts(text: str, argument: Callable[[int], str]) -> list[str | tuple[str]]:
    """Split Java MessageFormat text, given the expression for each placeholder's number."""
    parts: list[str | tuple[str]] = [""]
    quoted = False
    for piece in re.findall(r"''|'|\{[0-9]{1,4}[,}]|[^'{]+|\{", text):
        if piece == "'":
            quoted = not quoted
        elif quoted or piece[0] != "{" or piece == "{":
            parts[-1] = str(parts[-1]) + ("'" if piece == "''" else piece)
        elif piece[-1] == ",":
            raise UntranslatableError("a placeholder has a format", "write the text again")
        elif is_constant(expression := argument(int(piece[1:-1]))):
            parts[-1] += json.loads(expression)
        else:
            parts += [(expression,), ""]
    return parts


def is_constant(expression: str) -> bool:
    """Return whether an expression is one string literal."""
    return re.fullmatch(r'"(?:[^"\\]|\\.)*"', expression) is not None


def template(parts: Sequence[str | tuple[str]]) -> str:
    """Join literals and expression tuples into a template that, like Boomi, escapes nothing."""
    is_escaped = has_syntax("".join(part if isinstance(part, str) else "${}" for part in parts))
    merged: list[str | tuple[str]] = []
    for part in parts:
        if isinstance(part, str) and merged and isinstance(merged[-1], str):
            merged[-1] += part
        else:
            merged.append(part)
    text = ""
    for index, part in enumerate(merged):
        if isinstance(part, tuple):
            text += f"${{$raw({part[0]})}}" if is_escaped else f"${{{part[0]}}}"
        elif part.endswith("$") and index + 1 < len(merged):
            # A dollar sign directly before a placeholder would escape it.
            plain = part.rstrip("$")
            text += f"{literal(plain)}${{{quote(part[len(plain) :])}}}"
        else:
            text += literal(part)
    return text


def comparison(kind: str, left: str, right: str) -> str:
    """Return the condition of a Decision or Route shape."""
    if kind in {"equals", "notequals"}:
        if any(map(is_never_time, (left, right))):
            return f"{left} {'=' if kind == 'equals' else '!='} {right}"
        same = f"$same_text({left}, {right})"
        return same if kind == "equals" else f"$not({same})"
    if kind in _ORDERINGS:
        return f"$compare({left}, {right}) {_ORDERINGS[kind]} 0"
    if kind in {"wildcard", "regex"} and is_constant(right):
        text = json.loads(right)
        pattern = java_regex.from_wildcards(text) if kind == "wildcard" else text
        return f"$contains({left}, {java_regex.literal(pattern, whole=True)})"
    raise UntranslatableError(
        f"the comparison {kind} is unknown, or its pattern is not a constant",
        "write the condition with `$contains`",
    )
