"""Build the submission for a retry: a finished execution's input, with the same effect keys.

Invariant: a retry names the first execution of its chain as its origin, so a target system that
honours effect keys applies each effect once. Such a target would not repeat an effect that has been
compensated, so an execution that ran a compensation cannot be retried.
"""

from collections.abc import Iterable
from typing import Final

from molecule.model import part_ids
from molecule.model.effect import TAKES_BACK
from molecule.model.errors import Conflict, InvalidInput, NotFound, Purged, WrongState
from molecule.model.execution import TERMINAL
from molecule.node.payloads import Payloads
from molecule.node.reads import Reads
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import door_pb2 as d

LONG_AGO_MS: Final = 1
"""An arrival time that precedes any restore.

It is set when retrying or redriving an execution that may have run in a restore's data-loss window,
so that the new execution is treated with the same caution.
"""


class Retries:
    """Builds retry requests from finished executions."""

    def __init__(self, *, reads: Reads, store: StateStore, payloads: Payloads) -> None:
        self._reads = reads
        self._store = store
        self._payloads = payloads

    async def filled(self, request: d.SubmitRequest, *, is_known: bool = False) -> d.SubmitRequest:
        """Return the request, completed with the input and settings of the execution it retries.

        The retry runs on the active version unless the request names another. Raises `WrongState`
        if the original has not finished, and `NotFound` if it or its input was purged.

        `is_known` means that the idempotency key was already accepted. The request then only
        fetches the first response, so compensations do not block it.
        """
        whole = part_ids.whole_of(request.retry_of)
        if whole is not None:
            raise InvalidInput(
                f"{request.retry_of} is a child execution: retry its parent {whole}, which "
                "retries all its children"
            )
        former = await self._reads.read("execution", request.retry_of, {})
        if former["state"] not in {state.value for state in TERMINAL}:
            raise WrongState(
                f"execution {request.retry_of} is {former['state']}, and only a finished "
                "execution can be retried; release, resolve or cancel it",
                state=former["state"],
            )
        # Another retry of the same origin may have compensated effects that this one would skip.
        line = dict.fromkeys((request.retry_of, former["origin"]))
        undone = ", ".join(
            dict.fromkeys([step for one in line for step in await self._undone(one)])
        )
        if undone and not is_known:
            raise Conflict(
                f"execution {request.retry_of}, or another attempt with the same origin, "
                f"compensated these steps (undo): {undone}. A retry sends the same effect "
                "keys, so a target that honours them would report success without doing "
                "anything: submit the input as a new execution",
                steps=undone,
            )
        row = await self._store.payload(request.retry_of, "input")
        if row is None:
            raise NotFound(f"the input of {request.retry_of} is no longer stored")
        content = await self._payloads.kept(row)
        filled = d.SubmitRequest()
        filled.CopyFrom(request)
        filled.process = former["process"]
        filled.environment = former["environment"]
        for submission in filled.submissions:
            submission.input = content
            submission.origin = former["origin"]
            if former.get("assume"):
                submission.came_at_ms = LONG_AGO_MS
            if undone:
                # Prevents a new run if the idempotency key has just expired.
                submission.expires_at_ms = 1
            if former.get("begins_at"):
                submission.begins_at = former["begins_at"]
                submission.concurrency_key = former["concurrency_key"]
                submission.track.update(former["track"])
        return filled

    async def _undone(self, execution: str) -> Iterable[str]:
        """Return the steps that were compensated, according to the retained timeline."""
        found: dict[str, None] = {}
        cursor: str | None = ""
        while cursor is not None:
            try:
                page = await self._reads.read("timeline", execution, {"cursor": cursor})
            except (Purged, NotFound):
                break
            for line in page["items"]:
                if line["kind"] == "taken_back":
                    found[line["facts"]["step"]] = None
                told = str(line["facts"].get("detail", "")).partition("\n")[0]
                if told.startswith(TAKES_BACK):
                    found[told.removeprefix(TAKES_BACK)] = None
            cursor = page["next"]
        return found
