"""The replicated records through which replicas compare their keyed stores, and their verdict."""

from collections import Counter
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from typing import Final

from molecule.cluster.state.cluster_state import ClusterState
from molecule.node.access.records.record_store import RecordKind


@dataclass(frozen=True)
class ScanRequest:
    """A request to scan the store as it is after the log entry that made the request."""


@dataclass(frozen=True)
class ScanReport:
    """What one replica's store held after a log entry."""

    index: int
    keys: int
    checksum: int


REQUESTS: Final = RecordKind("keyed_scan_request", ScanRequest)
REQUEST: Final = "scan"
REPORTS: Final = RecordKind("keyed_scan_report", ScanReport)
"""Reports by node ID."""


def last_reports(state: ClusterState, nodes: Collection[str]) -> dict[str, ScanReport]:
    """Return the last report of each of these nodes that has made one."""
    records = {name: state.access.get(REPORTS.name, name) for name in nodes}
    return {name: REPORTS.decode(record) for name, record in records.items() if record}


def answers(state: ClusterState, voters: Collection[str], index: int) -> dict[str, ScanReport]:
    """Return the reports with which these voters have answered the request at a log index."""
    return {name: one for name, one in last_reports(state, voters).items() if one.index == index}


def majority_report(reports: Mapping[str, ScanReport], voter_count: int) -> ScanReport | None:
    """Return the report that a majority of all voters have made, if there is one."""
    counts = Counter(reports.values())
    return next((one for one, count in counts.items() if 2 * count > voter_count), None)


def disputed(state: ClusterState) -> list[str]:
    """Return the voters whose stores differ, if no majority says which one is right."""
    voters = [node.id for node in state.nodes.values() if node.voter and not node.standby]
    index = max((one.index for one in last_reports(state, voters).values()), default=0)
    reports = answers(state, voters, index)
    is_undecided = len(set(reports.values())) > 1 and not majority_report(reports, len(voters))
    return sorted(reports) if is_undecided else []
