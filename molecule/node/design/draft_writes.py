"""Send the confirmed write of a draft's step.

Invariant: a confirmation is committed as used before its request is sent, so a call that arrives
twice is sent once, whichever nodes receive it.
"""

import hashlib
import re
from collections.abc import Callable
from typing import Final

from molecule.model.design_tasks import Task
from molecule.model.errors import Conflict, InvalidInput, OutcomeUnknown, Overloaded, Unavailable
from molecule.model.operations import design
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.design.live_tasks import LiveTasks, allows_writes
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action

_LIFETIME_MS: Final = 60 * 60_000
"""How long a confirmation is valid. Its record must outlast that, even if clocks differ."""
_ISSUED_AT: Final = re.compile(r"[0-9]{1,15}(?=\.)")
_USED: Final = RecordKind("draft_write", bool)


class DraftWrites:
    """Sends each confirmed write at most once."""

    def __init__(
        self, live: LiveTasks, tasks: WorkerTasks, records: RecordStore, now_ms: Callable[[], int]
    ) -> None:
        self._live, self._tasks, self._records, self._now_ms = live, tasks, records, now_ms

    @handles_action(design.SEND_STEP)
    async def _send(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed, options = await self._live.admit_process(call), call.arguments["options"]
        if not allows_writes(deployed):
            raise Conflict(
                f"environment {deployed.environment} does not allow writes from drafts: turn them "
                "on in its page, or set `draft_writes: on` in its file"
            )
        record = await self._use(call, options["confirmation"])
        try:
            result = await self._tasks.run(Task.SEND_STEP, options, call.files, deployed)
        except Overloaded:
            await self._records.commit(call.actor, [_USED.delete(record)], within_s=call.within_s)
            raise
        except Unavailable as error:  # The gateway would retry this, but it may have been sent.
            raise OutcomeUnknown(
                f"the request may have been sent, so check the target first: {error.message}"
            ) from error
        return result | {"may_send": True}

    async def _use(self, call: ActionCall[design.TaskArguments], confirmation: str) -> str:
        """Commit that a confirmation is used, and return the name of its record."""
        now_ms, issued_at = self._now_ms(), _ISSUED_AT.match(confirmation)
        if issued_at is None or abs(now_ms - int(issued_at[0])) > _LIFETIME_MS:
            raise InvalidInput(
                "nothing was sent, because the confirmation is invalid or older than an hour: run "
                "the step again to review the request",
                field="confirmation",
            )
        name = hashlib.sha256(confirmation.encode()).hexdigest()
        used = _USED.put(name, value=True, expected=0, expires_at_ms=now_ms + 3 * _LIFETIME_MS)
        try:
            await self._records.commit(call.actor, [used], within_s=call.within_s)
        except Conflict:
            raise Conflict(
                "this confirmation was already used: run the step again to resend"
            ) from None
        return name
