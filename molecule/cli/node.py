"""The `molecule node` commands: list, show, drain and undrain nodes."""

import asyncio
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli import output
from molecule.cli.calls import Call, Cluster
from molecule.cli.failures import Failure
from molecule.cli.many import going_on
from molecule.cli.options import SHARED, Shared, given, milliseconds
from molecule.cli.waiting import NotInTime, until

app = App(name="node", help="List, inspect and drain nodes.")

_PATH: Final = "/api/v1/nodes"
_SLACK_S: Final = 30.0
"""Extra wait after the drain timeout, for final acknowledgements and a possible election."""
COLUMNS: Final = (
    "id",
    "up",
    "leader",
    "voter",
    "draining",
    "slots",
    "held",
    "labels",
    "http_address",
    "software",
    "safe_to_restart",
)
_Reason = Annotated[str, Parameter(help="Reason, shown by `molecule cluster changes`.")]
_MOVES: Final = ("execution", "environment", "process", "goes_to", "why")
_Node = Annotated[str, Parameter(help="Name of the node.")]


@app.command(name="list")
def list_(*, shared: Shared = SHARED) -> None:
    """List the nodes of the cluster."""
    shared.tell(Call("list nodes", "GET", _PATH), columns=COLUMNS)


@app.command
def show(node: _Node, *, shared: Shared = SHARED) -> None:
    """Show a node's identity, labels and assigned work."""
    shared.tell(Call(f"show {node}", "GET", f"{_PATH}/{node}"))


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
    shared: Shared = SHARED,
) -> None:
    """Stop assigning work to a node and move its current work to other nodes.

    The node stays drained until you run `molecule node undrain`.
    """
    timeout_ms = milliseconds(timeout, "--timeout")
    with shared.cluster() as cluster:
        if plan:
            _show_plan(cluster, node, shared)
            return
        value = drain_until_empty(cluster, node, timeout_ms=timeout_ms, wait=wait, reason=reason)
    output.show(value, form=shared.output)


@app.command
def undrain(node: _Node, *, reason: _Reason = "", shared: Shared = SHARED) -> None:
    """Allow a drained node to accept work again."""
    body = given(reason=reason)
    shared.tell(Call(f"undrain {node}", "POST", f"{_PATH}/{node}/undrain", body=body))


def drain_until_empty(
    cluster: Cluster, node: str, *, timeout_ms: int, wait: bool = True, reason: str = ""
) -> dict[str, Any]:
    """Start a drain, optionally wait until the node is empty, and return the node's state."""
    body = {"timeout_ms": timeout_ms, **given(reason=reason)}
    drained = cluster.ask(Call(f"drain {node}", "POST", f"{_PATH}/{node}/drain", body=body))
    value: dict[str, Any] = drained.value
    if not wait:
        return value
    return _until_drained(cluster, node, value, within_s=timeout_ms / 1000 + _SLACK_S)


def _show_plan(cluster: Cluster, node: str, shared: Shared) -> None:
    call = Call(f"plan to drain {node}", "GET", f"{_PATH}/{node}/drain-plan")
    told = cluster.ask(call).value
    if shared.output != "table":
        output.show(told, form=shared.output)
        return
    lists = ("executions", "triggers")
    output.facts({name: value for name, value in told.items() if name not in lists})
    print()
    output.table([*told["triggers"], *told["executions"]], _MOVES)


def _until_drained(
    cluster: Cluster, node: str, value: dict[str, Any], *, within_s: float
) -> dict[str, Any]:
    told = -1

    async def look() -> dict[str, Any] | None:
        nonlocal value, told
        if told >= 0:
            query = {"fresh": "true"}
            call = Call(f"show {node}", "GET", f"{_PATH}/{node}", query=query)
            with going_on(f"molecule node show {node}"):
                value = (await asyncio.to_thread(cluster.ask, call)).value
        if value["drained"]:
            return value
        if not value["up"] or not value["draining"]:
            raise Failure(
                f"drain {node}: the node was {'lost' if not value['up'] else 'undrained'} "
                "during the drain",
                then=f"check it with: molecule node show {node}",
            )
        if told != value["held"]:
            told = value["held"]
            output.talk(f"{node} still has {told} executions and {value['triggers']} triggers")
        return None

    try:
        drained = asyncio.run(until(look, what=f"{node} to be drained", within_s=within_s))
    except NotInTime as error:
        raise Failure(
            f"drain {node}: the node still has {value['held']} executions",
            why=str(error),
            then=f"the drain continues; check it with: molecule node show {node}",
        ) from None
    output.talk(f"{node} is drained")
    return drained
