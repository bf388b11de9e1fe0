"""Convert a sync's links and reports into responses."""

from collections.abc import Mapping, Sequence
from typing import Any

from molecule.model.sync.answers import answers_for
from molecule.model.sync.links import SIDE_NAMES, SIDES, Attention, Link, Values


def record_view(record: str, link: Link) -> dict[str, Any]:
    """Return a `SyncRecordShape`."""
    attention = link.attention or Attention()
    return {
        "record": record,
        "state": link.state.value,
        **_pair(link.ids, [link.last_seen(side) for side in SIDES]),
        "fields": list(attention.fields),
        "message": attention.message,
        "lost": [
            one._asdict() | {"side": SIDE_NAMES[one.side], "value": _readable(one.value)}
            for one in link.lost
        ],
        "candidates": [
            {"id": str(one), "values": _readable(values)} for one, values in attention.candidates
        ],
        "answers": [one.value for one in answers_for(link)],
        "attempts": attention.attempts,
        "retry_at_ms": attention.due_ms,
    }


def report_view(report: Mapping[str, Any], summary: str) -> dict[str, Any]:
    """Return a `SyncReport`, given the fields of a `Report`."""
    by_side = ("creates", "updates", "deletes", "fields")
    return {
        **{key: report[key] for key in ("record", "matched", "differences", "left_alone")},
        "summary": summary,
        "overwrites": sum(report["updates"]),
        **{SIDE_NAMES[side]: {key: report[key][side] for key in by_side} for side in SIDES},
        "states": {str(state): count for state, count in report["states"].items()},
        "examples": [
            _pair(one["ids"], one["values"]) | {k: one[k] for k in ("action", "fields", "message")}
            for one in report["examples"]
        ],
    }


def _pair(ids: Sequence[Any], values: Sequence[Values | None]) -> dict[str, Any]:
    view: dict[str, Any] = {}
    for name, own_id, own_values in zip(SIDE_NAMES, ids, values, strict=True):
        view[f"{name}_id"] = None if own_id is None else str(own_id)
        view[name] = _readable(own_values or None)
    return view


def _readable(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _readable(one) for name, one in value.items()}
    if isinstance(value, list):
        return list(map(_readable, value))
    return f"0x{value.hex()}" if isinstance(value, bytes) else value
