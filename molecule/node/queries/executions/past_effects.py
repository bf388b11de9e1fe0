"""Read the timelines from which `PastEffects` are summarised."""

from collections.abc import Iterable
from typing import Final

from molecule.model.errors import NotFound
from molecule.model.operations.executions import GET_TIMELINE
from molecule.node.operation_handlers import Read, View
from molecule.repair.past_effects import PastEffects, summarise

_TIMELINES_MAX: Final = 200
"""How many timelines are read for one question, including those of child executions."""


async def read_past_effects(
    read: Read, executions: Iterable[str], *, refused_step: str = ""
) -> PastEffects:
    """Return what these executions and their child executions have performed."""
    waiting, is_complete = list(executions), True
    events: list[View] = []
    for _ in range(_TIMELINES_MAX):
        if not waiting:
            break
        name, known = waiting.pop(0), len(events)
        cursor: str | None = ""
        try:
            while cursor is not None:
                page = await read(GET_TIMELINE, name, {"cursor": cursor})
                events.extend(page["items"])
                cursor = page["next"]
        except NotFound:
            is_complete = False
        ended = (one for one in events[known:] if one["kind"] == "part_ended")
        waiting.extend(one["facts"]["execution"] for one in ended)
    past = summarise(events, refused_step=refused_step)
    past.is_complete &= is_complete and not waiting
    return past
