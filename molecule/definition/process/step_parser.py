"""Parse steps: look up each type, validate its fields and create its component.

A component's constructor does the final validation, and its errors become findings at the step.
Step IDs are unique in the whole process, so an ID alone identifies a step in logs, tests and
responses.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import partial
from typing import Any, Final

from molecule.component.capabilities import capabilities_of
from molecule.component.clients.connection_choice import MORE_CONNECTIONS
from molecule.component.config import Config
from molecule.component.contract import HasDefaultOutput
from molecule.component.conversions import stored_rows
from molecule.component.registry import Component, Registry
from molecule.component.spec import Spec
from molecule.component.writes import UNDECLARED, declared_by
from molecule.definition.analysis import block_members
from molecule.definition.analysis.record_safety import bad_records
from molecule.definition.imported.profile_references import ProfileReferences
from molecule.definition.process import (
    accepted_warnings,
    compensation,
    guard_steps,
    join_sources,
    once_per,
)
from molecule.definition.process.checks import transaction_checks
from molecule.definition.process.common_step_fields import (
    COMMON_FIELDS,
    OPERATION_FIELDS,
    CommonFieldReader,
)
from molecule.definition.process.model import (
    OnError,
    Output,
    OutputMode,
    SourceLocation,
    StepNode,
    Verify,
    WhenEmpty,
)
from molecule.definition.process.named_paths import NamedPathParser
from molecule.definition.process.step_scope import StepScope
from molecule.definition.process.subprocess_calls import (
    PROCESS,
    ProcessIndex,
    check_callable,
    choice_steps,
    listed_processes,
    parse_called,
)
from molecule.definition.process.sync.records import SyncParser
from molecule.definition.syntax import removed_settings, type_suggestions, unsupported_features
from molecule.definition.syntax.findings import Findings, did_you_mean
from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.effect import Effect
from molecule.model.errors import InvalidConfig, UnknownComponent
from molecule.model.naming.ids import StepId
from molecule.model.settings.connection_gate_policy import NO_GATE

_ID: Final = re.compile(r"[a-z0-9][a-z0-9_-]{0,62}")
_VERIFY_FIELDS: Final = ("steps", "done_if", "not_done_if", "result", "after")
_NOT_WITH_WAIT: Final = frozenset(OPERATION_FIELDS)
_SECOND_CONNECTION_FIELD: Final = "to_connection"
_CATCH_FIELDS: Final = ("errors", "steps")


_Catches = list[tuple[tuple[str, ...], tuple[StepNode, ...]]]
"""The error classes and codes of each `catch` item, with its steps."""


@dataclass(slots=True)
class StepParser:
    """Parses the steps of one process and records the IDs, connections and tables they use."""

    reader: ValueReader
    registry: Registry
    file: str
    connections: Mapping[str, str] | None
    """The connector type of each connection, by name. If None, names are not checked."""
    processes: ProcessIndex
    """The processes that may be called."""
    ids: dict[str, int] = field(default_factory=dict)
    used_connections: set[str] = field(default_factory=set)
    used_tables: set[str] = field(default_factory=set)
    used_profiles: set[str] = field(default_factory=set)
    """The profiles whose record types or webhooks are used."""
    used_processes: set[str] = field(default_factory=set)
    """The files of the processes that are called."""
    total: list[int] = field(default_factory=lambda: [0])
    """The number of steps parsed so far, shared with the parsers of called processes."""
    has_fast_failover: bool = False
    accepted_in_file: frozenset[str] = frozenset()

    @property
    def references(self) -> ProfileReferences:
        """Resolves the names of a profile's record types and webhooks."""
        return ProfileReferences(self.reader, self.registry.profiles, self.used_profiles)

    def steps(self, node: YamlNode, where: str, scope: StepScope) -> tuple[StepNode, ...]:
        """Parse a list of steps, omitting the invalid ones."""
        if node.kind != "list":
            self.reader.report(
                node, where, "must be a list of steps", "start each step with `- id: NAME`"
            )
            return ()
        if not node.elements:
            self.reader.report(node, where, "must contain at least one step")
        parsed = [
            self._step(item, f"{where}[{at}]", scope) for at, item in enumerate(node.elements)
        ]
        return tuple(step for step in parsed if step is not None)

    def connection(
        self, node: YamlNode, component: Component, where: str, may_name: str = ""
    ) -> str | None:
        """Validate and return the name of the connection that a step or trigger uses."""
        if (field_node := node.items.get("connection")) is None:
            if not may_name:
                self.reader.report(
                    node,
                    where,
                    "connection is missing",
                    "add the name of a connection defined in connections/",
                )
            return None
        connector = may_name or component.connector
        return self._check_connection(field_node, f"{where}.connection", connector, component.type)

    def _connections(self, node: YamlNode, component: Component, where: str) -> tuple[str, ...]:
        """Validate and return the names of the connections that a step uses.

        If a required second connection is missing, the general field validation reports that.
        """
        spec = component.spec
        if not isinstance(spec, Spec) or not spec.connection:
            return ()
        names = [self.connection(node, component, where)]
        if spec.second and _SECOND_CONNECTION_FIELD in node.items:
            second = node.items[_SECOND_CONNECTION_FIELD]
            names.append(
                self._check_connection(
                    second, f"{where}.{_SECOND_CONNECTION_FIELD}", spec.second, component.type
                )
            )
        names += self.more_connections(node, component, where)
        return tuple(name for name in names if name is not None)

    def more_connections(self, node: YamlNode, component: Component, where: str) -> tuple[str, ...]:
        """Return the further connections that match `more_connections`, without the first one."""
        listed = node.items.get("more_connections")
        if listed is None or component.spec.fields.get("more_connections") is not MORE_CONNECTIONS:
            return ()
        known, connector = self.connections or {}, component.connector
        candidates = [name for name in known if known[name] == connector]
        where, names = f"{where}.more_connections", set[str]()
        for pattern in [listed] if listed.kind == "scalar" else listed.elements:
            if matches := [name for name in candidates if fnmatchcase(name, pattern.text)]:
                names.update(matches)
            elif "*" not in pattern.text:
                names.add(self._check_connection(pattern, where, connector, component.type) or "")
            elif self.connections is not None:
                what = (
                    f"unknown connection pattern {pattern.text}: no {connector} connection matches"
                )
                self.reader.report(pattern, where, what, "correct the pattern, or remove it")
        first = node.items.get("connection")
        names -= {"", first.text if first else ""}
        self.used_connections |= names
        return tuple(sorted(names))

    def _check_connection(
        self, field_node: YamlNode, where: str, connector: str, component_type: str
    ) -> str | None:
        name = self.reader.text(field_node, where)
        if name is None:
            return None
        self.used_connections.add(name)
        if self.connections is None:
            return name
        if name not in self.connections:
            hint = did_you_mean(name, self.connections) or f"create connections/{name}.yaml"
            self.reader.report(field_node, where, f"unknown connection {name}", hint)
        elif self.connections[name] != connector:
            what = f"the connection {name} uses the {self.connections[name]} connector"
            self.reader.report(
                field_node,
                where,
                what,
                f"{component_type} requires a connection with `connector: {connector}`",
            )
        return name

    def create_component(
        self, component: Component, config: Config | None, node: YamlNode, where: str
    ) -> Any:
        """Create the component instance. Return None if its configuration is invalid."""
        if config is None:
            return None
        try:
            instance = component.make(config)
        except InvalidConfig as error:
            self.reader.report_invalid_config(node, where, error)
            return None
        if refusal := capabilities_of(instance).refusal:
            with self.reader.findings.admission():
                self.reader.report_invalid_config(node, where, InvalidConfig(refusal))
        if capabilities_of(instance).waits_for_end:
            for name in sorted(_NOT_WITH_WAIT & set(node.items)):
                what = (
                    f"{name} has no effect with `wait: true`, because the cluster tracks the "
                    "started execution itself"
                )
                self.reader.report(node.items[name], f"{where}.{name}", what, "remove it")
        return instance

    def _step(self, node: YamlNode, where: str, scope: StepScope) -> StepNode | None:
        read = self.reader.engine.read
        earlier = set(read)
        read.clear()
        try:
            step = self._build_step(node, where, scope)
            if step is not None and scope.in_source:
                join_sources.check_member(step, node, self.reader, where)
            if step is not None and step.spec.has_source and step.paths:
                step = join_sources.as_block(step)
            if step is not None and (shared := scope.transaction) is not None:
                transaction_checks.check_member(step, node, self.reader, where, shared.text)
            return step
        finally:
            read |= earlier

    def _build_step(self, node: YamlNode, where: str, scope: StepScope) -> StepNode | None:
        if not self.reader.is_map(node, where):
            return None
        id_, component = self._id(node, where), self._component(node, where)
        if component is None or not isinstance(component.spec, Spec):
            return None
        spec = component.spec
        if scope.transaction is not None and spec.connection:
            node = replace(node, items={"connection": scope.transaction, **node.items})
        node = removed_settings.without_removed_values(
            node, spec.fields, where, self.reader.findings
        )
        path = f"{scope.path}/{id_}" if scope.path else id_
        fields = CommonFieldReader(self.reader, _without_own_fields(node, spec), where)
        self._check_fields(node, spec, where, scope)
        if "on_error" in node.items and node.items["on_error"].text in (
            OnError.CONTINUE,
            OnError.DROP,
        ):
            scope = replace(scope, ignores_errors=True)
        nested_scope = self._nested_scope(node, spec, where, replace(scope, path=path))
        paths = self._paths(node, spec, where, nested_scope)
        named = NamedPathParser(self.reader, self.steps, node, spec, where).read(
            nested_scope, paths
        )
        called = self._called_paths(node, spec, where, nested_scope)
        catches = self._catches(node, spec, where, nested_scope, fields)
        paths |= (called or {}) | _catch_paths(catches)
        declared = spec.fields
        if spec.catch_path and "each" in declared and not scope.message_batch:
            is_each = not bad_records.fails_as_one(paths)
            declared = {**declared, "each": replace(declared["each"], default=is_each)}
        config = self.reader.config(
            node,
            declared,
            where,
            paths=paths,
            in_verify=scope.verify,
            catches=tuple(errors for errors, _ in catches),
            named=named or {},
        )
        if config is not None:
            config.names_record = "once_per" in node.items or "effect" in node.items
        members = paths.pop(spec.members, ())
        if config is not None and spec.members:
            config = config.with_value(spec.members, block_members.describe(members))
        sides: tuple[str, ...] = ()
        if config is not None and spec.has_sides:
            config, sides = self._with_sides(config, node, where, path)
        instance = self.create_component(
            component, None if None in (named, called) else config, node, where
        )
        connections = sides or self._connections(node, component, where)
        is_operation = component.kind == "operation"
        effect = _effect(fields, spec, instance, is_operation=is_operation)
        if effect is Effect.ONCE and capabilities_of(instance).was_idempotent:
            effect = fields.implied_effect(has_fast_failover=self.has_fast_failover)
        if effect is Effect.ONCE and scope.transaction is not None:
            effect = Effect.IDEMPOTENT  # It is repeated only after a rollback.
        writes = declared_by(instance) if is_operation else UNDECLARED
        fields.warn_about_ignored(spec, is_operation=is_operation)
        retry = fields.retry(effect)
        verify = self._verify(node, where, StepScope(path, verify=True, in_side=scope.in_side))
        if config is None or instance is None:
            self._check_common_fields(fields, spec, scope, is_operation=is_operation)
            return None
        self.record_tables(spec, config)
        if (
            members
            and not config.has("result")
            and fields.output("keep").mode is not OutputMode.KEEP
        ):
            hint = "add an expression such as `result: saved.id`"
            self.reader.report(node.items["output"], f"{where}.output", "requires `result`", hint)
        if capabilities_of(instance).retries:
            self._check_retried_body(node, where, scope, paths.get("body", ()))
        self._check_scope(node, where, scope, component, effect)
        return StepNode(
            StepId(id_),
            path,
            component.type,
            fields.label(),
            spec,
            component.kind,
            instance,
            config,
            SourceLocation(self.file, node.line, node.column),
            paths,
            connections=connections,
            when=self._expression(node, where, "when"),
            retry=retry,
            has_default_effect="effect" not in fields.node.items,
            has_default_timeout="timeout" not in fields.node.items,
            timeout_ms=self._timeout(fields, spec, is_operation=is_operation),
            on_error=fields.on_error(scope.on_error_of(instance)),
            has_default_on_error="on_error" not in node.items,
            handles_only_data="on_error" not in node.items
            and scope.on_error_of(instance) is not scope.default_on_error,
            waits_out_outages=scope.waits_out_outages(instance),
            may_wait_for_target=bool(connections) and not scope.handles_errors,
            effect=effect,
            effect_key=self._expression(node, where, "effect_key"),
            verify=verify,
            once_per=once_per.read(
                fields,
                effect,
                takes_list=bool(spec.inside) or capabilities_of(instance).joins_rows,
            ),
            record_key=fields.record_key(
                declared_by(instance), takes_list=capabilities_of(instance).joins_rows
            )
            if "record_key" in node.items
            else None,
            source_version=fields.source_version(),
            intents_per_commit=fields.intents_per_commit(),
            writes=fields.writes(block_members.writes_of(members) if members else writes),
            members=members,
            accepted_warnings=self.accepted_in_file | accepted_warnings.codes_of(node),
            output=_checked_for_rows(
                _output(fields, instance, is_operation=is_operation, inside=scope), fields, spec
            ),
            when_empty=fields.when_empty(reads=_replaces_document(instance))
            or (WhenEmpty.RUN if capabilities_of(instance).runs_when_empty else None),
            guard=scope.guard if spec.connection else NO_GATE,
            undo=self._undo(node, where, StepScope(path, undo=True), effect),
            variables_read=frozenset(self.reader.engine.read),  # After all expressions are parsed.
        )

    def _with_sides(
        self, config: Config, node: YamlNode, where: str, path: str
    ) -> tuple[Config | None, tuple[str, ...]]:
        """Return a sync's configuration with its declaration, and all connections that it uses."""
        steps = partial(self.steps, scope=StepScope(path, in_side=True))
        parser = SyncParser(self.reader, self.registry, self.connections, steps, self.references)
        sync = parser.read(node, where)
        if sync is None:
            return None, ()
        own = (
            name for top in sync.own_steps for one in top.all_steps() for name in one.connections
        )
        names = tuple(dict.fromkeys((*sync.connections, *own)))
        self.used_connections.update(names)
        return config.with_value("declaration", sync), names

    def _nested_scope(self, node: YamlNode, spec: Spec, where: str, here: StepScope) -> StepScope:
        if spec.members:
            return StepScope(here.path, transaction=node.items.get("connection"))
        if spec.has_source:
            return replace(here, in_source=True, branches=True, undo=False)
        # Inside a block with `catch`, a failure must fail the body so that it reaches the handler.
        is_each = spec.per == "block:each" or (here.foreach and spec.catch_path is None)
        branches, gate = here.branches or spec.per == "block:paths", here.guard
        if spec.guards:
            gate = guard_steps.read_guard(node, self.reader, where, around=gate)
        catching = here.catching or spec.catch_path is not None
        return replace(
            here, foreach=is_each, branches=branches, undo=False, guard=gate, catching=catching
        )

    def _check_common_fields(
        self, fields: CommonFieldReader, spec: Spec, scope: StepScope, *, is_operation: bool
    ) -> None:
        """Validate the common fields of an already invalid step, so all errors appear at once."""
        for name in ("when", "effect_key"):
            self._expression(fields.node, fields.where, name)
        self._timeout(fields, spec, is_operation=is_operation)
        fields.on_error(scope.default_on_error)
        fields.output("replace")

    def _check_return_allowed(
        self, node: YamlNode, spec: Spec, where: str, scope: StepScope
    ) -> None:
        copies = "copy" in node.items and node.items["copy"].value is True
        if spec.returns and scope.verify:
            self.reader.report(node, where, "a return step is not allowed inside `verify`")
        elif spec.returns and scope.branches and not copies:
            what = "a return step is not allowed inside a path of branch or parallel"
            self.reader.report(
                node,
                where,
                what,
                "the other paths process the same documents; move it after the block, or set "
                "`copy: true`",
            )

    def _check_scope(
        self, node: YamlNode, where: str, scope: StepScope, component: Component, effect: Effect
    ) -> None:
        if scope.path and isinstance(component.spec, Spec) and component.spec.at_top:
            what = f"{component.type} must be a top-level step of the process"
            self.reader.report(
                node,
                where,
                what,
                "move it out of the enclosing block; the steps after it process the whole list",
            )
        if scope.undo:
            compensation.check_step(self.reader, node, where, component)
        if scope.verify and isinstance(component.spec, Spec) and component.spec.waits:
            what = f"steps inside `verify` cannot wait, but {component.type} does"
            self.reader.report(node, where, what)
        if scope.verify and effect is not Effect.PURE:
            self.reader.report(
                node,
                where,
                f"steps inside `verify` must be read-only, but this step has effect {effect}",
            )

    def _id(self, node: YamlNode, where: str) -> str:
        self.total[0] += 1
        field_node = node.items.get("id")
        if field_node is None:
            self.reader.report(
                node, where, "id is missing", "add a short name that is unique in the process"
            )
            return "?"
        id_ = self.reader.text(field_node, f"{where}.id")
        if id_ is None:
            return "?"
        if not _ID.fullmatch(id_):
            self.reader.report(
                field_node,
                f"{where}.id",
                f"{id_!r} is not a valid step ID",
                "use at most 63 of a-z, 0-9, - and _, starting with a letter or digit",
            )
        if id_ in self.ids:
            self.reader.report(
                field_node,
                f"{where}.id",
                f"duplicate step ID {id_}, first used on line {self.ids[id_]}",
            )
        self.ids.setdefault(id_, field_node.line)
        if len(self.ids) == self.reader.limits.steps_per_process_max + 1:
            self.reader.report(
                field_node,
                where,
                f"the process has more than the limit of {len(self.ids) - 1} steps "
                "(steps_per_process_max)",
            )
        return id_

    def _component(self, node: YamlNode, where: str) -> Component | None:
        field_node = node.items.get("type")
        if field_node is None:
            self.reader.report(
                node, where, "type is missing", "add a step type, such as map or http.request"
            )
            return None
        type_ = self.reader.text(field_node, f"{where}.type")
        if type_ is None:
            return None
        try:
            return self.registry.step(type_)
        except UnknownComponent:
            if type_ == unsupported_features.PLACEHOLDER_STEP:
                was, reason, suggestion = (
                    node.items[name].text if name in node.items else ""
                    for name in ("was", "reason", "suggestion")
                )
                what = f"{was or 'this step'} was not translated: {reason}"
                self.reader.report(field_node, where, what, suggestion)
            else:
                hint = type_suggestions.suggest_step(type_, self.registry.steps)
                self.reader.report(field_node, f"{where}.type", f"unknown step type {type_}", hint)
            return None

    def _check_fields(self, node: YamlNode, spec: Spec, where: str, scope: StepScope) -> None:
        self._check_return_allowed(node, spec, where, scope)
        accepted_warnings.check(node, where, self.reader)
        allowed = {*COMMON_FIELDS, *spec.fields, *_path_names(spec)}
        if spec.has_source and scope.undo and join_sources.SOURCE in node.items:
            self.reader.report(node, where, "a join inside `undo` cannot have a `source`")
        if spec.connection:
            allowed.add("connection")
        allowed.update(name for name in (spec.catch_path, spec.named_paths) if name)
        unsupported = unsupported_features.STEP_FIELDS.get(node.items["type"].text)
        if spec.per == "list" and spec.inside and "when" in node.items:
            what = "`when` is not allowed here, because this step always takes the whole list"
            self.reader.report(
                node.items["when"], f"{where}.when", what, "add a filter step before it"
            )
        self.reader.reject_unknown_fields(node, allowed, where, unsupported)

    def _paths(
        self, node: YamlNode, spec: Spec, where: str, nested_scope: StepScope
    ) -> dict[str, tuple[StepNode, ...]]:
        paths: dict[str, tuple[StepNode, ...]] = {}
        for name in _path_names(spec):
            if name in node.items:
                paths[name] = self.steps(node.items[name], f"{where}.{name}", nested_scope)
            elif name in spec.required_paths:
                self.reader.report(node, where, f"{name} is missing", "add it with a list of steps")
        return paths

    def _called_paths(
        self, node: YamlNode, spec: Spec, where: str, scope: StepScope
    ) -> dict[str, tuple[StepNode, ...]] | None:
        """Parse the process that a step calls. Return its steps by path name, or None on error."""
        if spec.calls is None:
            return {}
        field_node = node.items.get(spec.calls)
        if field_node is None:
            return self._chosen_paths(node, where, scope)
        if not isinstance(field_node.value, str):
            return None  # Reported together with the step's other fields.
        name, here = field_node.value, f"{where}.{spec.calls}"
        if problem := check_callable(name, self.processes, self.reader.limits, self.total[0]):
            self.reader.report(field_node, here, *problem)
            return None
        file, root = self.processes.by_name()[name]
        # A called process has its own step IDs and findings.
        findings = Findings(file, limit=1, is_stored=self.reader.findings.is_stored)
        inner = replace(
            self,
            reader=replace(self.reader, findings=findings),
            file=file,
            ids={},
        )
        paths = parse_called(root, inner.reader, inner.steps, scope.for_called_process())
        if findings.errors:
            message = f"the called process {name} has errors"
            self.reader.report(field_node, here, message, f"first error: {findings.errors[0]}")
            return None
        self.used_processes.add(file)
        return paths

    def _chosen_paths(
        self, node: YamlNode, where: str, scope: StepScope
    ) -> dict[str, tuple[StepNode, ...]] | None:
        """Parse the processes among which a call chooses at run time."""
        if "by" not in node.items or not listed_processes(node):
            return {}  # The step's constructor names the missing field.
        findings = Findings(self.file, limit=1)
        inner = replace(self, reader=replace(self.reader, findings=findings), ids={})
        steps = inner.steps(choice_steps(node), where, scope.for_called_process())
        for error in findings.errors[:1]:
            self.reader.report(node.items["processes"], where, error.what, error.hint)
        return None if findings.errors else {PROCESS: steps}

    def _check_retried_body(
        self, node: YamlNode, where: str, scope: StepScope, body: tuple[StepNode, ...]
    ) -> None:
        if scope.verify:
            self.reader.report(node, where, "steps inside `verify` cannot wait, but `retries` does")
        if steps := [step for top in body for step in top.all_steps() if step.is_unrepeatable]:
            findings, names = self.reader.findings, [step.id for step in steps]
            is_advisory = all(step.capabilities.was_idempotent for step in steps)
            report = findings.suggest if is_advisory else findings.warn
            report(
                (node.line, node.column),
                f"{where}.retries",
                f"a document is not retried once it reaches a step that must not repeat: "
                f"{', '.join(names)}",
                "move such a step after the try, make it idempotent, or rely on its own `retry`",
            )

    def _catches(
        self,
        node: YamlNode,
        spec: Spec,
        where: str,
        nested_scope: StepScope,
        fields: CommonFieldReader,
    ) -> _Catches:
        catch = node.items.get(spec.catch_path) if spec.catch_path else None
        if catch is None:
            return []
        where = f"{where}.{spec.catch_path}"
        if catch.kind != "list":
            self.reader.report(catch, where, "must be a list of {errors, steps}")
            return []
        catches: _Catches = []
        for at, item in enumerate(catch.elements):
            here = f"{where}[{at}]"
            if not self.reader.is_map(item, here):
                continue
            self.reader.reject_unknown_fields(item, _CATCH_FIELDS, here)
            errors = item.items.get("errors")
            caught = fields.errors(errors, f"{here}.errors") if errors else ()
            if "steps" not in item.items:
                self.reader.report(
                    item, here, "steps is missing", "add `steps:` with at least one step"
                )
                continue
            catches.append((caught, self.steps(item.items["steps"], f"{here}.steps", nested_scope)))
        return catches

    def _verify(self, node: YamlNode, where: str, scope: StepScope) -> Verify | None:
        field_node, here = node.items.get("verify"), f"{where}.verify"
        if field_node is None:
            return None
        if not self.reader.is_map(field_node, here):
            return None
        self.reader.reject_unknown_fields(field_node, _VERIFY_FIELDS, here)
        missing = [name for name in ("steps", "done_if") if name not in field_node.items]
        for name in missing:
            self.reader.report(field_node, here, f"{name} is missing")
        steps = (
            self.steps(field_node.items["steps"], f"{here}.steps", scope)
            if "steps" in field_node.items
            else ()
        )
        done_if = self._expression(field_node, here, "done_if")
        not_done_if = self._expression(field_node, here, "not_done_if")
        after = field_node.items.get("after")
        after_ms = self.reader.duration(after, f"{here}.after") if after else 0
        result = self._expression(field_node, here, "result")
        if done_if is None:
            return None
        return Verify(steps, done_if, not_done_if, after_ms or 0, result)

    def _undo(
        self, node: YamlNode, where: str, scope: StepScope, effect: Effect
    ) -> tuple[StepNode, ...]:
        field_node, here = node.items.get("undo"), f"{where}.undo"
        if field_node is None:
            return ()
        if effect is not Effect.ONCE:
            what = (
                "undo requires effect once, so that it is known whether there is anything to "
                f"undo; this step has effect {effect}"
            )
            self.reader.report(field_node, here, what, "set `effect: once` and add `verify`")
            return ()
        return self.steps(field_node, here, scope)

    def _expression(self, node: YamlNode, where: str, name: str) -> Any:
        field_node = node.items.get(name)
        read = self.reader.key if name == "effect_key" else self.reader.expression
        return read(field_node, f"{where}.{name}", name) if field_node else None

    def _timeout(self, fields: CommonFieldReader, spec: Spec, *, is_operation: bool) -> int | None:
        # If the step's own spec declares `timeout`, the field has a step-specific meaning.
        timeout_ms = None if "timeout" in spec.fields else fields.timeout_ms()
        if timeout_ms is not None and not is_operation and not spec.has_timeout:
            self.reader.report(
                fields.node.items["timeout"],
                f"{fields.where}.timeout",
                "timeout is only allowed on connector operations and on steps that wait",
                "use options.timeout to limit the whole execution",
            )
        if timeout_ms is None and is_operation:
            return self.reader.limits.operation_timeout_default_ms
        return timeout_ms

    def record_tables(self, spec: Spec, config: Config) -> None:
        """Note the lookup tables that a step or trigger names, so that they are deployed."""
        for name, declared in spec.fields.items():
            if declared.kind == "table" and config.has(name):
                self.used_tables.add(config.text(name))
            elif declared.kind == "tables":
                self.used_tables.update(config.texts(name))


def _path_names(spec: Spec) -> tuple[str, ...]:
    return (*spec.paths, join_sources.SOURCE) if spec.has_source else spec.paths


def _catch_paths(catches: _Catches) -> dict[str, tuple[StepNode, ...]]:
    return {f"catch.{at}": steps for at, (_, steps) in enumerate(catches)}


def _replaces_document(instance: Any) -> bool:
    return isinstance(instance, HasDefaultOutput) and instance.default_output == "replace"


def _effect(fields: CommonFieldReader, spec: Spec, instance: Any, *, is_operation: bool) -> Effect:
    """Return the effect class from the step's override, its configuration or its spec."""
    declared = instance.effect if is_operation and instance is not None else spec.effect
    return fields.effect(declared or Effect.PURE, is_operation=is_operation)


def _without_own_fields(node: YamlNode, spec: Spec) -> YamlNode:
    """Hide `source_version` from the common fields if the component has a field of that name."""
    if "source_version" not in node.items or "source_version" not in spec.fields:
        return node
    return replace(
        node, items={at: one for at, one in node.items.items() if at != "source_version"}
    )


def _checked_for_rows(output: Output, fields: CommonFieldReader, spec: Spec) -> Output:
    """Report a profile step's `rows` if there is no field for it to fill."""
    rows = fields.node.items.get("rows") if stored_rows.applies_to(spec) else None
    is_stored = output.mode is OutputMode.INTO
    if rows is not None and rows.value in stored_rows.INTO_ONLY and not is_stored:
        what = "applies only to a result that is stored in a field or a property"
        hint = "add `output: {into: NAME}`, or remove `rows` to get one document per record"
        fields.reader.report(rows, f"{fields.where}.rows", what, hint)
    return output


def _output(
    fields: CommonFieldReader, instance: Any, *, is_operation: bool, inside: StepScope
) -> Output:
    if is_operation and inside.verify:
        return Output(OutputMode.REPLACE)
    if capabilities_of(instance).joins_rows:
        if fields.output("keep").mode is not OutputMode.KEEP:
            what = "a table write has no result for single rows, so its documents continue"
            where = f"{fields.where}.output"
            fields.reader.report(fields.node.items["output"], where, what, "remove `output`")
        return Output(OutputMode.KEEP)
    if capabilities_of(instance).returned_columns and "output" not in fields.node.items:
        return Output(OutputMode.KEEP, is_default=True, joins=True)
    into = capabilities_of(instance).default_into
    if into and "output" not in fields.node.items:
        return Output(OutputMode.INTO, into)
    return fields.output(instance.default_output if is_operation else "replace")
