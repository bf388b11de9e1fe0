"""Merge a promoted version with the changes made in its target since the last promotion."""

import contextlib
import re
from dataclasses import dataclass
from typing import Any, Final

from molecule.access import policy
from molecule.access.grants import Resource
from molecule.cluster.state.cluster_state import ClusterState, Deployment
from molecule.node.access.payloads.payload_guard import READ_PAYLOADS
from molecule.node.access.records import saved_tests, version_bases
from molecule.node.actions.deployments.merging import process_tests, versions
from molecule.node.actions.deployments.merging.deployment_merge import DeploymentMerge
from molecule.node.queries.deployed import setting_origin
from molecule.node.queries.deployed.version_origin import files_of
from molecule.node.tenants.promotion_checks import VersionChecker
from molecule.wire.v1 import worker_pb2 as w

_FAILURES_MAX: Final = 20
_POSITION: Final = re.compile(r"tests/\S+?:\d+")


@dataclass(frozen=True, slots=True)
class Promotion:
    """What a promotion deploys. `built` is None if that is the source's own version."""

    merge: DeploymentMerge
    source: Deployment
    built: w.BuiltVersion | None
    tests: dict[str, bytes]
    failing_tests: list[str]

    def view(self) -> dict[str, Any]:
        """Return the fields that a promotion's response adds to those of a rollback."""
        tests = {"has_tests": bool(self.tests), "failing_tests": self.failing_tests}
        return self.merge.view() | tests

    def warnings(self) -> list[str]:
        """Describe the kept changes and the failing tests."""
        return [*self.merge.warnings(), *(f"failing test: {each}" for each in self.failing_tests)]


async def prepare(merge: DeploymentMerge, source: Deployment, checker: VersionChecker) -> Promotion:
    """Merge the source's version and tests with the target's, and run the tests on the result."""
    process = source.process
    package = await merge.package(process, source.version)
    built = await merge_version(merge, source, package)
    delivered = saved_tests.read(merge.state(), source.environment, process).files
    may_read = policy.allows(merge.actor, READ_PAYLOADS, Resource(source.environment, process))
    may_read_target = merge.allows(READ_PAYLOADS, process)
    if delivered and (may_read or not may_read_target):  # Otherwise the copy would reveal them.
        await process_tests.merge_delivered(merge, process, delivered)
    saved = saved_tests.read(merge.state(), merge.environment, process).files
    texts = merge.tests[process].files if process in merge.tests else saved | delivered
    tests, failures = {path: text.encode() for path, text in texts.items()}, []
    if tests and not merge.conflicts:
        problems = await checker.problems(["tests"], [built.package if built else package], tests)
        failures = [each.removeprefix("tests: ") for each in problems[:_FAILURES_MAX]]
    if not (may_read and may_read_target):
        failures = [at[0] if (at := _POSITION.match(each)) else "(hidden)" for each in failures]
    return Promotion(merge, source, built, tests, failures)


async def merge_version(
    merge: DeploymentMerge, source: Deployment, package: bytes
) -> w.BuiltVersion | None:
    """Build the source's package with the target's changes, if it lacks any."""
    process = source.process
    if (target := merge.active(process)) is None:
        return None
    theirs = await merge.package(process, target.version)
    files = await _merged_files(merge, source, target, package, theirs)
    if files is None:
        return None
    settings = await merge.sources.settings(merge.environment)
    # A connection that the target lacks must be reported as such, and not as a conflict.
    fits = not (await merge.sources.describe(package, settings))["fit"]["findings"]
    with merge.validating() if fits else contextlib.nullcontext():
        reply = await versions.build(merge, process, files, settings)
    built = reply.versions[0]
    return None if built.version == source.version else built


async def _merged_files(
    merge: DeploymentMerge, source: Deployment, target: Deployment, package: bytes, theirs: bytes
) -> dict[str, str] | None:
    start = version_bases.for_promotion(merge.state(), source, target)
    base = await merge.package(source.process, start)
    if base and files_of(base) == files_of(theirs):
        return None
    if not merge.keeps_others:
        merge.notes.append(
            f"this replaces changes that were made in {merge.environment}; to keep them, roll back "
            "and promote without --overwrite"
        )
        return None
    return await versions.merge_files(merge, base, package, theirs)


def is_switched_in_console(state: ClusterState, active: Deployment) -> bool:
    """Return whether a trigger's position overrides the one in the environment's settings."""
    values = setting_origin.marks(state, active.environment).get(f"triggers.{active.process}", {})
    position = setting_origin.digest(active.trigger_on or None)
    return values.get(position, "") not in ("", position)
