"""Define an order, and the records in which a hub keeps the orders that sites have missed."""

import glob
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any, Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState, Pause
from molecule.cluster.state.records.connection import Override
from molecule.model.hybrid.relay import CONTROL_SITE, RelayedCaller, RelayedRight
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.connections import OVERRIDE_CONNECTION
from molecule.model.operations.declaration.base import Operation
from molecule.model.operations.processes import (
    FREEZE_PROCESS,
    PAUSE_PROCESS,
    RESUME_PROCESS,
    STOP_PROCESS,
)
from molecule.model.operations.tables_queues_triggers import PAUSE_TRIGGER, RESUME_TRIGGER
from molecule.node.access.records.record_store import RecordKind

INTERRUPTIONS: Final = (FREEZE_PROCESS.name, STOP_PROCESS.name)
"""The pauses that also halt running executions."""


class Subject(NamedTuple):
    """The `process`, `trigger` or `connection` that an order pauses or resumes."""

    environment: str
    noun: str
    name: str


class Intent(NamedTuple):
    """The effect of an order."""

    subject: Subject
    is_pause: bool


def intent_of(operation: str, name: str, arguments: Mapping[str, Any]) -> Intent | None:
    """Return the effect of an action, or None if it is neither a pause nor a resume."""
    if operation in (PAUSE_PROCESS.name, RESUME_PROCESS.name, *INTERRUPTIONS):
        subject = Subject(str(arguments.get("environment") or ""), "process", name)
        return Intent(subject, operation != RESUME_PROCESS.name)
    environment, _, name = name.partition("/")
    if operation in (PAUSE_TRIGGER.name, RESUME_TRIGGER.name):
        return Intent(Subject(environment, "trigger", name), operation == PAUSE_TRIGGER.name)
    if operation == OVERRIDE_CONNECTION.name and arguments.get("lever") in ("pause", "resume"):
        return Intent(Subject(environment, "connection", name), arguments["lever"] == "pause")
    return None


@dataclass(frozen=True, slots=True)
class Order:
    """A pause or a resume, with the rights that its caller had at the site."""

    operation: str
    name: str
    arguments: dict[str, Any]
    caller: RelayedCaller
    given_at_ms: int
    restored_at_ms: int = 0
    """The hub's last restore before the order. A later restore makes a resume stale."""

    @property
    def is_pause(self) -> bool:
        """Whether the order stops work."""
        intent = intent_of(self.operation, self.name, self.arguments)
        return intent is not None and intent.is_pause

    @property
    def action(self) -> str:
        """`pause`, `freeze`, `stop` or `resume`."""
        if self.operation in INTERRUPTIONS:
            return self.operation
        return "pause" if self.is_pause else "resume"

    def is_stale(self, restored_at_ms: int) -> bool:
        """Return whether a hub with this last restore must drop the order.

        The hub may have lost the opposite order. A needless pause is easy to undo, unlike the work
        that a needless resume starts.
        """
        return not self.is_pause and self.restored_at_ms != restored_at_ms


def order_of(
    environment: str,
    operation: Operation,
    name: str,
    arguments: Mapping[str, str],
    recorded: Pause | Override,
) -> Order:
    """Return the order that gives a site a pause which the hub has recorded."""
    right = RelayedRight(
        permissions=(CONTROL_SITE, operation.permission),
        environment=glob.escape(environment),
        process="*",
    )
    caller = RelayedCaller(subject=recorded.actor, rights=(right,))
    return Order(
        operation.name, name, {**arguments, "reason": recorded.reason}, caller, recorded.at_ms
    )


def pause_of(state: ClusterState, subject: Subject) -> Pause | None:
    """Return this cluster's current pause of a subject."""
    name = (subject.environment, ProcessName(subject.name))
    if subject.noun == "process":
        deployment = state.deployments.get(name)
        return deployment.pause if deployment else None
    if subject.noun == "trigger":
        override = state.controls.triggers.get(name)
    else:
        connection = state.connections.get(name)
        override = connection.overrides.get("pause") if connection else None
    return Pause(override.at_ms, override.actor, override.reason) if override else None


@dataclass(frozen=True, slots=True)
class DroppedOrder:
    """An order that the hub promised to deliver, and that did not take effect."""

    order: Order
    reason: str


RESTORED: Final = "the hub was restored from a backup, so the order may be out of date"

ORDERS: Final = RecordKind("site_order", Order)
"""The latest undelivered order for each site and subject."""
DROPPED_ORDERS: Final = RecordKind("site_order_dropped", DroppedOrder)
"""The latest dropped order for each site and subject, until a later order settles it."""
SITE_PAUSES: Final = RecordKind("site_pause", bool)
"""Marks each subject that was paused with `--site`, until it is resumed at that site."""
WITHDRAWN_PAUSES: Final = RecordKind("site_pause_withdrawn", bool)
"""Exempts a site from the hub's earlier pause of a subject, until the next order for it."""
RENEWED_PAUSES: Final = RecordKind("pause_renewed", int)
"""Under `ENVIRONMENT/NOUN/NAME`, when a pause was last given again. The hub's pause keeps its first
time, which would lose against a resume that a site made in between.
"""


def record_name(site: str, subject: Subject) -> str:
    """Return the name of a record of any of these kinds."""
    return "/".join((site, *subject))


def site_of(name: str) -> str:
    """Return the site in a record's name."""
    return name.partition("/")[0]


def subject_of(name: str) -> Subject:
    """Return the subject in a record's name."""
    return Subject(*name.split("/", 3)[1:])
