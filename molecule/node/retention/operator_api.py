"""Serve the retention status and the purges that operators request."""

import contextlib
from collections.abc import Awaitable, Callable, Mapping, Sequence

from molecule.access.policy import Actor
from molecule.cluster.rules.data import retention
from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records import retention_policy
from molecule.model.errors import InvalidInput, MoleculeError
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.cluster import (
    GET_RETENTION,
    PURGE_HISTORY,
    PurgeArguments,
)
from molecule.model.runtime.disk_usage import DiskPressure, DiskReport
from molecule.model.runtime.retention_classes import RetentionClass
from molecule.model.settings.storage_settings import Retention
from molecule.node.operation_handlers import ActionCall, View, handles_action, handles_read
from molecule.node.replication import protobuf_conversion
from molecule.node.retention.disk_monitor import DiskMonitor
from molecule.node.retention.purger import Purger
from molecule.scheduler.disk_pressure import Admission
from molecule.scheduler.explanations import restart_safety
from molecule.storage.documents.store import DocumentStore
from molecule.storage.state_store import StateStore
from molecule.wire.v1 import commands_pb2 as c


class RetentionApi:
    """The retention operations behind the gateway service."""

    def __init__(
        self,
        *,
        state: Callable[[], ClusterState],
        store: StateStore,
        purger: Purger,
        disk_monitor: DiskMonitor,
        disks: Callable[[], Mapping[NodeId, DiskReport]],
        settings: Retention,
        document_usage: Callable[[], Awaitable[list[View]]],
        request_scrub: Callable[[Actor], Awaitable[None]] | None = None,
    ) -> None:
        self._request_scrub = request_scrub
        self._document_usage = document_usage
        self._state = state
        self._store = store
        self._purger = purger
        self._disk_monitor = disk_monitor
        self._disks = disks
        self._settings = settings

    def admission(self) -> Admission:
        """Return the disk pressure level of the fullest voter, and that voter's ID."""
        return self._disk_monitor.admission()

    def disks(self) -> dict[NodeId, DiskReport]:
        """Return the latest disk usage of each node that this node knows."""
        state = self._state()
        # Skip nodes that have left, whose last report is retained for a while.
        disks = {name: disk for name, disk in self._disks().items() if name in state.nodes}
        if self._disk_monitor.disk is not None:
            disks.setdefault(self._disk_monitor.node, self._disk_monitor.disk)
        return disks

    @handles_read(GET_RETENTION)
    async def _handle_status(self, _name: str, _query: Mapping[str, str]) -> View:
        return await self.status()

    async def status(self) -> View:
        """Return each retention class's limits, cutoff and local size, and the disk reports."""
        state = self._state()
        used = {usage.name: usage for usage in await self._store.usage()}
        classes = []
        for name in RetentionClass:
            usage = used.pop(name.value, None)
            classes.append(
                {
                    "class": name.value,
                    "kept_ms": self._settings.kept_ms(name),
                    "bytes_max": self._settings.bytes_max(name),
                    "horizon_at_ms": retention.cutoff_ms(state, name),
                    "rows": usage.rows if usage else 0,
                    "bytes": usage.size_bytes if usage else 0,
                }
            )
        never_purged = [
            {"class": usage.name, "rows": usage.rows, "bytes": usage.size_bytes}
            for usage in used.values()
        ]
        level, node = self._disk_monitor.admission()
        if level is DiskPressure.ROOMY:
            # The level disregards a voter that is out of service, and defaults to this node.
            disks = self.disks()
            fullest = max(disks, key=lambda name: disks[name].used_percent, default=node)
            node = next(iter(restart_safety.full_voters(state)), fullest)
        return {
            "level": level.name.lower(),
            "fullest_node": node,
            "classes": classes,
            "never_purged": never_purged,
            "document_store": await self._document_usage(),
            "disks": [_disk_view(name, disk) for name, disk in sorted(self.disks().items())],
        }

    @handles_action(PURGE_HISTORY)
    async def _handle_purge(self, call: ActionCall[PurgeArguments]) -> View:
        return await self.purge(call.actor, call.arguments)

    async def purge(self, actor: Actor, fields: PurgeArguments) -> View:
        """Purge executions older than the requested age, or only count them if `plan` is set."""
        names = _parse_classes(fields.get("classes", ()))
        older_ms = fields.get("older_than_ms")
        state = self._state()
        exempt = [
            name for name in state.deployments if retention_policy.is_covered(state.access, *name)
        ]
        planned = []
        cutoffs: dict[RetentionClass, int] = {}
        for name in names:
            kept_ms = self._settings.kept_ms(name) if older_ms is None else int(older_ms)
            before_ms = max(0, state.time_ms - kept_ms)
            from_ms = retention.cutoff_ms(state, name)
            count = await self._store.ended_count(
                name, from_ms=from_ms, before_ms=before_ms, without=exempt
            )
            cutoffs[name] = before_ms
            planned.append({"class": name.value, "before_at_ms": before_ms, "executions": count})
        if fields.get("plan"):
            return {"plan": True, "classes": planned, "documents_of": 0}
        command = c.PurgeEnded(actor=protobuf_conversion.actor_to_wire(actor))
        released = await self._purger.purge(command, cutoffs)
        if self._request_scrub is not None:
            # The purge has succeeded, and the periodic scrub covers it if this request fails.
            with contextlib.suppress(MoleculeError):
                await self._request_scrub(actor)
        return {"plan": False, "classes": planned, "documents_of": released}


def _parse_classes(requested: Sequence[str]) -> list[RetentionClass]:
    valid = [str(name) for name in RetentionClass]
    unknown = [name for name in requested if name not in valid]
    if unknown:
        raise InvalidInput(
            f"there is no retention class {unknown[0]} (known: {', '.join(valid)})", field="class"
        )
    return [RetentionClass(name) for name in requested] or list(RetentionClass)


def _disk_view(name: str, disk: DiskReport) -> View:
    return {
        "node": name,
        "total_bytes": disk.total_bytes,
        "available_bytes": disk.available_bytes,
        "used_percent": round(disk.used_percent, 1),
        "reserve_bytes": disk.reserve_bytes,
        "reserve_held_bytes": disk.reserve_held_bytes,
    }


async def document_usage(
    store: DocumentStore, is_referenced: Callable[[str], bool], pin_ms: int
) -> list[View]:
    """Return a row for the referenced documents, and one for those that only a pin still keeps."""
    rows, sizes = [0, 0], [0, 0]
    async for digest, size in store.sizes():
        is_used = is_referenced(digest)
        rows[is_used] += 1
        sizes[is_used] += size
    return [
        {"class": "referenced_documents", "rows": rows[True], "bytes": sizes[True]},
        {
            "class": "pinned_documents",
            "rows": rows[False],
            "bytes": sizes[False],
            "kept_ms": pin_ms,
        },
    ]
