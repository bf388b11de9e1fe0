"""Decide whether a rerun of a whole input restores the values that one of its writes undoes."""

from collections.abc import Iterable

from molecule.model.runtime.repair_profile import PredictedWrite
from molecule.repair.facts import Case, NewerWrite, RepairRequest


class Rewrites:
    """The writes that a rerun sends, which are added from its last document to its first."""

    def __init__(self, case: Case, request: RepairRequest) -> None:
        profile = case.profile
        self.replays = profile.replays_writes and bool(request.ways)
        """Whether to send outdated writes that lose nothing. `molecule repair` never does."""
        self._steps = profile.steps
        self._drops_written = profile.saves_progress and (
            case.has_completed or case.past.reserves_keys
        )
        self._last: dict[tuple[str, str, str | None], tuple[int, ...]] = {}
        """By step, record and field, the position of the last document that sets it."""

    def add(self, writes: Iterable[PredictedWrite]) -> None:
        """Record the writes of a request that is not left out."""
        for write in writes:
            for field in _fields(write):
                self._last.setdefault((write.step, write.record, field), write.order)

    def loses(self, newer: NewerWrite, write: PredictedWrite) -> bool:
        """Return whether `write` may overwrite values of `newer` that no added write sets again."""
        if (sibling := newer.sibling) is None:
            return True
        shared = set(_fields(sibling))
        if write.fields and sibling.fields:
            shared &= set(write.fields).difference(self._steps[write.step].key)
            own = set(zip(write.fields, write.values, strict=False))
            shared -= {
                name for name, _ in own & set(zip(sibling.fields, sibling.values, strict=False))
            }
        if not shared:
            return False
        last = min(self._last.get((sibling.step, write.record, one), ()) for one in shared)
        if last <= write.order:
            return True
        if self.replays and sibling.fields is not None and last > sibling.order:
            # If that last document was written before, it is a newer write of its own.
            return False
        if newer.is_redriven or self._drops_written:
            return True
        step = self._steps[sibling.step]
        # If both were written, the target either ignores both repeats or applies them in order.
        is_kept = (step.keeps_order or newer.implies_earlier) and sibling.step == write.step
        return not (is_kept or (step.reapplies_writes and (self.replays or step.keeps_order)))


def _fields(write: PredictedWrite) -> tuple[str | None, ...]:
    """Return the fields, an empty name for the whole record, or None for an unknown part."""
    return (None,) if write.fields is None else write.fields or ("",)
