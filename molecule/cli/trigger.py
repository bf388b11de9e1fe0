"""The `molecule trigger` commands: show trigger status and apply operator overrides."""

from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.calls import Call
from molecule.cli.options import PAGE, SHARED, Page, Shared, given, instant

app = App(name="trigger", help="Inspect, pause, fire and rewind triggers.")

_PATH: Final = "/api/v1/triggers"
_COLUMNS: Final = (
    *("environment", "process", "state", "node", "last_success_at_ms", "lag", "failures"),
    *("last_error", "paused_by"),
)
_Environment = Annotated[str, Parameter(help="Environment of the process. Default: dev.")]
_Reason = Annotated[
    str, Parameter(help="Reason, shown with the trigger and by `molecule cluster changes`.")
]
_Process = Annotated[str, Parameter(help="Name of the process that has the trigger.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only triggers in this environment.")] = "",
    page: Page = PAGE,
    shared: Shared = SHARED,
) -> None:
    """List triggers with their state, node, last success and last error."""
    query = given(environment=environment) | page.query()
    shared.tell(Call("list triggers", "GET", _PATH, query=query), columns=_COLUMNS)


@app.command
def show(process: _Process, *, environment: _Environment = "dev", shared: Shared = SHARED) -> None:
    """Show the trigger of a process."""
    shared.tell(Call(f"show {process}", "GET", f"{_PATH}/{environment}/{process}"))


@app.command
def pause(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Pause the trigger of a process.

    The trigger stays paused across failovers and deployments until you resume it. Executions that
    were already accepted continue.
    """
    _steer("pause", process, environment, given(reason=reason), shared)


@app.command
def resume(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Resume a paused trigger from the last item that it consumed.

    A schedule treats the times during the pause as missed.
    """
    _steer("resume", process, environment, given(reason=reason), shared)


@app.command
def fire(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Fire a schedule trigger once now, without affecting its regular schedule."""
    _steer("fire", process, environment, given(reason=reason), shared)


@app.command
def rewind(
    process: _Process,
    *,
    to: Annotated[
        str,
        Parameter(
            help=(
                "Position to rewind to. For a schedule: `2h` (ago) or a timestamp. For "
                "sql.watch: a watermark value, or `beginning`."
            )
        ),
    ],
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Rewind a trigger to an earlier position.

    Everything after that position is submitted again as new executions, which repeat their effects.
    """
    body = {"to": instant(to), **given(reason=reason)}
    _steer("rewind", process, environment, body, shared)


def _steer(verb: str, process: str, environment: str, body: dict[str, Any], shared: Shared) -> None:
    path = f"{_PATH}/{environment}/{process}/{verb}"
    is_repeatable = verb in ("pause", "resume")
    call = Call(f"{verb} {process}", "POST", path, body=body, is_repeatable=is_repeatable)
    shared.tell(call)
