"""The `doctor` checks of nodes: reachability, leader, links, clocks and certificates.

This module does no I/O.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from molecule.cli.client import output
from molecule.cli.client.cluster_snapshot import ClusterSnapshot, NodeSnapshot
from molecule.cli.client.doctor_finding import DAY_MS, Finding, Level, format_duration
from molecule.client import routes
from molecule.model.settings.node_software import SHORT_LIVED_LABEL

CLOCK_OFFSET_MAX_S: Final = 0.5
"""Clock offset to report. It gives early warning, as the cluster itself reacts at two seconds."""
CLOCK_FIX: Final = "check time synchronization with `chronyc tracking` or `timedatectl`"
_EXPIRY_NOTE_MS: Final = 21 * DAY_MS
_EXPIRY_FAULT_MS: Final = 3 * DAY_MS
_DESCRIPTORS_FRACTION_MAX: Final = 0.8
_DAMAGE_RUNBOOK: Final = "docs/runbooks/KeyedStoreDamaged.md"
_DUPLICATE_FAULT_MS: Final = 900_000
"""How long a refused duplicate is a fault. Each new attempt renews the finding."""
_LAG_ENTRIES: Final = 1_000
_STALL_FIXES: Final = {
    "slow_disk": "on that machine, run `iostat -x 1`; follow docs/runbooks/DiskSlow.md",
    "full_disk": "free space on that machine, or run: molecule retention purge --plan",
}
_VOTERS_TOO_FEW: Final = 2
"""A cluster with this many voters or fewer tolerates no failure, even when all are up."""
_LEASE_EXPIRY_SIGNAL: Final = "SIGALRM"
"""The signal that kills a worker whose lease was not renewed in time."""
_PLANNED_RESTART: Final = "exit code 75"
"""The exit with which a node process restarts itself, as after it has received a snapshot."""


def findings(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    """Yield the findings of all node checks, most important first."""
    yield from _keyed_stores(snapshot)
    yield from _leadership(snapshot)
    yield from _stalls(snapshot)
    yield from _reachability(snapshot)
    yield from _witnesses(snapshot)
    yield from _duplicates(snapshot)
    yield from _links(snapshot)
    yield from _clocks(snapshot)
    yield from _certificates(snapshot)
    yield from _software(snapshot)
    yield from _machines(snapshot)


def _damaged(cluster: Mapping[str, Any]) -> list[str]:
    return [node["id"] for node in cluster.get("nodes", ()) if node.get("damaged")]


def _keyed_stores(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for name in _damaged(snapshot.cluster["cluster"]):
        hint = (
            "a restart does not help: check its disk, then replace the voter with an empty data "
            f"directory; follow {_DAMAGE_RUNBOOK}"
        )
        yield Finding("fault", name, "stopped, because its keyed store is damaged", hint)
    for sample in snapshot.leader.metrics.all("keyed_store_damaged") if snapshot.leader else ():
        if sample.labels["cause"] == "disputed":
            message = "its keyed store differs from another voter's, and no majority decides"
            hint = f"let every voter take part in the next scan; follow {_DAMAGE_RUNBOOK}"
            yield Finding("fault", sample.labels["peer"], message, hint)


def _reachability(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    cluster = snapshot.cluster["cluster"]
    damaged = _damaged(cluster)
    addresses = {
        node.get("http_address") for node in cluster.get("nodes", ()) if node["id"] in damaged
    }
    for node in snapshot.nodes:
        if node.id in damaged or node.url.partition("://")[2] in addresses:
            continue
        ready = node.response(routes.READINESS_PATH)
        name = node.id or node.url
        if "certificate has expired" in node.error:
            hint = "molecule ca status --expired-certificate-ok"
            yield Finding("fault", name, f"certificate has expired ({node.url})", hint)
        elif node.error:
            hint = (
                "on that machine, check that `molecule serve` is running and the port is "
                "open, then read the node's log"
            )
            yield Finding("fault", name, f"unreachable at {node.url}: {node.error}", hint)
        elif not ready.get("ready"):
            why = "; ".join(ready.get("reasons", ())) or "no response from /readyz yet"
            is_draining = ready.get("draining", False)
            hint = (
                f"molecule node undrain {name}"
                if is_draining
                else "see the other findings and the node's log"
            )
            yield Finding(
                "note" if is_draining else "fault", name, f"not accepting work: {why}", hint
            )
    for node in snapshot.cluster["cluster"].get("nodes", ()):
        for connection in node.get("cannot_reach", ()):
            environment, _, name = connection.partition("/")
            message = f"cannot reach the connection {connection}, which another node reached"
            hint = f"molecule connection test {name} --environment {environment}"
            yield Finding("fault", node["id"], message, hint)
        if node.get("drain_actor", "").startswith("watchdog:"):
            message = "drained by the watchdog because it made no progress"
            hint = (
                f"molecule cluster changes --kind watchdog; then molecule node undrain {node['id']}"
            )
            yield Finding("fault", node["id"], message, hint)
        if not node["up"] and node["id"] not in damaged:
            yield _lost_node(node, snapshot.at_ms)


def _lost_node(node: Mapping[str, Any], now_ms: int) -> Finding:
    name, ago = node["id"], format_duration(now_ms - node["lost_at_ms"])
    report = f"for the failover report: molecule cluster postmortem {name}.{node['incarnation']}"
    if node.get("voter") or not node.get("labels", {}).get(SHORT_LIVED_LABEL):
        return Finding("fault", name, f"lost for {ago}", f"start the node; {report}")
    # A short-lived worker node, such as a pod, never returns under the same name.
    if node["draining"]:
        return Finding("ok", name, f"this worker node was stopped {ago} ago")
    return Finding("note", name, f"this worker node was lost {ago} ago, without a drain", report)


def _witnesses(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    cluster = snapshot.cluster["cluster"]
    nodes = cluster.get("nodes", ())
    witnesses = [node["id"] for node in nodes if node.get("witness")]
    if not witnesses:
        return
    if cluster.get("leader") in witnesses:
        message = "this witness leads, because no full voter has been able to take over yet"
        hint = "if this lasts, check the log lag, disk space and clocks of the full voters"
        yield Finding("note", cluster["leader"], message, hint)
    working = [node["id"] for node in nodes if node["up"] and not node.get("witness")]
    if not working:
        yield Finding(
            "fault", "witness", "only witnesses are up: no work runs", "start a full voter"
        )
    elif len(working) == 1:
        message = f"only {working[0]} can run work, because a witness runs none"
        yield Finding("note", "witness", message, "start or add another full voter")
    else:
        yield Finding(
            "ok", "witness", f"work runs on {', '.join(working)}, not on {', '.join(witnesses)}"
        )


def _duplicates(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for node in snapshot.cluster["cluster"].get("nodes", ()):
        ago_ms = snapshot.at_ms - node.get("duplicate_at_ms", 0)
        if node.get("duplicate_at_ms") and ago_ms < DAY_MS:
            message = (
                f"a second node with this ID, on a copy of its data directory, was shut out "
                f"{format_duration(max(ago_ms, 0))} ago: {node['duplicate_location']}"
            )
            hint = "remove the copy and its service; to add a node, use: molecule cluster join"
            level: Level = "fault" if ago_ms < _DUPLICATE_FAULT_MS else "note"
            yield Finding(level, node["id"], message, hint)


def _leadership(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    cluster = snapshot.cluster["cluster"]
    voters = cluster.get("voters", [])
    following = [node for node in snapshot.nodes if node.metrics.sum("raft_has_leader")]
    if "stale_view" in cluster:
        # The metric lags behind the loss of a majority.
        following = [
            node for node in following if node.response(routes.READINESS_PATH).get("leader") != ""
        ]
    if not following:
        alive = [node.id for node in snapshot.nodes if node.id in voters and not node.error]
        needed = len(voters) // 2 + 1
        message = (
            f"no leader, so no work is accepted; {len(alive)} of {len(voters)} voters are reachable"
        )
        hint = (
            f"start voters until {needed} of {', '.join(voters)} are running; if their disks "
            "are lost: "
        )
        hint += "molecule cluster recover --help"
        if len(voters) - len(alive) >= needed:
            hint += "; first rule out a partition, in which the others may still have a leader"
        if len(alive) >= needed:
            hint = (
                "wait for the election; if it does not finish, check the findings on links "
                "and clocks"
            )
        yield Finding("fault", "leader", message, hint if voters else "start the nodes")
        return
    if "stale_view" in cluster:
        return
    may_lose = cluster.get("may_lose_voters", 0)
    because = cluster.get("may_lose_because", "")
    lost = output.pluralize(may_lose, "voter")
    message = f"{cluster.get('leader') or 'another node'} is the leader; can lose {lost}: {because}"
    if may_lose:
        yield Finding("ok", "leader", message)
    elif len(voters) <= _VOTERS_TOO_FEW:
        hint = "tolerating a node failure takes three voters; add more with: molecule cluster join"
        yield Finding("note", "leader", message, hint)
    else:
        yield Finding("fault", "leader", message, _quorum_advice(cluster))
    for sample in (
        snapshot.leader.metrics.all("raft_replica_lag_entries") if snapshot.leader else ()
    ):
        if sample.value > _LAG_ENTRIES:
            peer = sample.labels["peer"]
            message = f"{sample.value:.0f} log entries behind the leader"
            yield Finding(
                "note",
                peer,
                message,
                "if the lag does not shrink, check the node's disk and network",
            )


def _quorum_advice(cluster: Mapping[str, Any]) -> str:
    nodes = {node["id"]: node for node in cluster.get("nodes", ())}
    voters = {name: nodes.get(name, {}) for name in cluster["voters"]}
    damaged = _damaged(cluster)
    if down := [name for name, node in voters.items() if not (node.get("up") or name in damaged)]:
        return f"start the voters that are down: {', '.join(down)}"
    affected = [
        name
        for name, node in voters.items()
        if node.get("stalled") or node.get("unhealthy") or name in damaged
    ]
    if affected:
        return f"see the findings on {', '.join(affected)}; until then, restart no other voter"
    return "restart no other voter until that has passed"


def _stalls(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    stalls = {
        node["id"]: (node.get("stall_cause", ""), node["stalled"])
        for node in snapshot.cluster["cluster"].get("nodes", ())
        if node.get("stalled")
    }
    # A voter knows about its own disk even while there is no leader.
    for node in snapshot.nodes:
        if sync_s := node.metrics.sum("storage_slow_sync_seconds"):
            stalls[node.id] = ("slow_disk", f"its disk is slow (a sync takes {sync_s:,.1f} s)")
    for name, (cause, detail) in sorted(stalls.items()):
        hint = _STALL_FIXES.get(cause, "check the node's disk, CPU and network")
        yield Finding("fault", name, f"does not count towards a majority: {detail}", hint)


def _links(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    members = {node["id"]: node for node in snapshot.cluster["cluster"].get("nodes", ())}
    reporting = [node for node in snapshot.nodes if "links" in node.response("checkup")]
    # Unreachable nodes already have a finding of their own.
    unreachable = {node.id for node in snapshot.nodes if node.error}
    broken = 0
    for node in reporting:
        for peer, is_up in node.response("checkup")["links"].items():
            if is_up or peer in unreachable or not members.get(peer, {}).get("up", True):
                continue
            broken += 1
            at = members.get(peer, {}).get("rpc_address", "its internal port")
            hint = (
                f"on the machine of {node.id}, run `nc -vz {at.replace(':', ' ')}`; open the "
                "port in both directions"
            )
            yield Finding("fault", f"{node.id} → {peer}", "no connection between these nodes", hint)
    if reporting and not broken and not unreachable:
        yield Finding(
            "ok", "links", f"{', '.join(node.id for node in reporting)} can reach all members"
        )


def _clocks(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    if snapshot.leader is None:
        return
    offsets = {
        sample.labels["peer"]: sample.value
        for sample in snapshot.leader.metrics.all("raft_clock_offset_seconds")
    }
    for peer, offset_s in offsets.items():
        if abs(offset_s) > CLOCK_OFFSET_MAX_S:
            message = f"clock is {abs(offset_s):.1f} s {'ahead' if offset_s > 0 else 'behind'}"
            yield Finding("fault", peer, message, f"on that machine, {CLOCK_FIX}")
    if offsets and max(map(abs, offsets.values())) <= CLOCK_OFFSET_MAX_S:
        most_ms = max(map(abs, offsets.values())) * 1_000
        yield Finding("ok", "clocks", f"at most {most_ms:.0f} ms apart")


def _certificates(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    remaining_ms: list[int] = []
    for node in snapshot.nodes:
        view = node.response("certificates")
        if view.get("problem"):
            yield Finding("fault", node.id, view["problem"], "molecule ca status")
        for item in view.get("items", ()):
            left_ms = item["expires_at_ms"] - snapshot.at_ms
            remaining_ms.append(left_ms)
            if left_ms < _EXPIRY_NOTE_MS:
                message = (
                    f"the `{item['kind']}` certificate expires in "
                    f"{format_duration(max(0, left_ms))}"
                )
                level: Level = "fault" if left_ms < _EXPIRY_FAULT_MS else "note"
                yield Finding(level, node.id, message, "molecule ca status")
    if remaining_ms and min(remaining_ms) >= _EXPIRY_NOTE_MS:
        yield Finding(
            "ok", "certificates", f"the earliest expires in {format_duration(min(remaining_ms))}"
        )


def _software(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    upgrade = snapshot.cluster.get("upgrade")
    if not upgrade:
        return
    versions = sorted({node["software"] for node in upgrade["nodes"] if node["up"]})
    message = f"nodes run {', '.join(versions)}; the cluster uses rules version {upgrade['rules']}"
    if len(versions) > 1 or not upgrade["final"]:
        yield Finding(
            "note", "software", f"{message}; an upgrade is in progress", "molecule upgrade status"
        )
    else:
        yield Finding("ok", "software", message)


def _machines(snapshot: ClusterSnapshot) -> Iterator[Finding]:
    for node in snapshot.nodes:
        yield from _machine(node)


def _machine(node: NodeSnapshot) -> Iterator[Finding]:
    if gap := node.metrics.sum("conservation_gap"):
        count = output.pluralize(int(abs(gap)), "accepted execution")
        message = f"unaccounted for in this node's state: {count}"
        hint = "do not restart or purge anything; follow docs/runbooks/ConservationGap.md"
        yield Finding("fault", node.id, message, hint)
    allowed = node.response("checkup").get("descriptors_max", 0)
    for sample in node.metrics.all("node_open_descriptors"):
        if 0 < allowed * _DESCRIPTORS_FRACTION_MAX < sample.value:
            message = (
                f"the {sample.labels['role']} process has {sample.value:.0f} of {allowed} "
                "allowed files open"
            )
            yield Finding(
                "fault",
                node.id,
                message,
                "raise LimitNOFILE in the systemd unit, then restart the node",
            )
    died = {
        sample.labels["reason"]: sample.value
        for sample in node.metrics.all("worker_restarts_total")
        if sample.value
    }
    if fenced := died.pop(_LEASE_EXPIRY_SIGNAL, 0):
        message = (
            f"{fenced:.0f} workers stopped themselves because their lease expired before "
            "it was renewed"
        )
        hint = (
            "check `molecule cluster changes --kind leader`, and whether the machine was "
            "overloaded or partitioned at that time"
        )
        yield Finding("note", node.id, message, hint)
    if died:
        message = "workers that died since the node started: " + ", ".join(
            f"{count:.0f} from {reason}" for reason, count in died.items()
        )
        yield Finding("note", node.id, message, "molecule execution list --state QUARANTINED")
    for sample in node.metrics.all("node_restarts_total"):
        if sample.value and sample.labels["reason"] != _PLANNED_RESTART:
            message = f"the node process exited {sample.value:.0f} times: {sample.labels['reason']}"
            yield Finding("note", node.id, message, "molecule cluster postmortem")
