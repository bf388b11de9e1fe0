"""Resolve a process version from its number, a hash prefix or an environment that runs it."""

import re
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.client import routes

if TYPE_CHECKING:
    from molecule.cli.client.options import CommonOptions
    from molecule.model.responses.processes import DeploymentShape, ProcessShape

_HASH_PREFIX: Final = re.compile(r"[0-9a-f]{6,64}")
_NUMBER: Final = re.compile(r"v[0-9]+")


def fetch_process(cluster: ClusterClient, process: str) -> "ProcessShape":
    """Fetch the up-to-date description of a process."""
    call = routes.GET_PROCESS.request(f"show {process}", process, query={"fresh": "true"})
    return cluster.request(call).value


def origin(cluster: ClusterClient, process: object, version: object) -> dict[str, object]:
    """Return the number, date and author of a version as table fields, if they can be read."""
    if not version:
        return {}
    try:
        call = routes.GET_PROCESS.request(f"show {process}", str(process))
        versions = cluster.request(call).value["versions"]
    except Failure:
        return {}  # The caller may lack `process.read`.
    for entry in versions:
        if entry["version"] == version:
            return {
                "version_number": entry.get("version_number"),
                "version_created_at_ms": entry["put_at_ms"],
                "version_author": entry["actor"],
            }
    return {}


def resolve_version(description: "ProcessShape", reference: str) -> str:
    """Return the version identified by an environment name, a number or a hash prefix."""
    active = {entry["environment"]: entry["version"] for entry in description["deployments"]}
    if reference in active:
        return active[reference]
    matches = [
        entry["version"]
        for entry in description["versions"]
        if entry["version"].startswith(reference) or reference == f"v{entry.get('version_number')}"
    ]
    if len(matches) == 1:
        return matches[0]
    process = description["process"]
    why = (
        f"{len(matches)} versions start with this prefix"
        if matches
        else _describe_deployments(active)
    )
    raise Failure(
        f"{reference} does not identify a version of {process}",
        why=why,
        hint=f"pass an environment, or a version listed by: molecule process show {process}",
        code=ExitCode.WRONG_USAGE,
    )


def hash_prefix(shared: "CommonOptions", process: str, text: str) -> str:
    """Return the hash of a version number such as `v3`, or else `text` as a validated prefix."""
    if not _NUMBER.fullmatch(text):
        return validate_prefix(text)
    with shared.cluster() as cluster:
        description = fetch_process(cluster, process)
    # An environment that is named like a number must not stand in for it.
    others = [each for each in description["deployments"] if each["environment"] != text]
    return resolve_version({**description, "deployments": others}, text)


def validate_prefix(text: str) -> str:
    """Return `text` if it is empty or a valid version prefix, else raise a usage `Failure`."""
    if text and not _HASH_PREFIX.fullmatch(text):
        raise Failure(
            f"{text} is not a valid version: use its number, such as v3, or at least the "
            "first six characters of its hash",
            hint="see: molecule process show NAME",
            code=ExitCode.WRONG_USAGE,
        )
    return text


def only_deployment(description: "ProcessShape", option: str) -> "DeploymentShape":
    """Return the process's only deployment, or raise `Failure` unless there is exactly one."""
    deployments = description["deployments"]
    if len(deployments) == 1:
        return deployments[0]
    raise Failure(
        f"{description['process']} is active in {len(deployments)} environments, so you "
        "must choose a version",
        why=_describe_deployments(
            {entry["environment"]: entry["version"] for entry in deployments}
        ),
        hint=f"add {option} with an environment or a version prefix",
        code=ExitCode.WRONG_USAGE,
    )


def _describe_deployments(active: Mapping[str, str]) -> str:
    labels = (
        f"{environment} ({version[: output.SHORT_VERSION_LENGTH]})"
        for environment, version in active.items()
    )
    return f"the process is active in: {', '.join(labels) or 'no environment'}"
