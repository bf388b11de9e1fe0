"""Find the columns of a replicated table on which each step relies."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final

from molecule.component.data_flow import Records
from molecule.component.purposes import Purpose
from molecule.definition.analysis import step_roles
from molecule.definition.analysis.lineage import Lineage
from molecule.definition.analysis.origins import PROPERTIES
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.definition.process.state_usage import expressions_in
from molecule.expression.field_paths import Need, paths_read
from molecule.formats.schemas.json_schema import Schema
from molecule.model.runtime.replicated_tables import ColumnUse

_EVENT_ROWS: Final = ("row", "old", "key")
_WORD: Final = re.compile(r"\w+")
_QUOTED: Final = re.compile(r"""(["'`])(.+?)\1""")


def find(definition: ProcessDefinition, steps: Sequence[StepNode]) -> Iterator[ColumnUse]:
    """Yield the use of each step, given the steps that one table's rows pass after the read."""
    lineage, options = Lineage(replace(definition, steps=tuple(steps))), definition.options
    config = definition.trigger.config
    has_events = (
        definition.row_shape is None and "method" in config and config.text("method") == "cdc"
    )
    for step in step_roles.nested(steps):
        if step.capabilities.only_logs:
            continue
        own = [*map(step.config.anything, step_roles.input_settings(step)), step.config.named]
        paths = set(lineage.of_setting(step, (step.when, own)).inputs)
        in_events = {path[1:] for path in paths if path and path[0] in _EVENT_ROWS}
        stated = {path[0] for path in (in_events if has_events else paths) if path} - {PROPERTIES}
        if definition.row_shape is None:
            paths |= in_events
        read = {path[0] for path in paths if path} - {PROPERTIES}
        guessed = set(_guessed(step, own, takes_row=() in paths))
        # A mask may overwrite its column without reading it.
        named = read | guessed | set(step.data_flow.sets or ())
        optional = named if options.missing_fields == "allow" else set(options.optional_fields)
        needed = (
            (read | guessed.difference(_optional(own))) - optional - set(_tested((step.when, own)))
        )
        # Without its column, a condition would remove rows even if it allows for the absence.
        if step.data_flow.records is Records.FILTERS:
            needed |= read
        overwritten = guessed if step.data_flow.sets is None else step.data_flow.sets
        sets = () if has_events else step.data_flow.sets or ()
        yield ColumnUse(
            step.path,
            frozenset(named),
            frozenset(needed),
            frozenset(overwritten),
            frozenset(stated).difference(options.optional_fields),
            frozenset(sets).difference(options.optional_fields),
        )


def _optional(settings: Sequence[object]) -> Iterator[str]:
    """Yield the fields that a schema or a list of fields declares without requiring them."""
    for setting in settings:
        if isinstance(setting, Schema):
            fields = setting.shape.innermost.fields
            yield from (name for name, field in fields.items() if not field.required)
        elif isinstance(setting, dict):
            for name, field in setting.items():
                if not (isinstance(field, dict) and field.get("required")):
                    yield name


def _tested(settings: object) -> Iterator[str]:
    for expression in expressions_in(settings):
        yield from (
            path[-1] for path, need in paths_read(expression.source) if need is Need.OPTIONAL
        )


def _guessed(step: StepNode, settings: Sequence[object], *, takes_row: bool) -> Iterator[str]:
    """Yield every name in the settings of a step whose expressions do not show what it reads."""
    is_opaque = step.capabilities.purpose in (Purpose.CONVERT, Purpose.CHECK)
    if step.data_flow.reads_document and (is_opaque or not step.names_its_inputs):
        yield from _names(settings)
    for expression in expressions_in((step.when, settings)) if takes_row else ():
        yield from _names(expression.source)
        functions = expression.engine.functions if expression.engine else {}
        called = functions.keys() & set(_WORD.findall(expression.source))
        yield from _names([functions[name].source for name in called])


def _names(setting: object) -> Iterator[str]:
    match setting:
        case str():
            yield from (setting, *_WORD.findall(setting))
            yield from (name for _, name in _QUOTED.findall(setting))
        case Schema():
            yield from setting.shape.innermost.fields
        case Mapping():
            yield from map(str, setting)
        case list() | tuple():
            for part in setting:
                yield from _names(part)
