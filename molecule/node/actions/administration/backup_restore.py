"""Start backups, and list and release the processes that are on hold after a restore."""

from collections.abc import Callable
from dataclasses import asdict
from itertools import islice
from typing import Final
from zoneinfo import ZoneInfo

from molecule.access.policy import Actor
from molecule.cluster.rules import trigger_starts
from molecule.cluster.state.cluster_state import ClusterState, DeploymentName
from molecule.cluster.views import restore_views
from molecule.config import Limits
from molecule.model.errors import MoleculeError, WrongState
from molecule.model.naming.ids import ProcessName
from molecule.model.operations.administration.cluster import (
    GET_LAST_BACKUP,
    LIST_HELD_PROCESSES,
    RELEASE_PROCESS,
    START_BACKUP,
    ReleaseProcessArguments,
)
from molecule.model.operations.declaration.base import NoArguments
from molecule.model.runtime.versions.version_traits import KEEPS_PROGRESS
from molecule.node.access import visibility
from molecule.node.actions import change_reason
from molecule.node.backup.runner import BackupRunner
from molecule.node.moves import site_holds
from molecule.node.operation_handlers import ActionCall, View, handles_action
from molecule.node.replication import protobuf_conversion, rejections
from molecule.node.replication.forwarder import Forwarder
from molecule.node.submission.submitter import find_deployment
from molecule.triggers.internal.schedule_times import Cron, NominalTimes, Periods, times_between
from molecule.wire.v1 import commands_pb2 as c

_RESPOND_WITHIN_S: Final = 5.0
_MISSED_MAX: Final = 100
"""The maximum number of missed firing times listed per schedule."""


class BackupRestoreActions:
    """Authorizes and carries out backup and post-restore actions."""

    def __init__(
        self,
        *,
        backups: BackupRunner,
        forwarder: Forwarder,
        state: Callable[[], ClusterState],
        limits: Limits,
    ) -> None:
        self._backups, self._forwarder = backups, forwarder
        self._state, self._limits = state, limits

    @handles_action(START_BACKUP)
    async def _handle_backup(self, call: ActionCall[NoArguments]) -> View:
        await self.backup()
        await call.barrier.catch_up_if_possible()
        return self.last_backup()

    async def backup(self) -> View:
        """Start a backup on this node. A small backup is complete by the time this returns."""
        await self._backups.request_backup(within_s=_RESPOND_WITHIN_S)
        return self._backup_status()

    @handles_action(GET_LAST_BACKUP)
    async def _handle_last_backup(self, _call: ActionCall[NoArguments]) -> View:
        return self.last_backup()

    def last_backup(self) -> View:
        """Return the last completed backup."""
        return self._backup_status()

    def _backup_status(self) -> View:
        return {
            **asdict(self._state().backup),
            "log_archived_until_ms": self._backups.archive.through_ms(),
            "ledger_written_at_ms": self._backups.ledger.written_at_ms,
            "under_way": self._backups.is_running,
        }

    @handles_action(LIST_HELD_PROCESSES)
    async def _handle_held(self, _call: ActionCall[NoArguments]) -> View:
        return self.held()

    def held(self) -> View:
        """Return the processes on hold after a restore, with the scheduled times they missed."""
        state = self._state()
        generation = state.generation
        items = [
            {**view, "missed": missed_schedule_times(state, view["environment"], view["process"])}
            for view in visibility.filter_views(restore_views.list_held_processes(state))
        ]
        return {
            "generation": generation.number,
            "cause": generation.cause,
            "gap_from_ms": generation.from_ms,
            "gap_to_ms": generation.number,
            "items": items,
            "verifying": list(visibility.filter_views(restore_views.list_verifying(state))),
            "sites": visibility.filter_views(site_holds.views(state)),
        }

    @handles_action(RELEASE_PROCESS)
    async def _handle_release(self, call: ActionCall[ReleaseProcessArguments]) -> View:
        view = await self.release(call.actor, call.name, call.arguments, within_s=call.within_s)
        await call.barrier.catch_up_if_possible()
        name = (view["environment"], ProcessName(call.name))
        return {**view, **restore_views.verification_view(self._state(), name)}

    async def release(
        self,
        actor: Actor,
        process: str,
        fields: ReleaseProcessArguments,
        *,
        within_s: float,
    ) -> View:
        """Release a process from hold. This is idempotent.

        The field `assume` says how to treat its `once` effects from the data-loss window.
        """
        environment = find_deployment(
            self._state(), ProcessName(process), str(fields.get("environment", "")), or_deleted=True
        ).environment
        release = c.ReleaseProcess(
            environment=environment,
            process=process,
            assume=str(fields["assume"]),
            triggers=bool(fields.get("triggers")),
            actor=protobuf_conversion.actor_to_wire(actor),
            reason=change_reason.read(fields, self._limits),
        )
        state = self._state()
        name = (environment, ProcessName(process))
        if release.triggers and (refusal := start_refusal(state, name, release.assume)):
            raise WrongState(refusal)
        if (verify_for_ms := fields.get("verify_for_ms")) is not None:
            release.verify_for_ms = verify_for_ms
        if fields.get("trust_keys"):
            release.trusts_keys = True
        command = c.Command(version=1, release_process=release)
        result = await self._forwarder.propose_with_retry([command], within_s=within_s)
        return {
            "environment": environment,
            "process": process,
            "assume": release.assume,
            "triggers": release.triggers,
            "released": rejections.require_applied(result, process=process).value,
        }


def start_refusal(state: ClusterState, name: DeploymentName, assume: str) -> str:
    """Return why a replaced site's trigger cannot start under this assumption, or ""."""
    if not trigger_starts.is_undecided(state, name):
        return ""
    process = name[1]
    if assume not in trigger_starts.POSITIONS:
        return (
            f"this cluster takes over from another, and has no record of what {process} did there; "
            "restore that cluster's backup, or pass `--assume done` to start from now or "
            "`--assume repeat` to start from the beginning"
        )
    version = state.versions[process, state.deployments[name].version]
    if assume == "done" and KEEPS_PROGRESS in version.traits:
        return (
            f"{process} cannot start from now, because it needs the cursor, snapshot or keys that "
            "the former cluster stored; restore that cluster's backup, or limit what the process "
            "reads (for example with `since`) and start it from the beginning"
        )
    return ""


def missed_schedule_times(state: ClusterState, environment: str, process: str) -> list[int]:
    """Return the first times at which the schedule would have fired in the data-loss window."""
    group = next(
        (
            candidate
            for candidate in state.groups.values()
            if (candidate.environment, candidate.process) == (environment, process)
            and candidate.id.endswith("/schedule")
        ),
        None,
    )
    times = _parse_schedule(group.name) if group is not None else None
    if group is None or times is None:
        return []
    gap = times_between(
        times, max(group.through, state.generation.from_ms), state.generation.number
    )
    return list(islice(gap, _MISSED_MAX))


def _parse_schedule(name: str) -> NominalTimes | None:
    """Parse the schedule encoded in a trigger group's name, or return None for other kinds."""
    kind, _, rest = name.partition(" ")
    try:
        if kind == "every":
            return Periods(int(rest.removesuffix("ms")))
        text, _, zone = rest.rpartition(" ")
        direction = int(kind.removeprefix("cron") or 0)
        return Cron(text, ZoneInfo(zone), direction=direction)
    except MoleculeError, ValueError, OSError:
        return None
