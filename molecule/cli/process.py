"""The `molecule process` commands: develop processes, and inspect and control deployed ones."""

from typing import Annotated, Any, Final, Literal

from cyclopts import App, Parameter

from molecule.cli import output
from molecule.cli.calls import Call
from molecule.cli.options import PAGE, SHARED, Page, Shared, confirm, given, milliseconds

app = App(name="process", help="Create, test, inspect, promote and pause processes.")
for _place, _name, _help in (
    (
        "molecule.cli.scaffold:new",
        "new",
        (
            "Create a starter process and a test case for it.\n\n"
            "Also creates environments/dev.yaml if the repository has no environment yet. "
            "Existing files are never changed."
        ),
    ),
    (
        "molecule.cli.authoring:lint",
        "lint",
        (
            "Check a repository for errors and likely mistakes.\n\n"
            "Each finding shows its file and line. Exits with 1 if there are errors."
        ),
    ),
    (
        "molecule.cli.rehearse:rehearse",
        "test",
        ("Run a repository's test cases without a cluster.\n\nExits with 1 if any case fails."),
    ),
    (
        "molecule.cli.dry_run:dry_run",
        "dry-run",
        (
            "Run a process, listing its writes instead of sending them.\n\n"
            "Reads are performed for real. Exits with 4 if --compare finds a difference."
        ),
    ),
    (
        "molecule.cli.version_diff:diff",
        "diff",
        (
            "Show the differences between two versions of a process.\n\n"
            "Without --from, the active version is compared with the folder given by --file, "
            "or else with the version that it replaced. Exits with 4 if the versions differ."
        ),
    ),
    (
        "molecule.cli.version_actions:promote",
        "promote",
        (
            "Activate in one environment the version that is active in another.\n\n"
            "Executions that have already started keep their version."
        ),
    ),
    (
        "molecule.cli.version_actions:rollback",
        "rollback",
        (
            "Reactivate the previous version of a process.\n\n"
            "Each further rollback goes back one more version. Executions that have already "
            "started keep their version."
        ),
    ),
    ("molecule.cli.authoring:schema", "schema", "Print the JSON Schema of process or test files."),
):
    app.command(_place, name=_name, help=_help)

_PATH: Final = "/api/v1/processes"
_WHERE: Final = "Environment of the process. Required if it is deployed to more than one."
_COLUMNS: Final = (
    *("process", "environment", "version", "has_trigger", "trigger_state", "trigger_node"),
    *("trigger_failures", "pause_mode", "activated_at_ms"),
)
_STEERED: Final = ("process", "environment", "pause_mode", "paused_by", "pause_reason")
_LOGGING: Final = ("process", "environment", "log_level", "log_level_until_ms")
_Process = Annotated[str, Parameter(help="Name of the process.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only processes in this environment.")] = "",
    page: Page = PAGE,
    shared: Shared = SHARED,
) -> None:
    """List deployed processes."""
    query = given(environment=environment) | page.query()
    shared.tell(Call("list processes", "GET", _PATH, query=query), columns=_COLUMNS)


@app.command
def show(process: _Process, *, shared: Shared = SHARED) -> None:
    """Show a process's versions and the environments it is deployed to."""
    shared.tell(Call(f"show {process}", "GET", f"{_PATH}/{process}"))


@app.command
def pause(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    shared: Shared = SHARED,
) -> None:
    """Stop starting executions of a process.

    Running executions continue. Accepted ones wait until you run `molecule process resume`.
    """
    _act("pause", process, given(environment=environment, reason=reason), shared)


@app.command
def freeze(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    shared: Shared = SHARED,
) -> None:
    """Pause a process and also suspend its running executions before their next step.

    `molecule process resume` continues each execution from that point.
    """
    _act("freeze", process, given(environment=environment, reason=reason), shared)


@app.command
def stop(
    process: _Process,
    *,
    now: Annotated[
        bool,
        Parameter(
            help=(
                "Interrupt steps that are in progress. Without --now or --cancel, this is the "
                "same as `freeze`."
            )
        ),
    ] = False,
    cancel: Annotated[
        bool,
        Parameter(
            help=(
                "End running executions as CANCELLED, instead of keeping their position for "
                "`resume`."
            )
        ),
    ] = False,
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: Shared = SHARED,
) -> None:
    """Stop all running executions of a process.

    An effect that is interrupted becomes in doubt, and is not repeated automatically.
    """
    confirm(f"Stop {process}? Requests in progress become in-doubt effects.", is_sure=yes)
    body: dict[str, Any] = given(environment=environment, reason=reason)
    _act("stop" if now or cancel else "freeze", process, body | {"cancel": cancel}, shared)


@app.command
def resume(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")] = "",
    shared: Shared = SHARED,
) -> None:
    """Resume a paused, frozen or stopped process."""
    _act("resume", process, given(environment=environment, reason=reason), shared)


@app.command
def log_level(
    process: _Process,
    level: Annotated[
        Literal["debug", "info", "warning", "error", "off"],
        Parameter(
            help="Lowest level to log. `debug` logs every step, and `off` removes the override."
        ),
    ],
    *,
    for_: Annotated[
        str,
        Parameter(name="--for", help="How long the override lasts, at most one day. Default: 10m."),
    ] = "10m",
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")] = "",
    shared: Shared = SHARED,
) -> None:
    """Temporarily change the log level of a process on all nodes."""
    body = {"level": level, "for_ms": milliseconds(for_, "--for")}
    _act("log-level", process, body | given(environment=environment, reason=reason), shared)


@app.command
def settle_key(
    process: _Process,
    key: Annotated[
        str, Parameter(help="The concurrency key, as shown by `molecule process show`.")
    ],
    *,
    environment: Annotated[str, Parameter(help=_WHERE)] = "",
    shared: Shared = SHARED,
) -> None:
    """Release a concurrency key that is held for dead letters, once they are resolved."""
    _act("settle-key", process, given(concurrency_key=key, environment=environment), shared)


def _act(verb: str, process: str, body: dict[str, Any], shared: Shared) -> None:
    """Send a process action. Table output shows only the fields that the action changes."""
    call = Call(
        f"{verb} {process}",
        "POST",
        f"{_PATH}/{process}/{verb}",
        body=body,
        is_repeatable=verb not in ("settle-key", "stop"),
    )
    with shared.cluster() as cluster:
        told = cluster.ask(call).value
    if shared.output == "table" and told.get("deployments"):
        output.table(told["deployments"], _LOGGING if verb == "log-level" else _STEERED)
    else:
        output.show(told, form=shared.output)
