"""Run `once` effects that share a user-defined `effect_key` one at a time.

The cluster identifies an effect by its key.

Invariant: no effect starts while another with the same key may still be open. Otherwise the result
of one would be mistaken for the result of the other.
"""

from molecule.engine.state.frames import Effects, walk
from molecule.engine.state.run_state import Run
from molecule.model.effect import Effect
from molecule.model.naming.ids import EffectKey


def must_wait(run: Run, frame: Effects, key: EffectKey) -> bool:
    """Return True, and queue `frame`, if another effect is currently using `key`."""
    if frame.node.effect is not Effect.ONCE or frame.node.effect_key is None:
        return False  # generated keys are unique
    under_way = {*run.calls.values(), *run.waiting, *run.paused, *run.doubts}
    for root in run.roots:
        is_later = root in run.deferred_roots
        for part in walk(root):
            other = part.inner
            if other is frame or not isinstance(other, Effects) or other.key != key:
                continue
            if is_later or other in under_way or other.verify is not None:
                run.waiting_for_key.append(frame)
                return True
    return False


def release_queued(run: Run) -> list[Effects]:
    """Return the queued operations that should check their key again; some may be requeued."""
    queued, run.waiting_for_key = run.waiting_for_key, []
    return [
        frame for frame in queued if frame.sequence.inner is frame and not frame.sequence.dropped
    ]
