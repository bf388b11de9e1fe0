"""Select the executions or dead letters for a bulk action, and describe its consequences.

The selection uses the same searches as the list endpoints.

Invariant: the plan and the action select the same items in the same order, oldest first, which
preserves the order within each concurrency key.
"""

import re
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from molecule.model import bulk
from molecule.model.errors import Conflict, InvalidInput

View = Mapping[str, Any]
Read = Callable[[str, str, Mapping[str, str]], Awaitable[View]]

_LOOKED_AT_MAX: Final = 50_000
_SAMPLES: Final = 5
_KINDS: Final = 20
_RATE: Final = re.compile(r"([1-9][0-9]{0,5})/([smh])")
_SPANS: Final = {"s": 1_000, "m": 60_000, "h": 3_600_000}
_OF_EXECUTIONS: Final = ("process", "environment", "key", "since", "until")
_OF_LETTERS: Final = (*_OF_EXECUTIONS, "execution", "error_class", "error_code")
_FOUND_HERE: Final = ("state", "step", "error")


@dataclass(slots=True)
class Found:
    """The result of a filter. The counts cover all matches; `items` lists those to process."""

    matching: int = 0
    items: list[str] = field(default_factory=list)
    samples: list[View] = field(default_factory=list)
    kinds: Counter[tuple[str, ...]] = field(default_factory=Counter)
    running: int = 0
    begun: int = 0
    doubts: int = 0
    askable: Counter[str] = field(default_factory=Counter)
    """The number of in-doubt effects that can be verified with the target system, by process."""


def rate(text: str) -> tuple[int, int]:
    """Parse a rate such as `10/s` into a count and milliseconds. An empty string gives (0, 0)."""
    if not text:
        return 0, 0
    asked = _RATE.fullmatch(text)
    if asked is None:
        raise InvalidInput(
            f"invalid rate {text}: use a form such as 10/s, 100/m or 5/h", field="rate"
        )
    return int(asked[1]), _SPANS[asked[2]]


async def find(
    read: Read, action: str, filters: Mapping[str, str], *, items_max: int, page_size: int
) -> Found:
    """Return the items that the action applies to.

    Raises `InvalidInput` if there is no filter, because acting on everything is almost certainly a
    mistake.
    """
    if action not in bulk.ACTIONS:
        raise InvalidInput(f"action must be one of {', '.join(bulk.ACTIONS)}", field="action")
    if not any(value for name, value in filters.items() if name != "state"):
        raise InvalidInput(
            "a bulk action needs a filter, such as a process, an environment, a time or an error"
        )
    if empty := sorted(name for name, value in filters.items() if not value):
        # An unset shell variable would otherwise widen the selection.
        raise InvalidInput(
            f"the filter {empty[0]} is empty: give it a value or leave it out", field="filter"
        )
    of_letters = action in bulk.OF_LETTERS
    known = _OF_LETTERS if of_letters else _OF_EXECUTIONS
    unknown = sorted(set(filters) - {*known, *_FOUND_HERE})
    if unknown:
        # Ignoring an unknown filter would widen the selection.
        there = ", ".join((*known, *_FOUND_HERE))
        raise InvalidInput(f"unknown filter {unknown[0]}; valid filters: {there}", field="filter")
    query = {name: filters[name] for name in known if filters.get(name)}
    query |= {"state": "open" if of_letters else _states(action, filters.get("state", ""))}
    query |= {"limit": str(page_size)}
    resource = "deadletters" if of_letters else "executions"
    found, looked_at = Found(), 0
    while True:
        page = await read(resource, "", query)
        for view in page["items"]:
            if _matches(view, filters):
                _count(found, view)
        looked_at += len(page["items"])
        if not page["next"]:
            break
        if looked_at >= _LOOKED_AT_MAX:
            raise Conflict(
                f"the search returned more than {_LOOKED_AT_MAX} items: narrow the filter, "
                "for example by time"
            )
        query["cursor"] = page["next"]
    found.items = found.items[::-1][:items_max]
    found.samples = found.samples[::-1]
    return found


def _states(action: str, asked: str) -> str:
    allowed = bulk.OF_EXECUTIONS[action]
    wanted = {name for name in asked.upper().split(",") if name}
    wrong = sorted(wanted - {state.value for state in allowed})
    if wrong:
        there = ", ".join(sorted(allowed))
        raise InvalidInput(
            f"{action} does not apply to state {wrong[0]}; valid states: {there}", field="state"
        )
    return ",".join(sorted(wanted or bulk.BY_DEFAULT.get(action, allowed)))


def _matches(view: View, filters: Mapping[str, str]) -> bool:
    step, error = filters.get("step", ""), filters.get("error", "").lower()
    steps = [view.get("step", ""), *(one["step"] for one in view.get("doubts", ()))]
    told = (view.get(name) or "" for name in ("error", "error_code", "error_class", "reason"))
    return (not step or step in steps) and (not error or any(error in one.lower() for one in told))


def _count(found: Found, view: View) -> None:
    found.matching += 1
    found.items.append(view["id"])
    names = ("process", "environment", "state", "step", "error_code")
    found.kinds[tuple(str(view.get(name) or "") for name in names)] += 1
    found.running += view["state"] == "ASSIGNED"
    found.begun += view.get("steps", 0) > 0
    found.doubts += len(view.get("doubts", ()))
    if askable := sum(one["verifiable"] for one in view.get("doubts", ())):
        found.askable[str(view.get("process"))] += askable
    # Results arrive newest first, so keeping the last ones keeps the oldest.
    sample = {name: view.get(name) for name in ("id", *names, "error", "reason", "track")}
    found.samples = [*found.samples, sample][-_SAMPLES:]


def planned(action: str, found: Found, options: Mapping[str, Any]) -> View:
    """Return the plan that an operator reviews before starting the action."""
    names = ("process", "environment", "state", "step", "error_code")
    return {
        "action": action,
        "matching": found.matching,
        "items": len(found.items),
        "kinds": [
            {**dict(zip(names, kind, strict=True)), "count": count}
            for kind, count in found.kinds.most_common(_KINDS)
        ],
        "samples": found.samples,
        "effects": effects(action, found, options),
    }


def _asking(found: Found) -> str:
    safe = ", ".join(f"{process} {count}" for process, count in found.askable.most_common())
    if not safe:
        return "none of them has a `verify`: check their target systems manually"
    return (
        f"{found.askable.total()} of them have a `verify` ({safe}): the answer `ask` is "
        "safe for those because it queries their target systems; check the others "
        "manually"
    )


def effects(action: str, found: Found, options: Mapping[str, Any]) -> list[str]:
    """Describe what the action may cause or repeat in external systems."""
    match action:
        case "cancel":
            return [
                ("their effects on external systems remain, except for steps that have an `undo`"),
                (f"{found.running} are running: a request in flight may still reach its target"),
                f"{found.doubts} in-doubt effects remain unresolved",
            ]
        case "retry":
            again = (
                "which will be repeated with the same effect keys: a target that honours these keys"
            )
            return [
                (
                    f"{found.begun} had completed steps, {again} ignores the duplicates, but any "
                    "other target applies them twice"
                )
            ]
        case "resolve":
            answer = options.get("answer") or "(none given)"
            again = "; they will be sent again" if answer == "not_done" else ""
            return [
                f"{found.doubts} in-doubt effects get the answer {answer}{again}",
                _asking(found),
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
                f"{found.doubts} in-doubt effects remain unresolved",
            ]
        case "redrive":
            return ["each document resumes where it stopped; earlier steps are not repeated"]
        case _:
            return [
                (
                    "these documents will not be processed further; the keys that they hold are "
                    "released"
                )
            ]
