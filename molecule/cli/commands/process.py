"""The `molecule process` commands: develop processes, and inspect and control deployed ones."""

from typing import TYPE_CHECKING, Annotated, Any, Final, Literal

from cyclopts import App, Parameter

from molecule.cli.authoring import guarantee_output
from molecule.cli.client import output
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    CommonOptions,
    PageOptions,
    confirm,
    non_empty,
    parse_duration_ms,
)
from molecule.client import routes
from molecule.client.routes import Route

if TYPE_CHECKING:
    from molecule.model.responses.processes import ProcessShape

app = App(name="process", help="Create, test, inspect, promote and pause processes.")
for _place, _name, _help in (
    (
        "molecule.cli.authoring.scaffold:new",
        "new",
        (
            "Create a starter process and a test case for it.\n\n"
            "Also creates environments/dev.yaml if the repository has no environment yet. "
            "Existing files are never changed."
        ),
    ),
    (
        "molecule.cli.authoring.templates:copy_template",
        "template",
        (
            "Copy a complete flow into a repository.\n\n"
            "`order-to-cash` connects a shop with an ERP. It also adds their profiles and "
            "connections, as `molecule connector add` does."
        ),
    ),
    (
        "molecule.cli.authoring.lint:lint",
        "lint",
        (
            "Check a repository for errors and likely mistakes.\n\n"
            "Each finding shows its file and line. Exits with 1 if there are errors."
        ),
    ),
    (
        "molecule.cli.authoring.language_upgrade:upgrade",
        "upgrade",
        (
            "Rewrite a repository's files in today's language.\n\n"
            "Behavior and comments stay the same, and each change is listed. Exits with 1 if a "
            "line must be changed by hand."
        ),
    ),
    (
        "molecule.cli.authoring.graph:graph",
        "graph",
        (
            "Print a process as a Mermaid flowchart.\n\n"
            "Reads the files in a repository folder, which needs no cluster. With "
            "--environment, draws the version that is deployed there."
        ),
    ),
    (
        "molecule.cli.authoring.run_tests:rehearse",
        "test",
        ("Run a repository's test cases without a cluster.\n\nExits with 1 if any case fails."),
    ),
    (
        "molecule.cli.authoring.dry_run:dry_run",
        "dry-run",
        (
            "Run a process, listing its writes instead of sending them.\n\n"
            "Reads are performed for real. Exits with 4 if --compare finds a difference."
        ),
    ),
    (
        "molecule.cli.authoring.replay:replay",
        "replay",
        (
            "Show what a change would have done to recent executions.\n\n"
            "Nothing is written. Exits with 1 if an execution would now fail, 4 if one differs, "
            "and 3 if one could not be replayed."
        ),
    ),
    (
        "molecule.cli.authoring.version_diff:diff",
        "diff",
        (
            "Show the differences between two versions of a process.\n\n"
            "Without --from, the active version is compared with the folder given by --file, "
            "or else with the version that it replaced. Exits with 4 if the versions differ."
        ),
    ),
    (
        "molecule.cli.authoring.promotion:promote",
        "promote",
        (
            "Activate in one environment the version that is active in another.\n\n"
            "Executions that have already started keep their version."
        ),
    ),
    (
        "molecule.cli.authoring.promotion:rollback",
        "rollback",
        (
            "Reactivate the previous version of a process.\n\n"
            "Each further rollback goes back one more version. Executions that have already "
            "started keep their version."
        ),
    ),
    (
        "molecule.cli.access.promotion:history",
        "history",
        "Show who deployed what, who approved it, and why.",
    ),
    (
        "molecule.cli.authoring.undeploy:delete",
        "delete",
        (
            "Undeploy a process from an environment.\n\n"
            "Its trigger stops and new submissions are refused. Accepted executions finish on "
            "their version, and its history is kept."
        ),
    ),
    (
        "molecule.cli.authoring.lint:schema",
        "schema",
        "Print the JSON Schema of process or test files.",
    ),
):
    app.command(_place, name=_name, help=_help)

_ENVIRONMENT_HELP: Final = (
    "Environment of the process. Required if it is deployed to more than one."
)
_COLUMNS: Final = (
    *("process", "environment", "version", "has_trigger", "trigger_state", "trigger_node"),
    *("trigger_failures", "pause_mode", "activated_at_ms", "actor"),
)
_PAUSE_COLUMNS: Final = ("process", "environment", "pause_mode", "paused_by", "pause_reason")
_LOG_LEVEL_COLUMNS: Final = ("process", "environment", "log_level", "log_level_until_ms")
_Process = Annotated[str, Parameter(help="Name of the process.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only processes in this environment.")] = "",
    search: Annotated[str, Parameter(help="Show only processes whose name contains this.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List deployed processes."""
    query = non_empty(environment=environment, search=search) | page.query()
    call = routes.LIST_PROCESSES.request("list processes", query=query)
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(process: _Process, *, shared: CommonOptions = SHARED) -> None:
    """Show a process's versions, the environments it is deployed to, and its guarantees."""
    with shared.cluster() as cluster:
        described = cluster.request(routes.GET_PROCESS.request(f"show {process}", process)).value
        output.show(described, form=shared.output)
        if shared.output == "table" and shared.site is None:
            for line in guarantee_output.of_active_versions(cluster, described):
                print(line)


@app.command
def pause(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Stop starting executions of a process.

    Running executions continue. Accepted ones wait until you run `molecule process resume`.
    """
    body = non_empty(environment=environment, reason=reason)
    _send_action(routes.PAUSE_PROCESS, process, body, shared)


@app.command
def freeze(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Pause a process and also suspend its running executions before their next step.

    `molecule process resume` continues each execution from that point.
    """
    body = non_empty(environment=environment, reason=reason)
    _send_action(routes.FREEZE_PROCESS, process, body, shared)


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
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown with the process.")] = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Stop all running executions of a process.

    An effect that is interrupted becomes in doubt, and is not repeated automatically.
    """
    confirm(f"Stop {process}? Requests in progress become in-doubt effects.", assume_yes=yes)
    body: dict[str, Any] = non_empty(environment=environment, reason=reason)
    if now or cancel:
        _send_action(routes.STOP_PROCESS, process, body | {"cancel": cancel}, shared)
    else:
        _send_action(routes.FREEZE_PROCESS, process, body, shared)


@app.command
def resume(
    process: _Process,
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume a paused, frozen or stopped process."""
    body = non_empty(environment=environment, reason=reason)
    _send_action(routes.RESUME_PROCESS, process, body, shared)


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
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    reason: Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Temporarily change the log level of a process on all nodes."""
    body: dict[str, Any] = {"level": level, "for_ms": parse_duration_ms(for_, "--for")}
    body |= non_empty(environment=environment, reason=reason)
    _send_action(routes.SET_LOG_LEVEL, process, body, shared)


@app.command
def release_key(
    process: _Process,
    key: Annotated[
        str, Parameter(help="The concurrency key, as shown by `molecule process show`.")
    ],
    *,
    environment: Annotated[str, Parameter(help=_ENVIRONMENT_HELP)] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Release a concurrency key that is held for dead letters, once they are resolved."""
    body = non_empty(concurrency_key=key, environment=environment)
    _send_action(routes.RELEASE_KEY, process, body, shared)


def _send_action(
    route: "Route[ProcessShape]", process: str, body: dict[str, Any], shared: CommonOptions
) -> None:
    """Send a process action. Table output shows only the fields that the action changes."""
    call = route.request(f"{route.verb} {process}", process, body=body)
    result = shared.request(call)
    if shared.output == "table" and result.get("deployments"):
        columns = _LOG_LEVEL_COLUMNS if route is routes.SET_LOG_LEVEL else _PAUSE_COLUMNS
        output.print_table(result["deployments"], columns)
    else:
        output.show(result, form=shared.output)
