"""The settings and the storage that the incremental loads of databases and APIs share.

A cursor is stored as a baseline, like the previous list of a `diff` step, so the cluster replaces
it only when the execution completes.
"""

import datetime as dt
import hashlib
import math
import uuid
from collections.abc import Callable, Mapping
from decimal import Decimal
from typing import Any, Final

from molecule.component.config import Config
from molecule.component.contract import CallContext
from molecule.component.spec import Field
from molecule.connector_base.support.cursor_values import NUMBER, TIME
from molecule.definition.syntax import durations
from molecule.model.codec import lossless_json, payload
from molecule.model.errors import InvalidConfig, StepError
from molecule.model.naming.ids import EffectKey

FIELDS: Final = {
    "lookback": Field.any(
        "How far before the saved cursor to start, to include rows that were committed late: a "
        "duration such as `10m`, or a number for a numeric cursor.",
        required=False,
    ),
    "since": Field.any(
        "Cursor value at which the first load starts. Changing it discards the saved cursor.",
        required=False,
    ),
}
SEARCH_TERMS: Final = ("incremental", "only changes since the last run", "watermark")
_EMPTY: Final = payload.encode_value({})
_DIGEST_LENGTH: Final = 32


def is_incremental(config: Config, *dependent: str) -> bool:
    """Return whether a step has a `cursor`. Raises `InvalidConfig` if a setting needs one."""
    if config.has("cursor"):
        return True
    for name in (*FIELDS, *dependent):
        if config.has(name):
            raise InvalidConfig(f"{name}: requires `cursor`, the column that it applies to")
    return False


class CursorSettings:
    """A step's `cursor`, `lookback` and `since`. `error` builds the connector's kind of error."""

    def __init__(self, config: Config, error: Callable[[str], StepError]) -> None:
        self.column, self._error = config.text("cursor"), error
        self.since = cursor_text(config.anything("since")) if config.has("since") else None
        self._lookback = cursor_text(config.anything("lookback")) if config.has("lookback") else "0"
        self._lookback_ms = durations.milliseconds(self._lookback)
        is_number = NUMBER.fullmatch(self._lookback) and not self._lookback.startswith("-")
        if self._lookback_ms is None and not is_number:
            raise InvalidConfig("lookback: must be a duration such as 10m, or a positive number")
        if self.since is not None and not (NUMBER.fullmatch(self.since) or _is_time(self.since)):
            raise InvalidConfig("since: must be a number, a date or a timestamp in ISO 8601 format")

    def minus_lookback(self, value: str) -> str:
        """Return the lower bound for a saved cursor, in the same format."""
        if self._lookback == "0":
            return value
        parts = TIME.fullmatch(value)
        if (parts is None) != (self._lookback_ms is None):
            wanted = "a number" if parts is None else "a duration such as 10m"
            raise self._error(f"lookback: must be {wanted}, because {self.column} holds {value}")
        if parts is None:
            return minus(value, Decimal(self._lookback))
        return minus(value, Decimal(self._lookback_ms or 0) / 1_000)


class SavedCursor:
    """The stored state of a cursor. Each combination of a step's `values` has its own."""

    def __init__(self, step: str, values: Any, call: CallContext) -> None:
        content = payload.encode_value(lossless_json.normalize(values))
        digest = hashlib.sha256(content).hexdigest()[:_DIGEST_LENGTH]
        self._name, self._call = f"{step}@{digest}", call

    async def read(self) -> dict[str, Any]:
        """Return the state that the last completed execution submitted, or an empty one."""
        # The cluster repeats its answer for this key, so every try has the same saved cursor.
        saved = await self._exchange(_EMPTY, "start") or _EMPTY
        # If the read fails and the execution still completes, the cursor must stay as it was.
        await self._exchange(saved, uuid.uuid4().hex)
        return dict(payload.decode_value(saved))

    async def submit(self, state: Mapping[str, Any]) -> None:
        """Submit the state that replaces the saved one if the execution completes."""
        await self._exchange(payload.encode_value(state), uuid.uuid4().hex)

    async def _exchange(self, submitted: bytes, suffix: str) -> bytes:
        exchange = self._call.exchange_baseline
        if exchange is None:
            return b""
        return await exchange(self._name, submitted, EffectKey(f"{self._call.effect_key}@{suffix}"))


def minus(value: str, amount: Decimal) -> str:
    """Subtract from a number, or seconds from a time. The result is rounded down to its format."""
    parts = TIME.fullmatch(value)
    if parts is None:
        bound = Decimal(value) - amount
        return format(bound, "f") if "." in value else str(math.floor(bound))
    day, separator, clock, rest = parts.groups("")
    start = dt.datetime.fromisoformat(f"{day}T{clock or '00:00:00'}")
    start -= min(dt.timedelta(seconds=math.ceil(amount)), start - dt.datetime.fromordinal(1))
    return start.isoformat(separator) + rest if clock else start.date().isoformat()


def cursor_text(cell: Any) -> str:
    """Return a value as a cursor stores it."""
    return format(Decimal(repr(float(cell))), "f") if isinstance(cell, float) else str(cell)


def _is_time(text: str) -> bool:
    try:
        dt.datetime.fromisoformat(text)
    except ValueError:
        return False
    return TIME.fullmatch(text) is not None
