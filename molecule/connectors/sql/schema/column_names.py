"""Find the column that a field is written to."""

import unicodedata
from collections.abc import Collection, Iterable
from functools import lru_cache


@lru_cache(maxsize=4_096)
def folded(name: str) -> str:
    """Return the form that names share if they differ only in case or in Unicode composition."""
    return unicodedata.normalize("NFC", name).lower()


def resolve(fields: Collection[str], columns: Collection[str]) -> dict[str, str]:
    """Return the column of each field of a row that has one. No two fields share a column.

    A field without an exact match gets the only column that differs from it in case.
    """
    resolved: dict[str, str] = {}
    for field in fields:
        if field in columns:
            resolved[field] = field
            continue
        similar = similar_names(field, columns)
        if len(similar) == 1 and similar[0] not in fields and similar[0] not in resolved.values():
            resolved[field] = similar[0]
    return resolved


def similar_names(field: str, columns: Iterable[str]) -> list[str]:
    """Return the columns that differ from a field at most in case."""
    wanted = folded(field)
    return [column for column in columns if folded(column) == wanted]
