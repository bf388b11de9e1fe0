"""The `molecule trigger` commands: show trigger status and apply operator overrides."""

from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    CommonOptions,
    PageOptions,
    non_empty,
    resolve_relative_time,
)
from molecule.client import routes
from molecule.client.routes import Route

app = App(name="trigger", help="Inspect, pause, fire and rewind triggers.")

_COLUMNS: Final = (
    *("environment", "process", "state", "node", "last_success_at_ms", "lag", "failures"),
    *("last_error_code", "last_error", "refusing", "refusals", "last_refusal"),
    *("last_duplicate", "last_warning", "paused_by"),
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
    search: Annotated[str, Parameter(help="Show only processes whose name contains this.")] = "",
    state: Annotated[str, Parameter(help="Show only these states, such as failing,waiting.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List triggers with their state, node, last success, last error and last refused input."""
    query = non_empty(environment=environment, search=search, state=state) | page.query()
    call = routes.LIST_TRIGGERS.request("list triggers", query=query)
    shared.request_and_print(call, columns=_COLUMNS)


@app.command
def show(
    process: _Process, *, environment: _Environment = "dev", shared: CommonOptions = SHARED
) -> None:
    """Show the trigger of a process."""
    shared.request_and_print(routes.GET_TRIGGER.request(f"show {process}", environment, process))


@app.command
def openapi(
    *,
    environment: Annotated[str, Parameter(help="Environment. Default: dev.")] = "dev",
    via_site: Annotated[
        str, Parameter(help="Describe the listeners that this hub relays to a site.")
    ] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Print the OpenAPI description of an environment's HTTP listeners."""
    query = non_empty(via_site=via_site, fresh="true")
    call = routes.GET_OPENAPI.request(f"describe {environment}", environment, query=query)
    with shared.cluster() as cluster:
        document, urls = cluster.request(call).value, cluster.context.urls
    # A relative URL means nothing in a file.
    servers = [{"url": url.rstrip("/") + document["servers"][0]["url"]} for url in urls]
    output.show(
        {**document, "servers": servers}, form="yaml" if shared.output == "yaml" else "json"
    )


@app.command
def pause(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Pause the trigger of a process.

    The trigger stays paused across failovers and deployments until you resume it. Executions that
    were already accepted continue.
    """
    _send_action(routes.PAUSE_TRIGGER, process, environment, non_empty(reason=reason), shared)


@app.command
def resume(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume a paused trigger from the last item that it consumed.

    A schedule treats the times during the pause as missed.
    """
    _send_action(routes.RESUME_TRIGGER, process, environment, non_empty(reason=reason), shared)


@app.command
def fire(
    process: _Process,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Fire a schedule trigger once now, without affecting its regular schedule."""
    _send_action(routes.FIRE_TRIGGER, process, environment, non_empty(reason=reason), shared)
    if shared.output == "table":
        # The trigger's status looks the same as before, because the execution starts afterwards.
        output.print_status(
            f"fired {process} in {environment}; see its execution with: "
            f"molecule execution list --process {process} --environment {environment}"
        )


@app.command
def rewind(
    process: _Process,
    *,
    to: Annotated[
        str,
        Parameter(
            help=(
                "Position to rewind to. For a schedule: `2h` (ago) or a timestamp. For "
                "sql.watch: a watermark value, or `beginning`. For singer.tap: `beginning`. For a "
                "watched folder: the name of one failed file, which is read again."
            )
        ),
    ],
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Rewind a trigger to an earlier position.

    Everything after that position is submitted again as new executions, which repeat their effects.
    """
    body = {"to": resolve_relative_time(to), **non_empty(reason=reason)}
    _send_action(routes.REWIND_TRIGGER, process, environment, body, shared)


def _send_action(
    route: Route, process: str, environment: str, body: dict[str, Any], shared: CommonOptions
) -> None:
    call = route.request(f"{route.verb} {process}", environment, process, body=body)
    shared.request_and_print(call)
