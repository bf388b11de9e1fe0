"""Refuse, in a strict environment, a new version that has a warning about a possible wrong result.

A version that is already active is never refused, so turning `strict` on stops nothing.
"""

from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from molecule.cluster.state.cluster_state import ClusterState
from molecule.definition.process import accepted_warnings
from molecule.definition.resources.environment_codec import is_strict
from molecule.definition.syntax.warning_codes import WarningCode
from molecule.model.errors import Finding, InvalidProcess
from molecule.node.access import visibility
from molecule.node.queries.deployed.source_files import SourceQueries
from molecule.wire.v1 import worker_pb2 as w

_REFUSALS_MAX: Final = 100


class StepWarning(NamedTuple):
    """A coded warning that depends on the cluster's state, so that no build can find it."""

    code: WarningCode
    step: str
    """The path of the step, or "" for the whole process."""
    what: str
    hint: str


async def require_accepted(
    sources: SourceQueries, environment: str, packages: Iterable[bytes]
) -> None:
    """Raise `InvalidProcess` with the coded warnings that these versions do not accept."""
    refusals: dict[Finding, None] = {}
    for package in packages:
        for entry in (await sources.coded_warnings(package))["warnings"]:
            warning = Finding(**entry["finding"])
            refusals[accepted_warnings.refusal(warning, entry["step"], environment)] = None
        if len(refusals) >= _REFUSALS_MAX:
            break
    if refusals:
        raise InvalidProcess(tuple(refusals)[:_REFUSALS_MAX])


def require_no_shared_tables(
    state: ClusterState, environment: str, reply: w.WorkerReply, warnings: Iterable[Finding]
) -> None:
    """Raise `InvalidProcess` with the warnings that only a whole repository can show."""
    shared = [one for one in warnings if one.code == WarningCode.SHARED_TABLE]
    if not (shared and is_strict(reply.environment_settings)):
        return
    active = {(each.process, each.version) for each in state.deployed_in(environment)}
    files = {each.file for each in reply.versions if (each.process, each.version) not in active}
    refusals = [
        accepted_warnings.refusal(one, one.where.rpartition("/")[2], environment)
        for one in shared
        if one.file in files
    ]
    if refusals:
        raise InvalidProcess(tuple(refusals[:_REFUSALS_MAX]))


async def of_version(sources: SourceQueries, package: bytes) -> list[Finding]:
    """Return the coded warnings that a version does not accept."""
    entries = (await sources.coded_warnings(package))["warnings"]
    return [Finding(**entry["finding"]) for entry in entries]


async def review(
    sources: SourceQueries,
    environment: str,
    settings: bytes,
    package: bytes,
    warnings: Collection[StepWarning],
) -> list[str]:
    """Return the text of each warning that a new version does not accept.

    Raises `InvalidProcess` instead if `settings`, which the version would run with, are strict.
    """
    steps = (await sources.coded_warnings(package))["steps"] if warnings else {}
    found = []
    for code, path, what, hint in warnings:
        step = steps.get(path, steps[""])
        if code not in step["accepted"]:
            file, line, column = step["place"]
            found.append((Finding(file, line, column, path, what, hint, code), step["id"]))
    if found and is_strict(settings):
        refusals = (accepted_warnings.refusal(*each, environment) for each in found)
        raise InvalidProcess(tuple(refusals))
    return [str(warning) for warning, _ in found]


async def tolerated(
    state: ClusterState,
    sources: SourceQueries,
    environment: str,
    settings: bytes,
    replaced: Collection[str],
) -> list[str]:
    """If `settings` turn `strict` on, name the active processes that it would have refused.

    The `replaced` processes get another version or are deleted by the same deployment.
    """
    if not is_strict(settings) or is_strict(await sources.settings(environment)):
        return []
    warnings = []
    for deployment in sorted(state.deployed_in(environment), key=lambda each: each.process):
        process = deployment.process
        if process in replaced or not visibility.includes(environment, process):
            continue
        package = await sources.package(state.versions[process, deployment.version])
        if codes := sorted({each.code for each in await of_version(sources, package)}):
            warnings.append(
                f"{process} keeps running, but {environment} is strict and will refuse its next "
                f"version unless that fixes or accepts these warnings: {', '.join(codes)}"
            )
    return warnings
