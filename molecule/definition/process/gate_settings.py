"""Parse a connection gate: the circuit breaker, rate limit and concurrency limit.

    breaker: {failures: 5, within: 30s, open: 60s}
    rate: {limit: 50, per: 1s, burst: 10}
    concurrency: 20

Invariant: a `breaker` or `rate` must be written in full. Only `burst` has a default.
"""

from typing import Final

from molecule.definition.syntax.safe_yaml import YamlNode
from molecule.definition.syntax.value_reader import ValueReader
from molecule.model.settings.connection_gate_policy import (
    AT_ONCE_MAX,
    FAILURES_MAX,
    RATE_LIMIT_MAX,
    RATE_PER_MS_MAX,
    GatePolicy,
)

CONCURRENCY: Final = "concurrency"
_BREAKER: Final = ("failures", "within", "open")
_RATE: Final = ("limit", "per")
_DURATION_MS_MAX: Final = 86_400_000


def read_gate(
    root: YamlNode, reader: ValueReader, *, connection: str, where: str = ""
) -> GatePolicy:
    """Return the gate defined in `root`, or one without limits. Errors go to the findings.

    `where` is the prefix for field paths, because a `guard` step has the same fields.
    """
    breaker = _read_section(root, "breaker", _BREAKER, (), reader, prefix=where)
    rate = _read_section(root, "rate", _RATE, ("burst",), reader, prefix=where)
    return GatePolicy(
        connection,
        failures=breaker.get("failures", 0),
        within_ms=breaker.get("within", 0),
        open_ms=breaker.get("open", 0),
        rate_limit=rate.get("limit", 0),
        rate_per_ms=rate.get("per", 0),
        rate_burst=rate.get("burst", 0),
        at_once=_read_concurrency_limit(root, reader, prefix=where),
    )


def _read_concurrency_limit(root: YamlNode, reader: ValueReader, *, prefix: str) -> int:
    field_node = root.items.get(CONCURRENCY)
    if field_node is None:
        return 0
    return reader.integer(field_node, prefix + CONCURRENCY, minimum=1, maximum=AT_ONCE_MAX) or 0


def _read_section(
    root: YamlNode,
    section: str,
    required: tuple[str, ...],
    optional: tuple[str, ...],
    reader: ValueReader,
    *,
    prefix: str,
) -> dict[str, int]:
    node, field = root.items.get(section), f"{prefix}{section}"
    if node is None or not reader.is_map(node, field):
        return {}
    reader.reject_unknown_fields(node, (*required, *optional), field)
    values: dict[str, int] = {}
    for name in (*required, *optional):
        field_node = node.items.get(name)
        where = f"{field}.{name}"
        if field_node is None:
            if name in required:
                example = "30s" if name in _LONGEST_MS else "5"
                reader.report(
                    node, field, f"{name} is missing", f"add it, for example `{name}: {example}`"
                )
            continue
        value = _read_number(field_node, where, name, reader)
        if value is not None:
            values[name] = value
    return values if all(name in values for name in required) else {}


_LONGEST_MS: Final = {"within": _DURATION_MS_MAX, "open": _DURATION_MS_MAX, "per": RATE_PER_MS_MAX}
_LARGEST: Final = {"failures": FAILURES_MAX, "limit": RATE_LIMIT_MAX, "burst": RATE_LIMIT_MAX}


def _read_number(node: YamlNode, where: str, name: str, reader: ValueReader) -> int | None:
    if name not in _LONGEST_MS:
        smallest = 0 if name == "burst" else 1
        return reader.integer(node, where, minimum=smallest, maximum=_LARGEST[name])
    value = reader.duration(node, where)
    if value is not None and not 1 <= value <= _LONGEST_MS[name]:
        reader.report(node, where, f"must be from 1ms to 1d, got {node.text}")
        return None
    return value
