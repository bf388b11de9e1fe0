"""Load user-defined functions, which expressions call as `$NAME(...)`.

`functions/NAME.jsonata` holds one function, `function($a, $b) { ... }`, which may call other
functions. The depth and step limits stop infinite recursion. `functions/NAME.js` defines
`function NAME(a, b) { ... }`.
"""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any, Final

from molecule.component.registry import Registry
from molecule.definition.syntax import keywords, misread_conversions
from molecule.definition.syntax.findings import Findings
from molecule.expression import source_tree
from molecule.expression.custom_function import Function
from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.script_function import (
    SandboxedFunction,
    SandboxLost,
    ScriptCall,
    ScriptError,
)
from molecule.expression.source_tree import Form
from molecule.formats import records_function
from molecule.model.errors import Finding, InvalidConfig
from molecule.model.settings.limits import Limits

_SUFFIXES: Final = (".jsonata", ".js")
_NAME: Final = re.compile(r"[A-Za-z][A-Za-z0-9_]*")
_ARGUMENTS_MAX: Final = 1_000
_FORM_HINT: Final = "write it as `function($value) { ... }`"


def read_functions(
    contents: Mapping[str, bytes],
    registry: Registry,
    limits: Limits,
    findings: Mapping[str, Findings],
    *,
    keep_names: bool,
) -> tuple[dict[str, Function], tuple[Finding, ...]]:
    """Return the functions by name and all their errors. Each one can call all the others.

    With `keep_names`, a function may override one that is built in.
    """
    engine = registry.expressions
    functions: dict[str, Function] = {}
    for name, content in contents.items():
        if engine.is_defined(name) and not keep_names:
            findings[name].add(
                (1, 1), "", f"${name} is already a built-in function or variable", "rename the file"
            )
            continue
        # Register a placeholder for an invalid function, so that its error is not repeated at every
        # call.
        function = _read_function(name, content, findings[name], registry, limits)
        functions[name] = function or _placeholder(name)
    extended_engine = engine.with_functions(
        (records_function.function(limits), *functions.values())
    )
    for name, function in functions.items():
        is_jsonata = function.file and function.source
        if is_jsonata and not _report_compile_error(
            function.source, findings[name], extended_engine
        ):
            misread_conversions.refuse(function.source, (1, 1), "", findings[name])
    return functions, tuple(
        finding for file_findings in findings.values() for finding in file_findings.in_order()
    )


def by_precedence(paths: Iterable[str]) -> list[str]:
    """Return the function files. Of several with one name, the first defines the function."""
    files = (path for path in paths if path.startswith("functions/") and path.endswith(_SUFFIXES))
    return sorted(files, key=lambda path: (path.endswith(".js"), path))


def files_of(called: Collection[str], files: Mapping[str, str]) -> list[str]:
    """Return the files that define the called functions."""
    return [files[name] for name in sorted(called) if name in files]


def _read_function(
    name: str, content: bytes, findings: Findings, registry: Registry, limits: Limits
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
    if findings.file.endswith(".js"):
        # A sandbox is a process, which this layer cannot start.
        script: Any = registry.step(keywords.SCRIPT).build
        code = script.load_function(name, source, limits)
        return _read_javascript(name, source, code, findings)
    parameters = _parameters(source)
    if parameters is None:
        if not _report_compile_error(source, findings, registry.expressions):
            findings.add((1, 1), "", "the file must contain exactly one function", _FORM_HINT)
        return None
    if len(set(parameters)) < len(parameters):
        findings.add((1, 1), "", "the function has two parameters with the same name")
        return None
    return Function(name, len(parameters), len(parameters), source=source, file=findings.file)


def _parameters(source: str) -> list[str] | None:
    """Return the parameters, or None unless the source is exactly one function."""
    try:
        tree = source_tree.parse_completely(source)
    except ExpressionError:
        return None
    return [one.text for one in tree.operands[:-1]] if tree.form is Form.LAMBDA else None


def _read_javascript(
    name: str, source: str, code: SandboxedFunction, findings: Findings
) -> Function | None:
    call = ScriptCall(name, findings.file, code)
    function = Function(name, 0, _ARGUMENTS_MAX, call, file=findings.file, script=source)
    try:
        code.check()
    except ScriptError as error:
        findings.add((error.line or 1, 1), "", error.message)
        return None
    except (InvalidConfig, SandboxLost) as error:
        # Only the processes that call the function need the engine.
        reason = str(error)
        return replace(function, check=lambda _: reason)
    # The number of arguments is known only for a plain list of parameters.
    headers = re.findall(rf"^function {name} ?\(([\w$,\s]*)(.)", source, re.MULTILINE)
    if len(headers) != 1 or headers[0][1] != ")" or "arguments" in source:
        return function
    count = len(headers[0][0].replace(",", " ").split())
    return replace(function, arguments_min=count, arguments_max=count)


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
