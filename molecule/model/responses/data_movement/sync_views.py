"""Convert a sync's links and reports into responses."""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from molecule.model.sync.answers import answers_for
from molecule.model.sync.history import Entry
from molecule.model.sync.links import SIDE_NAMES, SIDES, Attention, Link, Values
from molecule.model.sync.look_alikes import hidden_difference


def record_view(record: str, link: Link) -> dict[str, Any]:
    """Return a `SyncRecordShape`."""
    attention = link.attention or Attention()
    seen = [link.last_seen(side) for side in SIDES]
    return {
        "record": record,
        "state": link.state.value,
        **_pair(link.ids, seen),
        "hints": _hints(seen, attention.fields),
        "fields": list(attention.fields),
        "message": attention.message,
        "lost": [
            one._asdict() | {"side": SIDE_NAMES[one.side], "value": _readable(one.value)}
            for one in link.lost
        ],
        "candidates": [
            {
                "id": str(one),
                "values": _readable(values),
                "hints": _hints((seen[link.origin], values), _texts(values, seen[link.origin])),
            }
            for one, values in attention.candidates
        ],
        "answers": [one.value for one in answers_for(link)],
        "attempts": attention.attempts,
        "retry_at_ms": attention.due_ms,
        "is_unmatched": link.is_unmatched,
    }


def report_view(report: Mapping[str, Any], summary: str) -> dict[str, Any]:
    """Return a `SyncReport`, given the fields of a `Report`."""
    by_side = ("creates", "updates", "deletes", "fields")
    return {
        **{key: report[key] for key in ("record", "matched", "differences", "left_alone")},
        "summary": summary,
        "connections": report.get("connections", []),
        "overwrites": sum(report["updates"]),
        **{SIDE_NAMES[side]: {key: report[key][side] for key in by_side} for side in SIDES},
        "states": {str(state): count for state, count in report["states"].items()},
        "examples": list(map(_example, report["examples"])),
        # A stored report may have neither.
        "accepted": report.get("accepted", 0),
        "accepted_examples": list(map(_example, report.get("accepted_examples", ()))),
    }


def _example(example: Mapping[str, Any]) -> dict[str, Any]:
    details = {key: example[key] for key in ("action", "fields", "message")}
    details["hints"] = _hints(example["values"], example["fields"])
    return _pair(example["ids"], example["values"]) | details


def entry_view(record: str, entry: Entry) -> dict[str, Any]:
    """Return a `SyncHistoryEntry`."""
    plain = ("execution", "at_ms", "kind", "is_undo", "is_certain", "is_erased")
    return {
        "record": record,
        "side": SIDE_NAMES[entry.side],
        **{name: getattr(entry, name) for name in plain},
        **_ids(entry.ids),
        **{name: _readable(getattr(entry, name) or None) for name in ("keys", "before", "after")},
    }


def undo_view(report: Mapping[str, Any]) -> dict[str, Any]:
    """Return a `SyncUndoReport`, given the step's output for one record type."""
    items = [
        {"action": one["action"], "side": SIDE_NAMES[one["side"]], "message": one["message"]}
        | _ids(one["ids"])
        | {name: _readable(one[name] or None) for name in ("current", "former")}
        for one in report["items"]
    ]
    return {**report, "items": items}


def _hints(values: Sequence[Values | None], names: Iterable[str]) -> dict[str, str]:
    one, other = values
    if not one or not other:
        return {}
    shared = (name for name in names if name in one and name in other)
    return {name: hint for name in shared if (hint := hidden_difference(one[name], other[name]))}


def _texts(one: Values, other: Values | None) -> list[str]:
    """Return the fields with text on both sides. Other types never hinder a match."""
    return [
        k for k, v in (other or {}).items() if isinstance(v, str) and isinstance(one.get(k), str)
    ]


def _ids(ids: Sequence[Any]) -> dict[str, Any]:
    named = zip(SIDE_NAMES, ids, strict=True)
    return {f"{name}_id": None if one is None else str(one) for name, one in named}


def _pair(ids: Sequence[Any], values: Sequence[Values | None]) -> dict[str, Any]:
    named = zip(SIDE_NAMES, values, strict=True)
    return _ids(ids) | {name: _readable(one or None) for name, one in named}


def _readable(value: Any) -> Any:
    if isinstance(value, Mapping):
        return {name: _readable(one) for name, one in value.items()}
    if isinstance(value, list):
        return list(map(_readable, value))
    return f"0x{value.hex()}" if isinstance(value, bytes) else value
