"""Add up the summaries of several clusters."""

import heapq
from collections import Counter
from collections.abc import Mapping
from typing import Final

from molecule.hybrid.fanout.replies import Json, tagged
from molecule.model.hybrid.link_call_types import HUB
from molecule.model.runtime.bulk_actions import UNCHECKED

_OUTCOMES: Final = ("completed", "failed", "cancelled")
_SAMPLES_MAX: Final = 20


def failures(views: Mapping[str, Json], limit: int) -> Json:
    """Return the latest failure groups. Each site keeps its own, which are repaired there."""
    groups = (tagged(group, name) for name, view in views.items() for group in view["items"])
    return {
        "items": heapq.nlargest(limit, groups, key=lambda group: int(group["last_at_ms"])),
        **{name: sum(view[name] for view in views.values()) for name in ("causes", "failed")},
    }


def activity(views: Mapping[str, Json]) -> Json:
    """Return the outcomes of all clusters, in the hub's time buckets."""
    buckets = {one["start_at_ms"]: dict.fromkeys(_OUTCOMES, 0) for one in views[HUB]["buckets"]}
    first_ms, last_ms = min(buckets), max(buckets)
    processes: dict[tuple[str, str], dict[str, int]] = {}
    for view in views.values():
        for bucket in view["buckets"]:
            # A site's clock may differ, and its executions must still be counted.
            _add(buckets[min(max(bucket["start_at_ms"], first_ms), last_ms)], bucket)
        for row in view["processes"]:
            name = (str(row["environment"]), str(row["process"]))
            _add(processes.setdefault(name, dict.fromkeys(_OUTCOMES, 0)), row)
    busiest = sorted(processes.items(), key=lambda item: (-sum(item[1].values()), item[0]))
    unfinished = (Counter[str](view.get("unfinished")) for view in views.values())
    return {
        "unfinished": dict(sum(unfinished, Counter())),
        "unfinished_omits": sorted(name for name in views if "unfinished" not in views[name]),
        "bucket_ms": views[HUB]["bucket_ms"],
        "buckets": [{"start_at_ms": at_ms, **counts} for at_ms, counts in buckets.items()],
        "processes": [
            {"environment": environment, "process": process, **counts}
            for (environment, process), counts in busiest
        ],
        **{name: sum(counts[name] for counts in buckets.values()) for name in _OUTCOMES},
    }


def _add(counts: dict[str, int], row: Json) -> None:
    for name in _OUTCOMES:
        counts[name] += row[name]


def bulk(views: Mapping[str, Json]) -> Json:
    """Return the plan or the progress of a bulk action that has a part at each cluster."""
    parts = [view for view in views.values() if view["items"]] or list(views.values())
    total = dict(parts[0])
    for name in total.keys() & {"items", "matching", "done", "refused", "open"}:
        total[name] = sum(part.get(name, 0) for part in parts)
    if "state" in total:
        states = {part.get("state") for part in parts}
        total["state"] = next((one for one in ("running", "stopped") if one in states), "done")
        total["refusals"] = dict(sum((Counter(part.get("refusals")) for part in parts), Counter()))
        if any("results" in part for part in parts):
            # A site of the previous release reports no results.
            results = (Counter[str](x.get("results", {UNCHECKED: x.get("done", 0)})) for x in parts)
            total["results"] = dict(sum(results, Counter()))
        ended_at_ms = max(part.get("ended_at_ms", 0) for part in parts)
        return total | {"ended_at_ms": 0 if "running" in states else ended_at_ms}
    for name, count in (("kinds", None), ("samples", _SAMPLES_MAX)):
        rows = [tagged(row, site) for site, view in views.items() for row in view.get(name, ())]
        total[name] = rows[:count]
    if len(parts) > 1:
        # An effect may count the items of its own cluster.
        total["effects"] = [
            f"{site}: {effect}"
            for site, view in views.items()
            if view["items"]
            for effect in view.get("effects", ())
        ]
        total["mentioned"] = [
            {**one, "site": site}
            for site, view in views.items()
            for one in view.get("mentioned", ())
        ]
        total["skippable"] = [
            step
            for step in total.get("skippable", ())
            if all(step in part.get("skippable", ()) for part in parts)
        ]
    return total | {"is_partial": any(part.get("is_partial") for part in parts)}
