"""Apply committed entries to the state machine in slices of a few milliseconds.

Only the driver uses this module, on its event loop. It checks again that no index is skipped,
because a replica that skips an entry diverges permanently.
"""

import time
from collections import deque
from collections.abc import Callable

from molecule.model.errors import invariant
from molecule.raft.model.interfaces import StateMachine
from molecule.raft.model.outbox import Committed


class Applier:
    """Queues committed entries, applies them, and passes each result to `on_result`."""

    def __init__(
        self,
        state_machine: StateMachine,
        on_result: Callable[[int, object], None],
        *,
        slice_seconds: float,
    ) -> None:
        self._state_machine = state_machine
        self._on_result = on_result
        self._slice_seconds = slice_seconds
        self._queue: deque[Committed] = deque()
        self.applied_index = 0

    def extend(self, committed: list[Committed]) -> None:
        """Queue entries that directly follow those queued earlier."""
        self._queue.extend(committed)

    def apply_slice(self) -> bool:
        """Apply entries until the time slice ends. Return True if entries remain."""
        end = time.monotonic() + self._slice_seconds
        while self._queue:
            self._apply(self._queue.popleft())
            # Check after every entry, because one entry may carry hundreds of commands.
            if time.monotonic() >= end:
                break
        return bool(self._queue)

    def _apply(self, entry: Committed) -> None:
        invariant(entry.index == self.applied_index + 1, "an entry was skipped", index=entry.index)
        result = None
        if entry.data:
            result = self._state_machine.apply(entry.index, entry.term, entry.data)
        self._on_result(entry.index, result)
        self.applied_index = entry.index
