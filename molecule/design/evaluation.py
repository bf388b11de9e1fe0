"""Evaluate expressions, templates and mappings against a sample, with the runtime's own engine."""

import time
from collections.abc import Callable, Iterable, Mapping
from functools import lru_cache, partial
from pathlib import PurePosixPath
from typing import Any, Final

from molecule.component.contract import Emit, StepContext, Table
from molecule.definition.resources.lookup_tables import read_table
from molecule.definition.resources.user_functions import by_precedence, read_functions
from molecule.definition.syntax.findings import Findings
from molecule.definition.syntax.safe_yaml import as_node
from molecule.definition.syntax.value_reader import ValueReader
from molecule.design.bounded_samples import Budget
from molecule.design.task_input import TaskInput
from molecule.expression.engine import Engine
from molecule.expression.errors import ExpressionError
from molecule.expression.expression import NOTHING, compile_one
from molecule.expression.names import Names
from molecule.expression.places import as_written
from molecule.expression.state.shared_state import SharedState
from molecule.expression.table_function import TableFunction
from molecule.expression.template import compile_template
from molecule.formats import records_function
from molecule.model.codec import payload, type_tags
from molecule.model.document import Document
from molecule.model.errors import InvalidConfig, InvalidInput, StepError
from molecule.model.naming.ids import DocumentId
from molecule.model.types.field_types import NO_TYPES, FieldTypes, nest
from molecule.model.types.typed_values import tagged

_TIME_S_MAX: Final = 3
_RESULT_BYTES_MAX: Final = 2 * 1024 * 1024


def evaluate(task: TaskInput) -> dict[str, Any]:
    """Return a value or an error for each expression, and for the `map` step if there is one."""
    evaluator, mapping = _Evaluator(task), task.arguments["map"]
    return {
        "map": None if mapping is None else evaluator.result(partial(evaluator.map, mapping)),
        "results": [
            evaluator.result(partial(evaluator.expression, item["kind"], item["source"]))
            for item in task.arguments["expressions"]
        ],
    }


class _Evaluator:
    """Evaluates everything in one request, within one time limit and one size limit."""

    def __init__(self, task: TaskInput) -> None:
        self._task, self._engine = task, _engine(task)
        self._deadline_s = time.monotonic() + _TIME_S_MAX
        self._budget = Budget(_RESULT_BYTES_MAX)
        given = task.arguments["variables"].items()
        variables = {name: value for name, value in given if value is not None}
        types = _valid_types(task.arguments.get("types") or {})
        properties, own = (
            tagged(variables.pop(part, {}), nest(types.get(part, {})))
            for part in ("properties", "variables")
        )
        if "trigger" in variables:
            variables["trigger"] = tagged(variables["trigger"], nest(types.get("trigger", {})))
        variables["shared"] = SharedState(own)
        sample = Document(
            DocumentId("0"),
            task.arguments["document"],
            properties=properties,
            types=types.get("value", NO_TYPES),
        )
        # Encode and decode as a cluster does.
        (self._document,) = payload.decode_documents(payload.encode_documents([sample]))
        environment = task.environment()
        defaults: dict[str, Any] = {
            "environment": {"name": environment.name, "values": environment.values},
            "execution": {"id": "sample", "process": "sample", "version": "draft"},
        }
        self._names = Names(**(defaults | variables), now_ms=time.time_ns() // 1_000_000)

    def result(self, compute: Callable[[], Any]) -> dict[str, Any]:
        """Return the outcome of `compute` in the form of the API."""
        if time.monotonic() > self._deadline_s:
            return _error(f"not evaluated: the expressions before it took over {_TIME_S_MAX} s")
        try:
            value = compute()
        except ExpressionError as error:
            return _error(error.message, fix=error.hint, position=error.position)
        except (StepError, InvalidConfig) as error:
            facts = error.facts
            return _error(
                error.message.removeprefix(": "),
                fix=facts.get("fix", ""),
                position=facts.get("position"),
                field=facts.get("field", ""),
            )
        if value is NOTHING:
            return {"outcome": "nothing", "value": None, "error": None}
        if not self._budget.take(value):
            message = f"the results exceed {_RESULT_BYTES_MAX} bytes, or are nested too deeply"
            return _error(message, fix="use a smaller sample")
        return {"outcome": "value", "value": value, "error": None}

    def expression(self, kind: str, source: str) -> Any:
        """Evaluate an `expression`, a `condition` or a `template`."""
        if kind == "template":
            return as_written(compile_template(source, self._engine)).value(
                self._document, self._names
            )
        compiled = compile_one(source, self._engine)
        run = compiled.is_true if kind == "condition" else compiled.value
        return run(self._document, self._names)

    def map(self, fields: Mapping[str, Any]) -> Any:
        """Run a `map` step with these fields. Unless it outputs one document, list the values."""
        component, limits = self._task.registry.step("map"), self._task.limits
        findings = Findings("", limit=1)
        reader = ValueReader(findings, self._engine, limits, files=_files(self._task))
        given = {name.rstrip("_"): one for name, one in fields.items() if one is not None}
        config = reader.config(as_node(given), component.spec.fields, "")
        for finding in findings.in_order():
            raise InvalidConfig(finding.what, field=finding.where, fix=finding.hint)
        step = component.make(config)
        emitted = step.process(self._document, StepContext("map", self._names))
        if isinstance(emitted, Emit):
            return emitted.document.value
        return [one.document.value for one in emitted]


def _valid_types(types: Mapping[str, FieldTypes]) -> Mapping[str, FieldTypes]:
    for part, fields in types.items():
        if not type_tags.are_valid(type_tags.of_type(nest(fields))):
            raise InvalidInput(f"types.{part}: a nested type must be a JSON object of types")
    return types


def _files(task: TaskInput) -> dict[str, bytes]:
    return {**(task.deployed.files if task.deployed else {}), **task.files}


def _engine(task: TaskInput) -> Engine:
    """Return an engine with the request's and the environment's functions and lookup tables."""
    files = _files(task)
    paths = {PurePosixPath(path).stem: path for path in reversed(by_precedence(files))}
    functions, _ = read_functions(
        {name: files[path] for name, path in paths.items()},
        task.registry,
        task.limits,
        {name: Findings(path, limit=1) for name, path in paths.items()},
        keep_names=False,
    )
    table_paths = _paths_by_name(files, "tables", ".csv")
    parsed = {name: _parse_table(name, files[path]) for name, path in table_paths.items()}
    tables = {name: table for name, table in parsed.items() if table is not None}
    lookups = TableFunction(tables, table_paths)
    return task.registry.expressions.with_functions(
        (lookups.function, records_function.function(task.limits, files), *functions.values())
    )


def _paths_by_name(paths: Iterable[str], folder: str, suffix: str) -> dict[str, str]:
    return {
        path.rpartition("/")[2].rpartition(".")[0]: path
        for path in paths
        if path.startswith(f"{folder}/") and path.endswith(suffix)
    }


@lru_cache(maxsize=8)
def _parse_table(name: str, content: bytes) -> Table | None:
    """Parse a table once, although an editor sends it again with every change of an expression."""
    return read_table(name, content, Findings(name, limit=1))


def _error(
    message: str, *, fix: object = "", position: object = None, field: object = ""
) -> dict[str, Any]:
    error = {"message": message, "fix": fix, "position": position, "field": field}
    return {"outcome": "error", "value": None, "error": error}
