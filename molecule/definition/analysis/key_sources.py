"""Tell each `map` which of its fields become part of a later step's key."""

from collections.abc import Iterable, Iterator, Sequence

from molecule.component.keys.key_expressions import KeyExpression, fields_named
from molecule.definition.analysis import step_roles
from molecule.definition.process.model import StepNode
from molecule.expression.expression import Expressions


def connect(steps: Sequence[StepNode]) -> None:
    """Select the fields of each step's `mapped_keys`."""
    every = list(step_roles.nested(steps))
    for index, step in enumerate(every):
        if keys := list(_keys_of(step)):
            _select(every[:index], _names_in(keys))
        if step.capabilities.compares_baseline and not step.config.has("compare"):
            _select(every[:index], None)


def _select(earlier: Sequence[StepNode], names: set[str] | None) -> None:
    for step in reversed(earlier):
        if (mapped := step.capabilities.mapped_keys) is not None:
            inputs = _names_in(mapped.select(names))
            names = None if names is None or inputs is None else names | inputs


def _keys_of(step: StepNode) -> Iterator[KeyExpression]:
    for value in (step.effect_key, step.once_key, step.record_key, *step.config.all_values()):
        each = value.items.values() if isinstance(value, Expressions) else (value,)
        yield from (one for one in each if isinstance(one, KeyExpression))


def _names_in(keys: Iterable[KeyExpression]) -> set[str] | None:
    """Return the names of the fields that keys read, or None if they may read any."""
    each = [fields_named(one) for one in keys]
    return None if None in each else {name for names in each for name in names or ()}
