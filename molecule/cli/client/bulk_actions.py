"""Plan, confirm, start and follow a bulk action that the cluster runs in the background.

Invariant: the user sees the number of items and the possible effects before anything changes.
Interrupting the command leaves the action running, and its ID has already been printed.
"""

import contextlib
import secrets
import sys
import time
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import output, repair_results
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import CommonOptions, checked_filters, confirm, parse_time_ms
from molecule.cli.client.polling import pause
from molecule.client import routes
from molecule.model.runtime.bulk_actions import DEAD_LETTER_ACTIONS, ITEMS_MAX, REPAIR, RESENDING

if TYPE_CHECKING:
    from molecule.model.responses.bulk_actions import BulkShape
    from molecule.model.responses.dead_letters import DeadLetterHead

_PAGE_SIZE: Final = "500"
_POLL_INTERVAL_S: Final = 0.5
_CONCLUSIVE_CODES: Final = ("not_found", "purged", "invalid_input")
"""Error codes that are a definite answer about the polled resource. Other polling errors may be
specific to the node that was asked, so they are reported as an unknown outcome.
"""


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class ExecutionFilter:
    """Filters that select executions when no execution ID is given."""

    process: str | None = None
    """Select executions of this process."""
    environment: str | None = None
    """Select executions in this environment."""
    state: str | None = None
    """Select executions in these states (comma-separated)."""
    step: str | None = None
    """Select executions in which this step failed or is in doubt."""
    since: str | None = None
    """Select executions accepted since this time: `2h` (ago) or 2026-01-31T12:00:00Z."""
    until: str | None = None
    """Select executions accepted before this time: `2h` (ago) or 2026-01-31T12:00:00Z."""
    error: str | None = None
    """Select executions whose error or reason contains this text."""

    def filter(self) -> dict[str, str]:
        """Return the filters in the format that the API expects."""
        return checked_filters(
            process=self.process,
            environment=self.environment,
            state=self.state,
            step=self.step,
            since=self.since and str(parse_time_ms(self.since, "--since")),
            until=self.until and str(parse_time_ms(self.until, "--until")),
            error=self.error,
        )


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class BulkOptions:
    """Options that control the size and speed of a bulk action."""

    plan: bool = False
    """Show how many items match and the possible effects, without changing anything."""
    rate: str = ""
    """Maximum rate at which items are processed, such as `10/s` or `100/m`."""
    max: int = 0
    """Process at most this many items, oldest first."""
    yes: bool = False
    """Skip the confirmation prompt."""
    wait: Annotated[bool, Parameter(negative="--no-wait")] = True
    """Wait for the bulk action to finish (default)."""


NO_FILTER: Final = ExecutionFilter()
DEFAULT_BULK_OPTIONS: Final = BulkOptions()


def is_bulk(execution: str, selection: ExecutionFilter, action: str) -> bool:
    """Return True if filters select the executions, or False if an ID does.

    Raises a usage `Failure` if both or neither are given.
    """
    if bool(execution) == bool(selection.filter()):
        raise Failure(
            f"{action} needs either one execution ID or filter options",
            hint=f"see: molecule execution {action} --help",
            code=ExitCode.WRONG_USAGE,
        )
    return not execution


def open_dead_letters(cluster: ClusterClient, query: Mapping[str, str]) -> "list[DeadLetterHead]":
    """Return all matching open dead letters, oldest first to preserve concurrency key order."""
    dead_letters: list[DeadLetterHead] = []
    parameters = {**query, "state": "open", "limit": _PAGE_SIZE, "fresh": "true"}
    while True:
        call = routes.LIST_DEAD_LETTERS.request("find dead letters", query=parameters)
        page = cluster.request(call).value
        dead_letters.extend(page["items"])
        if not page["next"]:
            return dead_letters[::-1]
        parameters["cursor"] = page["next"]


def run_bulk_action(
    action: str,
    filters: Mapping[str, str],
    bulk_options: BulkOptions,
    shared: CommonOptions,
    *,
    reason: str = "",
    options: Mapping[str, Any] | None = None,
) -> int:
    """Plan, confirm, start and follow a bulk action. Return the exit code of `report`."""
    body: dict[str, Any] = {"action": action, "filter": dict(filters), "rate": bulk_options.rate}
    body |= {"reason": reason, "options": dict(options or {})}
    if bulk_options.max:
        body["max"] = min(bulk_options.max, ITEMS_MAX)
    with shared.cluster() as cluster:
        plan_request = routes.START_BULK_ACTION.request(
            f"plan bulk {action}", body={**body, "plan": True}
        )
        planned = cluster.request(plan_request).value
        if action == REPAIR and not planned["items"]:
            output.print_status(f"no failure is open; {RESENDING}")
        if bulk_options.plan:
            _show_plan(planned, shared)
            return ExitCode.DONE
        if not planned["items"]:
            for effect in planned.get("effects", ()) if action == REPAIR else ():
                output.print_status(f"- {effect}")
            output.print_status(f"no matching items to {action}")
            return ExitCode.DONE
        for effect in planned["effects"]:
            output.print_status(f"- {effect}")
        if records := dict.fromkeys(
            filter(None, (s.get("record") for s in planned.get("samples", ())))
        ):
            output.print_status(f"the records include: {'; '.join(records)}")
        total = _total(action, planned, bulk_options)
        count = output.pluralize(total or planned["matching"], "item")
        confirm(
            f"{action.capitalize()} {count}{'' if total else ' and all further matches'}?",
            assume_yes=bulk_options.yes,
        )
        # Limit the action to the confirmed count, oldest first, to exclude items that arrived
        # since.
        body["max"] = planned["items"]
        progress = _start(cluster, body, waits=bulk_options.wait)
        names = [progress.get("id", "")]
        if total != planned["items"]:
            progress = _run_remaining(cluster, body, progress, total or sys.maxsize, names)
        elif total != bulk_options.max and planned.get("matching", 0) > planned["items"]:
            output.print_status("more items match: repeat the command when this action has ended")
        is_followed = action == REPAIR and bulk_options.wait
        return report(cluster, progress, names if is_followed else (), shared)


def report(
    cluster: ClusterClient, progress: "BulkShape", repairs: Sequence[str], shared: CommonOptions
) -> int:
    """Print a bulk action with the results of `repairs`. Return 1 if an item was rejected."""
    with polling_accepted_work(f"molecule bulk items {progress.get('id')}"):
        results = repair_results.follow(cluster, repairs)
    shown: dict[str, Any] = {**progress, **results}
    if repairs:
        shown["results"] = results
    if repairs and shared.output == "table":
        shown = {name: value for name, value in shown.items() if name not in ("done", "results")}
    output.show(shown, form=shared.output)
    if progress["refused"]:
        output.print_status(f"for the reasons, see: molecule bulk items {progress['id']}")
    return ExitCode.FAILED if progress["refused"] else repair_results.exit_code(results)


def _total(action: str, planned: "BulkShape", options: BulkOptions) -> int | None:
    """Return how many items the command handles, or None for more than the plan has counted."""
    if (
        action not in (*DEAD_LETTER_ACTIONS, REPAIR)
        or not options.wait
        or planned["items"] < ITEMS_MAX
    ):
        return planned["items"]
    if planned.get("is_partial"):
        return options.max or None
    return min(planned["matching"], options.max or sys.maxsize)


def _start(cluster: ClusterClient, body: Mapping[str, Any], *, waits: bool) -> "BulkShape":
    # The client chooses the ID, so a retry on another node refers to the same action.
    name = f"{body['action']}-{time.time_ns() // 1_000_000}-{secrets.token_hex(3)}"
    call = routes.START_BULK_ACTION.request(f"bulk {body['action']}", body={**body, "id": name})
    progress = cluster.request(call).value
    output.print_status(
        f"started {name} in the background; follow it with: molecule bulk follow {name}"
    )
    return follow_until_done(cluster, name) if waits else progress


def _run_remaining(
    cluster: ClusterClient,
    body: Mapping[str, Any],
    first: "BulkShape",
    total: int,
    names: list[str],
) -> "BulkShape":
    """Run actions for the dead letters after the first action's; return the last, with totals.

    A rejected dead letter stays open, so each action includes those that the previous one rejected.
    The ID of each action is added to `names`.
    """
    # A redriven row that fails again is a new dead letter, which must not be redriven in turn.
    until = min(first["begun_at_ms"], int(body["filter"].get("until", sys.maxsize)))
    body = {**body, "filter": {**body["filter"], "until": str(until)}}
    last, done = first, first["done"]
    while last["state"] == "done" and last["items"] == ITEMS_MAX and done + last["refused"] < total:
        if not last["done"]:
            output.print_status("the oldest items were all rejected, so the others were not tried")
            break
        try:
            last = _start(cluster, {**body, "max": min(total - done, ITEMS_MAX)}, waits=True)
        except Failure as failure:
            if failure.problem != "not_found":
                raise
            break
        done += last["done"]
        names.append(last.get("id", ""))
    return {**last, "items": last["items"] - last["done"] + done, "done": done}


@contextlib.contextmanager
def polling_accepted_work(command: str) -> Iterator[None]:
    """Report polling errors as an unknown outcome, because the accepted work continues.

    `command` is the command that resumes waiting.
    """
    try:
        yield
    except KeyboardInterrupt:
        output.print_status(f"the operation continues in the cluster; check it with: {command}")
        raise
    except Failure as failure:
        was_sent = failure.code is not ExitCode.WRONG_USAGE
        if was_sent and failure.problem not in _CONCLUSIVE_CODES:
            failure.code = ExitCode.OUTCOME_UNKNOWN
            failure.then = (
                f"{failure.then}\nthe operation continues in the cluster; check it with: {command}"
            ).strip()
        raise


def follow_until_done(cluster: ClusterClient, name: str) -> "BulkShape":
    """Poll a bulk action, printing its progress, and return its final state."""
    last_remaining = -1
    while True:
        call = routes.GET_BULK_ACTION.request(f"follow {name}", name, query={"fresh": "true"})
        with polling_accepted_work(f"molecule bulk follow {name}"):
            progress = cluster.request(call).value
        if progress["state"] != "running":
            return progress
        if progress["open"] != last_remaining:
            last_remaining, is_repair = progress["open"], progress.get("action") == REPAIR
            output.print_status(
                f"{progress['done']} {'started' if is_repair else 'done'}, "
                f"{progress['refused']} rejected, "
                f"{last_remaining} remaining"
            )
        pause(_POLL_INTERVAL_S)


def _show_plan(planned: "BulkShape", shared: CommonOptions) -> None:
    if shared.output != "table":
        output.show(planned, form=shared.output)
        return
    lists = ("kinds", "samples", "effects")
    output.print_fields({name: value for name, value in planned.items() if name not in lists})
    for effect in planned["effects"]:
        print(f"- {effect}")
    print()
    kinds = ("count", "process", "environment", "state", "step", "error_code")
    output.print_table(planned["kinds"], kinds)
    print()
    output.print_table(
        planned["samples"], ("id", "record", "process", "state", "step", "error", "reason", "track")
    )
