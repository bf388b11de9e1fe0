"""Store a database trigger's position in the cluster, atomically with its submissions."""

from collections.abc import Sequence
from typing import Any

from molecule.component.triggering import BadRecord, GroupRecord, TriggerContext, TriggerSubmission
from molecule.model.codec.payload import decode_value, encode_value
from molecule.triggers.messages import DEAD_LETTERS_PER_ENTRY


class ProgressStore:
    """The trigger's progress in the cluster: its position in the source and its dead letters."""

    def __init__(self, context: TriggerContext, group: str, watched: str) -> None:
        self._context = context
        self._group = group
        self._watched = watched
        self._through = 0
        self._rejected = 0
        self._position: Any = None
        self._is_first_run = False
        self.notes: dict[str, Any] = {}
        """Facts that are committed with the position."""
        self.rewinds = 0
        """The number of times that an operator has rewound the trigger."""

    async def read(self) -> Any:
        """Return the last committed position, or None if there is none for this source."""
        progress = await self._context.group(self._group)
        self._through, self._rejected = progress.through, progress.rejected
        self.rewinds = progress.round
        self._is_first_run = not progress.name
        stored = decode_value(progress.name.encode()) if progress.name else {}
        if stored.get("watched") != self._watched:
            stored = {}
        self._position, self.notes = stored.get("place"), stored.get("notes", {})
        return self._position

    def starts_at_end(self, *, default: bool) -> bool:
        """Return whether to skip the existing input, if `read` has found no position."""
        chosen = self._context.first_position if self._is_first_run else ""
        return chosen == "now" if chosen else default

    async def commit(
        self,
        position: Any,
        submissions: Sequence[TriggerSubmission] = (),
        dead_letters: Sequence[BadRecord] = (),
    ) -> None:
        """Commit the position together with the submissions.

        Dead letters that do not fit into the same log entry are committed first.
        """
        while len(dead_letters) > DEAD_LETTERS_PER_ENTRY:
            await self._write(self._position, (), dead_letters[:DEAD_LETTERS_PER_ENTRY])
            dead_letters = dead_letters[DEAD_LETTERS_PER_ENTRY:]
        await self._write(position, submissions, dead_letters)
        self._position = position

    async def _write(
        self,
        position: Any,
        submissions: Sequence[TriggerSubmission],
        dead_letters: Sequence[BadRecord],
    ) -> None:
        # `through` must increase, or the cluster treats the dead letters as already written. Use
        # the clock, because an abandoned command may still commit in the meantime.
        self._through = max(self._through + 1, self._context.now_ms())
        rejected = self._rejected + len(dead_letters)
        notes = {"notes": self.notes} if self.notes else {}
        name = encode_value({"watched": self._watched, "place": position, **notes}).decode()
        record = GroupRecord(
            self._group,
            name,
            self._through,
            closed=False,
            rejected=rejected,
            bad_records=(*dead_letters,),
        )
        await self._context.submit(submissions, record)
        self._rejected = rejected
