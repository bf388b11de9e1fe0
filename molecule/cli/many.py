"""Plan, confirm, start and follow a bulk action that the cluster runs in the background.

Invariant: the user sees the number of items and the possible effects before anything changes.
Interrupting the command leaves the action running, and its ID has already been printed.
"""

import contextlib
import secrets
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import ExitCode, Failure
from molecule.cli.options import Shared, chosen, confirm, instant_ms
from molecule.cli.waiting import pause

PATH: Final = "/api/v1/bulk-actions"
_LOOK_S: Final = 0.5
_OF_ITSELF: Final = ("not_found", "purged", "invalid_input")
"""Error codes that describe the resource being polled, and not the node that was asked."""


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Which:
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
        return chosen(
            process=self.process,
            environment=self.environment,
            state=self.state,
            step=self.step,
            since=self.since and str(instant_ms(self.since, "--since")),
            until=self.until and str(instant_ms(self.until, "--until")),
            error=self.error,
        )


@Parameter(name="*")
@dataclass(frozen=True, slots=True)
class Many:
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


NONE: Final = Which()
MANY: Final = Many()


def is_for_many(execution: str, which: Which, action: str) -> bool:
    """Return True if filters select the executions, or False if an ID does.

    Raises a usage `Failure` if both or neither are given.
    """
    if bool(execution) == bool(which.filter()):
        raise Failure(
            f"{action} needs either one execution ID or filter options",
            then=f"see: molecule execution {action} --help",
            code=ExitCode.WRONG_USAGE,
        )
    return not execution


def do(
    action: str,
    filters: Mapping[str, str],
    many: Many,
    shared: Shared,
    *,
    reason: str = "",
    options: Mapping[str, Any] | None = None,
) -> int:
    """Plan, confirm, start and follow a bulk action. Return 1 if any item was rejected."""
    body: dict[str, Any] = {"action": action, "filter": dict(filters), "rate": many.rate}
    body |= {"reason": reason, "options": dict(options or {})}
    if many.max:
        body["max"] = many.max
    with shared.cluster() as cluster:
        asked = Call(f"plan bulk {action}", "POST", PATH, body={**body, "plan": True})
        planned = cluster.ask(asked).value
        if many.plan:
            _show_plan(planned, shared)
            return ExitCode.DONE
        if not planned["items"]:
            output.talk(f"no matching items to {action}")
            return ExitCode.DONE
        for effect in planned["effects"]:
            output.talk(f"- {effect}")
        confirm(
            f"{action.capitalize()} {output.count(planned['items'], 'item')}?", is_sure=many.yes
        )
        # The client chooses the ID, so a retry on another node refers to the same action.
        name = f"{action}-{time.time_ns() // 1_000_000}-{secrets.token_hex(3)}"
        # Limit the action to the confirmed count, oldest first, to exclude items that arrived
        # since.
        body["max"] = planned["items"]
        call = Call(f"bulk {action}", "POST", PATH, body={**body, "id": name})
        told = cluster.ask(call).value
        output.talk(
            f"started {name} in the background; follow it with: molecule bulk follow {name}"
        )
        if many.wait:
            told = followed(cluster, name)
    output.show(told, form=shared.output)
    return ExitCode.FAILED if told["refused"] else ExitCode.DONE


@contextlib.contextmanager
def going_on(command: str) -> Iterator[None]:
    """Report polling errors as an unknown outcome, because the accepted work continues.

    `command` is the command that resumes waiting.
    """
    try:
        yield
    except KeyboardInterrupt:
        output.talk(f"the operation continues in the cluster; check it with: {command}")
        raise
    except Failure as failure:
        is_asked = failure.code is not ExitCode.WRONG_USAGE
        if is_asked and failure.problem not in _OF_ITSELF:
            failure.code = ExitCode.OUTCOME_UNKNOWN
            failure.then = (
                f"{failure.then}\nthe operation continues in the cluster; check it with: {command}"
            ).strip()
        raise


def followed(cluster: Cluster, name: str) -> dict[str, Any]:
    """Poll a bulk action, printing its progress, and return its final state."""
    said = -1
    while True:
        call = Call(f"follow {name}", "GET", f"{PATH}/{name}", query={"fresh": "true"})
        with going_on(f"molecule bulk follow {name}"):
            told: dict[str, Any] = cluster.ask(call).value
        if told["state"] != "running":
            return told
        if told["open"] != said:
            said = told["open"]
            output.talk(f"{told['done']} done, {told['refused']} rejected, {said} remaining")
        pause(_LOOK_S)


def _show_plan(planned: Mapping[str, Any], shared: Shared) -> None:
    if shared.output != "table":
        output.show(planned, form=shared.output)
        return
    lists = ("kinds", "samples", "effects")
    output.facts({name: value for name, value in planned.items() if name not in lists})
    for effect in planned["effects"]:
        print(f"- {effect}")
    print()
    kinds = ("count", "process", "environment", "state", "step", "error_code")
    output.table(planned["kinds"], kinds)
    print()
    output.table(planned["samples"], ("id", "process", "state", "step", "error", "reason", "track"))
