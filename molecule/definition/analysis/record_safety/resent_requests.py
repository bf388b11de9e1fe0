"""Decide how long a listener's `dedup` key stops a resent request."""

from typing import Final

from molecule.component.writes import declared_by
from molecule.definition.analysis import block_members, step_roles
from molecule.definition.process.model import ProcessDefinition, StepNode
from molecule.model.effect import Effect, WriteKind
from molecule.model.settings.limits import Limits

_SETS_STATE: Final = frozenset(
    {WriteKind.OVERWRITE, WriteKind.DELETE, WriteKind.CLEAR, WriteKind.REPLACE}
)
_DEFAULTS: Final = Limits()


def key_kept_ms(definition: ProcessDefinition, limits: Limits) -> int:
    """Return the lifetime of the key, or 0 if the deduplication window alone decides it."""
    has_cluster_window = (
        limits.dedup_window_ms != _DEFAULTS.dedup_window_ms
        and limits.listener_dedup_window_ms == _DEFAULTS.listener_dedup_window_ms
    )
    if definition.options.dedup_window_ms or has_cluster_window:
        return 0
    # If every write only sets state, a later request for the same record is an update that
    # must run, and running it duplicates nothing.
    may_duplicate = any(map(_may_duplicate, step_roles.nested(definition.steps)))
    return limits.listener_dedup_window_ms if may_duplicate else 0


def ignores_body(definition: ProcessDefinition) -> bool:
    """Return whether a request with a known `dedup` key is a resend even if its body differs."""
    config = definition.trigger.config
    return config.has("dedup_by") and config.anything("dedup_by") == "key"


def reruns_at_once(definition: ProcessDefinition) -> bool:
    """Return whether a resend may retry a failure without a repair's check for newer data."""
    every = block_members.in_place_of_blocks(step_roles.nested(definition.steps))
    writes = (one for one in every if step_roles.delivers(one))
    return all(one.path in definition.write_order.writes or _has_no_order(one) for one in writes)


def repeats_in_new_run(definition: ProcessDefinition) -> bool:
    """Return whether another execution with the same input could have a second effect."""
    return any(
        _may_duplicate(one) and one.once_per is None and one.effect_key is None
        for one in step_roles.nested(definition.steps)
        if one.path not in definition.progress.inherited
    )


def _has_no_order(write: StepNode) -> bool:
    declared = write.writes
    if write.capabilities.starts_process:
        return False  # The other process may overwrite anything.
    is_added = declared.kind in (WriteKind.APPEND, WriteKind.SEND) and not declared.ordering_key
    return is_added or declared.is_private


def _may_duplicate(step: StepNode) -> bool:
    if step.paths and step.kind != "operation":
        return False  # A block has only the effects of its steps.
    return step_roles.delivers(step) and (
        step.effect is Effect.ONCE or declared_by(step.component).kind not in _SETS_STATE
    )
