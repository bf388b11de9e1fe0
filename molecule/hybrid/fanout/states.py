"""Show the state that a process, a trigger or a connection has at the clusters that run it.

The hub's list keeps one row for each name, with the hub's own definition of it.
"""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from molecule.hybrid.fanout.replies import HIDDEN, Json, Replies, tagged
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.responses.connections import ConnectionPage, ConnectionShape
from molecule.model.responses.fanout import SiteState
from molecule.model.responses.processes import ProcessPage, ProcessShape, TriggerPage, TriggerShape

_WORST_FIRST: Final = (
    *("failing", "open", "half_open", "held", "throttled", "waiting", "unknown", "starting"),
    *("running", "listening", "closed", "paused"),
)
_RANKS: Final = {state: rank for rank, state in enumerate(_WORST_FIRST)}
_DEFINITION: Final = frozenset(
    {"version", "version_number", "activated_at_ms", "actor", "source", "replaced", "former"}
    | {"replaced_number", "deleted_at_ms", "sites_only"}
)
_NOT_PAUSED: Final = {
    "paused": False,
    "paused_at_ms": 0,
    "paused_by": "",
    "pause_reason": "",
    "pause_mode": "",
}


@dataclass(frozen=True, slots=True)
class Layout:
    """The fields of a response model that hold its rows, and their names and states."""

    rows: str
    """Empty if the response itself is the only row."""
    name: str
    state: str
    error_code: str = ""

    def rows_of(self, view: Json) -> list[Json]:
        """Return the rows of a response."""
        return view[self.rows] if self.rows else [view]

    def key(self, row: Json) -> tuple[str, str]:
        """Return the environment and the name of a row."""
        return row["environment"], row[self.name]


LAYOUTS: Final[Mapping[type | None, Layout]] = {
    ProcessPage: Layout("items", "process", "trigger_state", "trigger_last_error_code"),
    ProcessShape: Layout("deployments", "process", "trigger_state", "trigger_last_error_code"),
    TriggerPage: Layout("items", "process", "state", "last_error_code"),
    TriggerShape: Layout("", "process", "state", "last_error_code"),
    ConnectionPage: Layout("items", "connection", "breaker_state", "last_error_code"),
    ConnectionShape: Layout("", "connection", "breaker_state", "last_error_code"),
}


def overlay(
    layout: Layout,
    own: Json,
    replies: Replies,
    running: Callable[[str, str], Sequence[str]],
    unconfirmed: Mapping[str, Sequence[str]] | None = None,
) -> Json:
    """Return the hub's response `own`, with each row's state from the clusters that run it.

    An environment's `unconfirmed` sites count too, unless they have answered without the row.
    """

    def combine(views: Mapping[str, Json]) -> Json:
        indexes = {
            cluster: {layout.key(row): row for row in layout.rows_of(view)}
            for cluster, view in {**views, HUB: own}.items()
        }
        rows, silent = [], replies.found().errors
        for row in layout.rows_of(own):
            key = layout.key(row)
            copies = {name: indexes.get(name, {}).get(key) for name in running(*key)}
            for name in (unconfirmed or {}).get(key[0], ()):
                if (copy := indexes.get(name, {}).get(key)) or name in silent:
                    copies[name] = copy
            rows.append(row if copies.keys() <= {HUB} else _combine(layout, row, copies, replies))
        view = {**own, layout.rows: rows} if layout.rows else dict(rows[0])
        if "held_keys" in own:
            view["held_keys"] = [
                tagged(held, cluster)
                for cluster, each in {**views, HUB: own}.items()
                for held in each["held_keys"]
            ]
        return view

    return replies.combine(combine)


def _combine(
    layout: Layout, own: Json, copies: Mapping[str, Json | None], replies: Replies
) -> Json:
    states = {}
    for cluster, copy in copies.items():
        if copy is not None:
            code = copy.get(layout.error_code, "")
            state, paused = copy[layout.state], _is_paused(copy)
            states[cluster] = SiteState(site=cluster, state=state, paused=paused, error_code=code)
            if (version := copy.get("version")) and version != own.get("version"):
                states[cluster]["other_version"] = version
        elif cluster not in replies.views:
            name = cluster if cluster in replies.errors else HIDDEN
            code = replies.errors[name].code if name in replies.errors else ""
            states[name] = SiteState(site=name, state="unknown", paused=False, error_code=code)
    row, known = dict(own), {name: copy for name, copy in copies.items() if copy is not None}
    if known:
        worst = min(
            known,
            key=lambda name: (
                -_trouble(known[name]),
                _RANKS.get(states[name]["state"], len(_RANKS)),
                states[name]["paused"],
            ),
        )
        row = tagged(known[worst], worst) | {name: own[name] for name in _DEFINITION & own.keys()}
        row = own | row
    _keep_common_pauses(layout, row, [copy or {} for copy in copies.values()])
    return row | {"sites": list(states.values())}


def _trouble(row: Json) -> int:
    """Return how badly a cluster's calls or input fail, which its state alone does not show."""
    if {"failing", "open"} & {
        row.get(name) for name in ("state", "trigger_state", "breaker_state")
    }:
        return 3
    if row.get("health") == "failing" or row.get("refusing") or row.get("trigger_refusing"):
        return 2
    return int(row.get("health") == "degraded")


def _is_paused(row: Json) -> bool:
    return bool(row.get("paused")) or any(one["lever"] == "pause" for one in row.get("levers", ()))


def _keep_common_pauses(layout: Layout, row: Json, copies: Sequence[Json]) -> None:
    """Remove each pause from `row` that some cluster has not confirmed."""
    for prefix in ("", "trigger_"):
        if row.get(f"{prefix}paused") and not all(one.get(f"{prefix}paused") for one in copies):
            row |= {prefix + name: no for name, no in _NOT_PAUSED.items() if prefix + name in row}
    if row[layout.state] == "paused" and not all(copies):
        row[layout.state] = "unknown"
    if "levers" in row and not all(map(_is_paused, copies)):
        row["levers"] = [one for one in row["levers"] if one["lever"] != "pause"]
        row["steered"] = ", ".join(one["lever"] for one in row["levers"])
