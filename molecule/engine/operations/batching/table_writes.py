"""Send the key table writes of the next documents together with the current one.

Invariant: each document keeps its own effect key, and no write follows one that failed. The table
therefore changes as it would if each document were sent alone.
"""

from itertools import islice

from molecule.component.contract import Request
from molecule.definition.process.model import OutputMode
from molecule.engine.flow import step_contexts
from molecule.engine.flow.failures import error_catching
from molecule.engine.protocol.failures import Failure
from molecule.engine.state.frames import Effects, Prepared
from molecule.engine.state.run_state import Run
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey


def writes_ahead(frame: Effects) -> bool:
    """Return whether the step's documents may share a request."""
    node = frame.node
    if not node.capabilities.writes_ahead or node.undo or node.effect_key is not None:
        return False
    return node.effect is Effect.IDEMPOTENT and node.output.mode is OutputMode.KEEP


def upcoming_keys(run: Run, frame: Effects) -> tuple[EffectKey, ...]:
    """Return the effect keys of the next requests that are certain to follow a success."""
    keys = []
    # After a failure, batches grow with the successes, so that many failures waste little.
    for item in islice(frame.batch, 1, 1 + 4 * frame.unchanged if frame.failed else None):
        is_diverted = error_catching.has_failed_input(frame.sequence, item.document)
        if is_diverted or isinstance(item.request, Failure):
            break
        if isinstance(item.request, Request):
            keys.append(effect_key(run, frame, item))
    return tuple(keys)


def effect_key(run: Run, frame: Effects, item: Prepared) -> EffectKey:
    """Return the key that the document's own request would have."""
    return step_contexts.generated_key(run, frame.sequence, frame.node, item.document.id)
