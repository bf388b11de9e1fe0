"""Trace the fields that reach each step back to the execution's input and to earlier reads.

Invariant: a value is called a copy only if it certainly is one, and its origin lists everything on
which it may depend. A step without a declaration may compute any field from anything.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from molecule.component.data_flow import Extent, Records, declared_by
from molecule.component.field_changes import field_changes_of
from molecule.component.purposes import Purpose, Store
from molecule.component.triggering import TRIGGER_PROPERTY
from molecule.definition.analysis import origins, step_roles
from molecule.definition.analysis.origins import NOWHERE, Origin, Value, computed, either
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
    WhenEmpty,
)


class _Documents(NamedTuple):
    value: Value
    parent: Value
    properties: Value
    condition: Origin = NOWHERE
    """The data that has decided whether a document gets here."""

    def mixed(self, origin: Origin = NOWHERE) -> _Documents:
        """Return documents that may hold any of this data anywhere."""
        anything = computed((self.value, self.parent, self.properties), origin)
        return _Documents(anything, anything, anything, self.condition)

    def given(self, condition: Origin) -> _Documents:
        return self._replace(condition=self.condition | condition)


class Lineage:
    """The origins of the values in one process."""

    def __init__(
        self, definition: ProcessDefinition, *, follows_only_settings: bool = False
    ) -> None:
        """With `follows_only_settings`, origins omit what a step's code may read unannounced."""
        self._follows_only_settings = follows_only_settings
        self._inputs: dict[str, _Documents] = {}
        self._returned: list[_Documents] = []
        self._reads: set[str] = set()
        self._variables: dict[str, Value] = {}
        self._cached = Value()
        self._fed_back: dict[str, Origin] = {}
        if (state := definition.state) and state.storage:
            loaded = Value(Origin(reads=frozenset({state.storage[0].path})))
            self._variables = dict.fromkeys(state.persistent, loaded)
        start = _Documents(origins.of_input(), Value(), origins.of_input(origins.PROPERTIES))
        # Loops and parallel paths carry data to earlier steps. Origins only grow, so this ends.
        shared = None
        while shared != (shared := (dict(self._variables), self._cached, dict(self._fed_back))):
            self._reads.clear()
            self._sequence(definition.steps, start)

    def of_field(self, step: StepNode, *path: str) -> Origin:
        """Return the origin of a field of the step's input, or without a path, of that document."""
        value = self._inputs[step.path].value
        for name in path:
            value = value.get(name)
        return value.origin

    def of_setting(self, step: StepNode, setting: object) -> Origin:
        """Return the origin of an expression, a template or several, on the step's input."""
        return self._evaluate(setting, self._inputs[step.path]).origin

    def of_result(self, step: StepNode) -> Origin:
        """Return the data from which a step computes its result or its request."""
        return self._used(step, self._inputs[step.path]).origin

    def of_condition(self, step: StepNode) -> Origin:
        """Return the data that decides whether a step runs for a document."""
        return self._inputs[step.path].condition

    def _scope(self, at: _Documents) -> dict[str, Value]:
        anything = Value(Origin(frozenset({(), (origins.PROPERTIES,)}), frozenset(self._reads)))
        return {
            "$$": at.value,
            "$parent": at.parent,
            "$properties": at.properties.with_fields({"error": anything}),
            "$trigger": at.properties.get(TRIGGER_PROPERTY),
            "$variables": Value(fields=dict(self._variables)),
            "$cached": self._cached,
            "$error": anything,
            "$result": anything,
        }

    def _evaluate(self, setting: object, at: _Documents) -> Value:
        return origins.evaluate(setting, self._scope(at))

    def _names_its_inputs(self, step: StepNode) -> bool:
        return step.names_its_inputs or self._follows_only_settings

    def _is_followed_by_settings(self, step: StepNode) -> bool:
        """Return whether a step that declares nothing uses only its settings and its document."""
        is_unknown = step.data_flow.records is Records.UNKNOWN and step.kind == "step"
        return self._follows_only_settings and is_unknown and not step.names_its_inputs

    def _used(self, step: StepNode, at: _Documents) -> Value:
        """Return everything that a step reads, other than by `when`."""
        flow, declared = step.data_flow, step.capabilities
        is_free = flow.records is Records.UNKNOWN and step.kind == "step"
        is_free &= not self._is_followed_by_settings(step)
        is_free |= flow.reads_document and not self._names_its_inputs(step)
        if declared.reads_context or is_free:
            return computed(self._scope(at).values())
        own = [*map(step.config.anything, step_roles.input_settings(step)), step.config.named]
        # The other settings read a row or a response, but may also read variables.
        used = [self._evaluate(own, at), self._evaluate(step.config, at._replace(value=Value()))]
        if flow.reads_document and not (self._follows_only_settings and _is_undeclared_read(step)):
            used.append(at.value)
        if declared.reads_store is Store.EXECUTION_CACHE:
            used.append(self._cached)
        return computed(used)

    def _sequence(self, steps: Iterable[StepNode], start: _Documents) -> _Documents | None:
        """Return the documents after the steps, or None if none get that far."""
        at: _Documents | None = start
        for step in steps:
            at = self._step(step, at or start.mixed())
        return at

    def _step(self, step: StepNode, before: _Documents) -> _Documents | None:
        if step.when_empty is WhenEmpty.RUN and not step.capabilities.runs_when_empty:
            before = before.mixed(before.condition)  # The document may be a placeholder.
        choice = self._evaluate(step.when, before).origin
        at = self._inputs[step.path] = before.given(choice)
        used = self._used(step, at).origin
        if step_roles.gets_outside_data(step):
            self._reads.add(step.path)
            used |= Origin(reads=frozenset({step.path}))
        self._sequence(step.members, at)
        self._sequence(step.undo, at)
        self._sequence(step.verify.steps if step.verify else (), at)
        after = self._block(step, at) if step.is_block else self._plain(step, at, used)
        if step.on_error is OnError.CONTINUE or step.when_empty is WhenEmpty.HAND_ON:
            return _merge((at, after), choice | used | self._failure(step))
        return _merge((at, after), choice) if step.when else after

    def _failure(self, block: StepNode) -> Origin:
        """Return the data that decides whether the steps on a block's paths fail."""
        origin = NOWHERE
        for step in step_roles.nested([block]):
            if step.path in self._inputs:
                origin |= self.of_result(step) | Origin(reads=frozenset({step.path} & self._reads))
        return origin

    def _plain(self, step: StepNode, at: _Documents, used: Origin) -> _Documents | None:
        declared = step.capabilities
        if step.spec.returns:
            self._returned.append(at)
        if declared.raises_error or (declared.ends_path and not declared.copies):
            return None
        after = self._output(step, self._store(step, at, used), used)
        is_sent = step_roles.delivers(step) and step.output.mode is not OutputMode.REPLACE
        if step.data_flow.records is not Records.KEEPS and not is_sent:
            after = after.given(used)
        ends = {name: self._sequence(steps, after) for name, steps in step.paths.items()}
        takes_all = declared.fallback_path in ends and ends.keys() >= set(step.spec.paths)
        continuing = (end for name, end in ends.items() if name not in step.spec.closed_paths)
        return _merge((None if takes_all else after, *continuing), used)

    def _store(self, step: StepNode, at: _Documents, used: Origin) -> _Documents:
        declared = step.capabilities
        if Store.EXECUTION_CACHE in (declared.writes_store, declared.clears_store):
            self._cached = computed((self._cached, at.properties), used | at.condition)
        if declared.writes_store not in (Store.PROPERTIES, Store.VARIABLES):
            return at
        values = self._assigned(step, at)
        if declared.writes_store is Store.VARIABLES:
            # All documents share a variable, so it may hold the field of another one.
            for name, value in values.items():
                earlier = self._variables.get(name, value)
                self._variables[name] = computed((earlier, value), at.condition)
            return at
        properties = at.properties.with_fields(values)
        if step.output.mode is not OutputMode.REPLACE:
            properties = either((at.properties, properties), NOWHERE)
        return at._replace(properties=properties)

    def _assigned(self, step: StepNode, at: _Documents) -> dict[str, Value]:
        return {
            name.removesuffix("[]"): self._evaluate([one] if name.endswith("[]") else one, at)
            for name, one in step_roles.assignments(step).items()
        }

    def _output(self, step: StepNode, at: _Documents, used: Origin) -> _Documents:
        """Return the documents after `output` has applied a step's result to them."""
        flow, output = step.data_flow, step.output
        is_list = step.spec.per == "list"
        if flow.records is Records.MERGES or (is_list and flow.records is Records.UNKNOWN):
            mixed = at.mixed(used | at.condition)
            if not self._names_its_inputs(step):
                return mixed
            # A parent or a property gets into the value only through the step's expressions.
            return mixed._replace(value=computed([at.value], used | at.condition))
        result = self._result(step, at, used)
        if output.joins and at.value.rest == NOWHERE:
            # A returned column supplies only a field that the document lacks.
            return at._replace(value=Value(computed([result]).rest, at.value.fields))
        if output.mode is OutputMode.KEEP and not is_list:
            return at
        if output.mode is OutputMode.INTO and not is_list:
            stored = {output.into: result if flow.records is Records.KEEPS else computed([result])}
            if output.is_property:
                return at._replace(properties=at.properties.with_fields(stored))
            return at._replace(value=at.value.with_fields(stored))
        if self._is_followed_by_settings(step):
            return at.mixed(used)._replace(value=computed([at.value], used))
        return _replaced(step, at, result, used)

    def _result(self, step: StepNode, at: _Documents, used: Origin) -> Value:
        flow, declared = step.data_flow, step.capabilities
        changes = field_changes_of(step.component)
        if declared.maps_fields and changes:
            fields = self._assigned(step, at)
            result = (
                _merged_into(at.value, fields) if changes.keeps_others else Value(fields=fields)
            )
        elif flow.sets is not None:
            result = _merged_into(at.value, dict.fromkeys(flow.sets, Value(used)))
        elif declared.result_setting and flow.records is Records.KEEPS and not flow.reads_document:
            result = self._evaluate(step.config.anything(declared.result_setting), at)
        else:
            return Value(used)
        if changes is None or changes.converts is None:
            return result.converted() if changes or declared.fails_alone else result
        names = {name for path in changes.converts for name in (path, path.partition(".")[0])}
        return result.with_fields({name: result.get(name).converted() for name in names})

    def _block(self, step: StepNode, at: _Documents) -> _Documents | None:
        declared = step.capabilities
        if step.spec.calls:
            ends = {"": self._call(step, at)}
        elif declared.joins_source:
            source, join = step.paths.values()
            return self._sequence(join, _merge((at, self._sequence(source, at)), NOWHERE) or at)
        else:
            ends = {
                name: self._sequence(steps, self._start(step, name, at))
                for name, steps in step.paths.items()
            }
        choice = self._failure(step) if step.spec.catch_path else NOWHERE
        end = _merge((one for name, one in ends.items() if name != "finally"), choice)
        anything = end.mixed(end.condition).value if end else Value()
        if declared.feeds_back:
            self._fed_back[step.path] = self._fed_back.get(step.path, NOWHERE) | anything.origin
        if declared.into:
            return at._replace(value=at.value.with_fields({declared.into: anything}))
        return ends.get(step.component.take, at) if step.spec.per == "block:paths" else end

    def _start(self, block: StepNode, name: str, at: _Documents) -> _Documents:
        """Return the documents with which one path of a block starts."""
        if block.capabilities.feeds_back:
            return at.mixed(self._fed_back.get(block.path, NOWHERE))
        if block.spec.catch_path and name == "finally":
            return at.mixed(self._failure(block))
        return at.given(self._failure(block)) if name.startswith("catch.") else at

    def _call(self, step: StepNode, at: _Documents) -> _Documents | None:
        outer = self._returned
        end: _Documents | None = at
        for steps in step.paths.values():
            self._returned = []
            ends = [self._sequence(steps, end or at.mixed()), *self._returned]
            end = _merge(ends, _conditions(ends))
        self._returned = outer
        return end


def _is_undeclared_read(step: StepNode) -> bool:
    is_read = step_roles.reads(step) and not step_roles.delivers(step)
    return is_read and declared_by(step.component) is None


def _replaced(step: StepNode, at: _Documents, result: Value, used: Origin) -> _Documents:
    """Return the documents whose value a step's result has become."""
    flow = step.data_flow
    if step.kind == "operation" or step.capabilities.purpose is Purpose.UNPACK:
        return at._replace(value=result, parent=at.value)
    # A cached document brings its own properties.
    if flow.records is Records.UNKNOWN or step.capabilities.reads_store:
        return at.mixed(used)
    if flow.records is Records.SPLITS or flow.extent is not Extent.AS_INPUT:
        return at._replace(value=result, parent=computed((at.value, at.parent)))
    return at._replace(value=result)


def _merged_into(old: Value, fields: Mapping[str, Value]) -> Value:
    """Set fields, each of which keeps its old value if its expression has no result.

    A copy stays a copy, because that claim is only about inputs that have the copied field.
    """
    merged = {}
    for name, new in fields.items():
        both = new.rest | old.get(name).origin
        merged[name] = Value(replace(new.rest, inputs=both.inputs, reads=both.reads), new.fields)
    return old.with_fields(merged)


def _conditions(alternatives: Iterable[_Documents | None]) -> Origin:
    return computed(Value(one.condition) for one in alternatives if one).origin


def _merge(alternatives: Iterable[_Documents | None], choice: Origin) -> _Documents | None:
    present: Sequence[_Documents] = [one for one in alternatives if one is not None]
    if not present:
        return None
    return _Documents(
        either([one.value for one in present], choice),
        either([one.parent for one in present], choice),
        either([one.properties for one in present], choice),
        _conditions(present),
    )
