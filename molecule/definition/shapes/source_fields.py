"""Trace the fields that steps read back to their source, and plan where to check for them.

A field is checked at the earliest step from which every document goes on to its reader. That is
ahead of any write or loop in between.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.process.field_checks import FieldCheck, FieldRead, FieldSource, SourceKind
from molecule.definition.process.model import (
    OnError,
    OutputMode,
    ProcessDefinition,
    StepNode,
    TriggerNode,
    WhenEmpty,
)
from molecule.definition.process.state_usage import expressions_in
from molecule.definition.shapes import flow
from molecule.expression.evaluator.inputs import DOCUMENT
from molecule.expression.field_paths import FieldPath, Need, paths_read
from molecule.model.naming import renamed_fields
from molecule.model.records.tally import Role
from molecule.model.types.shapes import UNKNOWN, Shape

_TABLE_FORMATS: Final = ("csv", "excel", "parquet")


@dataclass(frozen=True, slots=True)
class _Position:
    """The origin of the documents that reach a step."""

    kind: SourceKind | None = None
    """None if the process has computed the documents."""
    source: FieldSource | None = None
    """None until a step has received them."""
    check: FieldCheck | None = None
    """None if documents may have left since the last check."""
    computed: frozenset[str] = frozenset()
    envelope: str = ""
    """The field that holds the source's record, if that is not the whole document."""


def plan(definition: ProcessDefinition) -> dict[str, FieldCheck]:
    """Return the check before each step that has one, by the step's path."""
    if definition.options.missing_fields == "allow":
        return {}
    planner, trigger = _Planner(definition), definition.trigger
    is_load = trigger.capabilities.handles_files or trigger.capabilities.has_columns
    start = _Position(planner.kind_of(trigger) if is_load else SourceKind.EVENTS)
    planner.walk(definition.steps, start, is_in_loop=False)
    return {
        path: one
        for path, one in planner.checks.items()
        if one.source.names or one.source.nested or one.source.defaulted
    }


class _Planner:
    def __init__(self, definition: ProcessDefinition) -> None:
        self._definition = definition
        self.checks: dict[str, FieldCheck] = {}
        self._shapes = flow.follow(definition, {}).inputs if definition.declares_shapes() else {}
        settings = [(step.when, step.config) for step in definition.all_steps()]
        self._tested = {path for path, need in _reads(settings) if need is Need.OPTIONAL}
        self._declared = tuple(f"{name}." for name in definition.options.optional_fields)

    def kind_of(self, reader: StepNode | TriggerNode) -> SourceKind:
        trigger, config = self._definition.trigger, reader.config
        # Timing decides which messages or changes share an execution.
        if trigger.batches_messages or trigger.capabilities.mixes_tables:
            return SourceKind.EVENTS
        has_header = config.has("format") and config.anything("format") in _TABLE_FORMATS
        is_table = has_header or reader.capabilities.has_columns
        return SourceKind.TABLE if is_table else SourceKind.RECORDS

    def walk(self, steps: Sequence[StepNode], start: _Position, *, is_in_loop: bool) -> _Position:
        at = start
        for step in steps:
            if at.kind is not None:
                source = at.source or FieldSource(
                    step.path, at.kind, is_in_loop, (at.envelope,) if at.envelope else ()
                )
                own = FieldCheck(source)
                if at.check is None or step.when:
                    self.checks[step.path] = own
                check = at.check or own
                at = replace(at, source=source, check=check)
                self._add_step(step, at, check, own)
            if step.spec.per.startswith("block"):
                at = self._after_block(step, at, is_in_loop=is_in_loop)
            else:
                ends = self._ends(step, replace(at, check=None), is_in_loop=is_in_loop)
                at = _merged(self._after(step, at), ends)
        return at

    def _add_step(self, step: StepNode, at: _Position, check: FieldCheck, own: FieldCheck) -> None:
        source, selected = check.source, own.selected_reads if step.when else check.reads
        for settings, reads in ((step.when, check.reads), (_settings(step), selected)):
            for expression in expressions_in(settings):
                self._add_defaulted(step, at, source, reads, expression.source)
            for path, need in _reads(settings):
                source.known.add(path)
                if not self._is_expected(step, at, path):
                    continue
                if path not in reads or (reads[path].is_conditional and need is Need.REQUIRED):
                    reads[path] = FieldRead(step.path, need is Need.CONDITIONAL)
                if len(path) == 1:
                    source.names.add(path[0])
                else:
                    source.nested.add(path)

    def _add_defaulted(
        self,
        step: StepNode,
        at: _Position,
        source: FieldSource,
        reads: dict[FieldPath, FieldRead],
        expression: str,
    ) -> None:
        """Add the fields whose default would hide that the source has renamed or removed them."""
        for path, _ in paths_read(expression):
            if path not in self._tested or not self._is_checked(at, path):
                continue
            reads.setdefault(path, FieldRead(step.path, is_conditional=True, has_default=True))
            parent, name = path[:-1], path[-1]
            source.defaulted.setdefault(parent, set()).add(name)
            # Two fields that a schema declares are different fields, however they are spelled.
            twins = renamed_fields.respellings(name, self._schema_fields(step, parent))
            source.known.update((*parent, twin) for twin in twins)

    def _is_expected(self, step: StepNode, at: _Position, path: FieldPath) -> bool:
        """Return whether a field comes from the source, and nothing allows for its absence."""
        if path in self._tested or not self._is_checked(at, path):
            return False
        # A schema either makes its field optional, or rejects the records without it.
        return path[-1] not in self._schema_fields(step, path[:-1])

    def _is_checked(self, at: _Position, path: FieldPath) -> bool:
        """Return whether a field comes from the source, and `optional_fields` does not list it."""
        if path[0] in at.computed or (at.envelope and path[:-1][:1] != (at.envelope,)):
            return False
        return not f"{'.'.join(path)}.".startswith(self._declared)

    def _schema_fields(self, step: StepNode, parent: FieldPath) -> Mapping[str, Shape]:
        owner = self._shapes[step.path].value if step.path in self._shapes else UNKNOWN
        for name in parent:
            owner = owner.innermost.fields.get(name, UNKNOWN)
        return owner.innermost.fields

    def _ends(self, step: StepNode, start: _Position, *, is_in_loop: bool) -> list[_Position]:
        """Follow a step's paths, except those for documents that have failed."""
        ends = []
        for name, steps in step.paths.items():
            if name not in (*step.spec.closed_paths, "finally") and not name.startswith("catch."):
                ends.append(self.walk(steps, start, is_in_loop=is_in_loop))
        return ends

    def _after_block(self, step: StepNode, at: _Position, *, is_in_loop: bool) -> _Position:
        config = step.config
        start = replace(at, check=None) if step.when else at
        if step.capabilities.feeds_back:
            start = _Position()
        is_loop = step.spec.per in ("block:each", "block:rounds")
        if step.capabilities.joins_source:
            source, join = step.paths.values()
            self.walk(source, _Position(), is_in_loop=is_in_loop)
            return _merged(at, [self.walk(join, start, is_in_loop=is_in_loop)])
        ends = self._ends(step, start, is_in_loop=is_in_loop or is_loop)
        if config.has("into"):
            return replace(at, computed=at.computed | {config.text("into")})
        if step.spec.per == "block:paths" and not step.component.take:
            return at
        if len(ends) != 1 or step.when or step.spec.calls:
            return _merged(at, ends)
        return _mixed(ends[0]) if len(step.paths) > 1 and not ends[0].source else ends[0]

    def _after(self, step: StepNode, at: _Position) -> _Position:
        passes, output = step_roles.keeps_fields(step), step.output
        if step.data_flow.records is Records.FILTERS and (passes or step.capabilities.claims_keys):
            return replace(at, check=None)
        if output.joins and (returned := step.capabilities.returned_columns):
            names = returned.names
            return _Position() if names is None else replace(at, computed=at.computed | names)
        if passes or output.mode is OutputMode.KEEP or output.is_property:
            return at
        if added := _added_fields(step):
            selects = step.capabilities.purpose is Purpose.MATCH
            return replace(at, computed=at.computed | added, check=None if selects else at.check)
        if self._definition.flow.steps[step.path].facts.role == Role.SOURCE:
            read = _Position(self.kind_of(step))
            may_pass = step.on_error is OnError.CONTINUE or step.when_empty is WhenEmpty.HAND_ON
            return _mixed(read) if step.when or may_pass else read
        if step.capabilities.compares_baseline and not at.computed:
            return _Position(at.kind, envelope="value")
        if not _unwraps(step, at):
            return _Position()
        is_row = (
            at.envelope
            and step.config.expression(step.capabilities.result_setting).source.strip()
            == at.envelope
        )
        return _Position(at.kind) if is_row else _mixed(_Position(at.kind))


def _mixed(at: _Position) -> _Position:
    """Return the position for documents that need not all have the same fields."""
    return replace(at, kind=SourceKind.RECORDS) if at.kind is SourceKind.TABLE else at


def _merged(at: _Position, ends: Sequence[_Position]) -> _Position:
    if not ends:
        return at
    if at.source is None or any(end.source is not at.source for end in ends):
        return _Position()
    return replace(at, check=None, computed=at.computed.union(*(end.computed for end in ends)))


def _added_fields(step: StepNode) -> set[str]:
    """Return the fields that a step sets, if it keeps the others."""
    if step.output.mode is OutputMode.INTO:
        return {step.output.into}
    if step_roles.flattens(step) and step.config.boolean("merge"):
        return {name.removesuffix("[]") for name in step_roles.assignments(step)}
    return set(step.data_flow.sets or ())


def _unwraps(step: StepNode, at: _Position) -> bool:
    """Return whether a step outputs an unchanged part of the source's document."""
    name = step.capabilities.result_setting
    if not name or step.when or at.computed or not step.config.is_one_expression(name):
        return False
    copied = step.config.expression(name).usage.copied
    return copied is not None and copied.root == DOCUMENT


def _settings(step: StepNode) -> list[object]:
    """Return the settings that a step evaluates against its input, other than `when`."""
    config = step.config
    if step.capabilities.purpose is Purpose.CHECK and not step.capabilities.raises_error:
        return []  # The process has its own handling for the documents that these reject.
    is_known = step.follows_conventions or step.data_flow.reads is not None
    own = step_roles.input_settings(step) if is_known else []
    # Only the first condition of a `route` sees every document.
    return [
        step.effect_key,
        step.once_key,
        step.record_key,
        step.source_version,
        *map(config.anything, own),
        *list(config.named.values())[:1],
    ]


def _reads(settings: object) -> Iterator[tuple[FieldPath, Need]]:
    for expression in expressions_in(settings):
        yield from paths_read(expression.source)
