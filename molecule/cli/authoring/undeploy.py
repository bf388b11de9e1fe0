"""The `molecule process delete` command, and the deletion plan that `apply --prune` shares."""

from collections.abc import Mapping, Sequence
from typing import Annotated, Any

from cyclopts import Parameter

from molecule.cli.client import output
from molecule.cli.client.failures import ExitCode
from molecule.cli.client.options import SHARED, CommonOptions, confirm, non_empty
from molecule.client import routes


def delete(
    process: Annotated[str, Parameter(help="Name of the process.")],
    *,
    environment: Annotated[
        str,
        Parameter(help="Environment to delete it from. Required if it is in more than one."),
    ] = "",
    plan: Annotated[
        bool,
        Parameter(help="Show the consequences without deleting. Exits with 4 if it is deployed."),
    ] = False,
    reason: Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")] = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> int:
    """Undeploy a process from an environment."""
    request = routes.PLAN_DELETE_PROCESS.request(
        f"delete {process}", process, query=non_empty(environment=environment)
    )
    with shared.cluster() as cluster:
        result = cluster.request(request).value
        environment = result["environment"]
        if not result["changes"]:
            output.print_status(f"{process} is already deleted from {environment}")
        elif not plan:
            output.print_status(describe([result]))
            confirm(f"Delete {process} from {environment}?", assume_yes=yes)
            query = non_empty(environment=environment, reason=reason)
            request = routes.DELETE_PROCESS.request(request.action, process, query=query)
            result = cluster.request(request).value
            output.print_status(f"deleted {process} from {environment}")
        elif shared.output == "table":
            print(describe([result]))
    if shared.output != "table":
        output.show(result, form=shared.output)
    return ExitCode.DIFFERENT if plan and result["changes"] else ExitCode.DONE


def describe(deletions: Sequence[Mapping[str, Any]]) -> str:
    """Return the consequences of deleting processes, with one line for each."""
    lines = [
        f"delete {entry['process']} from {entry['environment']}: {'; '.join(_effects(entry))}"
        for entry in deletions
    ]
    return "\n".join([*lines, "history, dead letters, queue items and trigger positions are kept"])


def _effects(deletion: Mapping[str, Any]) -> list[str]:
    effects = ["new submissions are refused"]
    if deletion["listener_was"]:
        effects.append(f"{deletion['listener_was']} stops responding")
    elif deletion["trigger_was_on"]:
        effects.append("its trigger stops")
    if deletion["unfinished"]:
        outcome = "will stay paused" if deletion["paused"] else "will continue"
        effects.append(
            f"{output.pluralize(deletion['unfinished'], 'unfinished execution')} {outcome}"
        )
    if deletion["subscribers"]:
        effects.append(f"it stops triggering {', '.join(deletion['subscribers'])}")
    return effects
