"""The `molecule promotion` commands and `molecule process history`."""

from collections.abc import Mapping
from typing import Annotated, Any, Final

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.options import (
    PAGE,
    SHARED,
    AcceptReplay,
    CommonOptions,
    PageOptions,
    non_empty,
)
from molecule.client import routes
from molecule.client.routes import Route

app = App(name="promotion", help="Review, approve and reject requested deployments.")

_COLUMNS: Final = ("id", "environment", "requested_at_ms", "action", "changes", "author", "reason")
_Promotion = Annotated[str, Parameter(help="ID of the promotion.")]
_Environment = Annotated[str, Parameter(help="Show only this environment.")]
_Reason = Annotated[str, Parameter(help="Reason, shown by `molecule promotion show`.")]


@app.command(name="list")
def list_(
    *,
    environment: _Environment = "",
    all_: Annotated[
        bool, Parameter(name="--all", help="Also show deployed, rejected and withdrawn requests.")
    ] = False,
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """List the requests that wait for approval."""
    query = non_empty(environment=environment, all="true" * all_) | page.query()
    result = shared.request(routes.LIST_PROMOTIONS.request("list promotions", query=query))
    _print_page(result, shared, (*_COLUMNS, "status"))


@app.command
def show(promotion: _Promotion, *, shared: CommonOptions = SHARED) -> None:
    """Show a request or a past deployment, with its diff."""
    with shared.cluster() as cluster:
        _print_change(_fetch(cluster, promotion), shared)


@app.command
def approve(
    promotion: _Promotion,
    *,
    reason: _Reason = "",
    accept_replay: AcceptReplay = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Approve another user's request, deploy it, and print its diff."""
    with shared.cluster() as cluster:
        diff = _fetch(cluster, promotion)["diff"] if shared.output == "table" else ""
        result = _decide(cluster, routes.APPROVE_PROMOTION, promotion, reason, accept_replay)
    _print_change({**result, "diff": diff} if diff else result, shared)


@app.command
def reject(promotion: _Promotion, *, reason: _Reason = "", shared: CommonOptions = SHARED) -> None:
    """Reject a request."""
    with shared.cluster() as cluster:
        _print_change(_decide(cluster, routes.REJECT_PROMOTION, promotion, reason), shared)


@app.command
def withdraw(
    promotion: _Promotion, *, reason: _Reason = "", shared: CommonOptions = SHARED
) -> None:
    """Withdraw your own request."""
    with shared.cluster() as cluster:
        _print_change(_decide(cluster, routes.WITHDRAW_PROMOTION, promotion, reason), shared)


def history(
    process: Annotated[str, Parameter(help="Show only deployments of this process.")] = "",
    *,
    environment: _Environment = "",
    diff: Annotated[bool, Parameter(help="Also show the diff of each deployment.")] = False,
    page: PageOptions = PAGE,
    shared: CommonOptions = SHARED,
) -> None:
    """Show who deployed what, who approved it, and why."""
    query = non_empty(environment=environment, process=process) | page.query()
    request = routes.LIST_DEPLOYMENTS.request("list deployments", query=query)
    with shared.cluster() as cluster:
        result = cluster.request(request).value
        if diff:
            result["items"] = [_fetch(cluster, item["id"]) for item in result["items"]]
    if not diff or shared.output != "table":
        _print_page(result, shared, (*_COLUMNS, "approved_by"))
        return
    for item in result["items"]:
        _print_change(item, shared)
        print()


def _fetch(cluster: ClusterClient, promotion: str) -> dict[str, Any]:
    request = routes.GET_PROMOTION.request(
        f"show promotion {promotion}", promotion, query={"fresh": "true"}
    )
    return dict(cluster.request(request).value)


def _decide(
    cluster: ClusterClient, route: Route, promotion: str, reason: str, accept_replay: str = ""
) -> dict[str, Any]:
    request = route.request(
        f"{route.verb} promotion {promotion}",
        promotion,
        body=non_empty(reason=reason, accept_replay=accept_replay),
    )
    return dict(cluster.request(request).value)


def _print_page(page: Mapping[str, Any], shared: CommonOptions, columns: tuple[str, ...]) -> None:
    if shared.output == "table":
        rows = [
            {**item, "changes": _describe(item), "approved_by": item["decided_by"]}
            for item in page["items"]
        ]
        page = {**page, "items": rows}
    output.show(page, form=shared.output, columns=columns)


def _print_change(change: Mapping[str, Any], shared: CommonOptions) -> None:
    if shared.output != "table":
        output.show(change, form=shared.output)
        return
    unused = (name for name in ("replay", "replay_accepted_by") if not change.get(name))
    details = ("diff", "processes", "changes_settings", "needs_administrator", *unused)
    fields = {name: value for name, value in change.items() if name not in details}
    output.print_fields({**fields, "changes": _describe(change)})
    if change.get("diff"):
        print(f"\n{output.escape_control_characters(change['diff'])}", end="")


def _describe(change: Mapping[str, Any]) -> str:
    parts = ["settings"] if change["changes_settings"] else []
    for item in change["processes"]:
        version = output.format_version(item["version"], item.get("version_number"))
        text = f"{item['process']} {version or 'deleted'}"
        if version and item["trigger_on"] != item["trigger_was_on"]:
            text += f" (trigger {'on' if item['trigger_on'] else 'off'})"
        parts.append(text)
    return ", ".join(parts)
