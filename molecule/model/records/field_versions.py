"""Keep a source version for each field of a record, since events may set different fields.

The stored string is the record's newest version, followed by `;VERSION=DIGESTS` for each group of
fields. A group without digests stands for all other fields, and so does a version without groups.
"""

import zlib
from collections import defaultdict
from collections.abc import Iterable
from itertools import batched
from typing import Final

from molecule.model.records import source_versions

_DIGEST_LENGTH: Final = 8
_OTHERS: Final = ""
_FIELDS_MAX: Final = 1_000
"""A record with more fields has one version for all of them."""


def digests(fields: Iterable[str]) -> str:
    """Return the form in which a claim names the fields that it sets."""
    return "".join(sorted(map(_digest, fields)))


def merged(stored: str, version: str, fields: str) -> str | None:
    """Return what to store once these fields, or else all, are written. None changes nothing."""
    is_newest = source_versions.may_replace(stored, version)
    if not fields:
        return version if is_newest else None
    table = _decode(stored)
    written = [x for x in _split(fields) if source_versions.may_replace(_of(table, x), version)]
    if not written or (stored and not source_versions.are_comparable(stored, version)):
        return None
    table.update(dict.fromkeys(written, version))
    newest = version if is_newest else source_versions.newest_in(stored)
    return _encode(newest, table) if len(table) <= _FIELDS_MAX else newest


def newer_fields(stored: str, version: str, fields: Iterable[str]) -> frozenset[str]:
    """Return those of the fields that a higher version has set."""
    table = _decode(stored)
    return frozenset(
        one for one in fields if not source_versions.may_replace(_of(table, _digest(one)), version)
    )


def _digest(field: str) -> str:
    return f"{zlib.crc32(field.encode(errors='surrogatepass')):08x}"


def _split(fields: str) -> list[str]:
    return list(map("".join, batched(fields, _DIGEST_LENGTH, strict=False)))


def _of(table: dict[str, str], digest: str) -> str:
    return table.get(digest) or table.get(_OTHERS, "")


def _decode(stored: str) -> dict[str, str]:
    newest, *groups = stored.split(source_versions.FIELD_GROUP)
    if not groups:
        return {_OTHERS: newest} if newest else {}
    pairs = (one.partition("=")[::2] for one in groups)
    return {digest: version for version, own in pairs for digest in _split(own) or (_OTHERS,)}


def _encode(newest: str, table: dict[str, str]) -> str:
    others, groups = table.get(_OTHERS), defaultdict[str, str](str)
    for digest, version in sorted(table.items()):
        if version != others:
            groups[version] += digest
    parts = [f"{version}={own}" for version, own in groups.items()]
    return source_versions.FIELD_GROUP.join([newest, *parts, *([f"{others}="] if others else ())])
