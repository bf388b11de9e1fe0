"""Patch the AMQP library to decode malformed properties and virtual host rejections.

The library closes the connection on a message that it cannot decode, such as one with a Latin-1 ID
or a timestamp in microseconds. That message would block its queue forever.

Invariant: a message is delivered whatever its sender wrote.
"""

from datetime import UTC, datetime
from typing import Any, Final

from pamqp import commands, decode

_NANOSECONDS_FROM: Final = 10**17
"""Larger timestamps are nanoseconds. As microseconds, this would be the year 5138."""
_TIME_BYTES: Final = 8
_LENGTH_BYTES: Final = 4
_DEPTH_MAX: Final = 100
_READ: Final = {name: decode.METHODS[name] for name in ("shortstr", "table", "timestamp")}


def read_whatever_comes() -> None:
    """Install the lenient decoders for all connections of this process."""
    decode.METHODS.update(shortstr=_text, table=_table, timestamp=_time)
    decode.TABLE_MAPPING[b"T"] = _time
    # Otherwise the library hides the broker's reason for rejecting a virtual host.
    commands.Connection.Open.valid_responses = ["Connection.OpenOk", "Connection.Close"]


def _text(value: bytes) -> tuple[int, Any]:
    try:
        return _READ["shortstr"](value)
    except UnicodeDecodeError:
        end = value[0] + 1
        return end, value[1:end].decode("latin-1")


def _table(value: bytes) -> tuple[int, Any]:
    """Decode the headers; return the raw bytes as `unreadable` if no document can hold them."""
    try:
        end, found = _READ["table"](value)
        if _is_flat(found, _DEPTH_MAX):
            return end, found
    except (ValueError, RecursionError):
        pass  # Handled below, like a table that is nested too deeply.
    end = _LENGTH_BYTES + int.from_bytes(value[:_LENGTH_BYTES], "big")
    return end, {"unreadable": bytes(value[_LENGTH_BYTES:end])}


def _is_flat(value: Any, levels: int) -> bool:
    inner = value.values() if isinstance(value, dict) else value if isinstance(value, list) else ()
    return levels > 0 and all(_is_flat(one, levels - 1) for one in inner)


def _time(value: bytes) -> tuple[int, Any]:
    """Decode a timestamp, also in the micro- and nanoseconds that the library rejects."""
    try:
        return _READ["timestamp"](value)
    except (ValueError, OverflowError, OSError):
        told = int.from_bytes(value[:_TIME_BYTES], "big")
    per_second = 10**6 if told < _NANOSECONDS_FROM else 10**9
    return _TIME_BYTES, datetime.fromtimestamp(told / per_second, UTC)
