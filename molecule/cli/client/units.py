"""Format durations and sizes in human-friendly units for table output.

A field's name implies its unit, as in `kept_ms`, `duration_us` or `bytes_max`. JSON output keeps
the original names and numbers.

Invariant: round numbers, such as settings, are shown exactly so that they can be typed back in.
Only measured values are rounded.
"""

from typing import Final

from molecule.cli.client import doctor_finding

_TIMES: Final = (
    (doctor_finding.DAY_MS, "day"),
    (doctor_finding.HOUR_MS, "h"),
    (doctor_finding.MINUTE_MS, "min"),
    (doctor_finding.SECOND_MS, "s"),
)
_SIZES: Final = (
    *((1 << 40, "TiB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")),
    *((10**12, "TB"), (10**9, "GB"), (10**6, "MB"), (10**3, "kB")),
)
_WHOLE_MAX: Final = 1_024
_FEW_MS: Final = 10
_SETTINGS: Final = ("_max", "_min", "_default")


def format_quantity(name: str, number: float) -> str | None:
    """Format a field as `7 days` or `20 GiB`, or return None if its name implies no unit."""
    if name.endswith("_ms"):
        return format_exact_duration(number)
    if name.endswith("_us"):
        return format_exact_duration(number / 1_000)
    if "bytes" in name.split("_"):
        return format_bytes(number, is_setting=name.endswith(_SETTINGS))
    return None


def label(name: str) -> str:
    """Return the field name without its time unit suffix, which the formatted value replaces."""
    return name.removesuffix("_ms").removesuffix("_us") or name


def format_exact_duration(ms: float) -> str:
    """Format a duration: exactly if under a minute or in whole seconds, otherwise rounded."""
    if abs(ms) < doctor_finding.SECOND_MS:
        if ms == int(ms):
            return f"{ms:.0f} ms"
        return f"{ms:.2g} ms" if abs(ms) < _FEW_MS else f"{ms:.0f} ms"
    for unit_ms, unit in _TIMES:
        if ms % unit_ms == 0:
            count = int(ms // unit_ms)
            return f"{count} {unit}{'s' * (unit == 'day' and count != 1)}"
    return (
        f"{ms / doctor_finding.SECOND_MS:g} s"
        if ms < doctor_finding.MINUTE_MS
        else doctor_finding.format_duration(ms)
    )


def format_bytes(count: float, *, is_setting: bool = False) -> str:
    """Format a byte count: exactly for a setting, otherwise rounded."""
    if not is_setting:
        return doctor_finding.format_size(count)
    for factor, unit in _SIZES:
        if count % factor == 0 and 0 < count // factor < _WHOLE_MAX:
            return f"{count // factor} {unit}"
    return f"{count} B"
