"""The `molecule doctor` command: run health checks through every node and suggest fixes."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from typing import Annotated, Any, Final

from cyclopts import Parameter

from molecule.cli.client import cluster_snapshot, output
from molecule.cli.client.api_client import ClusterClient
from molecule.cli.client.cluster_snapshot import ClusterSnapshot
from molecule.cli.client.doctor_finding import Finding, describe_staleness
from molecule.cli.client.failures import ExitCode, Failure
from molecule.cli.client.options import SHARED, CommonOptions
from molecule.cli.compliance import report as compliance_report
from molecule.cli.diagnostics import (
    node_checks,
    site_checks,
    site_snapshot,
    storage_checks,
    workload_checks,
)
from molecule.client import routes

_LIST_PATHS: Final = (
    routes.LIST_TRIGGERS.path(),
    routes.LIST_PROCESSES.path(),
    routes.LIST_CONNECTIONS.path(),
)
PATHS: Final = (
    *_LIST_PATHS,
    routes.GET_RETENTION.path(),
    routes.GET_UPGRADE.path(),
    workload_checks.OPEN_DEAD_LETTERS_PATH,
)
_CONCURRENCY: Final = 8
_HEALTHY_TRIGGERS_SHOWN_MAX: Final = 20
_SEVERITY_ORDER: Final = {"fault": 0, "note": 1, "ok": 2}
_LEVEL_LABELS: Final = {"fault": "FAULT", "note": "note", "ok": "ok"}


def doctor(
    *,
    no_targets: Annotated[
        bool,
        Parameter(
            help="Skip testing whether each node can reach the target system of each connection."
        ),
    ] = False,
    compliance: Annotated[
        bool,
        Parameter(
            help="Check technical controls for HIPAA and GDPR instead. This is not a certification."
        ),
    ] = False,
    shared: CommonOptions = SHARED,
) -> int:
    """Check the health of the cluster and suggest a fix for each problem."""
    if compliance:
        return compliance_report.run(shared)
    with shared.cluster() as cluster:
        snapshot = site_snapshot.probe(cluster, PATHS)
        tests: Mapping[str, Sequence[Mapping[str, Any]]] = {}
        unread: list[Finding] = []
        # Both steps need a leader, or workers, which have no lease without one.
        if snapshot.leader is not None:
            snapshot = _with_details(cluster, snapshot)
            unread = list(_unread_lists(snapshot))
            tests = {} if no_targets else _test_connections(cluster, snapshot)
            if cluster.site and not no_targets and len(tests) < len(snapshot.items("connections")):
                hint = "connection tests through a hub need `design` in the setting `site.allow`"
                unread.append(Finding("note", "targets", "some connections were not tested", hint))
    if shared.site:
        output.print_status(f"add --site {shared.site} to the suggested commands")
    return report_findings(
        sorted(
            [*unread, *run_checks(snapshot, tests)], key=lambda entry: _SEVERITY_ORDER[entry.level]
        ),
        shared,
    )


def report_findings(findings: Sequence[Finding], shared: CommonOptions) -> int:
    """Print the findings in the requested format, and return the exit code."""
    if shared.output == "table":
        _print(_summarize_triggers(findings))
    else:
        output.show({"items": [entry._asdict() for entry in findings]}, form=shared.output)
    return ExitCode.FAILED if any(entry.level == "fault" for entry in findings) else ExitCode.DONE


def run_checks(
    snapshot: ClusterSnapshot, tests: Mapping[str, Sequence[Mapping[str, Any]]]
) -> list[Finding]:
    """Run all checks on a snapshot and return the findings, most severe first."""
    if warning := describe_staleness(snapshot.cluster["cluster"]):
        return _run_node_checks(snapshot, warning)
    findings = [
        *node_checks.findings(snapshot),
        *storage_checks.findings(snapshot),
        *storage_checks.backup_findings(snapshot),
        *workload_checks.findings(snapshot, tests),
        *site_checks.findings(snapshot.cluster.get("sites", {})),
        *site_checks.trust_findings(snapshot.cluster.get("sites", {})),
    ]
    return sorted(findings, key=lambda entry: _SEVERITY_ORDER[entry.level])


def _run_node_checks(snapshot: ClusterSnapshot, warning: str) -> list[Finding]:
    """Check only what the nodes observe themselves, so that no advice rests on stale state."""
    view = snapshot.cluster["cluster"]
    addresses = [
        {"id": node["id"], "rpc_address": node["rpc_address"], "up": True} for node in view["nodes"]
    ]
    members = {"voters": view["voters"], "nodes": addresses, "stale_view": view["stale_view"]}
    snapshot = replace(snapshot, cluster={"cluster": members})
    hint = "work, alerts and backups were not checked; fix the other faults, then run this again"
    findings = [
        *node_checks.findings(snapshot),
        *storage_checks.findings(snapshot),
        Finding("fault", "cluster state", warning, hint),
    ]
    return sorted(findings, key=lambda entry: _SEVERITY_ORDER[entry.level])


def _export_paths(snapshot: ClusterSnapshot) -> list[str]:
    """Return the paths of the process files, which only matter if a node lacks a library."""
    missing = (node.response("checkup").get("extras_missing") or () for node in snapshot.nodes)
    if not set().union(*missing) - {"kerberos"}:  # A complete installation lacks that one.
        return []
    environments = sorted({entry["environment"] for entry in snapshot.items("processes")})
    return list(map(routes.EXPORT_ENVIRONMENT.path, environments))


def _unread_lists(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for path in (*_LIST_PATHS, *_export_paths(snapshot)):
        if (name := path.removeprefix(routes.PREFIX)) not in snapshot.cluster:
            message = "not checked, because the request was refused or timed out"
            yield Finding("note", name, message, f"request GET {path} to see the error")


def _summarize_triggers(findings: Sequence[Finding]) -> Sequence[Finding]:
    """Replace many healthy triggers with one line, so that they do not hide the faults."""
    rest = [
        each for each in findings if each.level != "ok" or not each.about.startswith("trigger ")
    ]
    healthy = len(findings) - len(rest)
    if healthy <= _HEALTHY_TRIGGERS_SHOWN_MAX:
        return findings
    return [*rest, Finding("ok", "triggers", f"{healthy:,} are running, listening or disabled")]


def _with_details(cluster: ClusterClient, snapshot: ClusterSnapshot) -> ClusterSnapshot:
    """Add the sites, and each environment's process files for the missing-library check."""
    paths = [routes.LIST_SITES.path(), *_export_paths(snapshot)]
    return replace(
        snapshot,
        cluster={**snapshot.cluster, **cluster_snapshot.fetch_more(cluster, snapshot, paths)},
    )


def _test_connections(
    cluster: ClusterClient, snapshot: ClusterSnapshot
) -> dict[str, Sequence[Mapping[str, Any]]]:
    """Test all connections concurrently, because an unreachable target is slow to time out."""
    # A node that is down has its own finding, and shows nothing about the target.
    lost = {node["id"] for node in snapshot.cluster["cluster"].get("nodes", ()) if not node["up"]}

    def test(name: str) -> Sequence[Mapping[str, Any]]:
        call = routes.TEST_CONNECTION.request(f"test {name}", *name.split("/", 1), body={})
        try:
            items: Sequence[Mapping[str, Any]] = cluster.request(call).value["items"]
        except Failure:
            return ()  # Another finding reports why the test could not run.
        return [item for item in items if item["node"] not in lost]

    names = [
        f"{connection['environment']}/{connection['connection']}"
        for connection in snapshot.items("connections")
    ]
    with ThreadPoolExecutor(_CONCURRENCY) as pool:
        return {
            name: results
            for name, results in zip(names, pool.map(test, names), strict=True)
            if results
        }


def _print(findings: Iterable[Finding]) -> None:
    for entry in findings:
        print(
            f"{_LEVEL_LABELS[entry.level]:<6} {entry.about}: "
            f"{output.escape_control_characters(entry.told)}"
        )
        if entry.then:
            print(f"       → {entry.then}")
