"""Find the processes that a site cannot run, because it is too old or lacks their software."""

from collections.abc import Mapping, Sequence
from typing import Final

import orjson

from molecule.cluster.rules import feature_gates
from molecule.cluster.state.cluster_state import RULES_VERSION, ClusterState, Version
from molecule.config import Limits
from molecule.definition.resources import new_fields
from molecule.model.errors import InvalidInput
from molecule.model.hybrid.deployment import PROBLEM_LENGTH_MAX, Abilities, Problem
from molecule.model.settings.site_overrides import Settings
from molecule.node.actions.deployments import required_software
from molecule.wire.v1 import commands_pb2 as c

NOT_FINALIZED: Final = Problem(
    code="site_not_finalized",
    message="the site's last upgrade is not finalized; run `molecule upgrade finalize` at the site",
    is_temporary=True,
)


def requirements(
    versions: Mapping[str, Version | c.VersionOptions], settings: Settings
) -> dict[str, tuple[str, ...]]:
    """Return the extras and extensions of each process that needs any with a site's settings."""
    drivers, needed = required_software.drivers(settings["connections"]), {}
    for process, version in versions.items():
        used = (drivers[gate.connection] for gate in version.gates if gate.connection in drivers)
        if names := (*version.requires, *used):
            needed[process] = names
    return needed


def of(state: ClusterState, requires: Mapping[str, Sequence[str]]) -> Abilities:
    """Return this site's answer to the hub's requirements."""
    lacking = {}
    for process, names in requires.items():
        try:
            required_software.check(state, process, names)
        except InvalidInput as error:
            lacking[process] = error.message[:PROBLEM_LENGTH_MAX]
    return Abilities(rules=state.rules_version, lacking=lacking)


def too_new(packages: Mapping[str, bytes], rules: int, limits: Limits) -> dict[str, str]:
    """Return why a site with this rules version would refuse each process. This parses YAML."""
    reasons = {}
    for process, package in packages.items() if rules < RULES_VERSION else ():
        files = {path: text.encode() for path, text in orjson.loads(package)["files"].items()}
        if feature := newer_feature(files, rules, limits):
            reasons[process] = (
                f"the site is too old for process {process}, which uses {feature}; upgrade the "
                "site, and finalize the upgrade"
            )
    return reasons


def newer_feature(files: Mapping[str, bytes], rules: int, limits: Limits) -> str:
    """Return a field or component in the files that needs a later rules version, or ""."""
    if (field := next(new_fields.find(files, limits, newer_than=rules), None)) is not None:
        return f"`{field.name}` in {field.file}"
    types = sorted(new_fields.component_types(files, limits))
    return next((f"`{one}`" for one in types if feature_gates.COMPONENTS.get(one, 0) > rules), "")
