"""The `molecule process promote` and `rollback` commands, which change the active version.

Invariant: neither request is retried after an unknown outcome, because another operator may have
changed the active version in the meantime.
"""

from pathlib import Path
from typing import Annotated, Any, Literal

from cyclopts import Parameter

from molecule.cli.authoring import plan_output, required_tests
from molecule.cli.authoring.apply import announce_rollout
from molecule.cli.authoring.conflict_options import UNSETTLED, ConflictOptions
from molecule.cli.client import output, version_lookup
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import SHARED, AcceptReplay, CommonOptions, non_empty
from molecule.client import routes

_Reason = Annotated[
    str, Parameter(help="Reason for the change, shown by `molecule cluster changes`.")
]
_Process = Annotated[str, Parameter(help="Name of the process.")]
_Repository = Annotated[
    Path,
    Parameter(
        name=["--file", "-f"],
        help=(
            "Repository whose tests/ the cluster runs if the environment requires passing tests. "
            "Default: the current folder."
        ),
    ),
]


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
            help="Fail unless this version (v3, or a hash) is still the one active in --from."
        ),
    ] = "",
    trigger: Annotated[
        Literal["on", "off"] | None,
        Parameter(
            help=(
                "Switch the trigger in --to. By default it follows the environment file, or else "
                "stays as it is, which is off after a first promotion."
            )
        ),
    ] = None,
    reason: _Reason = "",
    file: _Repository = Path(),
    conflicts: ConflictOptions = UNSETTLED,
    accept_replay: AcceptReplay = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Activate in one environment the version that is active in another."""
    body: dict[str, Any] = {"from_environment": from_, "environment": to}
    body |= non_empty(version=version_lookup.hash_prefix(shared, process, version), reason=reason)
    if trigger:
        body["trigger_on"] = trigger == "on"
    body |= conflicts.body() | non_empty(accept_replay=accept_replay)
    call = routes.PROMOTE.request(f"promote {process} from {from_} to {to}", process, body=body)
    _activate(call, file, shared)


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
            help="Version to activate (v3, or a hash). Default: the previously active version."
        ),
    ] = "",
    reason: _Reason = "",
    file: _Repository = Path(),
    accept_replay: AcceptReplay = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Reactivate the previous version of a process."""
    body = non_empty(
        environment=environment,
        version=version_lookup.hash_prefix(shared, process, to),
        reason=reason,
    )
    body |= non_empty(accept_replay=accept_replay)
    _activate(routes.ROLL_BACK.request(f"roll back {process}", process, body=body), file, shared)


def _activate(call: ApiRequest, folder: Path, shared: CommonOptions) -> None:
    with shared.cluster() as cluster:
        result = required_tests.deploy(cluster, call, folder)
    in_notes = ("granted", "rolls_out", "kept", "conflicts", "has_tests", "failing_tests")
    hidden = in_notes if shared.output == "table" else ()
    output.show({key: result[key] for key in result if key not in hidden}, form=shared.output)
    plan_output.print_grants(result)
    for warning in result["warnings"]:
        output.print_status(f"warning: {warning}")
    _print_notes(result, is_promotion="from_environment" in call.body)
    announce_rollout(result)


def _print_notes(result: dict[str, Any], *, is_promotion: bool) -> None:
    process, environment = result["process"], result["environment"]
    if result["replaced"] == result["version"]:
        output.print_status(f"this version of {process} was already active in {environment}")
    if result["has_trigger"] and not result["trigger_on"]:
        shortcut = "repeat this command with `--trigger on`, or " if is_promotion else ""
        output.print_status(
            f"the trigger is off; {shortcut}enable it under `triggers` in "
            f"environments/{environment}.yaml, then run `molecule apply`"
        )
