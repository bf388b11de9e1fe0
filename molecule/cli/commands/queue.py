"""The `molecule queue` commands: inspect and control queues and `collect` lists."""

from typing import Annotated, Final
from urllib.parse import quote

from cyclopts import App, Parameter

from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.options import PAGE, SHARED, CommonOptions, PageOptions, confirm, non_empty

app = App(name="queue", help="Inspect, pause and purge queues.")

_PATH: Final = "/api/v1/queues"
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
    shared.request_and_print(
        ApiRequest("list queues", "GET", _PATH, query=query | page.query()), columns=_QUEUE_COLUMNS
    )


@app.command
def show(
    queue: _Queue,
    *,
    environment: Annotated[str, Parameter(help="Environment of the queue. Default: dev.")] = "dev",
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the items in a queue, oldest first."""
    path = f"{_PATH}/{quote(environment, safe='')}/{quote(queue, safe='')}"
    shared.request_and_print(
        ApiRequest(f"show {queue}", "GET", path, query=page.query()), columns=_ITEM_COLUMNS
    )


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
    _send_action("pause", queue, environment, reason, shared)


@app.command
def resume(
    queue: _Queue,
    *,
    environment: _Environment = "dev",
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Resume a paused queue. Its items are delivered in order."""
    _send_action("resume", queue, environment, reason, shared)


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
    _send_action("purge", queue, environment, reason, shared)


def _send_action(
    verb: str, queue: str, environment: str, reason: str, shared: CommonOptions
) -> None:
    path = f"{_PATH}/{quote(environment, safe='')}/{quote(queue, safe='')}/{verb}"
    # A retried purge would also delete items added after the first one.
    is_repeatable = verb != "purge"
    body = non_empty(reason=reason)
    shared.request_and_print(
        ApiRequest(f"{verb} {queue}", "POST", path, body=body, is_repeatable=is_repeatable)
    )
