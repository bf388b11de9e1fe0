"""The `doctor` checks of disk space, data growth and backups. This module does no I/O."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from molecule.cli.client.cluster_snapshot import ClusterSnapshot, NodeSnapshot
from molecule.cli.client.doctor_finding import (
    DAY_MS,
    HOUR_MS,
    Finding,
    format_duration,
    format_size,
)
from molecule.cli.client.output import pluralize

_TIME_TO_FULL_MIN_MS: Final = 24 * HOUR_MS
_RESERVED_FRACTION: Final = 0.05
"""Fraction of a disk held in reserve: submissions are rejected once it is 95% full."""
_BACKUP_AGE_MAX_MS: Final = 26 * HOUR_MS
_ARCHIVE_LAG_MAX_MS: Final = HOUR_MS // 4
_SPAN_MIN_MS: Final = 60_000
_FULL_LEVEL: Final = 2


class _DiskGrowth(NamedTuple):
    """The rate at which finished executions fill the disk, and the largest contributor."""

    bytes_per_ms: float
    top_process: str
    top_share: float


def findings(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Yield a finding for each node's disk, and one for the rate of data growth."""
    disks = {disk["node"]: disk for disk in snapshot.cluster.get("retention", {}).get("disks", ())}
    growth = next(
        (
            estimate
            for node in snapshot.nodes
            if (estimate := _estimate_growth(node, snapshot.at_ms))
        ),
        None,
    )
    for node in snapshot.nodes:
        free = node.metrics.sum("storage_free_bytes")
        disk = disks.pop(node.id, None)
        if disk is None and node.error:
            continue
        total = disk["total_bytes"] if disk is not None else 0
        available_bytes = max(
            0.0, (free or (disk or {}).get("available_bytes", 0)) - total * _RESERVED_FRACTION
        )
        yield _disk_finding(node.id, available_bytes, node.metrics.sum("storage_level"), growth)
    if growth is not None:
        rate = format_size(growth.bytes_per_ms * DAY_MS)
        message = (
            f"executions add {rate} per day; {growth.top_process} accounts for "
            f"{growth.top_share:.0%}"
        )
        yield Finding("ok", "growth", message, "molecule retention show")


def backup_findings(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Check that a recent, verified backup exists and that log archiving keeps up."""
    if all(node.error for node in snapshot.nodes):
        return
    yield from _backup_settings(snapshot)
    yield from _missed_restore(snapshot)
    taken, verified, archived = (
        max(node.metrics.sum(f"backup_{what}_timestamp_seconds") for node in snapshot.nodes)
        for what in ("last_success", "last_verified", "log_archived")
    )
    if not taken:
        hint = "set `backup` in the configuration of every voter, then run: molecule cluster backup"
        yield Finding("note", "backup", "no backup has been recorded", hint)
        return
    ages = [snapshot.at_ms - at_s * 1_000 for at_s in (taken, verified, archived)]
    message = f"the last backup was taken {format_duration(ages[0])} ago"
    if archived:
        message += f", the log is archived up to {format_duration(max(0, ages[2]))} ago"
    if ages[0] > _BACKUP_AGE_MAX_MS:
        yield Finding(
            "fault", "backup", message, "run `molecule cluster backup` to see why backups fail"
        )
    elif not verified:
        yield Finding(
            "note",
            "backup",
            f"{message}, no backup has been verified",
            "molecule cluster verify-backup",
        )
    elif archived and ages[2] > max(_ARCHIVE_LAG_MAX_MS, 2 * _log_every_ms(snapshot)):
        yield Finding("fault", "backup", message, "search the voters' logs for `log_not_archived`")
    else:
        yield Finding(
            "ok", "backup", f"{message}, the last verified backup is {format_duration(ages[1])} old"
        )


def _missed_restore(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Report the signs of a cluster that runs without the data of its backups."""
    if any(node.metrics.sum("backup_restore_skipped") for node in snapshot.nodes):
        message = "`restore.backup` is set, but nothing was restored, because the cluster had data"
        yield Finding("fault", "restore", message, "follow docs/runbooks/RestoreSkipped.md")
    if count := max(node.metrics.sum("backup_foreign_backups") for node in snapshot.nodes):
        message = (
            f"the location has {pluralize(int(count), 'backup')} of another cluster with the "
            "same name, whose data this cluster does not have"
        )
        hint = "restore or move them; see docs/runbooks/BackupsOfAnotherCluster.md"
        yield Finding("fault", "backup", message, hint)


def _backup_settings(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Report each voter that lacks backup settings although others have them."""
    has_settings = {
        node.id: node.response("checkup").get("has_backup_settings") for node in snapshot.nodes
    }
    configured = [node for node, has in has_settings.items() if has]
    for node in snapshot.cluster["cluster"].get("voters", ()):
        if configured and has_settings.get(node) is False:
            message = f"has no `backup` settings, so backups depend on {', '.join(configured)}"
            hint = f"copy `backup` from the configuration of {configured[0]}, then restart {node}"
            yield Finding("fault", node, message, hint)


def _log_every_ms(snapshot: ClusterSnapshot) -> int:
    """Return the configured interval of log archiving."""
    return max(int(node.response("checkup").get("log_every_ms", 0)) for node in snapshot.nodes)


def _disk_finding(
    node: str, available_bytes: float, level: float, growth: _DiskGrowth | None
) -> Finding:
    left_ms = available_bytes / growth.bytes_per_ms if growth is not None else float("inf")
    lasts = "more than a year" if left_ms > 365 * DAY_MS else format_duration(left_ms)
    message = f"{format_size(available_bytes)} of disk space available"
    message += f", enough for {lasts} at the current rate" if growth is not None else ""
    most = f"; {growth.top_process} writes the most" if growth is not None else ""
    hint = (
        "preview a purge with `molecule retention purge --older-than 1d --plan`, or enlarge "
        "the disk"
    )
    if level >= _FULL_LEVEL or left_ms < _TIME_TO_FULL_MIN_MS:
        return Finding("fault", node, f"{message}{most}", hint)
    return (
        Finding("note", node, f"{message}{most}", hint) if level else Finding("ok", node, message)
    )


def _estimate_growth(node: NodeSnapshot, now_ms: int) -> _DiskGrowth | None:
    """Estimate the disk growth, or return None if too few executions have finished."""
    checkup = node.response("checkup")
    span_ms = now_ms - (checkup.get("ended_from_ms") or now_ms)
    total = sum(entry["bytes"] for entry in checkup.get("fills", ()))
    if span_ms < _SPAN_MIN_MS or not total:
        return None
    largest = checkup["fills"][0]
    name = f"{largest['environment']}/{largest['process']}"
    return _DiskGrowth(total / span_ms, name, largest["bytes"] / total)
