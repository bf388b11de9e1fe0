"""Locate and rewind the stored offset of a trigger.

The offset is kept in a trigger group, the replicated record of the executions that a trigger
started. A trigger normally writes its own offset. An operator's rewind changes the record while no
node is running the trigger.

Invariant: a rewind writes only offsets that the trigger can read.
"""

from typing import Any, Final

from molecule.model.codec.payload import decode_value, encode_value
from molecule.model.errors import Conflict, InvalidInput
from molecule.model.instants import milliseconds

SCHEDULE: Final = "schedule"
SQL_WATCH: Final = "sql.watch"
GAP_ALERT_MS: Final = 24 * 3_600_000
"""How long a gap at a trigger's source keeps its alert firing."""
SQL_CDC: Final = "sql.cdc"
SINGER_TAP: Final = "singer.tap"
_GROUPS: Final = {SCHEDULE: "schedule", SQL_WATCH: "rows", SINGER_TAP: "tap"}
BEGINNING: Final = "beginning"
_REWIND_ALTERNATIVES: Final = {
    "kafka": (
        "the broker stores the offset; pause the trigger, then reset the consumer group on "
        "the broker"
    ),
    "nats": (
        "the server stores the offset; pause the trigger, then recreate its consumer on the server"
    ),
    SQL_CDC: "the database discards its old log; set `slot` to a new name for a new snapshot",
    "sql.replicate": "load a table again with `molecule replication reload`",
    "queue": (
        "consumed items are removed from the queue; redrive dead letters or retry executions "
        "instead"
    ),
}


def offset_group(environment: str, process: str, trigger: str) -> str:
    """Return the id of the record that holds a trigger's offset, or "" if it stores none."""
    name = _GROUPS.get(trigger)
    return f"{environment}/{process}/{name}" if name else ""


def rereads_group(environment: str, process: str) -> str:
    """Return the id of the record that lists the failed files that a trigger must read again."""
    return f"{environment}/{process}/rereads"


def files_to_reread(name: str) -> list[str]:
    """Return the names or digests in the field `name` of that record."""
    return list(decode_value(name.encode())) if name else []


def with_reread(name: str, file: str) -> str:
    """Return that field with one more file."""
    return encode_value(list(dict.fromkeys((*files_to_reread(name), file)))).decode()


def slot_group(environment: str, process: str) -> str:
    """Return the id of the record that holds the position of an `sql.cdc` trigger."""
    return f"{environment}/{process}/replication-slot"


def receipts_group(environment: str, process: str) -> str:
    """Return the id of the record of batched messages, which also starts the ids of its pages."""
    return f"{environment}/{process}/batches"


def slot_current_at_ms(name: str) -> int | None:
    """Return the time up to which an `sql.cdc` trigger has submitted all changes.

    `name` is the field of the trigger's record.
    """
    return int(decode_value(name.encode())["place"]["current_at_ms"]) if name else None


def check_can_fire(process: str, trigger: str) -> None:
    """Raise `Conflict` unless the trigger is a schedule, which alone can be fired manually."""
    if trigger != SCHEDULE:
        raise Conflict(
            f"{process} has a {trigger} trigger, but only a schedule can be fired "
            f"manually; submit an execution instead: molecule execution submit {process}"
        )


def rewind(
    process: str, trigger: str, *, name: str, through: int, to: str, now_ms: int
) -> tuple[str, int]:
    """Return the fields `name` and `through` of a trigger's offset record, rewound to `to`.

    For a schedule, `to` is a timestamp, which is stored in `through`. For `sql.watch`, it is a
    watermark value or `beginning`, which is encoded in `name`. Raises `Conflict` if the trigger
    cannot be rewound and `InvalidInput` if `to` is invalid.
    """
    if trigger == SCHEDULE:
        at_ms = milliseconds(int(to[:18]) if to.isdecimal() else to)
        if at_ms is None or at_ms > now_ms:
            raise InvalidInput(
                f"to: {to} must be a timestamp in the past, such as 2026-01-31T12:00:00Z"
            )
        return name, at_ms
    if trigger == SINGER_TAP:
        if to != BEGINNING:
            raise InvalidInput("to: must be `beginning`, because only a tap can read its state")
        return "{}", through
    if trigger != SQL_WATCH:
        reason = _REWIND_ALTERNATIVES.get(trigger, "its input cannot be read a second time")
        raise Conflict(f"the trigger of {process} ({trigger}) cannot be rewound: {reason}")
    record: dict[str, Any] = decode_value(name.encode()) if name else {}
    if "after" not in (record.get("place") or {}):
        raise Conflict(
            f"the trigger of {process} cannot be rewound: it has no watermark or has not "
            "started yet"
        )
    record["place"] = {"after": None if to == BEGINNING else [_parse_watermark(to), None]}
    return encode_value(record).decode(), through


def _parse_watermark(text: str) -> Any:
    """Return `text` as a number if possible, since the database compares by column type."""
    for kind in (int, float):
        try:
            return kind(text)
        except ValueError:
            continue
    return text
