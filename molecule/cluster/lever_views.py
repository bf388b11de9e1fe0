"""Build JSON views of operator overrides, bulk actions and the change history."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import islice
from typing import Any

from molecule.cluster import steering
from molecule.cluster.connection import Lever
from molecule.cluster.state import ClusterState
from molecule.cluster.steering import Bulk
from molecule.model import bulk as actions
from molecule.model.ids import ProcessName

View = dict[str, Any]


def lever(known: Lever | None) -> View:
    """Return whether something is paused, and when, by whom and why."""
    return {
        "paused": known is not None,
        "paused_at_ms": known.at_ms if known else 0,
        "paused_by": known.actor if known else "",
        "pause_reason": known.reason if known else "",
    }


def trigger(state: ClusterState, environment: str, process: ProcessName) -> View:
    """Return the pause fields of a trigger for its deployment's view."""
    known = lever(state.steering.triggers.get((environment, process)))
    return {f"trigger_{name}": value for name, value in known.items()}


def log_level(state: ClusterState, environment: str, process: ProcessName) -> View:
    """Return the temporary log level of a process; empty if unset or expired."""
    known = state.steering.log_levels.get((environment, process))
    is_set = known is not None and known.until_ms > state.time_ms
    return {
        "log_level": known.level if known is not None and is_set else "",
        "log_level_until_ms": known.until_ms if known is not None and is_set else 0,
    }


def maintenance(state: ClusterState) -> View:
    """Return the maintenance status; `mode` is `off`, `accept` or `refuse`."""
    known = state.steering.maintenance
    if known is None:
        return {"mode": "off", "until_ms": 0, "since_ms": 0, "actor": "", "reason": ""}
    return {
        "mode": known.mode,
        "until_ms": known.until_ms,
        "since_ms": known.lever.at_ms,
        "actor": known.lever.actor,
        "reason": known.lever.reason,
    }


def numbers(state: ClusterState, *, leads: bool) -> tuple[str, dict[str, int], int]:
    """Return metric values: maintenance mode, paused objects by kind and open bulk items.

    Only the leader reports real values; other nodes report zeros, so that sums are correct.
    """
    steering = state.steering
    paused = {
        "process": sum(one.pause is not None for one in state.deployments.values()),
        "trigger": len(steering.triggers),
        "queue": len(steering.queues),
        "connection": sum(one.is_held for one in state.connections.values()),
    }
    if not leads:
        return "off", dict.fromkeys(paused, 0), 0
    running = (one for one in steering.bulks.values() if not one.is_over)
    return maintenance(state)["mode"], paused, sum(one.outcomes.count("") for one in running)


def bulk(known: Bulk) -> View:
    """Return the progress of a bulk action and its item counts by outcome."""
    outcomes = Counter(_kind(outcome) for outcome in known.outcomes)
    open_ = outcomes.pop("open", 0)
    done = outcomes.pop(actions.DONE, 0)
    is_stopped = bool(known.stopped_by)
    return {
        "id": known.id,
        "action": known.action,
        "state": "stopped" if is_stopped else "done" if known.is_over else "running",
        "filter": known.filter,
        "items": len(known.items),
        "done": done,
        "refused": sum(outcomes.values()),
        "open": open_,
        "refusals": dict(sorted(outcomes.items())),
        "actor": f"{known.actor_kind}:{known.actor_name}",
        "reason": known.reason,
        "begun_at_ms": known.begun_at_ms,
        "ended_at_ms": known.ended_at_ms,
        "stopped_by": known.stopped_by,
    }


def bulks(state: ClusterState) -> list[View]:
    """Return all stored bulk actions, newest first."""
    return [bulk(one) for one in reversed(state.steering.bulks.values())]


def items(known: Bulk, *, after: int, limit: int) -> tuple[list[View], str | None]:
    """Return the outcomes of up to `limit` items from index `after`, and the next cursor."""
    part = slice(after, after + limit)
    pairs = zip(known.items[part], known.outcomes[part], strict=True)
    page = [_item(name, outcome) for name, outcome in pairs]
    return page, str(after + limit) if after + limit < len(known.items) else None


def _item(name: str, outcome: str) -> View:
    kind, _, detail = outcome.partition(": ")
    is_done = kind == actions.DONE
    return {
        "item": name,
        "outcome": kind or "open",
        "execution": detail if is_done else "",
        "detail": "" if is_done else detail,
    }


def _kind(outcome: str) -> str:
    return outcome.partition(":")[0] or "open"


def changes(state: ClusterState, *, wanted: Mapping[str, str], limit: int) -> Sequence[View]:
    """Return change history entries, newest first.

    `filters` may contain `since`, `until`, `cursor`, `kind` and `subject`.
    """
    since_ms, until_ms = int(wanted.get("since", 0)), int(wanted.get("until", 0))
    before = _place(wanted.get("cursor", ""))
    lines = state.steering.happenings
    found = (
        {
            "id": f"{key[0]}.{key[1]}",
            "at_ms": line.at_ms,
            "last_at_ms": line.last_at_ms,
            "times": line.times,
            "kind": line.kind,
            "subject": line.subject,
            "text": line.text,
            "actor": line.actor,
            "reason": line.reason,
        }
        for key, line in reversed(lines.items())
        if (before is None or key < before)
        and line.last_at_ms >= since_ms
        and (not until_ms or line.at_ms < until_ms)
        and wanted.get("kind", "") in ("", line.kind)
        and wanted.get("subject", "") in line.subject
    )
    return list(islice(found, limit))


def complete_since_ms(state: ClusterState) -> int:
    """Return the time from which the change history is complete."""
    lines = state.steering.happenings
    is_full = len(lines) >= steering.LINES_MAX
    return next(iter(lines.values())).at_ms if is_full else state.time_ms - steering.KEPT_MS


def _place(cursor: str) -> tuple[int, int] | None:
    index, _, number = cursor.partition(".")
    return (int(index), int(number)) if index.isdecimal() and number.isdecimal() else None
