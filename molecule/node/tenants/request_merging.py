"""Merge a promotion request with the changes that its environment has had since it was made.

Invariant: a request is outdated only by a change to something that it changes or uses.
"""

import hashlib
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from typing import Any, Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.resources import stored_connections
from molecule.model.codec import lossless_json, stored_settings
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.node.access.records import promotion_records
from molecule.node.access.records.promotion_records import ChangeSet, Content
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.node.tenants.change_set_store import ChangeSetStore

type _Key = tuple[str, str]
"""A section of the settings and a name in it, or a setting and an empty string."""
type _Entries = Mapping[_Key, Any]

_NOUNS: Final = {
    "connections": "connection",
    "connection_files": "connection",
    "route_files": "connection",
    "values": "value",
    "routes": "route",
    "sites": "site",
    "triggers": "process",
    "record_documents": "process",
}
_CHECKED_WITH_VERSIONS: Final = ("the setting strict", "the setting key_tables")


@dataclass(frozen=True, slots=True)
class MergedRequest:
    """The change that approving a request would make now."""

    content: Content
    settings: bytes = b""
    """Empty if the settings stay as they are."""
    outdated_part: str = ""


async def merge(
    state: Callable[[], ClusterState],
    sources: SourceQueries,
    store: ChangeSetStore,
    change: ChangeSet,
) -> MergedRequest:
    """Return an open request's change on top of the current settings, or what has outdated it."""
    content = change.content
    settings = store.settings(change) if content.changes_settings else b""
    digest = promotion_records.settings_digest(state(), content.environment)
    if digest not in (content.previous_settings, content.settings) and (base := store.base(change)):
        current = await sources.settings(content.environment)
        before, wanted, now = map(_entries, (base, settings or base, current))
        used = await _used_by_processes(state(), sources, content, {*before, *now})
        if part := _conflict(before, wanted, now, used):
            return MergedRequest(content, settings, part)
        merged = _merged(current, before, wanted)
        settings = b"" if merged == current else merged
        merged_digest = hashlib.sha256(settings).hexdigest() if settings else digest
        content = replace(content, previous_settings=digest, settings=merged_digest)
    return MergedRequest(content, settings, promotion_records.outdated_part(state(), content))


def _entries(settings: bytes) -> _Entries:
    return {
        (section, name): value
        for section, stored in lossless_json.loads_stored(settings).items()
        for name, value in (stored.items() if section in _NOUNS else [("", stored)])
    }


def _changed(before: _Entries, after: _Entries) -> set[_Key]:
    # Python takes `true` for `1`, and ignores the order of a value's fields.
    def text(entries: _Entries, key: _Key) -> bytes:
        return lossless_json.dumps(entries[key]) if key in entries else b""

    return {key for key in {*before, *after} if text(before, key) != text(after, key)}


def _subject(key: _Key) -> str:
    """Name the thing that an entry belongs to, such as `connection shop`."""
    section, name = key
    if section not in _NOUNS:
        return f"the setting {section}"
    is_path = section.endswith("_files")
    return f"{_NOUNS[section]} {stored_connections.name_of(name) if is_path else name}"


def _references(entries: _Entries, keys: Collection[_Key]) -> Iterator[str]:
    """Name the connections that these entries need."""
    for section, name in entries.keys() & keys:
        entry = entries[section, name]
        if section == "routes":
            yield f"connection {entry['route']['connection']}"
        elif section == "sites":
            yield from (f"connection {each}" for each in entry.get("connections", {}))


async def _used_by_processes(
    state: ClusterState, sources: SourceQueries, content: Content, keys: Collection[_Key]
) -> set[str]:
    """Name the request's processes, and the settings that their new versions were checked with."""
    used = {f"process {item.process}" for item in content.processes}
    values = [name for section, name in keys if section == "values"]
    for item in content.new_versions:
        version = state.versions[ProcessName(item.process), VersionId(item.version)]
        package = await sources.package(version)
        used.update(_CHECKED_WITH_VERSIONS)
        used.update(f"connection {gate.connection}" for gate in version.gates)
        if b"$environment" in package:
            used.update(f"value {name}" for name in values if name.encode() in package)
    return used


def _conflict(before: _Entries, wanted: _Entries, now: _Entries, used: set[str]) -> str:
    # An entry that is already as requested is no conflict, so an interrupted approval can finish.
    unlike = _changed(wanted, now)
    own, others = _changed(before, wanted), _changed(before, now) & unlike
    needed = {*used, *map(_subject, own), *_references(wanted, own)}
    overlap = needed.intersection(map(_subject, others))
    overlap |= set(map(_subject, own & unlike)).intersection(_references(now, others))
    return min(overlap, default="")


def _merged(current: bytes, before: _Entries, wanted: _Entries) -> bytes:
    keys = _changed(before, wanted)
    if not keys:
        return current
    settings = lossless_json.loads_stored(current)
    for section, name in keys:
        owner, key = (settings.setdefault(section, {}), name) if name else (settings, section)
        if (section, name) in wanted:
            owner[key] = wanted[section, name]
        else:
            owner.pop(key, None)
    # The stored form leaves out each optional section that is empty.
    kept = {
        "values",
        "connections",
        "triggers",
        *(["route_files"] if settings.get("routes") else []),
    }
    return stored_settings.encode({at: each for at, each in settings.items() if each or at in kept})
