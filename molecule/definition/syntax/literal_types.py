"""Check the literal parts of a template against a JSON Schema.

A JSON Schema validator cannot do this, because a `${...}` stands for a value that is not known yet.
Only types, enumerations and property names are checked. Mistakes that an API might accept, such as
a value that it added after its description was written, are warnings.
"""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final, NamedTuple

from molecule.component.imported_api import SCHEMA_PREFIX
from molecule.component.spec import ValueSchema
from molecule.definition.syntax.findings import Findings, did_you_mean, shortened
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.model.types.exact_number import SpelledFloat

_DEPTH_MAX: Final = 100
_CHOICES_SHOWN_MAX: Final = 10
_TYPE_NAMES: Final = {
    "object": "a map",
    "array": "a list",
    "string": "a string",
    "integer": "an integer",
    "number": "a number",
    "boolean": "true or false",
    "null": "null",
}
_SCALAR_TYPES: Final = {
    str: "string",
    bool: "boolean",
    int: "integer",
    float: "number",
    SpelledFloat: "number",
}


class _Problem(NamedTuple):
    position: tuple[int, int]
    where: str
    what: str
    hint: str = ""
    is_error: bool = True


def check(node: YamlNode, schema: ValueSchema, where: str, findings: Findings) -> None:
    """Record the mismatches between a template and its schema."""
    checker = _Checker(schema.shared, schema.is_record)
    for problem in checker.problems(node, schema.root, where, 0):
        record = findings.add if problem.is_error else findings.warn
        record(problem.position, problem.where, problem.what, problem.hint)


@dataclass(slots=True)
class _Checker:
    shared: Mapping[str, Any]
    is_record: bool
    results: dict[tuple[int, int], list[_Problem]] = field(default_factory=dict)
    """The problems of each node and schema, which ends cycles and prevents repeated work."""

    def problems(self, node: YamlNode, schema: Any, where: str, depth: int) -> list[_Problem]:
        is_expression = node.text.startswith("${") and node.text.endswith("}")
        if is_expression or not isinstance(schema, dict) or depth > _DEPTH_MAX:
            return []
        key = id(node), id(schema)
        if key not in self.results:
            self.results[key] = []
            self.results[key] = list(dict.fromkeys(self._check(node, schema, where, depth + 1)))
        return self.results[key]

    def _check(self, node: YamlNode, schema: Any, where: str, depth: int) -> list[_Problem]:
        parts = self._parts(schema)
        problems = [one for part in parts for one in _own_problems(node, part, where)]
        if problems:
            return problems[:1]
        for part in parts:
            if choices := [*_list(part, "anyOf"), *_list(part, "oneOf")]:
                outcomes = [self.problems(node, one, where, depth) for one in choices]
                closest = min(outcomes, key=lambda outcome: _distance(outcome, where))
                problems += closest
            for index, item in enumerate(node.elements):
                problems += self.problems(item, part.get("items"), f"{where}[{index}]", depth)
            for name, item in node.items.items():
                inner = _properties(part).get(name, part.get("additionalProperties"))
                problems += self.problems(item, inner, f"{where}.{name}", depth)
        return problems + (self._names(node, parts, where) if node.kind == "map" else [])

    def _parts(self, schema: Any) -> list[dict[str, Any]]:
        """Return a schema with those that it refers to or lists in `allOf`."""
        parts: dict[int, dict[str, Any]] = {}
        pending = [schema]
        while pending:
            if isinstance(part := pending.pop(), dict) and id(part) not in parts:
                parts[id(part)] = part
                name = str(part.get("$ref", "")).removeprefix(SCHEMA_PREFIX)
                pending += [self.shared.get(name), *_list(part, "allOf")]
        return list(parts.values())

    def _names(self, node: YamlNode, parts: list[dict[str, Any]], where: str) -> list[_Problem]:
        known = {name: one for part in parts for name, one in _properties(part).items()}
        problems = [
            _Problem((node.line, node.column), where, f"{name} is missing")
            for part in parts
            for name in map(str, _list(part, "required"))
            if name not in node.items
            and not any(one.get("readOnly") for one in self._parts(known.get(name)))
        ]
        if any(part.keys() & {"anyOf", "oneOf"} for part in parts):
            return problems
        is_closed = any(part.get("additionalProperties") is False for part in parts)
        for name, position in node.keys.items():
            if name not in known:
                absent = known.keys() - node.keys.keys()
                hint = did_you_mean(name, absent, or_all=False)
                # A new warning for an imported operation would fail the lint of existing jobs.
                if self.is_record and (meant := shortened(name, absent)):
                    hint = f"did you mean {meant}?"
                if hint or is_closed:
                    what = f"unknown field {name}"
                    problems.append(_Problem(position, f"{where}.{name}", what, hint, is_closed))
        return problems


def _own_problems(node: YamlNode, schema: Mapping[str, Any], where: str) -> list[_Problem]:
    position, actual = (node.line, node.column), _type_of(node)
    allowed = [name for name in _TYPE_NAMES if name in (*_list(schema, "type"), schema.get("type"))]
    # A long integer may be in quotes, because many tools would otherwise round it.
    is_integer = actual == "integer" or (node.text.lstrip("-").isdecimal() and len(node.text) > 15)
    if (
        allowed
        and actual not in allowed
        and not (is_integer and {"integer", "number"} & {*allowed})
    ):
        wanted = " or ".join(_TYPE_NAMES[name] for name in allowed if name != "null") or "null"
        hint = "put it in quotes" if "string" in allowed and node.kind == "scalar" else ""
        got = node.text if actual == "boolean" else _TYPE_NAMES[actual]
        return [_Problem(position, where, f"must be {wanted}, got {got}", hint)]
    if node.is_large_integer and "string" in allowed and not {"integer", "number"} & {*allowed}:
        what = "must be a string, got an integer"
        return [_Problem(position, where, what, "put it in quotes", is_error=False)]
    choices = _list(schema, "enum")
    if (
        choices
        and node.kind == "scalar"
        and "${" not in node.text
        and node.document_value() not in choices
    ):
        listed = ", ".join(map(str, choices[:_CHOICES_SHOWN_MAX]))
        more = ", ..." if len(choices) > _CHOICES_SHOWN_MAX else ""
        hint = did_you_mean(node.text, map(str, choices), or_all=False)
        what = f"{node.text} is not one of {listed}{more}"
        return [_Problem(position, where, what, hint, is_error=False)]
    return []


def _distance(problems: list[_Problem], where: str) -> tuple[bool, int, int]:
    """Rank the outcome of an alternative. One whose type matches is the likely intention."""
    has_other_type = any(one.where == where and one.what.startswith("must be") for one in problems)
    return has_other_type, sum(one.is_error for one in problems), len(problems)


def _type_of(node: YamlNode) -> str:
    if node.kind != "scalar":
        return "object" if node.kind == "map" else "array"
    return _SCALAR_TYPES.get(type(node.value), "null")


def _list(schema: Mapping[str, Any], keyword: str) -> list[Any]:
    value = schema.get(keyword)
    return value if isinstance(value, list) else []


def _properties(schema: Mapping[str, Any]) -> Mapping[str, Any]:
    value = schema.get("properties")
    return value if isinstance(value, dict) else {}
