"""Word the advice to give a write a key, which lint and the plan share.

A key makes a write happen only once, so a key on an update drops the record's later changes. Advice
for a write that may overwrite therefore starts with the declaration that needs no key.
"""

import json
import re
from typing import Final

from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import Effect, WriteKind

_NAME_LENGTH_MAX: Final = 62
"""Leaves room for the `_` before a name that does not start with a letter."""


def once_per(definition: ProcessDefinition, step: StepNode, key: str = "invoice_no") -> str:
    """Return an example with a name that no other step has, because a name shares its keys."""
    name = re.sub(r"[^\w.-]", ".", f"{definition.name}/{step.path}")[-_NAME_LENGTH_MAX:]
    name = re.sub(r"^(?![A-Za-z_])", "_", name)
    value = key if key.isidentifier() else "'" + key.replace("'", "''") + "'"
    return f"`once_per: {{{name}: {value}}}`"


def effect_key(definition: ProcessDefinition, step: StepNode, *, is_change: bool = False) -> str:
    """Return an example that no other step shares, because all steps use one set of keys."""
    prefix = json.dumps(f"{definition.name}/{step.path} ")
    fields = 'id & " " & updated_at' if is_change else "invoice_no"
    return f"`effect_key: '{prefix} & {fields}'`"


def for_shared_key(definition: ProcessDefinition, step: StepNode) -> str:
    """Return the advice for a step whose `effect_key` can equal that of another step."""
    example = effect_key(definition, step)
    return with_choice(step, f"start the key with the step's name, as in {example}")


def with_choice(step: StepNode, advice: str) -> str:
    """Put the choice before the advice to set a key, unless the step is known to add data."""
    if step.spec.inside or step.writes.kind in (WriteKind.APPEND, WriteKind.SEND):
        return advice
    settings = ["`effect: idempotent`"] * (step.effect is Effect.ONCE)
    settings += ["`write_kind: overwrite`"] * (step.writes.kind is WriteKind.UNKNOWN)
    changes = ["remove `effect_key`"] * (step.effect_key is not None)
    changes += [f"set {' and '.join(settings)}"] * bool(settings)
    if not changes:
        return advice
    return (
        f"if this step overwrites or can be repeated, {' and '.join(changes)}; only if it adds, "
        f"increments or sends, {advice}; the step then runs only once for each key, even if the "
        "record changes"
    )
