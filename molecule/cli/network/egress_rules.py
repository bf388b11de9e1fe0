"""Format network dependencies as firewall rules, a Kubernetes NetworkPolicy or CSV.

Invariant: only parsed IP addresses and port numbers become part of a rule. Names appear only in
comments, reduced to characters that no format interprets.
"""

import csv
import io
import ipaddress
import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

import yaml

from molecule.model.network.dependencies import format_address
from molecule.model.network.report import (
    HubHop,
    NetworkDestination,
    NetworkReport,
    RunTimeDestination,
)
from molecule.model.settings.outbound_list import Address

_UNSAFE: Final = re.compile(r"[^A-Za-z0-9 .,:;/()\[\]_-]")
_COMMENT_LENGTH_MAX: Final = 128
"""The limit of nftables."""
_CHAIN: Final = "MOLECULE-EGRESS"
_FORMULA_STARTS: Final = ("=", "+", "-", "@", "\t", "\r", "\n")
_CSV_COLUMNS: Final = (
    *("environment", "connection", "host", "port", "proxy", "addresses"),
    *("processes", "owners", "routes", "note"),
)


@dataclass(frozen=True, slots=True)
class Rule:
    """Permission to open TCP connections to one address and port."""

    address: Address
    port: int
    comment: str


def rules(report: NetworkReport) -> list[Rule]:
    """Return one rule for each address and port, sorted."""
    names: dict[tuple[Address, int], set[str]] = {}
    for item in report.items:
        for host, address, port in _first_hops(item):
            name = item.host if host == item.host else f"{item.host} via {host}"
            names.setdefault((address, port), set()).add(
                f"{name} ({item.environment}/{item.connection})"
            )
    for hop in report.hub:
        for address in map(_parse_address, hop.addresses):
            names.setdefault((address, hop.port), set()).add(f"{hop.host} ({hub_role(hop)})")
    return [
        Rule(*key, _plain(", ".join(sorted(names[key])))[:_COMMENT_LENGTH_MAX])
        for key in sorted(names, key=lambda key: (key[0].version, *key))
    ]


def omissions(report: NetworkReport) -> list[str]:
    """Return a line for each destination that has no rule."""
    unresolved = (
        f"{format_address(item.host, item.port)} ({item.environment}/{item.connection}): "
        f"{_why_no_address(item)}"
        for item in report.items
        if not any(_first_hops(item))
    )
    run_time = (
        f"{item.description} ({item.environment}/{item.connection}): known only at run time"
        for item in report.run_time
    )
    hub = (
        f"{format_address(hop.host, hop.port)} ({hub_role(hop)}): the name does not resolve"
        for hop in report.hub
        if not hop.addresses
    )
    lines = (f"no rule for {line}" for line in (*unresolved, *run_time, *hub))
    return [_plain(line.replace("'", "")) for line in (*lines, *report.warnings)]


def hub_role(hop: HubHop) -> str:
    """Return what a site's first hop to its hub is."""
    return "proxy to the hub" if hop.is_proxy else "hub"


def as_nftables(report: NetworkReport) -> str:
    """Return a script for `nft -f` that replaces the chain `molecule_egress`."""
    chain = "inet filter molecule_egress"
    lines = ["add table inet filter", f"add chain {chain}", f"flush chain {chain}"]
    for rule in rules(report):
        family = "ip6" if isinstance(rule.address, ipaddress.IPv6Address) else "ip"
        match = f"{family} daddr {rule.address} tcp dport {rule.port}"
        lines.append(f'add rule {chain} {match} accept comment "{rule.comment}"')
    usage = "Load with nft -f, and add jump molecule_egress to the output chain."
    return _document([usage, *omissions(report)], lines)


def as_iptables(report: NetworkReport, *, version: int) -> str:
    """Return input for `iptables-restore --noflush`, with the rules of one IP version."""
    lines = ["*filter", f":{_CHAIN} - [0:0]"]
    all_rules = rules(report)
    for rule in all_rules:
        if rule.address.version == version:
            match = f"-d {ipaddress.ip_network(rule.address)} -p tcp --dport {rule.port}"
            lines.append(f'-A {_CHAIN} {match} -m comment --comment "{rule.comment}" -j ACCEPT')
    tool, other = ("iptables", "ip6tables") if version == 4 else ("ip6tables", "iptables")
    notes = [f"Load with {tool}-restore --noflush, and jump to {_CHAIN} from OUTPUT."]
    if any(rule.address.version != version for rule in all_rules):
        notes.append(f"Some destinations also need the rules from --format {other}.")
    return _document([*notes, *omissions(report)], [*lines, "COMMIT"])


def as_network_policy(report: NetworkReport, pod_labels: Mapping[str, str]) -> str:
    """Return a NetworkPolicy for the pods with these labels.

    An egress policy denies whatever it does not list, so it also allows DNS and the other nodes.
    """
    policy = {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": "molecule-egress"},
        "spec": {"podSelector": {"matchLabels": dict(pod_labels)}, "policyTypes": ["Egress"]},
    }
    entries: list[tuple[str, dict[str, Any]]] = [
        ("DNS", {"ports": [{"protocol": name, "port": 53} for name in ("UDP", "TCP")]}),
        ("The other nodes", {"to": [{"podSelector": {"matchLabels": dict(pod_labels)}}]}),
    ]
    for rule in rules(report):
        block = {"ipBlock": {"cidr": str(ipaddress.ip_network(rule.address))}}
        ports = [{"protocol": "TCP", "port": rule.port}]
        entries.append((rule.comment, {"to": [block], "ports": ports}))
    lines = [*yaml.safe_dump(policy, sort_keys=False).splitlines(), "  egress:"]
    for comment, entry in entries:
        dumped = yaml.safe_dump([entry], sort_keys=False).splitlines()
        lines += (f"  {line}" for line in (f"# {comment}", *dumped))
    return _document(omissions(report), lines)


def as_csv(report: NetworkReport) -> str:
    """Return one row for each destination, including those that have no address."""
    text = io.StringIO()
    writer = csv.DictWriter(text, _CSV_COLUMNS)
    writer.writeheader()
    for item in report.items:
        hops = list(_first_hops(item))
        proxies = {format_address(host, port) for host, _, port in hops if host != item.host}
        row = _csv_row(
            item,
            host=item.host,
            port=str(item.port),
            proxy=" ".join(sorted(proxies)),
            addresses=" ".join(sorted({str(address) for _, address, _ in hops})),
            note="" if hops else _why_no_address(item),
        )
        writer.writerow(row)
    for unknown in report.run_time:
        writer.writerow(_csv_row(unknown, note=f"known only at run time: {unknown.description}"))
    for hop in report.hub:
        cells = {"host": hop.host, "port": str(hop.port), "addresses": " ".join(hop.addresses)}
        writer.writerow(_as_text({**cells, "note": hub_role(hop)}))
    return text.getvalue()


def _csv_row(item: NetworkDestination | RunTimeDestination, **cells: str) -> dict[str, str]:
    cells |= {
        "environment": item.environment,
        "connection": item.connection,
        "processes": " ".join(each.process for each in item.processes),
        "owners": "; ".join(sorted({each.owner for each in item.processes if each.owner})),
        "routes": " ".join(item.routes),
    }
    return _as_text(cells)


def _as_text(cells: Mapping[str, str]) -> dict[str, str]:
    return {
        name: f"'{cell}" if cell.startswith(_FORMULA_STARTS) else cell
        for name, cell in cells.items()
    }


def _first_hops(item: NetworkDestination) -> Iterator[tuple[str, Address, int]]:
    """Yield each host, address and port that a node connects to: the destination or its proxy."""
    hops = [
        (probe.proxy_host or item.host, address, probe.proxy_port or item.port)
        for probe in item.probes
        for address in probe.addresses
    ]
    if not hops and not _is_refused(item):
        host, port = item.host, item.port
        if item.proxy:
            proxy = urlsplit(item.proxy)
            host, port = (
                proxy.hostname or "",
                proxy.port or (443 if proxy.scheme == "https" else 80),
            )
        hops = [(host, host, port)]  # A host that is written as an address needs no probe.
    for host, address, port in hops:
        try:
            parsed = _parse_address(address)
        except ValueError:
            continue
        yield host, parsed, port


def _parse_address(text: str) -> Address:
    parsed = ipaddress.ip_address(text.partition("%")[0])
    return getattr(parsed, "ipv4_mapped", None) or parsed


def _is_refused(item: NetworkDestination) -> bool:
    return any(probe.failed_stage == "allow_list" for probe in item.probes)


def _why_no_address(item: NetworkDestination) -> str:
    if _is_refused(item):
        return "the outbound allow list refuses it"
    return "no probe has resolved the name; run molecule network probe"


def _plain(text: str) -> str:
    return _UNSAFE.sub("_", text)


def _document(notes: Iterable[str], lines: Sequence[str]) -> str:
    return "".join(f"{line}\n" for line in (*(f"# {note}" for note in notes), *lines))
