"""Find the problems that the replicated state shows.

The cluster status reports a problem at once, and the alert of the same name fires if it lasts.
"""

from collections.abc import Iterator, Mapping
from typing import Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState
from molecule.cluster.state.records.alert import ALL
from molecule.model.alerting.problems import ProblemName

_NO_BACKUP_ALERT: Final = "BackupTooOld"


class Problem(NamedTuple):
    """A problem, with the labels of its alert."""

    name: ProblemName
    labels: Mapping[str, str]
    detail: str = ""


def find_problems(state: ClusterState) -> Iterator[Problem]:
    """Yield the lost nodes, the held and the paused work, and the problems of backups."""
    for name, node in sorted(state.nodes.items()):
        # A worker node that was drained has been scaled down on purpose.
        if not node.is_up and (node.voter or not node.is_draining):
            yield Problem(ProblemName.NODE_DOWN, {"peer": name})
    for key, deployment in state.deployments.items():
        labels = {"environment": key[0], "process": key[1]}
        if deployment.held is not None:
            yield Problem(ProblemName.WORK_HELD, labels)
        if deployment.is_deleted:
            continue
        if deployment.pause is not None:
            yield Problem(ProblemName.PROCESS_PAUSED, labels)
        if deployment.trigger_on and key in state.controls.triggers:
            yield Problem(ProblemName.TRIGGER_PAUSED, labels)
    backup = state.backup
    if backup.failure:
        yield Problem(ProblemName.BACKUP_FAILED, {}, backup.failure)
    if backup.is_missing:
        yield Problem(ProblemName.BACKUP_MISSING, {}, backup.name)
    if not (backup.name or backup.failure) and _needs_backup(state):
        yield Problem(ProblemName.NO_BACKUP, {})


def _needs_backup(state: ClusterState) -> bool:
    """Return False for an empty cluster, or if an operator has accepted the lack of backups."""
    return bool(state.deployments) and not any(
        silence.name in (ALL, _NO_BACKUP_ALERT)
        and not silence.labels
        and state.time_ms < silence.until_ms
        for silence in state.alerts.silences.values()
    )
