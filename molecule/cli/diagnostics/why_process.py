"""Explain whether a process starts executions, from the API views of its deployments."""

from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from molecule.cli.client import output
from molecule.model.runtime.versions import hold_actors

if TYPE_CHECKING:
    from molecule.model.responses.processes import DeploymentShape


def explain_deployment(deployment: "DeploymentShape") -> dict[str, Any]:
    """Return the state of a deployment's trigger, what it means and how to change it."""
    return {
        "environment": deployment["environment"],
        "trigger_state": deployment["trigger_state"],
        "text": "; ".join(_findings(deployment)),
    }


def _findings(deployment: "DeploymentShape") -> Iterator[str]:
    process, environment = deployment["process"], deployment["environment"]
    target = f"{process} --environment {environment}"
    match deployment["trigger_state"]:
        case "":
            yield f"it runs only when submitted: molecule execution submit {target}"
        case "off":
            yield (
                "its trigger is off, so no execution starts automatically. To turn it on, add "
                f"`triggers: {{{process}: on}}` to environments/{environment}.yaml and apply again"
            )
        case "at_sites":
            yield f"it runs at sites, not on this hub: molecule site rollout {environment}"
        case "paused":
            by = _describe_actor(
                deployment["trigger_paused_by"], deployment["trigger_pause_reason"]
            )
            yield f"its trigger was paused{by}. To resume it: molecule trigger resume {target}"
        case "held":
            yield (
                "its trigger is on hold after a restore or a site's replacement. To release it: "
                "molecule cluster release"
            )
        case "waiting":
            yield (
                "its trigger is on, but runs on no node. Check for maintenance mode, drained "
                "nodes and the labels that the process requires: molecule doctor"
            )
        case "failing":
            yield (
                f"its trigger is failing on {deployment['trigger_node']} and keeps retrying; "
                f"last error: {deployment['trigger_last_error']}"
            )
        case "throttled":
            yield (
                "its trigger leaves new input in the source until earlier executions have run. "
                "If this lasts, check the speed of the process's targets and their `pool`"
            )
        case "listening":
            yield f"its trigger is listening for requests at {deployment['listener']}"
        case "unknown":
            yield "its trigger is on, but its health is unknown because no leader responds"
        case state:
            yield f"its trigger is {state} on {deployment['trigger_node']}"
    if deployment["paused"]:
        by = _describe_actor(deployment["paused_by"], deployment["pause_reason"])
        command = hold_actors.next_command(deployment["paused_by"], target)
        yield f"the process was paused{by}. To resume it: {command}"
    if count := deployment.get("trigger_refusals"):
        refused_at = output.format_timestamp(deployment["trigger_last_refusal_at_ms"])
        cause = deployment["trigger_last_refusal"]
        yield f"inputs refused: {count}; the last, at {refused_at}: {cause}"
    if warning := deployment.get("trigger_last_warning"):
        warned_at = output.format_timestamp(deployment["trigger_last_warning_at_ms"])
        yield f"last warning, at {warned_at}: {warning}"
    if (gap := deployment.get("trigger_last_gap")) and gap != warning:
        yield f"last gap, at {output.format_timestamp(deployment['trigger_last_gap_at_ms'])}: {gap}"
    if count := deployment.get("trigger_duplicates"):
        yield f"duplicates skipped: {count}; the last was {deployment['trigger_last_duplicate']}"


def _describe_actor(actor: str, reason: str) -> str:
    return (f" by {actor}" if actor else "") + (f" ({reason})" if reason else "")
