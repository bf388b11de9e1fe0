"""Summarise the plans of a bulk retry, redrive or repair, in bounded time for any selection."""

import asyncio
import contextlib
from collections import Counter, defaultdict
from collections.abc import Hashable, Mapping, Sequence
from typing import Any, Final, NamedTuple

from molecule.model.runtime.bulk_actions import REPAIR
from molecule.node.actions.repair.bulk_items import AWAITS_DEAD_LETTERS, BulkItems
from molecule.node.actions.repair.planning import Repairs

_PLANNED_MAX: Final = 1_000
_PLANNING_S: Final = 4.0
_SAMPLING_S: Final = 1.0
"""The time for single items if there are too many to plan them all."""
_LINES_MAX: Final = 20


class Summary(NamedTuple):
    """The lines of a plan, the items that they mention, and the steps that it can leave out."""

    lines: Sequence[str] = ()
    mentioned: Sequence[str] = ()
    skippable: Sequence[str] = ()
    refused: int = 0
    """The number of items that were planned in full, and would be rejected."""


async def describe(
    repairs: Repairs,
    action: str,
    options: Mapping[str, Any],
    names: Sequence[str],
    causes: Mapping[str, Hashable],
) -> Summary:
    """Return a line for each kind of plan among the oldest items, and for each later cause."""
    if action == REPAIR and options.get("dismiss"):
        return Summary([f"{len(names)} to close: what they have not delivered stays undelivered"])
    items = BulkItems(repairs.start(), action, options)
    counts: Counter[object] = Counter()
    lines: dict[object, tuple[str, str]] = {}
    refused = 0
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_PLANNING_S if len(names) <= _PLANNED_MAX else _SAMPLING_S):
            for name in names[:_PLANNED_MAX]:
                kind, line, is_refused = await items.describe(name)
                refused += is_refused
                counts[kind] += 1
                lines.setdefault(kind, (line, name))
                await asyncio.sleep(0)
    if refused and refused + counts[AWAITS_DEAD_LETTERS] == len(names):
        refused = len(names)  # The others would stay open with their rejected dead letters.
    shown = [(count, *lines[kind]) for kind, count in counts.most_common(_LINES_MAX)]
    preview = BulkItems(repairs.start_preview(), action, options)
    shown += await _by_cause(preview, names[counts.total() :], causes)
    if rest := len(names) - sum(count for count, *_ in shown):
        shown.append((rest, "more: each is planned by the same rules when its turn comes", ""))
    return Summary(
        [f"{count} {line}" for count, line, _ in shown],
        [name for _, line, name in shown if name and name in line],
        items.skippable or [],
        refused,
    )


async def _by_cause(
    preview: BulkItems, names: Sequence[str], causes: Mapping[str, Hashable]
) -> list[tuple[int, str, str]]:
    groups = defaultdict(list)
    for name in names:
        groups[causes[name]].append(name)
    result = []
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_PLANNING_S):
            for group in sorted(groups.values(), key=len, reverse=True)[:_LINES_MAX]:
                line = (await preview.describe(group[0])).line
                note = f"judged by {group[0]}; each is planned in full when its turn comes"
                result.append((len(group), f"probably {line} ({note})", group[0]))
    return result
