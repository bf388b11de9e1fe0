"""Run a draft's step, and send its write once that is confirmed.

Invariant: a confirmation is committed as used before its request is sent, so a call that arrives
twice is sent once, whichever nodes receive it.
"""

import contextlib
import hashlib
import re
from collections.abc import Callable
from typing import Any, Final

from molecule.model.design_tasks import Task
from molecule.model.errors import (
    Conflict,
    InvalidInput,
    MoleculeError,
    OutcomeUnknown,
    Overloaded,
    Unavailable,
)
from molecule.model.operations import design
from molecule.node.access.records.record_store import RecordKind, RecordStore
from molecule.node.design.draft_keys import DraftKeys, DraftRecord
from molecule.node.design.live_tasks import LiveTasks, allows_writes
from molecule.node.design.worker_tasks import WorkerTasks
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.wire.v1 import worker_pb2 as w

_LIFETIME_MS: Final = 60 * 60_000
"""How long a confirmation is valid. Its record must outlast that, even if clocks differ."""
_ISSUED_AT: Final = re.compile(r"[0-9]{1,15}(?=\.)")
_USED: Final = RecordKind("draft_write", bool)


class DraftWrites:
    """Sends each confirmed write at most once."""

    def __init__(
        self,
        live: LiveTasks,
        tasks: WorkerTasks,
        records: RecordStore,
        keys: DraftKeys,
        now_ms: Callable[[], int],
    ) -> None:
        self._live, self._tasks, self._records, self._now_ms = live, tasks, records, now_ms
        self._keys = keys

    @handles_action(design.RUN_STEP)
    async def _run(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed, options = await self._live.admit_process(call), call.arguments["options"]
        result = await self._tasks.run(Task.RUN_STEP, options, call.files, deployed)
        result["may_send"] = allows_writes(deployed)
        record = _take_record(call, result)
        # A transaction can still be tried and rolled back.
        if record is None or result["request"]["is_transaction"]:
            return result
        return self._refusal(call, record, result) or result

    @handles_action(design.SEND_STEP)
    async def _send(self, call: ActionCall[design.TaskArguments]) -> View:
        deployed, options = await self._live.admit_process(call), call.arguments["options"]
        if not allows_writes(deployed):
            raise Conflict(
                f"environment {deployed.environment} does not allow writes from drafts: turn them "
                "on in its page, or set `draft_writes: on` in its file"
            )
        used = await self._use(call, options["confirmation"])
        try:
            result = await self._perform(call, deployed, reserved="")
            if (record := _take_record(call, result)) is not None:
                refusal = self._refusal(call, record, result)
                result = refusal or await self._send_record(call, deployed, record)
        except Overloaded:
            await self._records.commit(call.actor, [_USED.delete(used)], within_s=call.within_s)
            raise
        return result | {"may_send": True}

    async def _perform(
        self, call: ActionCall[design.TaskArguments], deployed: w.Deployed, *, reserved: str
    ) -> dict[str, Any]:
        """Have a worker send the write, or return its record if that is not `reserved`."""
        options = {**call.arguments["options"], "reserved": reserved}
        try:
            return await self._tasks.run(Task.SEND_STEP, options, call.files, deployed)
        except Unavailable as error:  # The gateway would retry this, but it may have been sent.
            raise OutcomeUnknown(
                f"the request may have been sent, so check the target first: {error.message}"
            ) from error

    async def _send_record(
        self, call: ActionCall[design.TaskArguments], deployed: w.Deployed, record: DraftRecord
    ) -> dict[str, Any]:
        await self._keys.reserve(record, within_s=call.within_s)
        try:
            result = await self._perform(call, deployed, reserved=record.digest.hex())
        except Overloaded, InvalidInput:
            await self._keys.release(record, within_s=call.within_s)
            raise
        stored = result.pop("stored_result", None)
        # The caller must learn the outcome even if the key stays uncertain.
        with contextlib.suppress(MoleculeError):
            if stored is not None:
                await self._keys.confirm(record, stored.encode(), within_s=call.within_s)
            elif result["state"] == "FAILED":
                await self._keys.release(record, within_s=call.within_s)
        return result

    def _refusal(
        self, call: ActionCall[design.TaskArguments], record: DraftRecord, result: dict[str, Any]
    ) -> dict[str, Any] | None:
        if not (reason := self._keys.why_taken(record)):
            return None
        message = f"nothing was sent, because {reason}: use another record to send a request"
        step = call.arguments["options"]["step"]
        error = {"code": "already_sent", "message": message, "step": step}
        return result | {
            "state": "ALREADY_SENT",
            "error": error,
            "request": None,
            "confirmation": None,
        }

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


def _take_record(
    call: ActionCall[design.TaskArguments], result: dict[str, Any]
) -> DraftRecord | None:
    """Remove the record of a step that has a key from a worker's result."""
    view, arguments = result.pop("record", None), call.arguments
    if view is None:
        return None
    return DraftRecord.of(arguments["environment"], arguments["options"]["process"], view)
