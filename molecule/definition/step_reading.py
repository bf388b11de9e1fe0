"""Parse steps: look up each type, validate its fields and create its component.

A component's constructor does the final validation, and its errors become findings at the step.
Step IDs are unique in the whole process, so an ID alone identifies a step in logs, tests and
responses.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.registry import Component, Registry
from molecule.component.spec import Spec
from molecule.config import Limits
from molecule.definition import guards, idle_fields, later, other_words, undoing
from molecule.definition.calls import CallReading, Processes
from molecule.definition.definition import Output, OutputMode, Place, RetryPolicy, StepNode, Verify
from molecule.definition.findings import Findings, did_you_mean
from molecule.definition.inside import Inside
from molecule.definition.named_paths import NamedPaths
from molecule.definition.reading import Reader
from molecule.definition.step_fields import COMMON, FieldReader
from molecule.definition.yaml_guard import Node
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.gate import NO_GATE
from molecule.model.ids import StepId

_ID: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,62}")
_VERIFY_FIELDS: Final = ("steps", "done_if", "not_done_if", "after")
_NOT_WITH_WAIT: Final = frozenset({"effect", "effect_key", "target_honours_key", "verify"})
_SECOND: Final = "to_connection"
_CATCH_FIELDS: Final = ("errors", "steps")


_Catches = list[tuple[tuple[str, ...], tuple[StepNode, ...]]]
"""The error classes and codes of each `catch` item, with its steps."""


@dataclass(slots=True)
class StepReading:
    """Parses the steps of one process and records the IDs, connections and tables they use."""

    reader: Reader
    registry: Registry
    file: str
    connections: Mapping[str, str] | None
    """The connector type of each connection, by name. If None, names are not checked."""
    ids: dict[str, int] = field(default_factory=dict)
    used_connections: set[str] = field(default_factory=set)
    used_tables: set[str] = field(default_factory=set)
    processes: Processes = field(default_factory=lambda: Processes({}, Limits()))
    """The processes that may be called."""
    used_processes: set[str] = field(default_factory=set)
    """The files of the processes that are called."""
    total: list[int] = field(default_factory=lambda: [0])
    """The number of steps parsed so far, shared with the parsers of called processes."""

    def steps(self, node: Node, where: str, inside: Inside) -> tuple[StepNode, ...]:
        """Parse a list of steps, omitting the invalid ones."""
        if node.kind != "list":
            self.reader.fault(
                node, where, "must be a list of steps", "start each step with `- id: NAME`"
            )
            return ()
        if not node.elements:
            self.reader.fault(node, where, "must contain at least one step")
        found = [
            self._step(item, f"{where}[{at}]", inside) for at, item in enumerate(node.elements)
        ]
        return tuple(step for step in found if step is not None)

    def inside_of(self, file: str, findings: Findings) -> "StepReading":
        """Return a parser for a called process, with its own step IDs and findings."""
        return replace(self, reader=replace(self.reader, findings=findings), file=file, ids={})

    def connection(
        self, node: Node, component: Component, where: str, may_name: str = ""
    ) -> str | None:
        """Validate and return the name of the connection that a step or trigger uses."""
        if (found := node.items.get("connection")) is None:
            if not may_name:
                self.reader.fault(
                    node,
                    where,
                    "connection is missing",
                    "add the name of a connection defined in connections/",
                )
            return None
        connector = may_name or component.connector
        return self._known(found, f"{where}.connection", connector, component.type)

    def _connections(self, node: Node, component: Component, where: str) -> tuple[str, ...]:
        """Return a step's connections. A missing second one is reported with the other fields."""
        spec = component.spec
        if not isinstance(spec, Spec) or not spec.connection:
            return ()
        found = [self.connection(node, component, where)]
        if spec.second and _SECOND in node.items:
            second = node.items[_SECOND]
            found.append(self._known(second, f"{where}.{_SECOND}", spec.second, component.type))
        return tuple(name for name in found if name is not None)

    def _known(self, found: Node, where: str, connector: str, who: str) -> str | None:
        name = self.reader.text(found, where)
        if name is None:
            return None
        self.used_connections.add(name)
        if self.connections is None:
            return name
        if name not in self.connections:
            hint = did_you_mean(name, self.connections) or f"create connections/{name}.yaml"
            self.reader.fault(found, where, f"unknown connection {name}", hint)
        elif self.connections[name] != connector:
            what = f"the connection {name} uses the {self.connections[name]} connector"
            self.reader.fault(
                found, where, what, f"{who} requires a connection with `connector: {connector}`"
            )
        return name

    def make(self, component: Component, config: Config | None, node: Node, where: str) -> Any:
        """Create the component instance. Return None if its configuration is invalid."""
        if config is None:
            return None
        try:
            made = component.make(config)
        except InvalidConfig as error:
            self.reader.refused(node, where, error)
            return None
        if getattr(made, "waits_for_end", False):
            for name in sorted(_NOT_WITH_WAIT & set(node.items)):
                what = (
                    f"{name} has no effect with `wait: true`, because the cluster tracks the "
                    "started execution itself"
                )
                self.reader.fault(node.items[name], f"{where}.{name}", what, "remove it")
        return made

    def _step(self, node: Node, where: str, inside: Inside) -> StepNode | None:
        if not self.reader.is_map(node, where):
            return None
        id_, component = self._id(node, where), self._component(node, where)
        if component is None or not isinstance(component.spec, Spec):
            return None
        spec = component.spec
        path = f"{inside.path}/{id_}" if inside.path else id_
        fields = FieldReader(self.reader, node, where)
        self._check_fields(node, spec, where, inside)
        below = self._below(node, spec, where, replace(inside, path=path))
        paths = self._paths(node, spec, where, below)
        named = NamedPaths(self, node, spec, where).read(below, paths)
        called = CallReading(self, node, spec, where).read(below)
        catches = self._catches(node, spec, where, below, fields)
        paths |= (called or {}) | _caught(catches)
        config = self.reader.config(
            node,
            spec.fields,
            where,
            paths=paths,
            in_verify=inside.verify,
            catches=tuple(errors for errors, _ in catches),
            named=named or {},
        )
        made = self.make(component, None if None in (named, called) else config, node, where)
        connections = self._connections(node, component, where)
        is_operation = component.kind == "operation"
        effect = _effect(fields, spec, made, is_operation=is_operation)
        retry = self._retry(fields, spec, effect, is_operation=is_operation)
        verify = self._verify(node, where, Inside(path, verify=True), effect)
        if config is None or made is None:
            self._tell_others(fields, spec, inside, is_operation=is_operation)
            return None
        self._note_tables(spec, config)
        self._check_inside(node, where, inside, component, effect)
        return StepNode(
            StepId(id_),
            path,
            component.type,
            fields.label(),
            spec,
            component.kind,
            made,
            config,
            Place(self.file, node.line, node.column),
            paths,
            connections=connections,
            when=self._expression(node, where, "when"),
            retry=retry,
            timeout_ms=self._timeout(fields, spec, is_operation=is_operation),
            on_error=fields.on_error(inside_foreach=inside.foreach),
            effect=effect,
            effect_key=self._expression(node, where, "effect_key"),
            verify=verify,
            output=_output(fields, made, is_operation=is_operation, inside=inside),
            when_empty=fields.when_empty(reads=_reads(made)),
            guard=inside.guard if spec.connection else NO_GATE,
            undo=undoing.read(self, node, where, inside=Inside(path, undo=True), effect=effect),
        )

    def _below(self, node: Node, spec: Spec, where: str, here: Inside) -> Inside:
        # Inside a block with `catch`, a failure must fail the body so that it reaches the handler.
        is_each = spec.per == "block:each" or (here.foreach and spec.catch_path is None)
        branches, gate = here.branches or spec.per == "block:paths", here.guard
        if spec.guards:
            gate = guards.read(node, self.reader, where, around=gate)
        return Inside(here.path, is_each, here.verify, branches, guard=gate)

    def _retry(
        self, fields: FieldReader, spec: Spec, effect: Effect, *, is_operation: bool
    ) -> RetryPolicy | None:
        """Read `retry`, and warn if the step ignores `retry` or `output`."""
        node, findings = fields.node, self.reader.findings
        idle_fields.warn(node, spec, findings, fields.where, is_operation=is_operation)
        return fields.retry(effect)

    def _tell_others(
        self, fields: FieldReader, spec: Spec, inside: Inside, *, is_operation: bool
    ) -> None:
        """Validate the common fields of an already invalid step, so all errors appear at once."""
        for name in ("when", "effect_key"):
            self._expression(fields.node, fields.where, name)
        self._timeout(fields, spec, is_operation=is_operation)
        fields.on_error(inside_foreach=inside.foreach)
        fields.output("replace")

    def _check_way_back(self, node: Node, spec: Spec, where: str, inside: Inside) -> None:
        if spec.hands_back and inside.verify:
            self.reader.fault(node, where, "a return step is not allowed inside `verify`")
        elif spec.hands_back and inside.branches:
            what = "a return step is not allowed inside a path of branch or parallel"
            self.reader.fault(
                node,
                where,
                what,
                "the other paths process the same documents; move it after the block",
            )

    def _check_inside(
        self, node: Node, where: str, inside: Inside, component: Component, effect: Effect
    ) -> None:
        if inside.path and isinstance(component.spec, Spec) and component.spec.at_top:
            what = f"{component.type} must be a top-level step of the process"
            self.reader.fault(
                node,
                where,
                what,
                "move it out of the enclosing block; the steps after it process the whole list",
            )
        if inside.undo:
            undoing.check_step(self.reader, node, where, component)
        if inside.verify and isinstance(component.spec, Spec) and component.spec.waits:
            what = f"steps inside `verify` cannot wait, but {component.type} does"
            self.reader.fault(node, where, what)
        if inside.verify and effect is not Effect.PURE:
            self.reader.fault(
                node,
                where,
                f"steps inside `verify` must be read-only, but this step has effect {effect}",
            )

    def _id(self, node: Node, where: str) -> str:
        self.total[0] += 1
        found = node.items.get("id")
        if found is None:
            self.reader.fault(
                node, where, "id is missing", "add a short name that is unique in the process"
            )
            return "?"
        id_ = self.reader.text(found, f"{where}.id")
        if id_ is None:
            return "?"
        if not _ID.fullmatch(id_):
            self.reader.fault(
                found,
                f"{where}.id",
                f"{id_!r} is not a valid step ID",
                "use at most 63 of a-z, 0-9, - and _, starting with a letter or digit",
            )
        if id_ in self.ids:
            self.reader.fault(
                found, f"{where}.id", f"duplicate step ID {id_}, first used on line {self.ids[id_]}"
            )
        self.ids.setdefault(id_, found.line)
        if len(self.ids) == self.reader.limits.steps_per_process_max + 1:
            self.reader.fault(
                found,
                where,
                f"the process has more than the limit of {len(self.ids) - 1} steps "
                "(steps_per_process_max)",
            )
        return id_

    def _component(self, node: Node, where: str) -> Component | None:
        found = node.items.get("type")
        if found is None:
            self.reader.fault(
                node, where, "type is missing", "add a step type, such as map or http.request"
            )
            return None
        type_ = self.reader.text(found, f"{where}.type")
        if type_ is None:
            return None
        try:
            return self.registry.step(type_)
        except UnknownComponent:
            if type_ in later.STEPS:
                self.reader.fault(
                    found, f"{where}.type", f"the step {type_} is not supported in this release"
                )
            else:
                hint = other_words.hint(type_, other_words.STEPS, self.registry.steps)
                self.reader.fault(found, f"{where}.type", f"unknown step type {type_}", hint)
            return None

    def _check_fields(self, node: Node, spec: Spec, where: str, inside: Inside) -> None:
        self._check_way_back(node, spec, where, inside)
        known = {*COMMON, *spec.fields, *spec.paths}
        if spec.connection:
            known.add("connection")
        known.update(name for name in (spec.catch_path, spec.named_paths) if name)
        own = later.FIELDS_OF.get(node.items["type"].text)
        if spec.per == "list" and spec.inside and "when" in node.items:
            what = "`when` is not allowed here, because this step always takes the whole list"
            self.reader.fault(
                node.items["when"], f"{where}.when", what, "add a filter step before it"
            )
        self.reader.unknown_fields(node, known, where, own)

    def _paths(
        self, node: Node, spec: Spec, where: str, below: Inside
    ) -> dict[str, tuple[StepNode, ...]]:
        found: dict[str, tuple[StepNode, ...]] = {}
        for name in spec.paths:
            if name in node.items:
                found[name] = self.steps(node.items[name], f"{where}.{name}", below)
            elif name in spec.required_paths:
                self.reader.fault(node, where, f"{name} is missing", "add it with a list of steps")
        return found

    def _catches(
        self, node: Node, spec: Spec, where: str, below: Inside, fields: FieldReader
    ) -> _Catches:
        catch = node.items.get(spec.catch_path) if spec.catch_path else None
        if catch is None:
            return []
        where = f"{where}.{spec.catch_path}"
        if catch.kind != "list":
            self.reader.fault(catch, where, "must be a list of {errors, steps}")
            return []
        found: _Catches = []
        for at, item in enumerate(catch.elements):
            here = f"{where}[{at}]"
            if not self.reader.is_map(item, here):
                continue
            self.reader.unknown_fields(item, _CATCH_FIELDS, here)
            errors = item.items.get("errors")
            caught = fields.errors(errors, f"{here}.errors") if errors else ()
            if "steps" not in item.items:
                self.reader.fault(
                    item, here, "steps is missing", "add `steps:` with at least one step"
                )
                continue
            found.append((caught, self.steps(item.items["steps"], f"{here}.steps", below)))
        return found

    def _verify(self, node: Node, where: str, inside: Inside, effect: Effect) -> Verify | None:
        found, here = node.items.get("verify"), f"{where}.verify"
        if found is None:
            if effect is Effect.ONCE and not inside.path.startswith("?"):
                self.reader.findings.warn(
                    (node.line, node.column),
                    where,
                    "this step has effect once but no `verify`, so an unknown outcome "
                    "must be resolved by an operator",
                    "add `verify` with steps that ask the target system whether the "
                    "effect happened",
                )
            return None
        if not self.reader.is_map(found, here):
            return None
        self.reader.unknown_fields(found, _VERIFY_FIELDS, here)
        missing = [name for name in ("steps", "done_if") if name not in found.items]
        for name in missing:
            self.reader.fault(found, here, f"{name} is missing")
        steps = (
            self.steps(found.items["steps"], f"{here}.steps", inside)
            if "steps" in found.items
            else ()
        )
        done_if = self._expression(found, here, "done_if")
        not_done_if = self._expression(found, here, "not_done_if")
        after = found.items.get("after")
        after_ms = self.reader.duration(after, f"{here}.after") if after else 0
        if done_if is None:
            return None
        return Verify(steps, done_if, not_done_if, after_ms or 0)

    def _expression(self, node: Node, where: str, name: str) -> Any:
        found = node.items.get(name)
        return self.reader.expression(found, f"{where}.{name}", name) if found else None

    def _timeout(self, fields: FieldReader, spec: Spec, *, is_operation: bool) -> int | None:
        # If the step's own spec declares `timeout`, the field has a step-specific meaning.
        found = None if "timeout" in spec.fields else fields.timeout_ms()
        if found is not None and not is_operation and not spec.has_timeout:
            self.reader.fault(
                fields.node.items["timeout"],
                f"{fields.where}.timeout",
                "timeout is only allowed on connector operations and on steps that wait",
                "use options.timeout to limit the whole execution",
            )
        if found is None and is_operation:
            return self.reader.limits.operation_timeout_default_ms
        return found

    def _note_tables(self, spec: Spec, config: Config) -> None:
        for name, declared in spec.fields.items():
            if declared.kind == "table" and config.has(name):
                self.used_tables.add(config.text(name))
            elif declared.kind == "tables":
                self.used_tables.update(config.texts(name))


def _caught(catches: _Catches) -> dict[str, tuple[StepNode, ...]]:
    return {f"catch.{at}": steps for at, (_, steps) in enumerate(catches)}


def _reads(made: Any) -> bool:
    return getattr(made, "default_output", "") == "replace"


def _effect(fields: FieldReader, spec: Spec, made: Any, *, is_operation: bool) -> Effect:
    """Return the effect class from the step's override, its configuration or its spec."""
    declared = made.effect if is_operation and made is not None else spec.effect
    return fields.effect(declared or Effect.PURE, is_operation=is_operation)


def _output(fields: FieldReader, made: Any, *, is_operation: bool, inside: Inside) -> Output:
    if is_operation and inside.verify:
        return Output(OutputMode.REPLACE)
    into = getattr(made, "default_into", "")
    if into and "output" not in fields.node.items:
        return Output(OutputMode.INTO, into)
    return fields.output(made.default_output if is_operation else "replace")
