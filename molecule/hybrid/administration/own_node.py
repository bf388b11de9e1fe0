"""Serve other voters' requests for this node's log, diagnostics, backups and restart."""

import asyncio
import os
import re
import signal
from pathlib import Path
from typing import Any, Final

import structlog

from molecule.access.grants import Right
from molecule.access.policy import Actor, ActorKind
from molecule.hybrid.feature_interface import HybridContext
from molecule.model.errors import Conflict
from molecule.model.hybrid.link_call_types import LinkMessage, LinkMethod
from molecule.model.naming.ids import NodeId
from molecule.model.operations.administration.nodes import GET_CHECKUP, LIST_CERTIFICATES
from molecule.model.operations.gateway import GET_HEALTH, GET_METRICS
from molecule.model.responses.administration.node_administration import (
    CertificateExpiry,
    NodeCheckup,
    NodeReadiness,
)
from molecule.node.backup import destinations, log_segment, stored_settings
from molecule.node.backup.runner import find_backups
from molecule.support import recent_log

_log = structlog.get_logger()

_RESTART_DELAY_S: Final = 1.0
"""The time for the response and its audit record to leave the node."""
_METRICS: Final = (
    *("raft_is_leader", "raft_has_leader", "raft_term", "raft_replica_lag_entries"),
    *("raft_clock_offset_seconds", "conservation_gap", "node_open_descriptors"),
    *("worker_restarts_total", "node_restarts_total", "storage_free_bytes", "storage_level"),
    *("backup_last_success_timestamp_seconds", "backup_last_verified_timestamp_seconds"),
    *("backup_log_archived_timestamp_seconds", "records_unexplained", "pending_oldest_seconds"),
    *("backup_foreign_backups", "backup_restore_skipped"),
)
"""The metrics that `doctor` checks. The labels of others may hold addresses or queue names."""
_SAMPLES: Final = re.compile(rf"^molecule_(?:{'|'.join(_METRICS)})[{{ ].*\n", re.MULTILINE)


class LogRequest(LinkMessage):
    """The lowest level and the number of the lines to return."""

    level: str
    limit: int


class NodeView(LinkMessage):
    """An API response."""

    view: dict[str, Any]


READ_LOG: Final = LinkMethod("node.log", LogRequest, NodeView)
READ_DIAGNOSTICS: Final = LinkMethod("node.diagnostics", LinkMessage, NodeView)
READ_BACKUPS: Final = LinkMethod("node.backups", LinkMessage, NodeView)
RESTART: Final = LinkMethod("node.restart", LinkMessage, LinkMessage)


class OwnNode:
    """Answers calls that the requesting voter has authorized and audited."""

    def __init__(self, context: HybridContext) -> None:
        self._context = context

    def register(self) -> None:
        """Register the handlers with the call router."""
        table = self._context.calls.on_each_node
        table.serve(READ_LOG, self._read_log)
        table.serve(READ_DIAGNOSTICS, self._read_diagnostics)
        table.serve(READ_BACKUPS, self._read_backups)
        table.serve(RESTART, self._restart)

    async def _read_log(self, _voter: str, request: LogRequest) -> NodeView:
        folder = self._require_supervisor()
        lines = await asyncio.to_thread(
            recent_log.read, folder, level=request.level, limit=request.limit
        )
        return NodeView(view={"items": lines, "next": None})

    async def _read_diagnostics(self, _voter: str, _request: LinkMessage) -> NodeView:
        node, api = self._context.config.id, self._context.api
        right = Right((GET_CHECKUP.permission, LIST_CERTIFICATES.permission))
        actor = Actor(ActorKind.NODE, node, rights=(right,))
        certificates = await api.read(actor, LIST_CERTIFICATES)
        metrics = await api.read(actor, GET_METRICS)
        disk = self._context.disks().get(NodeId(node))
        view = {
            "readiness": _fields(NodeReadiness, await api.read(actor, GET_HEALTH)),
            "checkup": _fields(NodeCheckup, await api.read(actor, GET_CHECKUP)),
            "certificates": {
                "items": [_fields(CertificateExpiry, each) for each in certificates["items"]],
                "problem": certificates["problem"],
            },
            "disk_total_bytes": disk.total_bytes if disk else 0,
            "metrics": "".join(_SAMPLES.findall(metrics["text"])),
        }
        return NodeView(view=view)

    async def _read_backups(self, _voter: str, _request: LinkMessage) -> NodeView:
        config = self._context.config
        if (settings := stored_settings.in_effect(config, self._context.state())) is None:
            raise stored_settings.missing(config)
        names = await find_backups(destinations.open_destination(settings), config.cluster)
        names.sort(key=lambda name: (name["at"], int(name["index"])), reverse=True)
        items = [
            {
                "name": name[0],
                "made_at_ms": log_segment.parse_timestamp(name["at"]),
                "index": int(name["index"]),
            }
            for name in names
        ]
        return NodeView(view={"items": items, "next": None})

    async def _restart(self, _voter: str, _request: LinkMessage) -> LinkMessage:
        self._require_supervisor()
        _log.warning("node_restart_requested")
        # On SIGTERM, the node process hands over its work and exits. The supervisor starts another.
        asyncio.get_running_loop().call_later(
            _RESTART_DELAY_S, os.kill, os.getpid(), signal.SIGTERM
        )
        return LinkMessage()

    def _require_supervisor(self) -> Path:
        """Return the folder of recent log lines, which only a supervised node has."""
        if folder := recent_log.node_folder():
            return folder
        raise Conflict(f"node {self._context.config.id} was not started by `molecule serve`")


def _fields(model: type, view: dict[str, Any]) -> dict[str, Any]:
    return {name: view[name] for name in model.__annotations__}
