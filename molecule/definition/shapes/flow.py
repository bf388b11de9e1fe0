"""Follow the shapes of documents through the steps and blocks of a process."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Final

from molecule.component.contract import Table
from molecule.component.conversions import stored_rows
from molecule.component.purposes import Purpose, Store
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
    TriggerNode,
    WhenEmpty,
)
from molecule.definition.process.subprocess_calls import PROCESS, RETURNS
from molecule.definition.shapes import declared, inferred, step_results
from molecule.definition.shapes.inferred import Mark, record, with_field, with_fields
from molecule.definition.shapes.problems import Problem
from molecule.definition.shapes.settings import Documents, Settings
from molecule.model.errors import InvalidConfig
from molecule.model.types.shapes import UNKNOWN, Kind, Shape, list_of

_REGROUPING: Final = (Purpose.UNPACK, Purpose.MATCH, Purpose.SUMMARISE, Purpose.PACK)
_OK: Final = 200


@dataclass(slots=True)
class Flow:
    """The input and output of each step by its path. An output of None means no documents."""

    inputs: dict[str, Documents] = field(default_factory=dict)
    outputs: dict[str, Documents | None] = field(default_factory=dict)
    problems: list[Problem] = field(default_factory=list)
    result: Shape = UNKNOWN


def follow(
    definition: ProcessDefinition, tables: Mapping[str, Table], start: Shape | None = None
) -> Flow:
    """Return the flow of a process whose input is `start`, by default what its trigger declares."""
    flow = Flow()
    # An inline or imported schema is read only here, and may be too large or too deep to follow.
    with suppress(InvalidConfig, RecursionError):
        _Walker(definition, tables, flow).process(
            start or declared.output_shape(definition.trigger)
        )
    return flow


@dataclass(slots=True)
class _Walker:
    definition: ProcessDefinition
    tables: Mapping[str, Table]
    flow: Flow
    returned: list[Documents] = field(default_factory=list)

    def process(self, start: Shape) -> None:
        trigger, options = self.definition.trigger, self.definition.options
        documents = Documents(start, trigger.capabilities.trigger_shape)
        settings = self._settings(trigger, documents)
        root = replace(settings, place=replace(trigger.place, line=0))  # The top of the file.
        root.shape(options.concurrency_by, ("options", "concurrency", "by"), start)
        end = _merge((self.sequence(self.definition.steps, documents), *self.returned))
        self.flow.result = end.value if end else UNKNOWN
        if returns := declared.schema_of(trigger.config, RETURNS):
            settings.fit(self.flow.result, returns.shape, "`returns`", (RETURNS,))
        responders = (step for step in self.definition.all_steps() if step.capabilities.responds)
        if settings.get("reply") == "result" and all(
            (_status(one) or _OK) >= 300 for one in responders
        ):
            target = inferred.item_of(self._response(_OK))
            result = inferred.item_of(self.flow.result)
            settings.fit(result, target, f"the response {_OK}", ("responses", str(_OK)))

    def _settings(self, node: StepNode | TriggerNode, documents: Documents) -> Settings:
        # A called process is checked on its own, because other callers may give it other fields.
        is_own = node.place.file == self.definition.file
        return Settings(node.config, node.place, documents, self.flow.problems if is_own else None)

    def _response(self, status: int | None) -> Shape:
        shapes = self.definition.trigger.capabilities.response_shapes
        return UNKNOWN if status is None else shapes.get(status, UNKNOWN)

    def sequence(self, steps: Iterable[StepNode], start: Documents) -> Documents | None:
        documents: Documents | None = start
        for step in steps:
            before = self.flow.inputs[step.path] = documents or Documents(trigger=start.trigger)
            documents = self.flow.outputs[step.path] = self._step(step, before)
        return documents

    def _step(
        self, step: StepNode, before: Documents, source: Shape | None = None
    ) -> Documents | None:
        if step.when_empty is WhenEmpty.RUN:
            before = before._replace(parent=UNKNOWN)
        settings = replace(self._settings(step, before), source=source)
        settings.shape(step.when, ("when",), before.value)
        if step.once_per is not None:
            settings.shape(step.once_key, ("once_per", step.once_per.name), before.value)
        settings.shape(step.effect_key, ("effect_key",), before.value)
        settings.shape(step.source_version, ("source_version",), before.value)
        result = step_results.result(step, settings, self.tables)
        self.sequence(step.members, before)
        self.sequence(step.undo, before)
        self.sequence(step.verify.steps if step.verify else (), before)
        if step.spec.per.startswith("block"):
            after = self._block(step, settings)
        else:
            after = self._paths(step, before, self._output(step, settings, result))
        may_pass = step.on_error is OnError.CONTINUE or step.when_empty is WhenEmpty.HAND_ON
        return _merge((before, after)) if step.when or may_pass else after

    def _output(self, step: StepNode, settings: Settings, result: Shape) -> Documents | None:
        before, traits, output = settings.documents, step.capabilities, step.output
        if traits.responds:
            status, has_body = _status(step), step.config.has("body")
            body, keys = (settings.field("body"), ("body",)) if has_body else (before.value, ())
            settings.fit(body, self._response(status), f"the response {status}", keys)
        if step.spec.returns:
            self.returned.append(before)
            return before if settings.get("copy") else None
        is_single = _is_transparent(step) and not step_roles.flattens(step)
        if step.spec.per == "list" and step.kind == "step":
            output = replace(output, mode=OutputMode.REPLACE)
        if output.joins and (returned := traits.returned_columns):
            return before._replace(value=_with_columns(before.value, returned.names))
        if output.mode is OutputMode.KEEP:
            return before
        if output.mode is OutputMode.INTO:
            stored = result if is_single or step.spec.output_schema else _one_or_many(result)
            if rows := stored_rows.stored_as(step.spec, step.config):
                stored = list_of(result) if rows == "all" else result
            if output.is_property:
                return before._replace(
                    properties=with_field(before.properties, output.into, stored)
                )
            return before._replace(value=with_field(before.value, output.into, stored))
        if traits.ends_path or traits.raises_error:
            return None
        if traits.writes_store is Store.PROPERTIES:
            return before._replace(properties=with_fields(before.properties, settings.field("set")))
        is_request = step.connection is not None and step.spec.per != "list"
        parent = before.value if is_request or traits.purpose is Purpose.UNPACK else UNKNOWN
        keeps_properties = is_request or _is_transparent(step) or traits.purpose in _REGROUPING
        properties = before.properties if keeps_properties else UNKNOWN
        return Documents(result, before.trigger, before.parent if is_single else parent, properties)

    def _paths(
        self, step: StepNode, before: Documents, after: Documents | None
    ) -> Documents | None:
        """Return the documents that continue after a step that may send some down its paths."""
        if not step.paths:
            return after
        is_known = _is_transparent(step)
        start = before if is_known else Documents(trigger=before.trigger)
        ends = {name: self.sequence(steps, start) for name, steps in step.paths.items()}
        takes_all = is_known and ("default" in ends or ends.keys() >= {"then", "else"})
        continuing = (end for name, end in ends.items() if name not in step.spec.closed_paths)
        return _merge((None if takes_all else after, *continuing))

    def _block(self, step: StepNode, settings: Settings) -> Documents | None:
        before, into = settings.documents, settings.get("into")
        if step.spec.calls:
            end = self._call(step, settings)
            return (
                before._replace(value=with_field(before.value, into, _collected(end)))
                if into
                else end
            )
        unknown = Documents(trigger=before.trigger)
        if step.capabilities.joins_source:
            source, (join,) = step.paths.values()
            rows = self.sequence(source, unknown._replace(value=record({}))) or unknown
            self.flow.inputs[join.path] = before
            end = self.flow.outputs[join.path] = self._step(join, before, rows.value)
            return end
        start = unknown if step.capabilities.feeds_back else before
        ends = {
            name: self.sequence(steps, unknown if name == "finally" else start)
            for name, steps in step.paths.items()
        }
        if step.spec.per == "block:paths":
            if into:
                results = record({name: _collected(end) for name, end in ends.items()})
                return before._replace(value=with_field(before.value, into, results))
            return ends.get(settings.get("take"), before)
        end = _merge(one for name, one in ends.items() if name != "finally")
        if end is not None:
            self._settings(step, end).field("until")
        return None if settings.get("pass_output") is False else end

    def _call(self, step: StepNode, settings: Settings) -> Documents | None:
        steps, callee = step.paths[PROCESS], replace(self, returned=[])
        if steps[0].id == "input-schema" and (schema := declared.schema_of(steps[0].config)):
            name = f"the process {step.component.process}"
            settings.fit(settings.documents.value, schema.shape, name, ("process",))
        end = _merge((callee.sequence(steps, settings.documents), *callee.returned))
        return end and self.sequence(step.paths.get(RETURNS, ()), end._replace(parent=UNKNOWN))


def _is_transparent(step: StepNode) -> bool:
    """Return whether a step's declarations show what it makes of each document."""
    extends = step.data_flow.sets is not None and not step_roles.combines(step)
    return step.follows_conventions and (extends or step.capabilities.purpose is Purpose.TRANSFORM)


def _merge(alternatives: Iterable[Documents | None]) -> Documents | None:
    present = [one for one in alternatives if one is not None]
    return Documents(*map(inferred.union, zip(*present, strict=True))) if present else None


def _one_or_many(shape: Shape) -> Shape:
    return (
        UNKNOWN
        if shape.items or shape is UNKNOWN
        else inferred.sequence(list_of(shape), may_be_single=True)
    )


def _collected(end: Documents | None) -> Shape:
    return _one_or_many(end.value) if end else UNKNOWN


def _status(respond: StepNode) -> int | None:
    status = respond.config.template("status")
    return int(status.shape) if status.fixed and str(status.shape).isdecimal() else None


def _with_columns(shape: Shape, names: frozenset[str] | None) -> Shape:
    """Return the shape of a document that a write's columns have joined."""
    if shape.kind is not Kind.OBJECT:
        return UNKNOWN
    if names is None:
        return replace(shape, is_open=True, annotations={**shape.annotations, Mark.PARTIAL: True})
    for name in sorted(names.difference(shape.fields)):
        shape = with_field(shape, name, UNKNOWN)
    return shape
