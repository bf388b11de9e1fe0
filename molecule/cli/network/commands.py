"""The `molecule network` commands: list, probe and export network dependencies."""

from collections.abc import Iterator
from typing import Annotated, Any, Final, Literal

from cyclopts import App, Parameter

from molecule.cli.client import output
from molecule.cli.client.api_client import ApiRequest
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions, non_empty
from molecule.cli.network import egress_rules
from molecule.client import routes
from molecule.model.network.dependencies import format_address
from molecule.model.network.report import (
    NetworkDestination,
    NetworkListener,
    NetworkReport,
    RunTimeDestination,
)

app = App(name="network", help="List, probe and export the hosts that processes depend on.")

_COLUMNS: Final = ("environment", "connection", "destination", "used_by", "status", "latency")
_PROBE_COLUMNS: Final = (
    *("connection", "destination", "node", "status"),
    *("dns_us", "tcp_us", "tls_us", "latency_us"),
)
_CERTIFICATE_COLUMNS: Final = ("connection", "kind", "source", "subject", "expires_at_ms")
_Environment = Annotated[str, Parameter(help="Only this environment. Default: all.")]


@app.command(name="list")
def list_(*, environment: _Environment = "", shared: CommonOptions = SHARED) -> None:
    """List the hosts, ports and certificates that deployed processes and routes depend on."""
    report = _fetch(shared, _list_request(environment))
    if shared.output != "table":
        output.show(report.model_dump(mode="json"), form=shared.output)
        return
    output.print_table([_destination_row(item) for item in report.items], _COLUMNS)
    _print_details(report)


@app.command
def probe(
    *,
    environment: _Environment = "",
    connection: Annotated[str, Parameter(help="Only this connection. Default: all.")] = "",
    shared: CommonOptions = SHARED,
) -> None:
    """Measure DNS, TCP, TLS and latency from every node, without logging in.

    Exits with 1 if a destination is unreachable from a node that needs it, or was not probed.
    """
    body = non_empty(environment=environment, connection=connection)
    call = routes.PROBE_NETWORK.request("probe the network", body=body)
    report = _fetch(shared, call)
    if shared.output == "table":
        rows = [dict(each) | _names(item) for item in report.items for each in item.probes]
        output.print_table(rows, _PROBE_COLUMNS)
        _print_details(report)
    else:
        output.show(report.model_dump(mode="json"), form=shared.output)
    if failed := sum(item.status in ("failed", "unknown") for item in report.items):
        raise Failure(
            f"{output.pluralize(failed, 'destination')} failed or could not be probed",
            hint="fix the stage that failed, or use `placement` to keep the process off that node",
        )


@app.command
def export(
    *,
    format_: Annotated[
        Literal["nftables", "iptables", "ip6tables", "networkpolicy", "csv"],
        Parameter(name="--format", help="Format of the rules."),
    ],
    environment: _Environment = "",
    pod_label: Annotated[
        tuple[str, ...],
        Parameter(help="KEY=VALUE of the pods that a NetworkPolicy selects.", negative=()),
    ] = ("app.kubernetes.io/name=molecule",),
    shared: CommonOptions = SHARED,
) -> None:
    """Print egress rules for the destinations, with the addresses that the probes resolved."""
    if shared.site is not None:
        raise Failure(
            "a site does not share the addresses that firewall rules need",
            hint="run this command with the site's own context",
            code=ExitCode.WRONG_USAGE,
        )
    pod_labels = dict(map(_parse_label, pod_label))
    report = _fetch(shared, _list_request(environment))
    match format_:
        case "nftables":
            text = egress_rules.as_nftables(report)
        case "iptables" | "ip6tables":
            text = egress_rules.as_iptables(report, version=4 if format_ == "iptables" else 6)
        case "networkpolicy":
            text = egress_rules.as_network_policy(report, pod_labels)
        case "csv":
            text = egress_rules.as_csv(report)
    print(text, end="")
    for omission in egress_rules.omissions(report):
        output.print_status(f"warning: {omission}")


def _parse_label(text: str) -> tuple[str, str]:
    key, separator, value = text.partition("=")
    if not key or not separator:
        raise Failure(
            f"--pod-label {text} is not a label",
            hint="write KEY=VALUE, such as app.kubernetes.io/instance=molecule",
            code=ExitCode.WRONG_USAGE,
        )
    return key, value


def _list_request(environment: str) -> ApiRequest:
    query = non_empty(environment=environment)
    return routes.GET_NETWORK.request("list network dependencies", query=query)


def _fetch(shared: CommonOptions, call: ApiRequest) -> NetworkReport:
    return NetworkReport.model_validate(shared.request(call))


def _names(item: NetworkDestination) -> dict[str, str]:
    return {
        "connection": f"{item.environment}/{item.connection}",
        "destination": format_address(item.host, item.port),
    }


def _used_by(item: NetworkDestination | RunTimeDestination | NetworkListener) -> str:
    processes = (
        f"{each.process} ({each.owner})" if each.owner else each.process for each in item.processes
    )
    return ", ".join((*processes, *(f"route {route}" for route in item.routes)))


def _destination_row(item: NetworkDestination) -> dict[str, Any]:
    latencies = (
        f"{each.node}={each.latency_us / 1000:.2f}ms"
        for each in item.probes
        if each.latency_us is not None
    )
    return _names(item) | {
        "environment": item.environment,
        "connection": item.connection,
        "used_by": _used_by(item),
        "status": item.status if item.probes else "not probed",
        "latency": " ".join(latencies),
    }


def _print_details(report: NetworkReport) -> None:
    certificates = [
        dict(each) | _names(item) | {"subject": each.subject or each.error}
        for item in report.items
        for each in item.certificates
    ]
    if certificates:
        print("\ncertificates:")
        output.print_table(certificates, _CERTIFICATE_COLUMNS)
    run_time = [
        f"{item.environment}/{item.connection}: {item.description}; used by {_used_by(item)}"
        for item in report.run_time
    ]
    problems = [line for item in report.items for line in _problems(item)]
    listeners = [
        f"{item.environment}/{item.connection}: {item.connector} on "
        f"{format_address(item.host, item.port)}; used by {_used_by(item)}"
        for item in report.listeners
    ]
    hub = [
        f"{format_address(hop.host, hop.port)} ({egress_rules.hub_role(hop)})" for hop in report.hub
    ]
    for heading, lines in (
        ("link to the hub", hub),
        ("known only at run time", run_time),
        ("listeners (inbound)", listeners),
        ("probe details", problems),
    ):
        if lines:
            print(f"\n{heading}:")
        for line in lines:
            print(f"  {output.escape_control_characters(line)}")
    for warning in report.warnings:
        output.print_status(f"warning: {warning}")


def _problems(item: NetworkDestination) -> Iterator[str]:
    """Yield a line for each distinct problem, with the nodes that have it."""
    nodes: dict[str, list[str]] = {}
    for each in item.probes:
        if each.status != "ok":
            text = (
                f"{each.failed_stage} failed: {each.detail}" if each.failed_stage else each.detail
            )
            name = each.node if each.needed else f"{each.node} (not needed there)"
            nodes.setdefault(text, []).append(name)
    for text, names in nodes.items():
        yield f"{item.environment}/{item.connection} from {', '.join(names)}: {text}"
