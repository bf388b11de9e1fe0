"""Render one frame of `molecule top` from two cluster snapshots. This module does no I/O."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any, Final

from molecule.cli import output
from molecule.cli.finding import lasting, size
from molecule.cli.looking import NodeSeen, Seen

_PROCESSES: Final = 15
_LINES: Final = 8
_SECOND_MS: Final = 1_000
_CALM: Final = ("running", "listening", "off")


def frame(seen: Seen, before: Seen) -> Any:
    """Render the summary, nodes, busy processes and connections, and current problems."""
    from rich.console import Group

    busy = (_processes(seen, before), _targets(seen, before))
    parts = [_summary(seen, before), _nodes(seen), *(table for table in busy if table.row_count)]
    trouble = [output.visible(line) for line in troubles(seen)]
    more = [f"and {len(trouble) - _LINES} more: molecule doctor"] if len(trouble) > _LINES else []
    return Group(*parts, *trouble[:_LINES], *more)


def rates(seen: Seen, before: Seen) -> dict[str, tuple[float, float]]:
    """Return finished and failed executions per second, by process."""
    now, then = seen.leader, before.leader
    if now is None or then is None or now.id != then.id or seen.at_ms <= before.at_ms:
        return {}
    seconds = (seen.at_ms - before.at_ms) / _SECOND_MS
    counts: dict[str, list[float]] = defaultdict(lambda: [0.0, 0.0])
    for node, sign in ((now, 1), (then, -1)):
        for sample in node.metrics.all("executions_total"):
            of_process = counts[sample.labels["process"]]
            of_process[0] += sign * sample.value
            of_process[1] += sign * sample.value * (sample.labels["state"] == "FAILED")
    if any(ended < 0 for ended, _ in counts.values()):
        return {}  # The leader restarted, which reset its counters.
    return {name: (ended / seconds, failed / seconds) for name, (ended, failed) in counts.items()}


def _summary(seen: Seen, before: Seen) -> str:
    cluster = seen.cluster["cluster"]
    counts = cluster.get("counts", {})
    leader = cluster.get("leader") or "none"
    lost = output.count(cluster.get("may_lose_voters", 0), "voter")
    ended = sum(each for each, _ in rates(seen, before).values())
    oldest = 0.0
    if seen.leader is not None:
        samples = seen.leader.metrics.all("pending_oldest_seconds")
        oldest = max((sample.value for sample in samples), default=0.0)
    waits = f" (oldest {lasting(oldest * _SECOND_MS)})" if oldest else ""
    return (
        f"leader {leader}, can lose {lost}   {ended:.1f} executions/s   "
        f"{counts.get('ASSIGNED', 0)} running, {counts.get('PENDING', 0)} pending{waits}, "
        f"{counts.get('WAITING', 0)} waiting"
    )


def _nodes(seen: Seen) -> Any:
    table = _table("node", "state", "slots", "disk free", "log lag", "memory", "loop lag")
    lags = seen.leader.metrics.all("raft_replica_lag_entries") if seen.leader else ()
    behind = {sample.labels["peer"]: f"{sample.value:.0f}" for sample in lags}
    for node in seen.nodes:
        if node.fault:
            table.add_row(node.id or node.url, "unreachable", *[""] * 5)
            continue
        metrics = node.metrics
        used = metrics.sum("node_slots", state="used")
        table.add_row(
            node.id,
            _state(node),
            f"{used:.0f}/{used + metrics.sum('node_slots', state='free'):.0f}",
            size(metrics.sum("storage_free_bytes")),
            behind.get(node.id, "0"),
            size(metrics.sum("node_resident_memory_bytes")),
            f"{_mean(node, 'loop_lag_seconds') * _SECOND_MS:.1f} ms",
        )
    return table


def _state(node: NodeSeen) -> str:
    if node.metrics.sum("raft_is_leader"):
        return "leader"
    ready = node.told("/readyz")
    return "ready" if ready.get("ready") else "draining" if ready.get("draining") else "not ready"


def _mean(node: NodeSeen, name: str) -> float:
    return node.metrics.sum(f"{name}_sum") / max(1.0, node.metrics.sum(f"{name}_count"))


def _processes(seen: Seen, before: Seen) -> Any:
    """Build the process table, busiest first, omitting idle processes."""
    table = _table("process", "ended/s", "failed/s", "oldest pending", "waiting", "in doubt")
    if seen.leader is None:
        return table
    metrics, speeds = seen.leader.metrics, rates(seen, before)
    gauges = ("pending_oldest_seconds", "waiting", "effects_in_doubt")
    names = {sample.labels["process"] for name in gauges for sample in metrics.all(name)}
    names |= {name for name, (ended, _) in speeds.items() if ended}
    for name in sorted(names, key=lambda one: (-speeds.get(one, (0, 0))[0], one))[:_PROCESSES]:
        ended, failed = speeds.get(name, (0.0, 0.0))
        oldest, waiting, doubts = (metrics.sum(gauge, process=name) for gauge in gauges)
        pending = lasting(oldest * _SECOND_MS) if oldest else "-"
        cells: Sequence[str] = (f"{ended:.1f}", f"{failed:.1f}", pending, f"{waiting:.0f}")
        table.add_row(name, *cells, f"{doubts:.0f}")
    return table


def answers_in(seen: Seen, before: Seen) -> dict[str, tuple[float, float, float]]:
    """Return the request count, mean latency and throttled seconds of each connection.

    The values cover the interval between the snapshots. For a connection without requests in that
    interval, they cover the time since the nodes started.
    """
    then = {node.id: _of_targets(node) for node in before.nodes if not node.fault}
    totals: dict[str, list[float]] = defaultdict(lambda: [0.0] * 3)
    grown: dict[str, list[float]] = defaultdict(lambda: [0.0] * 3)
    for node in seen.nodes:
        for name, sums in _of_targets(node).items():
            old = then.get(node.id, {}).get(name, [0.0] * 3)
            # A restarted node counts from zero again.
            is_anew = any(new < known for new, known in zip(sums, old, strict=True))
            for place, value in enumerate(sums):
                totals[name][place] += value
                if node.id in then:
                    grown[name][place] += value if is_anew else value - old[place]
    told = {}
    for name, total in totals.items():
        requests, seconds, held = grown[name] if grown[name][0] > 0 else total
        told[name] = (requests, seconds / max(1.0, requests), held)
    return told


def _of_targets(node: NodeSeen) -> dict[str, list[float]]:
    names = (
        *("connection_request_duration_seconds_count", "connection_request_duration_seconds_sum"),
        "connection_throttled_seconds_total",
    )
    sums: dict[str, list[float]] = defaultdict(lambda: [0.0] * len(names))
    for place, name in enumerate(names):
        for sample in node.metrics.all(name):
            key = f"{sample.labels['environment']}/{sample.labels['connection']}"
            sums[key][place] += sample.value
    return sums


def _targets(seen: Seen, before: Seen) -> Any:
    """Build the connection table, slowest first, separating target latency from throttling."""
    table = _table("connection", "requests", "latency", "throttled")
    told = answers_in(seen, before)
    for name in sorted(told, key=lambda one: (-told[one][1], one))[:_PROCESSES]:
        requests, seconds, held = told[name]
        table.add_row(name, f"{requests:.0f}", f"{seconds * _SECOND_MS:.0f} ms", f"{held:.1f} s")
    return table


def troubles(seen: Seen) -> Iterable[str]:
    """Yield one line per firing alert, stalled trigger and blocked connection."""
    for alert in seen.items("alerts"):
        # The Watchdog alert always fires, to feed an external dead man's switch.
        if alert.get("state", "firing") == "firing" and "Watchdog" not in alert["name"]:
            yield f"alert {alert['name']}: {alert.get('summary') or alert.get('text', '')}"
    for trigger in seen.items("triggers"):
        if trigger["state"] not in _CALM:
            name = f"{trigger['environment']}/{trigger['process']}"
            yield f"trigger {name}: {trigger['state']} {trigger['last_error']}".rstrip()
    for one in seen.items("connections"):
        if one["steered"] or one["breaker_state"] not in ("none", "closed"):
            state = one["steered"] or f"breaker {one['breaker_state']}"
            name = f"{one['environment']}/{one['connection']}"
            yield f"connection {name}: {state}, {one['waiting']} waiting"


def _table(*columns: str) -> Any:
    from rich.box import SIMPLE_HEAD
    from rich.table import Table

    table = Table(box=SIMPLE_HEAD, pad_edge=False, show_edge=False)
    for place, column in enumerate(columns):
        table.add_column(column, justify="left" if place < 1 else "right", no_wrap=True)
    return table
