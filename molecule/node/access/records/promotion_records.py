"""A change to what an environment runs: first a promotion request, then an entry in its history."""

from collections.abc import Iterable
from dataclasses import dataclass
from typing import Final, Literal

from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState
from molecule.model.naming.ids import ProcessName
from molecule.model.settings.outbound_grants import Grant
from molecule.node.access.records.record_store import RecordKind
from molecule.wire.v1 import commands_pb2 as c

Status = Literal["pending", "approved", "deployed", "rejected", "withdrawn"]
OPEN: Final = ("pending", "approved")
"""An approved request stays open until its deployment has committed."""


@dataclass(frozen=True, slots=True)
class ProcessChange:
    """The version and the trigger switch of a process. An empty version means not deployed."""

    process: str
    version: str
    trigger_on: bool
    previous_version: str
    trigger_was_on: bool


@dataclass(frozen=True, slots=True)
class Content:
    """Everything that a change does. Versions and settings are named by their SHA-256."""

    environment: str
    settings: str
    previous_settings: str
    processes: tuple[ProcessChange, ...]

    @property
    def changes_settings(self) -> bool:
        """Whether the environment's settings are replaced."""
        return self.settings != self.previous_settings

    @property
    def new_versions(self) -> list[ProcessChange]:
        """The changes that activate another version."""
        return [item for item in self.processes if item.version not in ("", item.previous_version)]

    def resources(self) -> list[Resource]:
        """Return the resources that the change affects. Settings affect the whole environment."""
        if self.changes_settings:
            return [Resource(self.environment)]
        return [Resource(self.environment, item.process) for item in self.processes]


@dataclass(frozen=True, slots=True)
class ChangeSet:
    """A change with its author and its decision. Invariant: `content` never changes for an id."""

    id: str
    action: str
    content: Content
    author: str
    person: str
    """The user behind `author`, who cannot approve the change."""
    reason: str
    requested_at_ms: int
    status: Status = "pending"
    checks: tuple[str, ...] = ()
    settings_diff: str = ""
    decided_by: str = ""
    decided_at_ms: int = 0
    decision_reason: str = ""
    index: int = 0
    """The log index from which the change was in effect."""
    replay: str = ""
    """The counts of the latest replay, if the environment required one."""
    replay_acceptance: str = ""
    replay_accepted_by: str = ""
    grants: tuple[Grant, ...] = ()
    """What an open request would newly reach. Only an administrator can then approve it."""
    requested_from: str = ""
    """The source of a promotion whose author may not deploy it. The approver must be allowed to."""


CHANGE_SETS: Final = RecordKind("change_set", ChangeSet)


def content_of(state: ClusterState, environment: str, commands: Iterable[c.Command]) -> Content:
    """Return what the commands of a deployment would change, in their order."""
    settings = previous = settings_digest(state, environment)
    processes = []
    for command in commands:
        if command.HasField("put_environment"):
            settings = command.put_environment.digest
            continue
        if command.HasField("activate_version"):
            activation = command.activate_version
            process, wanted = activation.process, (activation.version, activation.trigger_on)
        elif command.HasField("delete_process"):
            process, wanted = command.delete_process.process, ("", False)
        else:
            continue
        if wanted != (active := _active(state, environment, process)):
            processes.append(ProcessChange(process, *wanted, *active))
    return Content(environment, settings, previous, tuple(processes))


def outdated_part(state: ClusterState, content: Content) -> str:
    """Name the part of the environment that another change has replaced; empty if there is none.

    A part that is already as requested is accepted, so that an interrupted approval can be retried.
    """
    digest = settings_digest(state, content.environment)
    if digest not in (content.previous_settings, content.settings):
        return "the settings"
    for item in content.processes:
        expected = ((item.previous_version, item.trigger_was_on), (item.version, item.trigger_on))
        if _active(state, content.environment, item.process) not in expected:
            return f"process {item.process}"
    return ""


def only_restores(state: ClusterState, content: Content) -> bool:
    """Return whether a change keeps the settings, and activates only versions that ran here."""
    have_run = all(ran_here(state, content.environment, item) for item in content.new_versions)
    return have_run and not content.changes_settings


def ran_here(state: ClusterState, environment: str, change: ProcessChange) -> bool:
    """Return whether a change activates a version that was active in the environment before."""
    active = state.deployments.get((environment, ProcessName(change.process)))
    earlier = [active.replaced, *(each.version for each in active.former)] if active else []
    return change.version in earlier


def requested_versions(state: ClusterState) -> set[tuple[str, str]]:
    """Return the process and version of everything that an open promotion request would deploy."""
    changes = map(CHANGE_SETS.decode, state.access.kinds.get(CHANGE_SETS.name, {}).values())
    return {
        (item.process, item.version)
        for change in changes
        if change.status in OPEN
        for item in change.content.processes
    }


def settings_digest(state: ClusterState, environment: str) -> str:
    """Return the digest of an environment's settings; empty if it does not exist."""
    current = state.environments.get(environment)
    return current.digest if current else ""


def _active(state: ClusterState, environment: str, process: str) -> tuple[str, bool]:
    deployment = state.deployments.get((environment, ProcessName(process)))
    if deployment is None or deployment.is_deleted:
        return "", False
    return deployment.version, deployment.trigger_on
