"""Select the executions or dead letters for a bulk action, and describe its consequences.

The selection uses the same searches as the list endpoints.

Invariant: the plan and the action select the same items in the same order, oldest first, which
preserves the order within each concurrency key.
"""

import re
from collections import Counter
from collections.abc import AsyncIterator, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model.errors import Conflict, InvalidInput
from molecule.model.naming import part_ids
from molecule.model.operations.dead_letters import LIST_DEAD_LETTERS
from molecule.model.operations.declaration.base import ReadOperation
from molecule.model.operations.executions import GET_EXECUTION, LIST_EXECUTIONS
from molecule.model.runtime import bulk_actions, execution_labels
from molecule.node.access import visibility
from molecule.node.actions.repair.bulk_items import WAYS
from molecule.node.actions.repair.sources import RepairSources
from molecule.node.operation_handlers import Read, View

_SENT_AS_READ: Final = (
    "; they will be sent again as they were read, so answer `fail` for a record that has since "
    "been cancelled or corrected"
)
_SCANNED_MAX: Final = 100_000
_OLDEST_SCANNED_MAX: Final = 1_000_000
_SAMPLES: Final = 5
_KINDS: Final = 20
_RATE: Final = re.compile(r"([1-9][0-9]{0,5})/([smh])")
_SPANS: Final = {"s": 1_000, "m": 60_000, "h": 3_600_000}
_COMMON_FILTERS: Final = ("process", "environment", "key", "since", "until", "error_code")
_EXECUTION_FILTERS: Final = (*_COMMON_FILTERS, "superseded")
_DEAD_LETTER_FILTERS: Final = (*_COMMON_FILTERS, "execution", "error_class")
_LOCAL_FILTERS: Final = ("state", "step", "error", "environments")


@dataclass(slots=True)
class Selection:
    """The result of a filter. The counts cover all matches; `items` lists those to process."""

    matching: int = 0
    is_partial: bool = False
    """Whether the search ended early, so that more items may match."""
    items: list[str] = field(default_factory=list)
    later_items: list[str] = field(default_factory=list)
    """The open failures that do not fit into this action."""
    causes: dict[str, int] = field(default_factory=dict)
    """For each item, a hash of its kind and version."""
    samples: list[View] = field(default_factory=list)
    kinds: Counter[tuple[str, ...]] = field(default_factory=Counter)
    running: int = 0
    ages: dict[str, tuple[int, int] | str] = field(default_factory=dict)
    """For each item, its time and serial of acceptance, or else the execution that has them."""
    in_doubt: int = 0
    verifiable: Counter[str] = field(default_factory=Counter)
    """The number of in-doubt effects that can be verified with the target system, by process."""


def parse_rate(text: str) -> tuple[int, int]:
    """Parse a rate such as `10/s` into a count and milliseconds. An empty string gives (0, 0)."""
    if not text:
        return 0, 0
    match = _RATE.fullmatch(text)
    if match is None:
        raise InvalidInput(
            f"invalid rate {text}: use a form such as 10/s, 100/m or 5/h", field="rate"
        )
    return int(match[1]), _SPANS[match[2]]


async def select_items(
    sources: RepairSources, action: str, filters: Mapping[str, str], *, items_max: int
) -> Selection:
    """Return the items that the action applies to.

    Raises `InvalidInput` if there is no filter, because acting on everything is almost certainly a
    mistake.
    """
    if action not in bulk_actions.ACTIONS:
        raise InvalidInput(
            f"action must be one of {', '.join(bulk_actions.ACTIONS)}", field="action"
        )
    if not any(value for name, value in filters.items() if name not in ("state", "superseded")):
        raise InvalidInput(
            "a bulk action needs a filter, such as a process, an environment, a time or an error"
        )
    if empty := sorted(name for name, value in filters.items() if not value):
        # An unset shell variable would otherwise widen the selection.
        raise InvalidInput(
            f"the filter {empty[0]} is empty: give it a value or leave it out", field="filter"
        )
    is_for_dead_letters = action in bulk_actions.DEAD_LETTER_ACTIONS
    search_filters: tuple[str, ...] = (
        _DEAD_LETTER_FILTERS if is_for_dead_letters else _EXECUTION_FILTERS
    )
    if action == bulk_actions.REPAIR:
        search_filters = (*search_filters, "execution")
    unknown = sorted(set(filters) - {*search_filters, *_LOCAL_FILTERS})
    if unknown:
        # Ignoring an unknown filter would widen the selection.
        valid = ", ".join((*search_filters, *_LOCAL_FILTERS))
        raise InvalidInput(f"unknown filter {unknown[0]}; valid filters: {valid}", field="filter")
    query = {name: filters[name] for name in search_filters if filters.get(name)}
    query |= {
        "state": "open" if is_for_dead_letters else _state_filter(action, filters.get("state", ""))
    }
    query |= {"limit": str(sources.page_size)}
    selection, read = Selection(), sources.reads.read
    if is_for_dead_letters or action in WAYS:
        await _select_oldest(sources, action, selection, query, filters)
        if action in WAYS:
            await _sort_by_source(sources, selection)
        selection.later_items = selection.items[items_max:]
        del selection.items[items_max:]
        return selection
    async for _, views in _pages(read, LIST_EXECUTIONS, query, _SCANNED_MAX):
        for view in views:
            if _matches(view, filters):
                _add_match(selection, view, is_oldest=True)  # They arrive newest first.
    selection.items = selection.items[::-1][:items_max]
    selection.samples = selection.samples[::-1]
    return selection


async def _select_oldest(
    sources: RepairSources,
    action: str,
    selection: Selection,
    query: dict[str, str],
    filters: Mapping[str, str],
) -> None:
    """Select the oldest open failures. An outage may leave more than can be counted in time."""
    letters = {**query, "state": "open", "for_bulk": "true"}
    searches = [] if action == "retry" else [(LIST_DEAD_LETTERS, letters)]
    if action == bulk_actions.REPAIR and (name := query.get("execution")):
        named = await sources.reads.read(GET_EXECUTION, part_ids.parent_of(name) or name, {})
        searches = []
        for each in (await sources.reads.executions.retries.attempts(named)).every:
            for view in visibility.filter_views(filter(None, [await sources.view(each)])):
                if view["state"] in bulk_actions.EXECUTION_ACTIONS[action] and _is_open(
                    view, filters
                ):
                    _add_match(selection, view, is_oldest=False)
                if view["dead_letters"]:
                    searches.append((LIST_DEAD_LETTERS, {**letters, "execution": each}))
    elif action not in bulk_actions.DEAD_LETTER_ACTIONS:
        searches.append((LIST_EXECUTIONS, {"superseded": "false", **query, "sort": "accepted"}))
    for search, criteria in searches:
        enough = selection.matching + _SCANNED_MAX
        async for has_more, views in _pages(
            sources.reads.read, search, criteria, _OLDEST_SCANNED_MAX
        ):
            for view in views:
                if _is_open(view, filters):
                    _add_match(selection, view, is_oldest=False)
            if has_more and selection.matching >= enough:
                selection.is_partial = True
                break


def _is_open(view: View, filters: Mapping[str, str]) -> bool:
    is_stored = view.get("durability", "durable") == "durable"
    return is_stored and not view.get("repaired") and _matches(view, filters)


def _age(view: View) -> tuple[int, int] | str:
    if view.get("origin") == view["id"]:
        return view["accepted_at_ms"], view.get("serial", 0)
    return view.get("origin") or view["execution"] or (view["at_ms"], 0)


async def _sort_by_source(sources: RepairSources, selection: Selection) -> None:
    """Order the items by the acceptance of their first execution, and else keep their order."""
    ages = {}
    for item in selection.items:
        age = selection.ages[item]
        while isinstance(age, str):
            if age not in selection.ages:
                view = await sources.view(age)
                selection.ages[age] = _age(view) if view else (0, 0)
            age = selection.ages[age]
        ages[item] = age
    selection.items.sort(key=ages.__getitem__)


async def _pages(
    read: Read, search: ReadOperation, query: dict[str, str], scanned_max: int
) -> AsyncIterator[tuple[bool, list[View]]]:
    """Yield whether another page follows, and the items of each page."""
    scanned = 0
    while scanned < scanned_max:
        page = await read(search, "", query)
        yield bool(page["next"]), page["items"]
        if not page["next"]:
            return
        scanned += len(page["items"])
        query = {**query, "cursor": page["next"]}
    raise Conflict(
        f"the search returned more than {scanned_max} items: narrow the filter, for example by time"
    )


def _state_filter(action: str, requested: str) -> str:
    allowed = bulk_actions.EXECUTION_ACTIONS[action]
    wanted = {name for name in requested.upper().split(",") if name}
    wrong = sorted(wanted - {state.value for state in allowed})
    if wrong:
        valid = ", ".join(sorted(allowed))
        if action == bulk_actions.REPAIR and "COMPLETED" in wrong:
            valid += f"; {bulk_actions.RESENDING}"
        raise InvalidInput(
            f"{action} does not apply to state {wrong[0]}; valid states: {valid}", field="state"
        )
    return ",".join(sorted(wanted or bulk_actions.DEFAULT_STATES.get(action, allowed)))


def _matches(view: View, filters: Mapping[str, str]) -> bool:
    if (names := filters.get("environments")) and view["environment"] not in names.split(","):
        return False
    step, error = filters.get("step", ""), filters.get("error", "").lower()
    if not (step or error):
        return True
    steps = [
        view.get("step") or bulk_actions.NONE,
        *(item["step"] for item in view.get("doubts", ())),
    ]
    error_texts = (
        view.get(name) or "" for name in ("error", "error_code", "error_class", "reason")
    )
    return (not step or step in steps) and (
        not error or any(error in item.lower() for item in error_texts)
    )


def _add_match(selection: Selection, view: View, *, is_oldest: bool) -> None:
    selection.matching += 1
    selection.items.append(view["id"])
    names = ("process", "environment", "state", "step", "error_code")
    kind = tuple([view.get(name) or "" for name in names])
    selection.kinds[kind] += 1
    selection.causes[view["id"]] = hash((kind, view.get("version")))
    selection.running += view["state"] == "ASSIGNED"
    selection.ages[view["id"]] = _age(view)
    selection.in_doubt += len(view.get("doubts", ()))
    if verifiable := sum(effect["verifiable"] for effect in view.get("doubts", ())):
        selection.verifiable[str(view.get("process"))] += verifiable
    if not is_oldest and len(selection.samples) == _SAMPLES:
        return
    sample = {name: view.get(name) for name in ("id", *names, "error", "reason")}
    sample["track"] = execution_labels.label(view) if "track" in view else None
    selection.samples = [*selection.samples, sample][-_SAMPLES:]


def plan_view(action: str, selection: Selection, options: Mapping[str, Any]) -> View:
    """Return the plan that an operator reviews before starting the action."""
    more = f"only the oldest {selection.matching} matches were counted, and there may be more"
    remainder = [more] if selection.is_partial else []
    names = ("process", "environment", "state", "step", "error_code")
    return {
        "action": action,
        "matching": selection.matching,
        "is_partial": selection.is_partial,
        "items": len(selection.items),
        "kinds": [
            {**dict(zip(names, kind, strict=True)), "count": count}
            for kind, count in selection.kinds.most_common(_KINDS)
        ],
        "samples": selection.samples,
        "effects": [*describe_consequences(action, selection, options), *remainder],
    }


def _verification_advice(selection: Selection) -> str:
    safe = ", ".join(f"{process} {count}" for process, count in selection.verifiable.most_common())
    if not safe:
        return "none of them has a `verify`: check their target systems manually"
    return (
        f"{selection.verifiable.total()} of them have a `verify` ({safe}): the answer `ask` is "
        "safe for those because it queries their target systems; check the others "
        "manually"
    )


def describe_consequences(
    action: str, selection: Selection, options: Mapping[str, Any]
) -> list[str]:
    """Describe what the action may cause or repeat in external systems."""
    match action:
        case "cancel":
            return [
                ("their effects on external systems remain, except for steps that have an `undo`"),
                (
                    f"{selection.running} are running: a request in flight may still reach "
                    "its target"
                ),
                f"{selection.in_doubt} in-doubt effects remain unresolved",
            ]
        case "retry" | "redrive" | bulk_actions.REPAIR:
            return []  # Each item has a plan of its own.
        case "resolve":
            answer = options.get("answer") or "(none given)"
            again = _SENT_AS_READ if answer == "not_done" else ""
            return [
                f"{selection.in_doubt} in-doubt effects get the answer {answer}{again}",
                _verification_advice(selection),
            ]
        case "release":
            return [
                (
                    "they resume where they stopped; an execution that crashed workers may do so "
                    "again"
                )
            ]
        case "fail":
            return [
                "they end as FAILED; their effects on external systems remain",
                f"{selection.in_doubt} in-doubt effects remain unresolved",
            ]
        case _:
            return [
                (
                    "these documents will not be processed further; the keys that they hold are "
                    "released"
                )
            ]
