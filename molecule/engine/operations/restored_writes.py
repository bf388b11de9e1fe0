"""Treat a write as `once` if a restore has broken the deduplication that makes it idempotent.

An execution that repeats a lost one has new generated effect keys, which the target does not know.
The record of sent events is in the cluster, so the restore has lost it whatever the key is.
"""

from dataclasses import replace

from molecule.definition.process.model import StepNode
from molecule.engine.state.frames import Effects
from molecule.engine.state.run_state import Run
from molecule.model.effect import Effect


def guard(run: Run, frame: Effects) -> None:
    """Make an operation `once` if it could repeat a write from the data-loss window."""
    node = frame.node
    if not run.facts.assume or node.effect is not Effect.IDEMPOTENT:
        return
    has_new_key = run.facts.has_new_keys and node.effect_key is None
    if node.type == "site.send" or (has_new_key and _relies_on_key(node)):
        frame.node = replace(node, effect=Effect.ONCE)
        frame.is_guarded, frame.batching = True, None


def _relies_on_key(node: StepNode) -> bool:
    if node.config.has("exactly_once") and node.config.anything("exactly_once") is True:
        return True
    return bool(getattr(node.component, "relies_on_effect_key", False))
