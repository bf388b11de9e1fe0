"""Convert notifications to and from their protobuf messages.

This is separate from `notification_rows.py`, because the workers that send notifications do not
have the replicated state.
"""

from typing import Any

from molecule.model.notices import Notice
from molecule.wire.v1 import commands_pb2 as wire


def notice(told: wire.Notice) -> Notice:
    """Decode a notification from a message that has already been validated."""
    said: dict[str, Any] = {"kind": told.kind, "severity": told.severity, "state": told.state}
    return Notice(
        id=told.id,
        name=told.name,
        title=told.title,
        text=told.text,
        labels=dict(sorted(told.labels.items())),
        environment=told.environment,
        runbook=told.runbook,
        at_ms=told.at_ms,
        **said,
    )


def message(told: Notice, *, route: str = "") -> wire.Notice:
    """Encode a notification as a protobuf message."""
    return wire.Notice(
        id=told.id,
        kind=told.kind,
        name=told.name,
        severity=told.severity,
        state=told.state,
        title=told.title,
        text=told.text,
        labels=dict(told.labels),
        environment=told.environment,
        runbook=told.runbook,
        at_ms=told.at_ms,
        route=route,
    )
