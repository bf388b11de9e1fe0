"""Load user-defined functions. Expressions call `functions/NAME.jsonata` as `$NAME(...)`.

Each file holds one function, `function($a, $b) { ... }`, which may call other functions. The depth
and step limits stop infinite recursion.
"""

import re
from collections.abc import Mapping
from typing import Final

from molecule.definition.syntax.findings import Findings
from molecule.expression import tokenizer
from molecule.expression.backend import ExpressionError
from molecule.expression.custom_function import Function
from molecule.expression.engine import Engine
from molecule.model.errors import Finding

_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_]*")
_ARGUMENTS_MAX: Final = 1_000
_FORM_HINT: Final = "write it as `function($value) { ... }`"


def read_functions(
    contents: Mapping[str, bytes],
    engine: Engine,
    findings: Mapping[str, Findings],
    *,
    keep_names: bool,
) -> tuple[dict[str, Function], tuple[Finding, ...]]:
    """Return the functions by name and all their errors. Each one can call all the others.

    With `keep_names`, a function may override one that `engine` already defines.
    """
    functions: dict[str, Function] = {}
    for name, content in contents.items():
        if engine.is_defined(name) and not keep_names:
            findings[name].add(
                (1, 1), "", f"${name} is already a built-in function or variable", "rename the file"
            )
            continue
        # Register a placeholder for an invalid function, so that its error is not repeated at every
        # call.
        functions[name] = _read_function(name, content, findings[name], engine) or _placeholder(
            name
        )
    extended_engine = engine.with_functions(functions.values())
    for name, function in functions.items():
        if function.file:
            _report_compile_error(function.source, findings[name], extended_engine)
    return functions, tuple(
        finding for file_findings in findings.values() for finding in file_findings.in_order()
    )


def files_of(called: set[str], files: Mapping[str, str]) -> list[str]:
    """Return the files that define the called functions."""
    return [files[name] for name in sorted(called) if name in files]


def _read_function(
    name: str, content: bytes, findings: Findings, engine: Engine
) -> Function | None:
    """Check a function's name and outer form. Its body is compiled once all are loaded."""
    if not _NAME.fullmatch(name):
        findings.add(
            (1, 1),
            "",
            f"${name} is not a valid function name",
            "start the file name with a letter and use only letters, digits and _",
        )
        return None
    try:
        source = content.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        findings.add(
            (content[: error.start].count(b"\n") + 1, 1), "", "the file is not valid UTF-8"
        )
        return None
    source_tokens = list(tokenizer.tokenize(source))
    parameters = tokenizer.parameters(source_tokens)
    if parameters is None or not tokenizer.is_one_function(source_tokens):
        if not _report_compile_error(source, findings, engine):
            findings.add((1, 1), "", "the file must contain exactly one function", _FORM_HINT)
        return None
    if len(set(parameters)) < len(parameters):
        findings.add((1, 1), "", "the function has two parameters with the same name")
        return None
    return Function(name, len(parameters), len(parameters), source=source, file=findings.file)


def _placeholder(name: str) -> Function:
    return Function(name, 0, _ARGUMENTS_MAX, source="function() { 0 }")


def _report_compile_error(source: str, findings: Findings, engine: Engine) -> bool:
    try:
        engine.compile(source)
    except ExpressionError as error:
        before = source[: error.position or 0]
        column = len(before) - before.rfind("\n")
        findings.add((before.count("\n") + 1, column), "", error.message, error.hint)
        return True
    return False
