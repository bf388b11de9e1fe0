"""Turn the problems of a process's shapes into findings at positions in its file."""

import re
from collections.abc import Mapping
from itertools import islice

from molecule.component.contract import Table
from molecule.definition.process.model import ProcessDefinition
from molecule.definition.shapes import flow
from molecule.definition.shapes.problems import Excerpt, Problem
from molecule.definition.syntax.findings import Advisory, Refusal
from molecule.definition.syntax.safe_yaml import YamlNode, all_nodes
from molecule.model.errors import Finding
from molecule.model.types.shapes import Shape


def shape_warnings(
    definition: ProcessDefinition, root: YamlNode, content: bytes, tables: Mapping[str, Table]
) -> list[Finding]:
    """Return the refusals and the advice for a process, given its file as YAML and as bytes."""
    problems = flow.follow(definition, tables).problems
    return _findings(definition.file, root, content, problems, Refusal)


def absent_field_warnings(
    definition: ProcessDefinition,
    root: YamlNode,
    content: bytes,
    tables: Mapping[str, Table],
    start: Shape | None,
) -> list[Finding]:
    """Return lint's warnings for a process without schemas, whose test cases have shape `start`."""
    problems = [one for one in flow.follow(definition, tables, start).problems if _is_likely(one)]
    return _findings(definition.file, root, content, problems, Finding)


def _is_likely(problem: Problem) -> bool:
    """Return False for a field within a calculation, which the test cases may only leave out."""
    if (excerpt := problem.excerpt) is None or not problem.is_certain:
        return False
    return excerpt.source.strip() == excerpt.text or problem.hint.startswith(("did you", "put "))


def _findings(
    file: str, root: YamlNode, content: bytes, problems: list[Problem], if_certain: type[Finding]
) -> list[Finding]:
    if not problems:
        return []
    nodes = {(node.line, node.column): (where, node) for where, node in all_nodes(root)}
    lines, warnings = content.decode("utf-8-sig").split("\n"), []
    for problem in problems:
        where, node = nodes.get((problem.place.line, problem.place.column), ("", root))
        where, position = _locate(problem, where, node, lines)
        kind = if_certain if problem.is_certain else Advisory
        warnings.append(kind(file, *position, where, problem.what, problem.hint))
    return sorted(dict.fromkeys(warnings), key=lambda warning: (warning.line, warning.column))


def _locate(
    problem: Problem, where: str, node: YamlNode, lines: list[str]
) -> tuple[str, tuple[int, int]]:
    key_position = None
    for key in problem.keys:
        if isinstance(key, int):
            if key < len(node.elements):
                where, node = f"{where}[{key}]", node.elements[key]
        elif name := next((one for one in (key, f"{key}[]") if one in node.items), None):
            where, key_position, node = f"{where}.{name}", node.keys[name], node.items[name]
        else:
            break
    position = (node.line, node.column)
    if problem.excerpt is not None:
        position = _find(problem.excerpt, node, lines) or position
    elif key_position and (problem.is_in_key or node.kind == "map"):
        position = key_position
    return where.removeprefix("."), position


def _find(excerpt: Excerpt, node: YamlNode, lines: list[str]) -> tuple[int, int] | None:
    """Count occurrences, because quotes, escapes and folded lines shift a scalar's offsets."""
    before, is_template, _ = node.text.partition(f"${{{excerpt.source}}}")
    if not is_template and node.text != excerpt.source:
        return None
    offset = excerpt.offset + (len(before) + 2 if is_template else 0)
    pattern = re.compile(re.escape(excerpt.text))
    positions = (
        (number, match.start() + 1)
        for number, line in enumerate(lines[node.line - 1 :], node.line)
        for match in pattern.finditer(line, node.column - 1 if number == node.line else 0)
    )
    return next(islice(positions, node.text.count(excerpt.text, 0, offset), None), None)
