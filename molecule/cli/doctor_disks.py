"""The `doctor` checks of disk space, data growth and backups. This module does no I/O."""

from collections.abc import Iterator
from typing import Final, NamedTuple

from molecule.cli.finding import DAY_MS, HOUR_MS, Finding, lasting, size
from molecule.cli.looking import NodeSeen, Seen

_NIGHT_MS: Final = 24 * HOUR_MS
_KEPT_PART: Final = 0.05
"""Fraction of a disk held in reserve: submissions are rejected once it is 95% full."""
_BACKUP_MS: Final = 26 * HOUR_MS
_LOG_MS: Final = HOUR_MS // 4
_SPAN_MIN_MS: Final = 60_000
_FULL_LEVEL: Final = 2


class _Filling(NamedTuple):
    """The rate at which finished executions fill the disk, and the largest contributor."""

    bytes_per_ms: float
    most: str
    part: float


def findings(seen: Seen) -> Iterator[Finding]:
    """Yield a finding for each node's disk, and one for the rate of data growth."""
    disks = {disk["node"]: disk for disk in seen.cluster.get("retention", {}).get("disks", ())}
    filling = next((found for node in seen.nodes if (found := _filling(node, seen.at_ms))), None)
    for node in seen.nodes:
        free = node.metrics.sum("storage_free_bytes")
        disk = disks.pop(node.id, None)
        if disk is None and node.fault:
            continue
        total = disk["total_bytes"] if disk is not None else 0
        room = max(0.0, (free or (disk or {}).get("available_bytes", 0)) - total * _KEPT_PART)
        yield _disk(node.id, room, node.metrics.sum("storage_level"), filling)
    if filling is not None:
        rate = size(filling.bytes_per_ms * DAY_MS)
        told = f"executions add {rate} per day; {filling.most} accounts for {filling.part:.0%}"
        yield Finding("ok", "growth", told, "molecule retention show")


def backups(seen: Seen) -> Iterator[Finding]:
    """Check that a recent, verified backup exists and that log archiving keeps up."""
    if all(node.fault for node in seen.nodes):
        return
    made, proved, archived = (
        max(node.metrics.sum(f"backup_{what}_timestamp_seconds") for node in seen.nodes)
        for what in ("last_success", "last_verified", "log_archived")
    )
    if not made:
        then = "set `backup` in the configuration of every voter, then run: molecule cluster backup"
        yield Finding("note", "backup", "no backup has been recorded", then)
        return
    ages = [seen.at_ms - at_s * 1_000 for at_s in (made, proved, archived)]
    told = f"the last backup was taken {lasting(ages[0])} ago"
    if archived:
        told += f", the log is archived up to {lasting(max(0, ages[2]))} ago"
    if ages[0] > _BACKUP_MS:
        yield Finding(
            "fault", "backup", told, "run `molecule cluster backup` to see why backups fail"
        )
    elif not proved:
        yield Finding(
            "note",
            "backup",
            f"{told}, no backup has been verified",
            "molecule cluster verify-backup",
        )
    elif archived and ages[2] > max(_LOG_MS, 2 * _log_every_ms(seen)):
        yield Finding("fault", "backup", told, "search the voters' logs for `log_not_archived`")
    else:
        yield Finding("ok", "backup", f"{told}, the last verified backup is {lasting(ages[1])} old")


def _log_every_ms(seen: Seen) -> int:
    """Return the configured interval of log archiving."""
    return max(int(node.told("checkup").get("log_every_ms", 0)) for node in seen.nodes)


def _disk(node: str, room: float, level: float, filling: _Filling | None) -> Finding:
    left_ms = room / filling.bytes_per_ms if filling is not None else float("inf")
    lasts = "more than a year" if left_ms > 365 * DAY_MS else lasting(left_ms)
    told = f"{size(room)} of disk space available"
    told += f", enough for {lasts} at the current rate" if filling is not None else ""
    most = f"; {filling.most} writes the most" if filling is not None else ""
    then = (
        "preview a purge with `molecule retention purge --older-than 1d --plan`, or enlarge "
        "the disk"
    )
    if level >= _FULL_LEVEL or left_ms < _NIGHT_MS:
        return Finding("fault", node, f"{told}{most}", then)
    return Finding("note", node, f"{told}{most}", then) if level else Finding("ok", node, told)


def _filling(node: NodeSeen, now_ms: int) -> _Filling | None:
    """Estimate the disk growth, or return None if too few executions have finished."""
    told = node.told("checkup")
    span_ms = now_ms - (told.get("ended_from_ms") or now_ms)
    total = sum(one["bytes"] for one in told.get("fills", ()))
    if span_ms < _SPAN_MIN_MS or not total:
        return None
    most = told["fills"][0]
    name = f"{most['environment']}/{most['process']}"
    return _Filling(total / span_ms, name, most["bytes"] / total)
