"""Finds the error codes that executions, dead letters and steps can report, by reading the source.

A code is recognised as `error_code=`, as the second argument of `Failure(...)`, or as the `code`
argument of a function in the same file that passes it on. Computed codes are not found, except for
the constant prefix of an f-string (`http_{status}`).
"""

import ast
import functools
import re
from collections.abc import Iterator

from tests.tidy.source import Source, sources

PACKAGES = (
    "molecule/steps",
    "molecule/connector_base",
    "molecule/connectors",
    "molecule/component",
    "molecule/formats",
    "molecule/engine",
    "molecule/cluster",
    "molecule/worker",
    "molecule/triggers",
    "molecule/node",
    "molecule/hybrid",
)
_SHARED_FACTORIES = {
    "transient_error": 1,  # defined by the SQL dialects
    "_abort": 0,  # defined by the worker's execution runner
}
_MARKERS = re.compile("|".join(("error_code", r"\bFailure\(", *_SHARED_FACTORIES)))
"""A file without any of these cannot contain a code, and is not parsed."""


@functools.cache
def codes(files: tuple[Source, ...] | None = None) -> dict[str, str]:
    """Map each code to a file that uses it. A code with a computed suffix ends in `*`."""
    found: dict[str, str] = {}
    for source in files if files is not None else sources(*PACKAGES):
        if not _MARKERS.search(source.text):
            continue
        nodes = list(ast.walk(source.tree))
        constants = dict(_constants(nodes))
        factories = _SHARED_FACTORIES | dict(_error_factories(nodes))
        for node in nodes:
            for value in _code_arguments(node, factories):
                for code in _strings(value, constants):
                    found.setdefault(code, source.path)
    return {code: path for code, path in found.items() if code}


def _code_arguments(node: ast.AST, factories: dict[str, int]) -> Iterator[ast.expr]:
    if isinstance(node, ast.Assign):
        targets = [entry for entry in node.targets if isinstance(entry, ast.Attribute)]
        if any(entry.attr == "error_code" for entry in targets):
            yield node.value
    if not isinstance(node, ast.Call):
        return
    yield from (keyword.value for keyword in node.keywords if keyword.arg == "error_code")
    name = node.func.id if isinstance(node.func, ast.Name) else getattr(node.func, "attr", "")
    if name == "Failure" and len(node.args) > 1:
        yield node.args[1]
    if name in factories and len(node.args) > factories[name]:
        yield node.args[factories[name]]


def _constants(nodes: list[ast.AST]) -> Iterator[tuple[str, ast.expr]]:
    """Yield every name that is assigned a value, in the module or in a function."""
    for node in nodes:
        if isinstance(node, ast.AnnAssign) and isinstance(node.target, ast.Name) and node.value:
            yield node.target.id, node.value
        if isinstance(node, ast.Assign) and isinstance(node.targets[0], ast.Name):
            yield node.targets[0].id, node.value


def _error_factories(nodes: list[ast.AST]) -> Iterator[tuple[str, int]]:
    """Yield the functions that build an error from a code, with that argument's position."""
    for node in nodes:
        if isinstance(node, ast.FunctionDef):
            names = [argument.arg for argument in node.args.args]
            if "code" in names and _makes_error(node):
                yield node.name, names.index("code") - ("self" in names)


def _makes_error(function: ast.FunctionDef) -> bool:
    return any(
        isinstance(node, ast.keyword)
        and node.arg == "error_code"
        and isinstance(node.value, ast.Name)
        and node.value.id == "code"
        for node in ast.walk(function)
    )


def _strings(value: ast.expr, constants: dict[str, ast.expr]) -> Iterator[str]:
    match value:
        case ast.Constant(value=str() as text):
            yield text
        case ast.JoinedStr(values=[ast.Constant(value=str() as prefix), *_]):
            yield f"{prefix}*"
        case ast.IfExp(body=body, orelse=orelse):
            yield from _strings(body, constants)
            yield from _strings(orelse, constants)
        case ast.Name(id=name) if name in constants:
            known = constants[name]
            if not (isinstance(known, ast.Name) and known.id == name):
                yield from _strings(
                    known, {key: entry for key, entry in constants.items() if key != name}
                )
