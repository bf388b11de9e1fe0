"""Describe the records that a run leaves behind after failed or unanswered writes."""

from collections.abc import Mapping
from typing import Final

from molecule.component.sync.host import SyncHost
from molecule.model.sync.links import State

_CAUSE_LENGTH_MAX: Final = 400
_UNKNOWN: Final = (State.WRITING, State.IN_DOUBT)
_PHRASES: Final = {
    State.WRITING: "waiting for a later poll to check a write",
    State.IN_DOUBT: "waiting for your decision about a create",
    State.REFUSED: "refused",
}


async def describe(host: SyncHost, failures: Mapping[str, str]) -> tuple[str, bool]:
    """Return a description, which may be empty, and whether this run has left such records.

    `failures` has each type's last failed write in this run, or an empty string.
    """
    parts: list[str] = []
    states: list[State] = []
    cause, has_failed = "", False
    for record, failure in failures.items():
        counts = await host.store.counts(record)
        # Earlier refusals have failed their run, and may stay for as long as their data is wrong.
        left = [one for one in (_PHRASES if failure else _UNKNOWN) if counts.get(one)]
        if left:
            parts += (f"{counts[one]:,} of {record} {_PHRASES[one]}" for one in left)
            states += left
            has_failed |= bool(failure)
            cause = failure or cause or await _stored_message(host, record, left[0])
    if not parts:
        return "", False
    cause = " ".join(cause.split())
    if len(cause) > _CAUSE_LENGTH_MAX:
        cause = f"{cause[:_CAUSE_LENGTH_MAX]}…"
    command = f"molecule sync records {host.command_arguments} --state "
    return (
        f"records are not synchronized: {', '.join(parts)}. {cause.rstrip('.')}. "
        f"To see them, run `{command}{','.join(dict.fromkeys(states))}`"
    ), has_failed


async def _stored_message(host: SyncHost, record: str, state: State) -> str:
    links, _ = await host.store.page(record, state)
    messages = (one.attention.message for one in links if one.attention)
    return next(filter(None, messages), "A write was interrupted.")
