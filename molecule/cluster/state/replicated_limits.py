"""The limits and timings that the state machine uses, stored in the replicated state.

Replicas must not read their own configuration, because the files may differ between nodes. The
leader's claim carries the values instead. Defaults come from `config`, and every value is clamped
to a safe range.
"""

from dataclasses import dataclass
from typing import Final

from molecule.config import Limits, Timing
from molecule.wire.v1 import commands_pb2 as wire

INSTANT_MS_MAX: Final = 253_402_300_799_000
"""The end of the year 9999. Clamping to it keeps a corrupt timestamp from overflowing a row."""

KEY_AHEAD_MS_MAX: Final = 60_000
"""How far the timestamp in an idempotency key may be ahead of cluster time."""

DURATION_MS_MAX: Final = 10 * 366 * 86_400_000
_COUNT_MAX: Final = 1 << 40

_limits = Limits()
_timing = Timing()


@dataclass(frozen=True, slots=True)
class Bounds:
    """The values of `config.Timing` and `config.Limits` that the state machine needs."""

    lease_ms: int = _timing.lease_ms
    lease_margin_ms: int = _timing.lease_margin_ms
    dedup_window_ms: int = _limits.dedup_window_ms
    dedup_keys_max: int = _limits.dedup_keys_max
    pending_executions_max: int = _limits.pending_executions_max
    pending_per_process_max: int = _limits.pending_per_process_max
    intents_open_per_execution_max: int = _limits.intents_open_per_execution_max
    dead_letters_per_execution_max: int = 1_000
    """Not the setting's default, because a claim without the value must replay as it always did."""
    timeline_rows_per_execution_max: int = _limits.timeline_rows_per_execution_max
    timeline_text_length_max: int = _limits.timeline_text_length_max
    late_words_told_max: int = _limits.stale_commands_recorded_max
    signals_per_execution_max: int = _limits.signals_per_execution_max
    table_rows_max: int = _limits.table_rows_max
    table_row_bytes_max: int = _limits.table_row_bytes_max
    tables_bytes_max: int = _limits.tables_bytes_max
    claims_max: int = _limits.claims_max
    stored_keys_max: int = _limits.stored_keys_max
    dispatch_depth_max: int = _limits.dispatch_depth_max
    queue_items_max: int = _limits.queue_items_max
    queue_item_bytes_max: int = _limits.queue_item_bytes_max
    queues_bytes_max: int = _limits.queues_bytes_max
    collection_bytes_max: int = _limits.collection_bytes_max
    credential_bytes_max: int = _limits.credential_bytes_max
    credentials_bytes_max: int = _limits.credentials_bytes_max


NAMES: Final = tuple(Bounds.__dataclass_fields__)


def from_wire(message: wire.Bounds) -> Bounds:
    """Decode the limits in a leadership claim; missing or non-positive values get defaults."""
    values = {name: int(getattr(message, name)) for name in NAMES}
    return Bounds(**{name: min(n, _COUNT_MAX) for name, n in values.items() if n > 0})


def to_wire(limits: Limits, timing: Timing) -> wire.Bounds:
    """Encode the configured limits and timings for inclusion in a leadership claim."""
    values = limits.model_dump() | timing.model_dump()
    values["late_words_told_max"] = limits.stale_commands_recorded_max  # Its protobuf field.
    return wire.Bounds(**{name: values[name] for name in NAMES})


def to_row(bounds: Bounds) -> wire.Bounds:
    """Encode the limits for a snapshot."""
    row = wire.Bounds(**{name: getattr(bounds, name) for name in NAMES})
    if bounds.stored_keys_max == _limits.stored_keys_max:
        row.ClearField("stored_keys_max")  # A replay must write the same row.
    return row


def clamp_duration(value_ms: int) -> int:
    """Clamp a duration from a command to between 0 and ten years."""
    return min(max(value_ms, 0), DURATION_MS_MAX)


def clamp_instant(value_ms: int) -> int:
    """Clamp a timestamp from a command to between 1970 and the year 9999."""
    return min(max(value_ms, 0), INSTANT_MS_MAX)
