"""The `molecule process promote` and `rollback` commands, which change the active version.

Invariant: neither request is retried after an unknown outcome, because another operator may have
changed the active version in the meantime.
"""

from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli import output, versions
from molecule.cli.calls import Call
from molecule.cli.options import SHARED, Shared, given

_Process = Annotated[str, Parameter(help="Name of the process.")]


def promote(
    process: _Process,
    *,
    from_: Annotated[
        str, Parameter(name="--from", help="Environment to take the active version from.")
    ],
    to: Annotated[str, Parameter(help="Environment in which to activate the version.")],
    version: Annotated[
        str,
        Parameter(
            help="Fail unless this version (hash or prefix) is still the one active in --from."
        ),
    ] = "",
    reason: Annotated[
        str, Parameter(help="Reason for the change, shown by `molecule cluster changes`.")
    ] = "",
    shared: Shared = SHARED,
) -> None:
    """Activate in one environment the exact version that is active in another."""
    body = {"from_environment": from_, "environment": to}
    body |= given(version=versions.checked(version), reason=reason)
    _act(f"promote {process} from {from_} to {to}", f"{process}/promote", body, shared)


def rollback(
    process: _Process,
    *,
    environment: Annotated[
        str,
        Parameter(
            help="Environment to roll back. Required if the process is deployed to more than one."
        ),
    ] = "",
    to: Annotated[
        str,
        Parameter(
            help="Version to activate (hash or prefix). Default: the previously active version."
        ),
    ] = "",
    reason: Annotated[
        str, Parameter(help="Reason for the change, shown by `molecule cluster changes`.")
    ] = "",
    shared: Shared = SHARED,
) -> None:
    """Reactivate the previous version of a process."""
    body = given(environment=environment, version=versions.checked(to), reason=reason)
    _act(f"roll back {process}", f"{process}/rollback", body, shared)


def _act(action: str, path: str, body: dict[str, str], shared: Shared) -> None:
    call = Call(action, "POST", f"{versions.PATH}/{path}", body=body, is_repeatable=False)
    with shared.cluster() as cluster:
        done = cluster.ask(call).value
    output.show(done, form=shared.output)
    for warning in done["warnings"]:
        output.talk(f"warning: {warning}")
    _tell(done)


def _tell(done: dict[str, Any]) -> None:
    process, environment = done["process"], done["environment"]
    if done["replaced"] == done["version"]:
        output.talk(f"this version of {process} was already active in {environment}")
    if done["has_trigger"] and not done["trigger_on"]:
        output.talk(
            "the trigger is off; enable it under `triggers` in "
            f"environments/{environment}.yaml, then run `molecule apply`"
        )
