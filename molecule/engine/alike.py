"""Run `once` effects that share a user-defined `effect_key` one at a time.

The cluster identifies an effect by its key.

Invariant: no effect starts while another with the same key may still be open. Otherwise the result
of one would be mistaken for the result of the other.
"""

from molecule.engine.frames import Effects, within
from molecule.engine.run import Run
from molecule.model.effect import Effect
from molecule.model.ids import EffectKey


def must_wait(run: Run, frame: Effects, key: EffectKey) -> bool:
    """Return True, and queue `frame`, if another effect is currently using `key`."""
    if frame.node.effect is not Effect.ONCE or frame.node.effect_key is None:
        return False  # generated keys are unique
    under_way = {*run.calls.values(), *run.waiting, *run.paused, *run.doubts}
    for root in run.roots:
        is_later = root in run.later
        for part in within(root):
            other = part.inner
            if other is frame or not isinstance(other, Effects) or other.key != key:
                continue
            if is_later or other in under_way or other.verify is not None:
                run.behind.append(frame)
                return True
    return False


def released(run: Run) -> list[Effects]:
    """Return the queued operations that should check their key again; some may be requeued."""
    waited, run.behind = run.behind, []
    return [one for one in waited if one.sequence.inner is one and not one.sequence.dropped]
