"""Resolve `call` steps by inlining the steps of the called process.

A version contains every process it calls, so its behavior never changes.

Invariant: no process calls itself, directly or indirectly, and the total number of steps is
limited.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import PurePosixPath
from typing import Any, Final

from molecule.definition.process.model import StepNode
from molecule.definition.process.step_scope import ParseSteps, StepScope
from molecule.definition.syntax import keywords
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.ignored_files import process_hint
from molecule.definition.syntax.safe_yaml import YamlNode, load
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.settings.limits import Limits

CALLED_TRIGGER: Final = keywords.CALLED_TRIGGER
PROCESS: Final = "process"
RETURNS: Final = "returns"


@dataclass(slots=True)
class ProcessIndex:
    """The processes of a repository by name. Their files are parsed on first use."""

    files: Mapping[str, bytes]
    limits: Limits
    _roots: dict[str, tuple[str, YamlNode]] | None = None
    _depths: dict[str, int] = field(default_factory=dict)

    def by_name(self) -> Mapping[str, tuple[str, YamlNode]]:
        """Return each process's file and YAML root by name. For duplicates, the first file wins."""
        if self._roots is None:
            self._roots = {}
            for file in sorted(self.files):
                path = PurePosixPath(file)
                if path.parts[:1] != ("processes",) or path.suffix != ".yaml":
                    continue
                root = load(self.files[file], Findings(file, limit=1), self.limits)
                if root is not None and root.kind == "map" and "process" in root.items:
                    self._roots.setdefault(root.items["process"].text, (file, root))
        return self._roots

    def find_cycle(self, name: str) -> list[str]:
        """Return a call cycle that is reachable from this process, or an empty list."""
        chain: list[str] = []
        done: set[str] = set()

        def visit(at: str) -> list[str]:
            if at in chain:
                return [*chain[chain.index(at) :], at]
            if at in done or len(chain) > self.limits.call_depth_max:
                return []
            chain.append(at)
            for called in self._callees(at):
                if cycle := visit(called):
                    return cycle
            chain.pop()
            done.add(at)
            return []

        return visit(name)

    def depth(self, name: str) -> int:
        """Return the call depth, counting this process, capped at one above the limit."""
        depth = self._depths.get(name)
        if depth is None:
            depth_cap = self.limits.call_depth_max + 1
            self._depths[name] = depth_cap  # Ends the recursion if the process calls itself.
            inner = max((self.depth(called) for called in self._callees(name)), default=0)
            depth = self._depths[name] = min(inner + 1, depth_cap)
        return depth

    def _callees(self, name: str) -> list[str]:
        entry = self.by_name().get(name)
        return sorted(set(_called_names(entry[1]))) if entry else []


def check_callable(
    name: str, processes: ProcessIndex, limits: Limits, step_count: int
) -> tuple[str, str] | None:
    """Return a message and a hint if the process cannot be called after `step_count` steps."""
    if name not in processes.by_name():
        hint = process_hint(processes.files) or did_you_mean(name, processes.by_name())
        return f"unknown process {name}", hint or f"create processes/{name}.yaml"
    cycle = processes.find_cycle(name)
    if cycle:
        return (
            f"recursive calls are not allowed: {' calls '.join(cycle)}",
            "remove one of the calls; use foreach or repeat to loop",
        )
    if processes.depth(name) > limits.call_depth_max:
        return (
            f"calls are nested deeper than the limit of {limits.call_depth_max} (call_depth_max)"
        ), ""
    trigger = processes.by_name()[name][1].items.get("trigger")
    type_ = trigger.items.get("type") if trigger is not None else None
    if type_ is None or type_.text != CALLED_TRIGGER:
        return (
            f"the process {name} cannot be called, because its trigger is not `{CALLED_TRIGGER}`",
            f"set `trigger: {{type: {CALLED_TRIGGER}}}` in that process",
        )
    if step_count > limits.steps_per_process_max:
        message = (
            "the process and those it calls have more than the limit of "
            f"{limits.steps_per_process_max} steps"
        )
        return f"{message} (steps_per_process_max)", ""
    return None


def parse_called(
    root: YamlNode, reader: ValueReader, parse_steps: ParseSteps, scope: StepScope
) -> dict[str, tuple[StepNode, ...]]:
    """Return the steps of a called process by path name.

    The path `process` holds its steps. If its result has a schema, the path `returns` validates it.
    """
    steps_node = root.items.get("steps")
    if steps_node is None:
        reader.report(root, "", "steps is missing", "add `steps:` with at least one step")
        return {}
    steps = parse_steps(steps_node, "steps", scope)
    paths = {PROCESS: (*_validation_step(root, "input", parse_steps, scope), *steps)}
    returns = _validation_step(root, RETURNS, parse_steps, scope)
    return {**paths, RETURNS: returns} if returns else paths


def _validation_step(
    root: YamlNode, name: str, parse_steps: ParseSteps, scope: StepScope
) -> tuple[StepNode, ...]:
    schema = root.items["trigger"].items.get(name)
    if schema is None or (schema.kind == "scalar" and schema.value is None):
        return ()
    step = {"id": f"{name}-schema", "type": keywords.VALIDATE, "schema": schema}
    return parse_steps(_as_node([step], schema), f"trigger.{name}", scope)


def listed_processes(call: YamlNode) -> list[YamlNode]:
    """Return the names in a call's `processes`."""
    listed = call.items.get("processes")
    return [] if listed is None else listed.elements if listed.kind == "list" else [listed]


def choice_steps(call: YamlNode) -> YamlNode:
    """Return the steps for a call with `by`: a route with an ordinary call in each path."""
    by, names = call.items["by"], dict.fromkeys(item.text for item in listed_processes(call))
    paths = {
        f"process-{number}": {
            "is": name,
            "steps": [{"id": name, "type": keywords.CALL, "process": name}],
        }
        for number, name in enumerate(names, 1)
    }
    unlisted = {
        "id": "unlisted_process",
        "type": keywords.RAISE,
        "code": "unlisted_process",
        "message": f"`by` must give one of the listed processes: {', '.join(names)}",
    }
    route = {"id": "by", "type": keywords.ROUTE, "by": by, "paths": paths, "default": [unlisted]}
    return _as_node([route], by)


def _as_node(value: Any, source: YamlNode) -> YamlNode:
    """Convert generated steps to YAML nodes at the position of the field that they come from."""
    position = (source.line, source.column)
    if isinstance(value, YamlNode):
        return value
    if isinstance(value, list):
        return YamlNode("list", *position, elements=[_as_node(item, source) for item in value])
    if isinstance(value, dict):
        items = {key: _as_node(item, source) for key, item in value.items()}
        return YamlNode("map", *position, items=items, keys=dict.fromkeys(items, position))
    return YamlNode("scalar", *position, value, value)


def _called_names(root: YamlNode) -> Iterator[str]:
    stack = [root]
    while stack:
        node = stack.pop()
        stack.extend(node.elements)
        stack.extend(node.items.values())
        type_, process = node.items.get("type"), node.items.get("process")
        if type_ is not None and type_.text == keywords.CALL:
            yield from (item.text for item in ([process] if process else listed_processes(node)))
