"""Resolve a process version from a hash prefix or the environment where it is active."""

import re
from collections.abc import Mapping
from typing import Any, Final

from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure

PATH: Final = "/api/v1/processes"
_BEGINNING: Final = re.compile(r"[0-9a-f]{6,64}")


def show(cluster: Cluster, process: str) -> Mapping[str, Any]:
    """Fetch the up-to-date description of a process."""
    call = Call(f"show {process}", "GET", f"{PATH}/{process}", query={"fresh": "true"})
    found: Mapping[str, Any] = cluster.ask(call).value
    return found


def named(shown: Mapping[str, Any], place: str) -> str:
    """Return the version identified by an environment name or a hash prefix."""
    active = {one["environment"]: str(one["version"]) for one in shown["deployments"]}
    if place in active:
        return active[place]
    found = [str(one["version"]) for one in shown["versions"]]
    fitting = [version for version in found if version.startswith(place)]
    if len(fitting) == 1:
        return fitting[0]
    process = shown["process"]
    why = f"{len(fitting)} versions start with this prefix" if fitting else _there(active)
    raise Failure(
        f"{place} does not identify a version of {process}",
        why=why,
        then=f"pass an environment, or a version listed by: molecule process show {process}",
        code=ExitCode.WRONG_USAGE,
    )


def checked(text: str) -> str:
    """Return `text` if it is empty or a valid version prefix, else raise a usage `Failure`."""
    if text and not _BEGINNING.fullmatch(text):
        raise Failure(
            f"{text} is not a valid version: use at least the first six characters of its hash",
            then="see: molecule process show NAME",
            code=ExitCode.WRONG_USAGE,
        )
    return text


def only_deployment(shown: Mapping[str, Any], option: str) -> Mapping[str, Any]:
    """Return the process's only deployment, or raise `Failure` unless there is exactly one."""
    found: list[Mapping[str, Any]] = list(shown["deployments"])
    if len(found) == 1:
        return found[0]
    raise Failure(
        f"{shown['process']} is active in {len(found)} environments, so you must choose a version",
        why=_there({one["environment"]: str(one["version"]) for one in found}),
        then=f"add {option} with an environment or a version prefix",
        code=ExitCode.WRONG_USAGE,
    )


def _there(active: Mapping[str, str]) -> str:
    told = (f"{place} ({version[: output.VERSION_SHOWN]})" for place, version in active.items())
    return f"the process is active in: {', '.join(told) or 'no environment'}"
