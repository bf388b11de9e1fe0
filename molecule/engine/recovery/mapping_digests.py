"""Tell whether two versions would give a step the same document for the same input."""

import hashlib
import re
from collections.abc import Iterator, Mapping
from dataclasses import fields, is_dataclass
from typing import Final

from molecule.component.config import Config
from molecule.component.contract import Table
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import OutputMode, ProcessDefinition, StepNode
from molecule.expression.expression import Expression, Expressions
from molecule.formats.schemas.json_schema import Schema

_CALL: Final = re.compile(r"\$(\w+)")


def by_step(definition: ProcessDefinition, tables: Mapping[str, Table]) -> dict[str, str]:
    """Return for each step a digest of the settings, functions and tables that map its input."""
    contents = {name: _digest(table) for name, table in tables.items()}
    own = {}
    for step in filter(_may_map, definition.all_steps()):
        settings = (step.type, step.connections, step.when, step.output, step.when_empty)
        text = repr(_plain((*settings, step.config)))
        state = definition.state
        initial = state.initial if state and step.path in state.readers else None
        used = [contents[name] for name in sorted(contents) if name in text]
        own[step.path] = _digest((text, initial, used))
    return {
        step.path: _digest(
            [own[x.path] for x in step_roles.before(definition.steps, step.path) if x.path in own]
        )
        for step in definition.all_steps()
    }


def _may_map(step: StepNode) -> bool:
    return not (step_roles.delivers(step) and step.output.mode is OutputMode.KEEP)


def _plain(value: object) -> object:
    """Return a setting without its compiled parts, which differ between two equal versions."""
    match value:
        case Expression():
            return list(_sources(value))
        case Expressions():
            value = value.items
        case Config():
            value = (value.all_values(), value.named, value.catches)
        case Schema():
            value = (value.source, value.files)
        case _ if is_dataclass(value):
            value = [getattr(value, one.name) for one in fields(value) if one.compare]
    if isinstance(value, Mapping):
        value = list(value.items())
    return list(map(_plain, value)) if isinstance(value, tuple | list) else value


def _sources(expression: Expression) -> Iterator[str]:
    """Yield the source of an expression, and of each function that it may call."""
    unseen = {name: one for name, one in expression.program.used.items() if one.file}
    waiting = [expression.source]
    while waiting:
        yield (source := waiting.pop())
        called = (unseen.pop(name) for name in _CALL.findall(source) if name in unseen)
        waiting += (one.source or one.script for one in called)


def _digest(value: object) -> str:
    return hashlib.sha256(repr(value).encode()).hexdigest()
