"""Parse the `rate` field of an HTTP listener, such as `{limit: 100, each: 5, per: 1s}`."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final

from molecule.component.spec import Field
from molecule.definition.syntax.durations import milliseconds
from molecule.model.errors import InvalidConfig

FIELD: Final = Field.any(
    "Rate limit per node, such as `{limit: 100, each: 5, per: 1s}`: `limit` requests in "
    "total, `each` per client address, or both. Excess requests get a 429."
)
_FIELDS: Final = frozenset({"limit", "each", "per"})
_MAX: Final = 1_000_000
_PER_MS_MAX: Final = 3_600_000


@dataclass(frozen=True, slots=True)
class Rate:
    """The rate limit of a listener. Zero means unlimited."""

    per_ms: int = 0
    limit: int = 0
    each: int = 0


def parse_rate(written: Any) -> Rate:
    """Parse the `rate` field. Raises `InvalidConfig` if it is malformed or sets no limit."""
    if written is None:
        return Rate()
    if not isinstance(written, Mapping):
        raise InvalidConfig("rate: must be a mapping such as {limit: 100, each: 5, per: 1s}")
    if unknown := set(written) - _FIELDS:
        raise InvalidConfig(
            f"rate: unknown field {min(map(str, unknown))}; the fields are limit, each and per"
        )
    counts = {name: _count(name, written[name]) for name in ("limit", "each") if name in written}
    per_ms = milliseconds(str(written.get("per", "1s")))
    if per_ms is None or not 0 < per_ms <= _PER_MS_MAX:
        raise InvalidConfig("rate.per: must be a duration such as 1s, and at most 1h")
    if not counts:
        raise InvalidConfig("rate: needs limit (for all callers), each (per address) or both")
    return Rate(per_ms, **counts)


def _count(name: str, value: Any) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or not 0 < value <= _MAX:
        raise InvalidConfig(f"rate.{name}: must be a number from 1 to {_MAX}")
    return value
