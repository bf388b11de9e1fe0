"""The `molecule connection` commands: inspect and test connections, and set overrides."""

from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli import output
from molecule.cli.calls import Call
from molecule.cli.failures import Failure
from molecule.cli.options import PAGE, SHARED, Page, Shared, given, milliseconds

app = App(name="connection", help="Inspect, test, pause and rate-limit connections.")

_PATH: Final = "/api/v1/connections"
_COLUMNS: Final = (
    "environment",
    "connection",
    "breaker_state",
    "steered",
    "waiting",
    "let_through",
    "waited_ms",
)
_Connection = Annotated[str, Parameter(help="Name of the connection.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only connections in this environment.")] = "",
    page: Page = PAGE,
    shared: Shared = SHARED,
) -> None:
    """List the connections that deployed processes use."""
    query = given(environment=environment)
    shared.tell(
        Call("list connections", "GET", _PATH, query=query | page.query()), columns=_COLUMNS
    )


@app.command
def show(
    connection: _Connection,
    *,
    environment: Annotated[
        str, Parameter(help="Environment of the connection. Default: dev.")
    ] = "dev",
    shared: Shared = SHARED,
) -> None:
    """Show whether a connection accepts calls and how many executions are waiting for it."""
    path = f"{_PATH}/{environment}/{connection}"
    shared.tell(Call(f"show {connection}", "GET", path))


_TESTED: Final = ("node", "result", "duration_us", "seen", "error_code", "error")


@app.command(name="test")
def ask_target(
    connection: _Connection,
    *,
    environment: Annotated[
        str, Parameter(help="Environment of the connection. Default: dev.")
    ] = "dev",
    shared: Shared = SHARED,
) -> None:
    """Test whether every node can reach the connection's target system.

    Exits with 1 if the test fails on any node.
    """
    call = Call(f"test {connection}", "POST", f"{_PATH}/{environment}/{connection}/test", body={})
    with shared.cluster() as cluster:
        answer = cluster.ask(call)
    output.show(answer.value, form=shared.output, columns=_TESTED)
    failed = [each["node"] for each in answer.value["items"] if each["result"] != "ok"]
    if failed:
        raise Failure(
            f"the test of {connection} failed on {', '.join(failed)}",
            then="fix the error shown for each node, then test again",
        )


_Environment = Annotated[str, Parameter(help="Environment of the connection. Default: dev.")]
_Reason = Annotated[
    str, Parameter(help="Reason, shown on waiting executions and by `molecule cluster changes`.")
]


@app.command
def pause(
    connection: _Connection,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Pause all calls through a connection, cluster-wide.

    Executions that need the connection wait without occupying a worker slot.
    """
    _steer("pause", connection, environment, given(reason=reason), shared)


@app.command
def resume(
    connection: _Connection,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Resume a paused connection. Waiting executions continue in order, ramping up gradually."""
    _steer("resume", connection, environment, given(reason=reason), shared)


@app.command
def trip(
    connection: _Connection,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Open the connection's circuit breaker manually. It stays open until `reset`."""
    _steer("trip", connection, environment, given(reason=reason), shared)


@app.command
def reset(
    connection: _Connection,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Close the connection's circuit breaker, however it was opened.

    Waiting executions continue in order, ramping up gradually.
    """
    _steer("reset", connection, environment, given(reason=reason), shared)


@app.command
def limit(
    connection: _Connection,
    calls: Annotated[
        int,
        Parameter(
            help="Maximum number of calls per --per interval. 0 restores the configured limit."
        ),
    ],
    *,
    per: Annotated[str, Parameter(help="Length of the interval. Default: 1s.")] = "1s",
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: Shared = SHARED,
) -> None:
    """Temporarily override the connection's rate limit."""
    body = {"limit": calls, "per_ms": milliseconds(per, "--per"), **given(reason=reason)}
    _steer("limit", connection, environment, body, shared)


def _steer(
    lever: str, connection: str, environment: str, body: dict[str, Any], shared: Shared
) -> None:
    path = f"{_PATH}/{environment}/{connection}/{lever}"
    shared.tell(Call(f"{lever} {connection}", "POST", path, body=body))
