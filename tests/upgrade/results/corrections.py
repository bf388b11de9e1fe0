"""The only differences that the current code may have from each release."""

from typing import Final

from tests.upgrade.results.comparison import Correction, Results, difference


def _is_restored(results: Results, job: str) -> bool:
    """Return whether version 1 acts like the release before, and version 2 like this release."""
    return not (
        difference(results.previous[job], results.current[job])
        or difference(results.released[job], results.on_version_2[job])
    )


def _keeps_all_digits(results: Results, job: str) -> bool:
    sheets = results.current[job].get("file long-integer.xlsx")
    return sheets == {"Sheet1": ["('id',)", "('1234567890123456789',)"]}


CORRECTIONS: Final = {
    "0.4.0": (
        Correction(
            "An integer of over 15 digits from a database failed an Excel export.",
            ("exports-v1-*/long-integer",),
            _keeps_all_digits,
        ),
    ),
    "0.5.0": (
        Correction(
            "Version 1 refused a value that its column rounds.",
            ("writes-v1-*/rounded/*",),
            _is_restored,
        ),
        Correction(
            "Version 1 moved a time with an offset to UTC for a `timestamp` column.",
            ("writes-v1-*/offsets/*",),
            _is_restored,
        ),
        Correction(
            "Version 1 changed the column types of Parquet and Excel files.",
            (
                "exports-v1-*/parquet/*",
                "exports-v1-*/excel/*",
                "warehouse-load/export-sales-table/*",
            ),
            _is_restored,
        ),
    ),
}
