"""The `molecule queue` commands: inspect and control queues and `collect` lists."""

from typing import Annotated, Final

from cyclopts import App, Parameter

from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, confirm, non_empty
from molecule.client import routes
from molecule.client.routes import Route

app = App(name="queue", help="Inspect, pause and purge queues.")

_QUEUE_COLUMNS: Final = (
    "environment",
    "queue",
    "items",
    "taken",
    "oldest_at_ms",
    "collects",
    "until_ms",
    "paused",
)
_ITEM_COLUMNS: Final = ("item", "value", "key", "put_at_ms", "due_at_ms", "tries", "execution")
_Queue = Annotated[str, Parameter(help="Name of the queue.")]


@app.command(name="list")
def list_(
    *,
    environment: Annotated[str, Parameter(help="Show only queues in this environment.")] = "",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the queues that contain items."""
    query = non_empty(environment=environment)
    call = routes.LIST_QUEUES.request("list queues", query=query | page.query())
    shared.request_and_print(call, columns=_QUEUE_COLUMNS)


@app.command
def show(
    queue: _Queue,
    *,
    environment: Annotated[str, Parameter(help="Environment of the queue. Default: dev.")] = "dev",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the items in a queue, oldest first."""
    call = routes.LIST_QUEUE_ITEMS.request(f"show {queue}", environment, queue, query=page.query())
    shared.request_and_print(call, columns=_ITEM_COLUMNS)


_Environment = Annotated[str, Parameter(help="Environment of the queue. Default: dev.")]
_Reason = Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")]


@app.command
def pause(
    queue: _Queue,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Pause a queue. Consumers see it as empty, but producers can still add items."""
    _send_action(routes.PAUSE_QUEUE, queue, environment, reason, shared)


@app.command
def resume(
    queue: _Queue,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume a paused queue. Its items are delivered in order."""
    _send_action(routes.RESUME_QUEUE, queue, environment, reason, shared)


@app.command
def purge(
    queue: _Queue,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    yes: Annotated[bool, Parameter(help="Skip the confirmation prompt.")] = False,
    shared: CommonOptions = SHARED,
) -> None:
    """Permanently delete all items in a queue that no execution has taken."""
    confirm(
        f"Permanently delete all waiting items of queue {queue} in {environment}?", assume_yes=yes
    )
    _send_action(routes.PURGE_QUEUE, queue, environment, reason, shared)


def _send_action(
    route: Route, queue: str, environment: str, reason: str, shared: CommonOptions
) -> None:
    body = non_empty(reason=reason)
    shared.request_and_print(route.request(f"{route.verb} {queue}", environment, queue, body=body))
