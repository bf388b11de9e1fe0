"""The `doctor` checks of nodes: reachability, leader, links, clocks and certificates.

This module does no I/O.
"""

from collections.abc import Iterator
from typing import Final

from molecule.cli import output
from molecule.cli.finding import DAY_MS, Finding, Level, lasting
from molecule.cli.looking import NodeSeen, Seen

_OFFSET_S: Final = 0.5
"""Clock offset to report. It gives early warning, as the cluster itself reacts at two seconds."""
_SOON_MS: Final = 21 * DAY_MS
_AT_ONCE_MS: Final = 3 * DAY_MS
_DESCRIPTORS_PART: Final = 0.8
_LAG_ENTRIES: Final = 1_000
_VOTERS_TOO_FEW: Final = 2
"""A cluster with this many voters or fewer tolerates no failure, even when all are up."""
_LEASE_TIMER: Final = "SIGALRM"
"""The signal that kills a worker whose lease was not renewed in time."""


def findings(seen: Seen) -> Iterator[Finding]:
    """Yield the findings of all node checks, most important first."""
    yield from _leading(seen)
    yield from _answering(seen)
    yield from _links(seen)
    yield from _clocks(seen)
    yield from _certificates(seen)
    yield from _software(seen)
    yield from _machines(seen)


def _answering(seen: Seen) -> Iterator[Finding]:
    for node in seen.nodes:
        ready = node.told("/readyz")
        name = node.id or node.url
        if "certificate has expired" in node.fault:
            then = "molecule ca status --expired-certificate-ok"
            yield Finding("fault", name, f"certificate has expired ({node.url})", then)
        elif node.fault:
            then = (
                "on that machine, check that `molecule serve` is running and the port is "
                "open, then read the node's log"
            )
            yield Finding("fault", name, f"unreachable at {node.url}: {node.fault}", then)
        elif not ready.get("ready"):
            why = "; ".join(ready.get("reasons", ())) or "no response from /readyz yet"
            is_asked = ready.get("draining", False)
            then = (
                f"molecule node undrain {name}"
                if is_asked
                else "see the other findings and the node's log"
            )
            yield Finding("note" if is_asked else "fault", name, f"not accepting work: {why}", then)
    for node in seen.cluster["cluster"].get("nodes", ()):
        if node.get("drain_actor", "").startswith("watchdog:"):
            told = "drained by the watchdog because it made no progress"
            then = (
                f"molecule cluster changes --kind watchdog; then molecule node undrain {node['id']}"
            )
            yield Finding("fault", node["id"], told, then)
        if not node["up"]:
            told = f"lost for {lasting(seen.at_ms - node['lost_at_ms'])}"
            then = (
                "start the node; for the failover report: molecule cluster postmortem "
                f"{node['id']}."
            )
            yield Finding("fault", node["id"], told, f"{then}{node['incarnation']}")


def _leading(seen: Seen) -> Iterator[Finding]:
    cluster = seen.cluster["cluster"]
    voters = cluster.get("voters", [])
    following = [node for node in seen.nodes if node.metrics.sum("raft_has_leader")]
    if not following:
        alive = [node.id for node in seen.nodes if node.id in voters and not node.fault]
        needed = len(voters) // 2 + 1
        told = (
            f"no leader, so no work is accepted; {len(alive)} of {len(voters)} voters are reachable"
        )
        then = (
            f"start voters until {needed} of {', '.join(voters)} are running; if their disks "
            "are lost: "
        )
        then += "molecule cluster recover --help"
        if len(alive) >= needed:
            then = (
                "wait for the election; if it does not finish, check the findings on links "
                "and clocks"
            )
        yield Finding("fault", "leader", told, then if voters else "start the nodes")
        return
    may_lose = cluster.get("may_lose_voters", 0)
    because = cluster.get("may_lose_because", "")
    lost = output.count(may_lose, "voter")
    told = f"{cluster.get('leader') or 'another node'} is the leader; can lose {lost}: {because}"
    if may_lose:
        yield Finding("ok", "leader", told)
    elif len(voters) <= _VOTERS_TOO_FEW:
        then = "tolerating a node failure takes three voters; add more with: molecule cluster join"
        yield Finding("note", "leader", told, then)
    else:
        yield Finding("fault", "leader", told, "start the voters that are down")
    for sample in seen.leader.metrics.all("raft_replica_lag_entries") if seen.leader else ():
        if sample.value > _LAG_ENTRIES:
            peer = sample.labels["peer"]
            told = f"{sample.value:.0f} log entries behind the leader"
            yield Finding(
                "note", peer, told, "if the lag does not shrink, check the node's disk and network"
            )


def _links(seen: Seen) -> Iterator[Finding]:
    known = {node["id"]: node for node in seen.cluster["cluster"].get("nodes", ())}
    asked = [node for node in seen.nodes if "links" in node.told("checkup")]
    # Unreachable nodes already have a finding of their own.
    silent = {node.id for node in seen.nodes if node.fault}
    broken = 0
    for node in asked:
        for peer, is_up in node.told("checkup")["links"].items():
            if is_up or peer in silent or not known.get(peer, {}).get("up", True):
                continue
            broken += 1
            at = known.get(peer, {}).get("rpc_address", "its internal port")
            then = (
                f"on the machine of {node.id}, run `nc -vz {at.replace(':', ' ')}`; open the "
                "port in both directions"
            )
            yield Finding("fault", f"{node.id} → {peer}", "no connection between these nodes", then)
    if asked and not broken and not silent:
        yield Finding(
            "ok", "links", f"{', '.join(node.id for node in asked)} can reach all members"
        )


def _clocks(seen: Seen) -> Iterator[Finding]:
    if seen.leader is None:
        return
    offsets = {
        sample.labels["peer"]: sample.value
        for sample in seen.leader.metrics.all("raft_clock_offset_seconds")
    }
    for peer, offset_s in offsets.items():
        if abs(offset_s) > _OFFSET_S:
            told = f"clock is {abs(offset_s):.1f} s {'ahead' if offset_s > 0 else 'behind'}"
            yield Finding(
                "fault",
                peer,
                told,
                "on that machine, check time synchronization with `chronyc tracking` or "
                "`timedatectl`",
            )
    if offsets and max(map(abs, offsets.values())) <= _OFFSET_S:
        most_ms = max(map(abs, offsets.values())) * 1_000
        yield Finding("ok", "clocks", f"at most {most_ms:.0f} ms apart")


def _certificates(seen: Seen) -> Iterator[Finding]:
    ends: list[int] = []
    for node in seen.nodes:
        view = node.told("certificates")
        if view.get("problem"):
            yield Finding("fault", node.id, view["problem"], "molecule ca status")
        for item in view.get("items", ()):
            left_ms = item["expires_at_ms"] - seen.at_ms
            ends.append(left_ms)
            if left_ms < _SOON_MS:
                told = f"the `{item['kind']}` certificate expires in {lasting(max(0, left_ms))}"
                level: Level = "fault" if left_ms < _AT_ONCE_MS else "note"
                yield Finding(level, node.id, told, "molecule ca status")
    if ends and min(ends) >= _SOON_MS:
        yield Finding("ok", "certificates", f"the earliest expires in {lasting(min(ends))}")


def _software(seen: Seen) -> Iterator[Finding]:
    upgrade = seen.cluster.get("upgrade")
    if not upgrade:
        return
    versions = sorted({node["software"] for node in upgrade["nodes"] if node["up"]})
    told = f"nodes run {', '.join(versions)}; the cluster uses rules version {upgrade['rules']}"
    if len(versions) > 1 or not upgrade["final"]:
        yield Finding(
            "note", "software", f"{told}; an upgrade is in progress", "molecule upgrade status"
        )
    else:
        yield Finding("ok", "software", told)


def _machines(seen: Seen) -> Iterator[Finding]:
    for node in seen.nodes:
        yield from _machine(node)


def _machine(node: NodeSeen) -> Iterator[Finding]:
    if gap := node.metrics.sum("conservation_gap"):
        count = output.count(int(abs(gap)), "accepted execution")
        told = f"unaccounted for in this node's state: {count}"
        then = "do not restart or purge anything; follow docs/runbooks/ConservationGap.md"
        yield Finding("fault", node.id, told, then)
    allowed = node.told("checkup").get("descriptors_max", 0)
    for sample in node.metrics.all("node_open_descriptors"):
        if 0 < allowed * _DESCRIPTORS_PART < sample.value:
            told = (
                f"the {sample.labels['role']} process has {sample.value:.0f} of {allowed} "
                "allowed files open"
            )
            yield Finding(
                "fault",
                node.id,
                told,
                "raise LimitNOFILE in the systemd unit, then restart the node",
            )
    died = {
        sample.labels["reason"]: sample.value
        for sample in node.metrics.all("worker_restarts_total")
        if sample.value
    }
    if fenced := died.pop(_LEASE_TIMER, 0):
        told = (
            f"{fenced:.0f} workers stopped themselves because their lease expired before "
            "it was renewed"
        )
        then = (
            "check `molecule cluster changes --kind leader`, and whether the machine was "
            "overloaded or partitioned at that time"
        )
        yield Finding("note", node.id, told, then)
    if died:
        told = "workers that died since the node started: " + ", ".join(
            f"{count:.0f} from {reason}" for reason, count in died.items()
        )
        yield Finding("note", node.id, told, "molecule execution list --state QUARANTINED")
    for sample in node.metrics.all("node_restarts_total"):
        if sample.value:
            told = f"the node process exited {sample.value:.0f} times: {sample.labels['reason']}"
            yield Finding("note", node.id, told, "molecule cluster postmortem")
