"""Replicated records of operator overrides, bulk actions, change history and notifications.

Connection overrides are in `connection.py`. This module only defines values;
`override_commands.py`, `bulk_commands.py` and `change_history.py` change them.

Invariant: these records are replicated, so they survive leader changes, restarts and deployments.
"""

from dataclasses import dataclass, field
from typing import Final

from molecule.cluster.state.records.connection import Override
from molecule.cluster.state.records.notification import PendingNotification
from molecule.cluster.state.records.queue_item import QueueName
from molecule.model.naming.ids import GroupId, ProcessName

HISTORY_RETENTION_MS: Final = 30 * 86_400_000
HISTORY_ENTRIES_MAX: Final = 10_000
"""The maximum number of `cluster changes` entries; `HISTORY_RETENTION_MS` limits their age."""


@dataclass(frozen=True, slots=True)
class Maintenance:
    """Maintenance mode: no execution starts, and with `refuse` none is accepted either."""

    mode: str
    until_ms: int
    """Cluster time at which maintenance ends; 0 means until an operator ends it."""
    override: Override


@dataclass(frozen=True, slots=True)
class StandbyProtection:
    """Protected mode, as an operator set it; see `standby_protection.py`."""

    mode: str
    generation: int
    override: Override


@dataclass(frozen=True, slots=True)
class LogLevel:
    """A temporary log level that workers use for one process."""

    level: str
    until_ms: int
    override: Override


@dataclass(frozen=True, slots=True)
class TriggerOrder:
    """An operator's request that a trigger fire now or rewind its source.

    The trigger reads the request along with its committed progress when it restarts.
    """

    fire: int = 0
    """If not 0, the trigger must fire once now. The value is the command's log index, so each
    request is distinct.
    """
    round: int = 0
    """How often an operator has rewound the trigger. The number is part of idempotency keys, so
    records that are read again get new keys.
    """


@dataclass(slots=True)
class BulkAction:
    """One action applied to many items. Only the state machine changes it."""

    id: str
    action: str
    filter: str
    options: str
    """Options of the action, as JSON."""
    rate_count: int
    rate_ms: int
    actor_kind: str
    actor_name: str
    reason: str
    started_at_ms: int
    index: int
    items: list[str]
    outcomes: list[str]
    """The outcome of each entry of `items`; empty if it has not been processed yet."""
    serial: int = 0
    """Position in the order in which bulk actions were started."""
    ended_at_ms: int = 0
    stopped_by: str = ""
    next_index: int = 0
    """Index of the first item without an outcome."""
    item_indexes: dict[str, int] = field(default_factory=dict)
    """Item -> its index in `items`; rebuilt when a snapshot is loaded."""

    @property
    def is_finished(self) -> bool:
        """True once the bulk action has finished or was stopped."""
        return self.ended_at_ms > 0


@dataclass(frozen=True, slots=True)
class ChangeRecord:
    """One entry of `cluster changes`: who changed what, and why."""

    at_ms: int
    kind: str
    subject: str
    text: str
    actor: str
    """The actor who made the change; empty if it happened automatically."""
    reason: str
    times: int = 1
    last_at_ms: int = 0
    command_id: str = ""


@dataclass(slots=True)
class OperatorControls:
    """The replicated overrides, bulk actions, change history and pending notifications."""

    maintenance: Maintenance | None = None
    protection: StandbyProtection | None = None
    triggers: dict[tuple[str, ProcessName], Override] = field(default_factory=dict)
    """Paused triggers."""
    queues: dict[QueueName, Override] = field(default_factory=dict)
    """Paused queues."""
    orders: dict[GroupId, TriggerOrder] = field(default_factory=dict)
    log_levels: dict[tuple[str, ProcessName], LogLevel] = field(default_factory=dict)
    """Temporary log levels, which may include expired ones; see `log_level_commands.py`."""
    bulks: dict[str, BulkAction] = field(default_factory=dict)
    """Bulk actions, in the order they were started."""
    history: dict[tuple[int, int], ChangeRecord] = field(default_factory=dict)
    """Change history, keyed and ordered by log index and number within the entry."""
    notices: dict[str, PendingNotification] = field(default_factory=dict)
    """Pending notifications by id; see `notification_outbox.py`."""
