"""A healthy three-node cluster as `doctor` and `top` see it, for tests to modify."""

import copy
from typing import Any

from molecule.cli.client.cluster_snapshot import ClusterSnapshot, Metrics, NodeSnapshot

NOW_MS = 1_800_000_000_000
DAY_MS = 86_400_000
GB = 1_000_000_000

NODE_METRICS = """# HELP molecule_raft_has_leader x
molecule_raft_has_leader 1.0
molecule_raft_is_leader {leads}
molecule_raft_term 3.0
molecule_storage_free_bytes{{path="/data/{node}"}} 8e+10
molecule_storage_level 0.0
molecule_node_slots{{state="used"}} 2.0
molecule_node_slots{{state="free"}} 126.0
molecule_node_open_descriptors{{role="node"}} 45.0
"""
LEADER_METRICS = """molecule_raft_clock_offset_seconds{peer="n2"} -0.004
molecule_raft_replica_lag_entries{peer="n2"} 0.0
molecule_pending_oldest_seconds{process="orders"} 2.0
molecule_executions_total{process="orders",state="COMPLETED"} 100.0
molecule_executions_total{process="orders",state="FAILED"} 10.0
"""
TRIGGER = {
    "environment": "prod",
    "process": "orders",
    "node": "n2",
    "state": "running",
    "failures": 0,
    "last_success_at_ms": NOW_MS - 30_000,
    "last_error": "",
    "lag": 0,
    "paused_by": "",
    "pause_reason": "",
}
CONNECTION = {
    "environment": "prod",
    "connection": "shop",
    "breaker_state": "closed",
    "steered": "",
    "waiting": 0,
}


class HealthyCluster:
    """Three voters with n1 as the leader.

    Modify `metrics`, `nodes` and `cluster`, then call `snapshot`.
    """

    def __init__(self) -> None:
        names = ("n1", "n2", "n3")
        self.metrics = {
            name: NODE_METRICS.format(node=name, leads=int(name == "n1")) for name in names
        }
        self.metrics["n1"] += LEADER_METRICS
        backup_time_s = NOW_MS / 1000 - 3600
        for what in ("success", "verified"):
            self.metrics["n2"] += f"molecule_backup_last_{what}_timestamp_seconds {backup_time_s}\n"
        self.probe_errors: dict[str, str] = {}
        self.nodes: dict[str, dict[str, Any]] = {name: _node(name, names) for name in names}
        self.cluster: dict[str, Any] = {
            "cluster": {
                "leader": "n1",
                "voters": list(names),
                "may_lose_voters": 1,
                "may_lose_because": "all 3 voters are up, and 2 are needed",
                "maintenance": {"mode": "off"},
                "nodes": [
                    {
                        "id": name,
                        "incarnation": 1,
                        "up": True,
                        "rpc_address": f"{name}:7400",
                        "lost_at_ms": 0,
                    }
                    for name in names
                ],
                "counts": {"PENDING": 3, "ASSIGNED": 2, "WAITING": 0, "IN_DOUBT": 0},
                "conservation_gap": 0,
            },
            "triggers": {"items": [copy.deepcopy(TRIGGER)]},
            "connections": {"items": [copy.deepcopy(CONNECTION)]},
            "processes": {"items": [{"environment": "prod", "process": "orders", "paused": False}]},
            "retention": {
                "disks": [
                    {"node": name, "total_bytes": 100 * GB, "available_bytes": 80 * GB}
                    for name in names
                ]
            },
            "upgrade": {"rules": 6, "final": True, "nodes": [{"software": "0.2.0", "up": True}]},
        }

    def snapshot(self, *, at_ms: int = NOW_MS) -> ClusterSnapshot:
        nodes = [
            NodeSnapshot(f"https://{name}:7443", name, self.probe_errors[name])
            if name in self.probe_errors
            else NodeSnapshot(
                f"https://{name}:7443", name, "", responses, Metrics(self.metrics[name])
            )
            for name, responses in self.nodes.items()
        ]
        return ClusterSnapshot(at_ms, nodes, self.cluster)


def _node(name: str, names: tuple[str, ...]) -> dict[str, Any]:
    return {
        "/readyz": {"ready": True, "draining": False, "reasons": [], "node": name},
        "checkup": {
            "links": {other: True for other in names if other != name},
            "descriptors_max": 1024,
            "extras_missing": [],
            "ended_from_ms": NOW_MS - DAY_MS,
            "fills": [
                {"environment": "prod", "process": "orders", "executions": 90, "bytes": 9 * GB},
                {"environment": "prod", "process": "stock", "executions": 10, "bytes": GB},
            ],
        },
        "certificates": {
            "items": [{"kind": "node", "expires_at_ms": NOW_MS + 80 * DAY_MS}],
            "problem": "",
        },
    }
