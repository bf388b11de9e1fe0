"""Refuse a deployment that would give the cluster more processes or triggers than its limits allow.

A deployment that does not increase a number is always allowed, so a cluster that is past a limit
can still redeploy and remove processes. Environments that run only at sites do not count.
"""

from collections.abc import Iterable, Mapping

from molecule.cluster.state.cluster_state import ClusterState
from molecule.config import Limits
from molecule.definition.process.subprocess_calls import CALLED_TRIGGER
from molecule.model.errors import LimitExceeded
from molecule.model.naming.ids import ProcessName, VersionId
from molecule.wire.v1 import commands_pb2 as c
from molecule.wire.v1 import worker_pb2 as w

_Deployed = dict[tuple[str, str], bool]
"""Whether each deployed process has an enabled trigger that runs in a worker."""


def check_files(
    state: ClusterState, limits: Limits, environment: str, files: Mapping[str, bytes]
) -> None:
    """Raise `LimitExceeded` if a repository certainly has too many processes, before its build."""
    if not state.runs_here(environment):
        return
    called, before = CALLED_TRIGGER.encode(), _deployed(state)
    own = sum(
        path.startswith("processes/") and path.endswith(".yaml") and called not in content
        for path, content in files.items()
    )
    after = own + sum(name[0] != environment for name in before)
    _check_processes(limits, len(before), after)


def check_build(
    state: ClusterState,
    limits: Limits,
    environment: str,
    versions: Iterable[w.BuiltVersion],
    *,
    prune: bool,
) -> None:
    """Raise `LimitExceeded` if these versions cannot be deployed."""
    before = _deployed(state)
    _check(limits, before, _with_build(state, before, environment, versions, prune=prune))


def _with_build(
    state: ClusterState,
    before: _Deployed,
    environment: str,
    versions: Iterable[w.BuiltVersion],
    *,
    prune: bool,
) -> _Deployed:
    after = {name: runs for name, runs in before.items() if not prune or name[0] != environment}
    for built in versions:
        after.pop((environment, built.process), None)
        if state.would_run_here(environment, built.options.traits):
            after[environment, built.process] = built.trigger_on and built.options.has_trigger
    return after


def check_commands(state: ClusterState, limits: Limits, commands: Iterable[c.Command]) -> None:
    """Raise `LimitExceeded` if these commands, which name stored versions, cannot be committed."""
    before = _deployed(state)
    after = dict(before)
    for command in commands:
        after.pop((command.delete_process.environment, command.delete_process.process), None)
        wanted = command.activate_version
        version = state.versions.get((ProcessName(wanted.process), VersionId(wanted.version)))
        if version is not None and state.would_run_here(wanted.environment, version.traits):
            after[wanted.environment, wanted.process] = wanted.trigger_on and version.has_trigger
    _check(limits, before, after)


def _deployed(state: ClusterState) -> _Deployed:
    return {
        name: name in state.triggers or name in state.trigger_index.unassigned
        for name, deployment in state.deployments.items()
        if not deployment.is_deleted and state.runs_here(*name)
    }


def _check(limits: Limits, before: _Deployed, after: _Deployed) -> None:
    _check_processes(limits, len(before), len(after))
    triggers = sum(after.values())
    allowed = limits.enabled_triggers_max
    if triggers > max(allowed, sum(before.values())):
        raise LimitExceeded(
            limit="enabled_triggers_max",
            allowed=allowed,
            asked=triggers,
            hint=_hint("enabled triggers", "Turn off unused triggers"),
        )


def _check_processes(limits: Limits, before: int, after: int) -> None:
    allowed = limits.deployed_processes_max
    if after > max(allowed, before):
        raise LimitExceeded(
            limit="deployed_processes_max",
            allowed=allowed,
            asked=after,
            hint=_hint("processes", "Delete unused processes"),
        )


def _hint(counted: str, remedy: str) -> str:
    return (
        f"the cluster would have too many {counted}, so nothing was deployed. {remedy}, run an "
        "environment at a site, or raise the limit on every voter"
    )
