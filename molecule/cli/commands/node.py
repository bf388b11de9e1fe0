"""The `molecule node` commands: inspect, drain and restart nodes."""

import asyncio
from collections.abc import Sequence
from typing import TYPE_CHECKING, Annotated, Final, Literal

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.bulk_actions import polling_accepted_work
from molecule.cli.client.failures import Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty, parse_duration_ms
from molecule.cli.client.polling import PollTimeout, poll_until
from molecule.client import routes

if TYPE_CHECKING:
    from molecule.model.responses.administration.cluster import NodeShape

app = App(name="node", help="List, inspect and drain nodes.")

_SLACK_S: Final = 30.0
"""Extra wait after the drain timeout, for final acknowledgements and a possible election."""
_COLUMNS: Final = (
    "id",
    "up",
    "leader",
    "voter",
    "witness",
    "draining",
    "unhealthy",
    "slots",
    "held",
    "labels",
    "http_address",
    "software",
    "safe_to_restart",
    "cannot_reach",
)
_Reason = Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")]
_PLAN_COLUMNS: Final = ("execution", "environment", "process", "goes_to", "why")
_LOG_COLUMNS: Final = ("ts", "level", "role", "msg", "process", "execution", "code", "detail")
_Node = Annotated[str, Parameter(help="Name of the node.")]


@app.command(name="list")
def list_(*, shared: CommonOptions = SHARED) -> None:
    """List the nodes of the cluster."""
    page = shared.request(routes.LIST_NODES.request("list nodes"))
    output.show(page, form=shared.output, columns=node_columns(page["items"]))


def node_columns(nodes: "Sequence[NodeShape]") -> tuple[str, ...]:
    """Return the columns of a node table. Locations and stalls are shown only if there are any."""
    located = ("location", "standby") if any(node.get("standby") for node in nodes) else ()
    stalled = ("stalled",) if any(node.get("stalled") for node in nodes) else ()
    return (_COLUMNS[0], *located, *_COLUMNS[1:], *stalled)


@app.command
def show(node: _Node, *, shared: CommonOptions = SHARED) -> None:
    """Show a node's identity, labels and assigned work."""
    shared.request_and_print(routes.GET_NODE.request(f"show {node}", node))


@app.command
def drain(
    node: _Node,
    *,
    timeout: Annotated[
        str,
        Parameter(
            help=(
                "How long executions may keep running to reach a safe stopping point before "
                "they are interrupted. Default: 60s."
            )
        ),
    ] = "60s",
    plan: Annotated[
        bool, Parameter(help="Show which work would move to which node, without draining.")
    ] = False,
    wait: Annotated[
        bool,
        Parameter(
            help=(
                "Wait until the node has no work left (default). Use `--wait=no` to return at once."
            )
        ),
    ] = True,
    reason: _Reason = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Stop assigning work to a node and move its current work to other nodes.

    The node stays drained until you run `molecule node undrain`.
    """
    timeout_ms = parse_duration_ms(timeout, "--timeout")
    with shared.cluster() as cluster:
        if plan:
            _show_plan(cluster, node, shared)
            return
        value = drain_until_empty(cluster, node, timeout_ms=timeout_ms, wait=wait, reason=reason)
    output.show(value, form=shared.output)


@app.command
def undrain(node: _Node, *, reason: _Reason = "", shared: CommonOptions = SHARED) -> None:
    """Allow a drained node to accept work again."""
    body = non_empty(reason=reason)
    shared.request_and_print(routes.UNDRAIN_NODE.request(f"undrain {node}", node, body=body))


@app.command
def log(
    node: _Node,
    *,
    level: Annotated[
        Literal["info", "warning", "error"], Parameter(help="Lowest level to show. Default: info.")
    ] = "info",
    limit: Annotated[int, Parameter(help="Number of lines, at most 1000. Default: 100.")] = 100,
    shared: CommonOptions = SHARED,
) -> None:
    """Show the latest log lines of a voter."""
    query = {"level": level, "limit": str(limit)}
    call = routes.GET_NODE_LOG.request(f"read the log of {node}", node, query=query)
    shared.request_and_print(call, columns=_LOG_COLUMNS)


@app.command
def restart(
    node: _Node,
    *,
    force: Annotated[
        bool, Parameter(help="Restart even if the cluster cannot work without this node.")
    ] = False,
    timeout: Annotated[
        str, Parameter(help="How long to wait for the node to return. Default: 3m.")
    ] = "3m",
    shared: CommonOptions = SHARED,
) -> None:
    """Restart a voter's node process and workers, and wait until it is back.

    The node hands over its work first. It does not read its configuration file again.
    """
    within_s = parse_duration_ms(timeout, "--timeout") / 1000
    read = routes.GET_NODE.request(f"show {node}", node, query={"fresh": "true"})
    with shared.cluster() as cluster:
        # A site may withhold the message of its own refusal, but shares this reason.
        if not force and not (before := cluster.request(read).value)["safe_to_restart"]:
            why = before["restart_because"]
            raise Failure(
                f"{node} is not safe to restart", why=why, hint="add --force to accept that"
            )
        call = routes.RESTART_NODE.request(f"restart {node}", node, body={"force": force})
        incarnation = cluster.request(call).value["incarnation"]

        async def check() -> "NodeShape | None":
            try:
                value = (await asyncio.to_thread(cluster.request, read)).value
            except Failure:
                return None  # The node may be the only one, or hold the link to the hub.
            return value if value["up"] and value["incarnation"] > incarnation else None

        try:
            after = asyncio.run(poll_until(check, what=node, within_s=within_s, pause_s=0.5))
        except PollTimeout:
            raise Failure(
                f"{node} has not returned within {timeout}",
                hint=f"check it with: molecule node show {node}",
            ) from None
    output.show(after, form=shared.output)


def drain_until_empty(
    cluster: ClusterClient, node: str, *, timeout_ms: int, wait: bool = True, reason: str = ""
) -> "NodeShape":
    """Start a drain, optionally wait until the node is empty, and return the node's state."""
    body = {"timeout_ms": timeout_ms, **non_empty(reason=reason)}
    value = cluster.request(routes.DRAIN_NODE.request(f"drain {node}", node, body=body)).value
    if not wait:
        return value
    return _wait_until_drained(cluster, node, value, within_s=timeout_ms / 1000 + _SLACK_S)


def _show_plan(cluster: ClusterClient, node: str, shared: CommonOptions) -> None:
    call = routes.PLAN_DRAIN.request(f"plan to drain {node}", node)
    plan = cluster.request(call).value
    if shared.output != "table":
        output.show(plan, form=shared.output)
        return
    lists = ("executions", "triggers")
    output.print_fields({name: value for name, value in plan.items() if name not in lists})
    print()
    output.print_table([*plan["triggers"], *plan["executions"]], _PLAN_COLUMNS)


def _wait_until_drained(
    cluster: ClusterClient, node: str, value: "NodeShape", *, within_s: float
) -> "NodeShape":
    last_reported = -1

    async def check() -> "NodeShape | None":
        nonlocal value, last_reported
        if last_reported >= 0:
            query = {"fresh": "true"}
            call = routes.GET_NODE.request(f"show {node}", node, query=query)
            with polling_accepted_work(f"molecule node show {node}"):
                value = (await asyncio.to_thread(cluster.request, call)).value
        if value["drained"]:
            return value
        if not value["up"] or not value["draining"]:
            raise Failure(
                f"drain {node}: the node was {'lost' if not value['up'] else 'undrained'} "
                "during the drain",
                hint=f"check it with: molecule node show {node}",
            )
        if last_reported != value["held"]:
            last_reported = value["held"]
            output.print_status(
                f"{node} still has {last_reported} executions and {value['triggers']} triggers"
            )
        return None

    try:
        drained = asyncio.run(poll_until(check, what=f"{node} to be drained", within_s=within_s))
    except PollTimeout as error:
        raise Failure(
            f"drain {node}: the node still has {value['held']} executions",
            why=str(error),
            hint=f"the drain continues; check it with: molecule node show {node}",
        ) from None
    output.print_status(f"{node} is drained")
    return drained
