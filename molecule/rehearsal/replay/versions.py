"""Describe a version's steps by their settings, so that a renamed or moved step still matches."""

from collections.abc import Mapping
from dataclasses import dataclass, fields, is_dataclass
from typing import Any, Final

from molecule.component.batches.contract import BatchOperation
from molecule.component.config import Config
from molecule.component.registry import Registry
from molecule.component.spec import Field, FieldKind
from molecule.config import Limits
from molecule.definition import package
from molecule.definition.analysis import step_roles
from molecule.definition.process import state_usage
from molecule.definition.process.model import OutputMode, StepNode
from molecule.expression.expression import Expression, Expressions
from molecule.formats.schema_field import record_schema_of
from molecule.formats.schemas.json_schema import Schema
from molecule.model.effect import Effect
from molecule.rehearsal.replay import behaviour

_IN_REQUEST: Final = frozenset(
    {FieldKind.EXPRESSION, FieldKind.MAPPING, FieldKind.TEMPLATE, FieldKind.SCHEMA}
)
"""The kinds of settings whose effect shows in the prepared request."""
_NOT_ADDRESSES: Final = frozenset({FieldKind.DURATION, FieldKind.CREDENTIAL})


@dataclass(frozen=True, slots=True)
class Operation:
    """Everything besides the request that decides what an operation does at its target."""

    settings: Mapping[str, Any]
    identity: str
    """Equal for two steps if equal requests have the same result."""
    is_read: bool
    has_rows: bool
    """Whether requests may be sent in batches, so that only their rows can be compared."""


class Version:
    """One side of a replay. The constructor raises `InvalidProcess` if the settings do not fit."""

    def __init__(self, content: bytes, settings: bytes, registry: Registry, limits: Limits) -> None:
        self.process = package.open_package(content, settings, registry, limits)
        self.definition = definition = self.process.definition
        files = package.contents(content)["files"]
        self._imported = hash(tuple(files[at] for at in files if at.startswith("connectors/")))
        storage = definition.state.storage if definition.state else ()
        self.variable_tables = {step.config.text("table") for step in storage}
        steps = [*definition.declared_steps(), *storage]
        self.steps = {step.path: step for step in steps}
        self.operations = {
            step.path: self._describe(step) for step in steps if step.kind == "operation"
        }
        self.uses_cluster = any(step.spec.inside == "cluster" for step in steps)
        self.uses_state = any(map(_uses_state, steps))
        writes = [
            step
            for step in steps
            if _uses_state(step)
            and step.effect is not Effect.PURE
            and "table" in step.config
            and step.spec.inside
        ]
        self.written_tables = {step.config.text("table") for step in writes}
        self.uses_write_results = any(step.output.mode is not OutputMode.KEEP for step in writes)
        self.filters = (
            [
                self.operations[step.path].identity
                for step in steps
                if step_roles.saves_progress(step)
            ],
            sorted(plan.name for plan in definition.progress.baselines.values()),
        )
        """The settings that decide which documents are skipped because of earlier executions."""
        self.behaviour = (
            behaviour.describe(self.process, files, limits) if self.uses_state else None
        )
        self.deliveries = {
            step.path for step in steps if step_roles.delivers(step) and step.connections
        }
        trigger = definition.trigger
        declared = registry.triggers[trigger.type].spec.fields
        self.trigger = {"type": trigger.type, **self._address(trigger.connection)}
        if trigger.type != "schedule":
            self.trigger |= _settings(trigger.config, declared, frozenset({FieldKind.DURATION}))
        self.source: object = self.trigger
        """The settings that decide which inputs arrive. A listener's checks can be replayed."""
        if listener := trigger.listening:
            self.source = (listener.method, listener.path, listener.auth, listener.body)
        reader = trigger.component
        self.record_schema = record_schema_of(reader)
        self.returns_result = (
            trigger.listening.reply == "result" if trigger.listening else trigger.type == "manual"
        )

    def _describe(self, step: StepNode) -> Operation:
        # Declaring a write as `effect: pure` must not let a replay send it.
        is_read = step.effect is Effect.PURE and step.component.effect is Effect.PURE
        # A read may apply its expressions and schemas to the response.
        without = frozenset() if is_read else _IN_REQUEST
        settings = {"type": step.type, **_settings(step.config, step.spec.fields, without)}
        for name in step.connections:
            settings |= self._address(name)
        identity = repr((settings, is_read and self._imported))
        return Operation(settings, identity, is_read, isinstance(step.component, BatchOperation))

    def _address(self, name: str | None) -> dict[str, Any]:
        if name is None or (connection := self.process.connections.get(name)) is None:
            return {}
        settings = _settings(connection.config, connection.spec.fields, _NOT_ADDRESSES)
        settings.pop("pool", None)
        return {f"connection {name}": settings | {"credentials": connection.credentials}}


def _uses_state(step: StepNode) -> bool:
    """Return whether the step may read what an earlier execution stored."""
    if step.once_per is not None:
        return True
    only_sends = step.capabilities.hands_over or step.capabilities.notifies_people
    return step.spec.inside in ("cluster", "worker") and not only_sends


def _settings(
    config: Config, declared: Mapping[str, Field], without: frozenset[FieldKind]
) -> dict[str, Any]:
    values = {
        name: config.anything(name)
        for name, field in declared.items()
        if field.kind not in without and name in config
    }
    keeps_expressions = FieldKind.EXPRESSION not in without
    return {
        name: _plain(value)
        for name, value in values.items()
        if keeps_expressions or not any(state_usage.expressions_in(value))
    }


def _plain(value: Any) -> Any:
    """Return a compiled setting as data that is equal whenever its source is."""
    if isinstance(value, Schema):
        return [value.name, value.version] if value.name else value.source
    if isinstance(value, Expression):
        return value.source
    if isinstance(value, Expressions):
        value = value.items
    elif is_dataclass(value):
        value = {one.name: getattr(value, one.name) for one in fields(value) if one.compare}
    if isinstance(value, Mapping):
        return {str(name): _plain(item) for name, item in value.items()}
    if isinstance(value, tuple | list):
        return [_plain(item) for item in value]
    if isinstance(value, str | int | float | None):
        return value
    return repr(value).partition(" at 0x")[0]
