"""Find the backup and the configuration with which an empty server restores a cluster."""

import io
from collections.abc import Sequence
from typing import Any

from molecule.model.errors import Conflict, DamagedData, NotFound
from molecule.model.settings.backup_settings import BackupSettings
from molecule.node.backup import (
    destinations,
    file_format,
    ledger,
    log_segment,
    ownership,
    settings_file,
)
from molecule.node.backup.destinations import Destination
from molecule.node.backup.file_format import Manifest
from molecule.offline import liveness_check
from molecule.vault.master_keys import MasterKey


async def list_backups(settings: BackupSettings) -> dict[str, list[str]]:
    """Return the names of the backups in a location, by cluster."""
    by_cluster: dict[str, list[str]] = {}
    for name in await destinations.open_destination(settings).list_names():
        by_cluster.setdefault(name.rsplit("-", 2)[0], []).append(name)
    return by_cluster


async def plan(
    settings: BackupSettings, keys: Sequence[MasterKey], *, name: str, until_ms: int | None
) -> dict[str, Any]:
    """Return the backup's name, its cluster, and the stored configuration if there is one.

    Without a `name`, the newest suitable backup is chosen. Raises `Conflict` if the backups
    belong to several clusters, or if a member of the cluster is still running.
    """
    name = await _choose_backup(settings, keys, name, until_ms)
    location = destinations.open_destination(settings)
    manifests: list[Manifest] = []
    await location.read(
        name, lambda file: manifests.append(file_format.open_backup(file, keys).manifest)
    )
    stored = await _read_newest_settings(location, manifests[0], keys)
    await liveness_check.check_unreachable(stored.get("members", {}))
    return {"name": name, "cluster": manifests[0].cluster, "shared": stored.get("shared")}


async def _choose_backup(
    settings: BackupSettings, keys: Sequence[MasterKey], name: str, until_ms: int | None
) -> str:
    backups = await list_backups(settings)
    if any(name in names for names in backups.values()):
        return name
    if name or not backups:
        raise NotFound(f"{settings.to} has no {name or 'backup'}: check the path and the mount")
    location = destinations.open_destination(settings)
    clusters: list[list[str]] = []
    for names in backups.values():
        origins = await ownership.OriginReader().read(location, names, keys)
        groups = ownership.group_by_cluster(origins)
        # With one cluster, a damaged file stays a candidate, so that the restore reports it.
        clusters += groups if len(groups) > 1 else [names]
    if len(clusters) > 1:
        choices = "".join(
            f"\n  {_newest(names, until_ms)} (backups: {len(names)}, the first from "
            f"{_time_in(names[0])})"
            for names in clusters
        )
        raise Conflict(
            f"{settings.to} has backups of {len(clusters)} clusters. To choose a cluster, name one "
            "backup file instead of the folder or `latest`; its archived log is still replayed. "
            f"These are the newest:{choices}"
        )
    return _newest(clusters[0], until_ms)


def _newest(names: Sequence[str], until_ms: int | None) -> str:
    if until_ms is None:
        return names[-1]
    limit = log_segment.format_timestamp(until_ms)
    return max((name for name in names if _time_in(name) < limit), default=names[0])


def _time_in(name: str) -> str:
    return name.rpartition("-")[0].rpartition("-")[2]


async def _read_newest_settings(
    location: Destination, manifest: Manifest, keys: Sequence[MasterKey]
) -> dict[str, Any]:
    """Never fall back to an older file, which could bring back a CA or token that was replaced."""
    directory_ids = {directory_id for _, directory_id in manifest.members}
    contents: list[bytes] = []
    candidates = []
    name = ""
    try:
        for name in await location.list_names(settings_file.SUFFIX):
            if not name.startswith(f"{manifest.cluster}."):
                continue
            await location.read(name, lambda file: contents.append(file.read()))
            origin = ledger.read_origin(io.BytesIO(contents[-1]))
            if not directory_ids.isdisjoint(origin.directory_ids):
                candidates.append((origin, name, contents[-1]))
        origins = [origin for origin, _, _ in candidates]
        if not origins:
            return {}
        abandoned = ledger.abandoned(origins, manifest.generation, manifest.made_at_ms)
        *_, name, content = max(
            (origin.position, origin.written_at_ms, file, text)
            for origin, file, text in candidates
            if origin.generation not in abandoned
        )
        return settings_file.decode(io.BytesIO(content), keys)
    except DamagedData:
        raise DamagedData(f"{name} is damaged: move it away to use another voter's copy") from None
